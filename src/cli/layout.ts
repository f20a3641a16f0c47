// Breaks texts and tables into lines that fit the terminal. Texts from the network are escaped.

import { type Cell, escapeText, hasColour, type Io, paint, widthOf } from './output.ts';

const COLUMNS_DEFAULT = 80;

/** Some terminals report 0 columns. */
export function columnsOf({ out }: Io): number {
  return out.columns || COLUMNS_DEFAULT;
}

/** On a terminal: aligned, with a header. Otherwise: separated by tabs, without a header. An empty cell is `-`. */
export function table(io: Io, head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const filled = rows.map((row) => row.map((cell) => ({ ...cell, text: cell.text || '-' })));
  const lines = io.out.isTerminal
    ? aligned(head, filled, Number.POSITIVE_INFINITY, hasColour(io))
    : filled.map((row) => row.map(({ text }) => escapeText(text)).join('\t'));
  return lines.map((line) => `${line}\n`).join('');
}

/** The last column is not wrapped into less than this. */
const WRAPPED_MIN = 20;

/** Words are never broken. All lines but the first are indented by the width of `label`. */
export function wrapped(text: string, columns: number, label = ''): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of escapeText(text).split(' ')) {
    if (line !== '' && widthOf(`${label}${line} ${word}`) > columns) {
      lines.push(line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, line].map((one, i) => `${i === 0 ? label : ' '.repeat(widthOf(label))}${one}`);
}

/** Without empty columns. A row can be shorter than the header: then its last cell uses the remaining width. */
export function aligned(
  head: readonly string[],
  rows: readonly (readonly Cell[])[],
  columns: number,
  isColoured: boolean,
): string[] {
  const widths = head.map((title, column) => {
    const texts = rows.flatMap((row) =>
      column < row.length - 1 || row.length === head.length
        ? [escapeText(row[column]?.text ?? '')]
        : [],
    );
    return column > 0 && texts.every((text) => text === '')
      ? 0
      : Math.max(...[title, ...texts].map(widthOf)) + 2;
  });
  const linesOf = (row: readonly Cell[]): string[] => {
    let [line, indent] = ['', 0];
    const rest: string[] = [];
    for (const [column, { text, colour = null }] of row.entries()) {
      const width = widths[column] ?? 0;
      const isLast = column === row.length - 1;
      if (width === 0 && !isLast) continue;
      const [first = '', ...more] = isLast
        ? wrapped(text, Math.max(WRAPPED_MIN, columns - indent))
        : [escapeText(text)];
      line +=
        paint(first, colour, isColoured) +
        (isLast ? '' : ' '.repeat(Math.max(0, width - widthOf(first))));
      rest.push(...more.map((one) => ' '.repeat(indent) + paint(one, colour, isColoured)));
      indent += width;
    }
    return [line.trimEnd(), ...rest];
  };
  const titles = head.map(
    (text, column): Cell => ({ text: widths[column] === 0 ? '' : text, colour: 'dim' }),
  );
  return [titles, ...rows].flatMap(linesOf);
}
