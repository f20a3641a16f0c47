// Lays out text and tables to fit the terminal. Text may come from the network, so `formatTable`,
// `alignRows` and `wrapText` escape its control characters. `wrapWords` escapes nothing.

import { type Cell, escapeText, hasColor, type Io, paint, widthOf } from './output.ts';

const TERMINAL_WIDTH_DEFAULT = 80;

/** Returns the terminal's width, or a default if there is no terminal or it reports 0 columns. */
export function terminalWidthOf({ out }: Io): number {
  return out.columns || TERMINAL_WIDTH_DEFAULT;
}

/**
 * Formats rows as a table. A terminal gets aligned columns with a header, whereas a pipe or a file
 * gets tab-separated values without one. Empty cells are shown as `-`.
 */
export function formatTable(
  io: Io,
  header: readonly string[],
  rows: readonly (readonly Cell[])[],
): string {
  const filledRows = rows.map((row) => row.map((cell) => ({ ...cell, text: cell.text || '-' })));
  const lines = io.out.isTerminal
    ? alignRows(header, filledRows, Number.POSITIVE_INFINITY, hasColor(io))
    : filledRows.map((row) => row.map(({ text }) => escapeText(text)).join('\t'));
  return lines.map((line) => `${line}\n`).join('');
}

/**
 * A table's last column gets at least this width, even if the table then overflows the terminal.
 */
const WRAP_WIDTH_MIN = 20;

// These patterns find the commands in a sentence: a `systemctl … && …` chain, a short command in
// backticks, and a short command after a colon.
const COMMAND_CHAIN = /`?systemctl [\w -]+ && [^`]+(?:`\S*|$)/;
const QUOTED_COMMAND = /(?<= )`quorate [^`]{1,40}`\S*/;
const SHORT_COMMAND = /(?<=: )(?:quorate|systemctl) [^.;:,]{1,40}[.;]?(?= |$)/;
const SHELL_COMMAND = new RegExp(
  `(${COMMAND_CHAIN.source}|${QUOTED_COMMAND.source}|${SHORT_COMMAND.source})`,
);

/**
 * Splits text at the places where a line may break. A shell command must still work when it is
 * pasted, so we only split a match of SHELL_COMMAND after `&&`, where a shell expects another line.
 */
function splitAtBreakPoints(text: string): string[] {
  // SHELL_COMMAND is a capture group, so `split` keeps the commands, at the odd indexes.
  return text
    .split(SHELL_COMMAND)
    .flatMap((part, i) => part.split(i % 2 === 1 ? /(?<=&&) / : ' '))
    .filter((word) => word !== '');
}

/** Wraps text into lines. The first starts with `label`, and the others are indented to match. */
export function wrapText(text: string, maxWidth: number, label = ''): string[] {
  return wrapWords(splitAtBreakPoints(escapeText(text)), maxWidth, label);
}

/** Like `wrapText`, but takes text that is already split into words, and doesn't escape it. */
export function wrapWords(words: readonly string[], maxWidth: number, label: string): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of words) {
    if (line !== '' && widthOf(`${label}${line} ${word}`) > maxWidth) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return [...lines, line].map(
    (part, i) => `${i === 0 ? label : ' '.repeat(widthOf(label))}${part}`,
  );
}

/**
 * Returns the lines of a table with aligned columns under a header.
 * - Empty columns are dropped, except the first.
 * - The last cell of each row is wrapped to fit `maxWidth`.
 * - If a row has fewer cells than the header, its last cell spans the remaining columns.
 */
export function alignRows(
  header: readonly string[],
  rows: readonly (readonly Cell[])[],
  maxWidth: number,
  isColored: boolean,
): string[] {
  // Each width includes a gap of two spaces, and is 0 for a dropped column. A cell that spans
  // several columns doesn't count toward any of them.
  const widths = header.map((title, column) => {
    const texts = rows
      .filter((row) => column < row.length - 1 || row.length === header.length)
      .map((row) => escapeText(row[column]?.text ?? ''));
    return column > 0 && texts.every((text) => text === '')
      ? 0
      : Math.max(...[title, ...texts].map(widthOf)) + 2;
  });

  const linesOf = (row: readonly Cell[]): string[] => {
    let line = '';
    let indent = 0;
    const continuationLines: string[] = [];
    for (const [column, { text, color = null }] of row.entries()) {
      const width = widths[column] ?? 0;
      const isLast = column === row.length - 1;
      if (width === 0 && !isLast) continue;
      const [first = '', ...wrapped] = isLast
        ? wrapText(text, Math.max(WRAP_WIDTH_MIN, maxWidth - indent))
        : [escapeText(text)];
      line +=
        paint(first, color, isColored) +
        (isLast ? '' : ' '.repeat(Math.max(0, width - widthOf(first))));
      continuationLines.push(
        ...wrapped.map((part) => ' '.repeat(indent) + paint(part, color, isColored)),
      );
      indent += width;
    }
    return [line.trimEnd(), ...continuationLines];
  };

  const titles = header.map(
    (text, column): Cell => ({ text: widths[column] === 0 ? '' : text, color: 'dim' }),
  );
  return [titles, ...rows].flatMap(linesOf);
}
