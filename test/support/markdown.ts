// Extracts code, links and tables from a Markdown page.

import { readFileSync } from 'node:fs';

export interface Page {
  /** Fenced code. */
  readonly blocks: readonly { readonly language: string; readonly text: string }[];
  /** Inline code outside of those blocks. */
  readonly spans: readonly string[];
  /** The targets of links and images. */
  readonly links: readonly string[];
  /** Including the leading `#` signs. */
  readonly headings: readonly string[];
  /** The rows of all tables whose header starts with this cell, without backticks. */
  rows(firstHeader: string): string[][];
  /** The first column of these tables. */
  column(firstHeader: string): string[];
}

export function readPage(markdown: string): Page {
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

/** The code blocks in this language from a manual page or the README. */
export function examplesOf(topic: string, language?: string): string[] {
  const file = new URL(
    topic === 'README' ? '../../README.md' : `../../src/manual/${topic}.md`,
    import.meta.url,
  );
  const { blocks } = readPage(readFileSync(file, 'utf8'));
  return blocks
    .filter((block) => language === undefined || block.language === language)
    .map(({ text }) => text);
}

/** The page's first code block that contains `part`. */
export function exampleOf(topic: string, part: string): string {
  const example = examplesOf(topic).find((text) => text.includes(part));
  if (example === undefined) throw new Error(`${topic}.md has no example with: ${part}`);
  return example;
}

/** Splits a command line into words as a shell would, honoring quotes. Drops redirections. */
export function shellWords(line: string): string[] {
  const words = line.match(/(?:'[^']*'|"[^"]*"|[^\s'"])+/g) ?? [];
  return words
    .filter((word) => !/^[<>]/.test(word))
    .map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'));
}
