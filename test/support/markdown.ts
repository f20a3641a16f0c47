// Extracts code, links and tables from a Markdown page.

import { readFileSync } from 'node:fs';

export interface Page {
  /** Fenced code. */
  readonly blocks: readonly { readonly language: string; readonly text: string }[];
  /** Inline code outside of those blocks. */
  readonly spans: readonly string[];
  /** The targets of links and images. */
  readonly links: readonly string[];
  /** The heading lines, including their leading `#` signs. */
  readonly headings: readonly string[];
  /**
   * Returns the body rows of every table whose first header cell is `firstHeader`. Backticks are
   * removed from the cells.
   */
  rows(firstHeader: string): string[][];
  /** Returns the first cell of each row in `rows(firstHeader)`. */
  column(firstHeader: string): string[];
}

export function parsePage(markdown: string): Page {
  const blocks = [...markdown.matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(
    ([, language = '', text = '']) => ({ language, text }),
  );
  const prose = markdown.replace(/^```.*?^```$/gms, '');
  const rows = (firstHeader: string): string[][] => {
    const tables = prose.matchAll(
      new RegExp(`^\\| *${firstHeader} *\\|.*\\n\\|[-| ]+\\n((?:\\|.*\\n?)+)`, 'gm'),
    );
    const lines = [...tables].flatMap(([, body = '']) => body.trimEnd().split('\n'));
    return lines.map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.replaceAll('`', '').trim()),
    );
  };
  return {
    blocks,
    spans: [...prose.matchAll(/`([^`]+)`/g)].map((match) => match[1]!.replace(/\s+/g, ' ')),
    links: [...prose.matchAll(/(?:\]\(|\bsrc(?:set)?=")([^)"\s]+)/g)].map((match) => match[1]!),
    headings: prose.match(/^#+ .*/gm) ?? [],
    rows,
    column: (firstHeader) => rows(firstHeader).map(([first]) => first!),
  };
}

/**
 * Returns the code blocks of the manual page `topic`, which may also be "README". With `language`,
 * returns only the blocks in that language.
 */
export function examplesOf(topic: string, language?: string): string[] {
  const file = new URL(
    topic === 'README' ? '../../README.md' : `../../src/manual/${topic}.md`,
    import.meta.url,
  );
  const { blocks } = parsePage(readFileSync(file, 'utf8'));
  return blocks
    .filter((block) => language === undefined || block.language === language)
    .map(({ text }) => text);
}

/** Returns the first code block on the page `topic` that contains `part`, or throws. */
export function exampleOf(topic: string, part: string): string {
  const example = examplesOf(topic).find((text) => text.includes(part));
  if (example === undefined) throw new Error(`${topic}.md has no example with: ${part}`);
  return example;
}

/**
 * Splits a command line into words as a shell would, honoring quotes. Drops words that begin with
 * `<` or `>`, such as `>/dev/null`.
 */
export function shellWords(line: string): string[] {
  const words = line.match(/(?:'[^']*'|"[^"]*"|[^\s'"])+/g) ?? [];
  return words
    .filter((word) => !/^[<>]/.test(word))
    .map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'));
}
