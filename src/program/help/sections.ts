// Splits the manual into sections, and its tables into entries. `quorate help WORD` needs no index
// of its own, because whatever a table defines can be looked up.

export interface Section {
  readonly page: string;
  readonly title: string;
  /** Up to the next heading of any level. */
  readonly markdown: string;
  readonly entries: readonly ManualEntry[];
}

/** A row of a table of definitions. */
export interface ManualEntry {
  /** The first column's header, such as `Exit code`. */
  readonly kind: string;
  readonly title: string;
  /** The words that it defines. */
  readonly names: readonly string[];
  readonly details: readonly string[];
}

/** A table with such a column defines what is in its first one. */
const DEFINING_HEADERS = ['Meaning', 'Description', 'Fires when', 'Columns'];
/** Skips over code blocks, whose comments look like headings. */
const SECTION = /^#+ (.*)\n((?:```[\s\S]*?\n```\n|(?!#+ ).*\n)*)/gm;

export function sectionsOf(pages: ReadonlyMap<string, string>): Section[] {
  return [...pages].flatMap(([page, text]) =>
    [...text.matchAll(SECTION)].map(([, title = '', markdown = '']) => ({
      page,
      title,
      markdown: markdown.trim(),
      entries: markdown.trim().split('\n\n').flatMap(entriesOf),
    })),
  );
}

/** Empty unless the paragraph is a table of definitions. */
export function entriesOf(paragraph: string): ManualEntry[] {
  if (!paragraph.startsWith('|')) return [];
  const [head = [], _rule, ...rows] = paragraph.split('\n').map(cellsOf);
  const [kind = '', ...headers] = head;
  if (!headers.some((header) => DEFINING_HEADERS.includes(header))) return [];
  return rows.map(([title = '', ...cells]) => ({
    kind,
    title,
    names: title.replaceAll('`', '').split(', '),
    details: cells.map((cell, i) =>
      headers.length === 1 || headers[i] === 'Meaning' ? cell : `${headers[i]}: ${cell}`,
    ),
  }));
}

export function cellsOf(line: string): string[] {
  return line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim());
}
