// Splits the manual into sections and definitions, which `quorate help WORD` searches. A
// *definition* is a row of a *table of definitions*: a table with one of the `DEFINING_HEADERS`,
// such as "Meaning".

export interface Section {
  /** The section's page, as the TOPIC of `quorate help TOPIC`. */
  readonly page: string;
  readonly title: string;
  /** The section's text, up to the next heading of any level. */
  readonly markdown: string;
  readonly definitions: readonly ManualDefinition[];
}

/** A row of a table of definitions. */
export interface ManualDefinition {
  /** The first column's header, such as `Exit code`. */
  readonly kind: string;
  /** The row's first cell. */
  readonly title: string;
  /** The words that the row defines. The first cell may list several, separated by commas. */
  readonly names: readonly string[];
  /**
   * The row's other cells. If there are several, all but "Meaning" are prefixed with their column's
   * header.
   */
  readonly details: readonly string[];
}

/** A table that has one of these column headers defines the words in its first column. */
const DEFINING_HEADERS = ['Meaning', 'Description', 'Fires when', 'Columns'];
/**
 * Matches a heading and the text below it. A code block is matched as a whole, because shell
 * comments in it look like headings.
 */
const SECTION = /^#+ (.*)\n((?:```[\s\S]*?\n```\n|(?!#+ ).*\n)*)/gm;

export function sectionsOf(pages: ReadonlyMap<string, string>): Section[] {
  return [...pages].flatMap(([page, text]) =>
    [...text.matchAll(SECTION)].map(([, title = '', markdown = '']) => ({
      page,
      title,
      markdown: markdown.trim(),
      definitions: markdown.trim().split('\n\n').flatMap(definitionsOf),
    })),
  );
}

/** Returns the rows of a table of definitions, or an empty list for any other paragraph. */
export function definitionsOf(paragraph: string): ManualDefinition[] {
  if (!paragraph.startsWith('|')) return [];
  const [headerRow = [], _separatorRow, ...rows] = paragraph.split('\n').map(cellsOf);
  const [kind = '', ...headers] = headerRow;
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
