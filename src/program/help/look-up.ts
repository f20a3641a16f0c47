// Finds a word in the manual: the entries that define it, or else the sections that are named after
// it, or else those that mention it.

import { INDENT, renderEntry, renderPage, renderText } from './render-page.ts';
import { cellsOf, type ManualEntry, type Section } from './sections.ts';

/** About a screenful. */
const MENTIONS_MAX = 6;

/** Returns null if the manual doesn't have the word. */
export function lookUp(word: string, sections: readonly Section[]): string | null {
  const spellings = spellingsOf(word);
  const searches = [
    ...spellings.flatMap((key) => [() => definitions(key, sections), () => titled(key, sections)]),
    () => mentions(spellings, sections),
  ];
  for (const search of searches) {
    const found = search();
    if (found.length > 0) return `${found.join('\n\n')}\n`;
  }
  return null;
}

/** Makes `canLose`, `can-lose` and `CAN LOSE` the same, but not `metrics` and `/metrics`. */
function normalize(text: string): string {
  return text
    .replace(/(?<=[a-z])(?=[A-Z])/g, ' ')
    .toLowerCase()
    .replaceAll('/', ' / ')
    .replace(/[^a-z0-9/]+/g, ' ')
    .trim();
}

/** Drops what surrounds a name: a route's method, and a value, labels or arguments. */
function keyOf(name: string): string {
  return normalize(name.replace(/^[A-Z]+ (?=\/)|(?<=^--\S+) .*|[={(?].*/g, ''));
}

/** The word as it was typed, followed by the forms that the manual may have instead. */
function spellingsOf(word: string): string[] {
  const key = keyOf(word);
  if (key === '') return [];
  const singular = key.replace(/(?<=\w)s$/, '');
  const histogram = key.replace(/(?<= seconds) (bucket|sum|count)$/, '');
  const setting = key.replace(/^quorate /, '');
  return [...new Set([key, keyOf(word.toLowerCase()), singular, `${key}s`, histogram, setting])];
}

function definitions(key: string, sections: readonly Section[]): string[] {
  const found = sections.flatMap((section) =>
    section.entries.filter((entry) => defines(entry, key)).map((entry) => ({ section, entry })),
  );
  // Several commands may have the same option.
  const distinct = found.filter(
    ({ entry }, i) => i === found.findIndex((other) => other.entry.details[0] === entry.details[0]),
  );
  return distinct.map(({ section, entry }) =>
    renderEntry(entry, `(${section.page}: ${section.title})`),
  );
}

function defines({ kind, names }: ManualEntry, key: string): boolean {
  return names.some((name) => keyOf(name) === key || keyOf(`${kind} ${name}`) === key);
}

function titled(key: string, sections: readonly Section[]): string[] {
  return sections
    .filter(({ title, markdown }) => normalize(title) === key && markdown !== '')
    .map((section) => `${headingOf(section)}\n\n${renderPage(section.markdown)}`);
}

function mentions(spellings: readonly string[], sections: readonly Section[]): string[] {
  const hasWord = (text: string): boolean => {
    const visible = text.replace(/\]\(.*?\)/g, '');
    const words = ` ${normalize(visible)} ${normalize(visible.toLowerCase())} `;
    return spellings.some((key) => words.includes(` ${key} `));
  };
  const found = sections
    .map((section) => ({ section, quotes: sentencesOf(section).filter(hasWord) }))
    .map((hit) => ({ ...hit, isInTitle: hasWord(hit.section.title) }))
    .filter(({ quotes, isInTitle }) => isInTitle || quotes.length > 0)
    .sort((a, b) => Number(b.isInTitle) - Number(a.isInTitle) || b.quotes.length - a.quotes.length);

  const shown = found.slice(0, MENTIONS_MAX).map(({ section, quotes }) => {
    const [quote = ''] = [...quotes, ...sentencesOf(section)];
    return `${headingOf(section)}\n${renderText(quote, INDENT)}`.trimEnd();
  });
  const otherPages = new Set(found.slice(MENTIONS_MAX).map(({ section }) => section.page));
  if (otherPages.size === 0) return shown;
  return [...shown, renderText([...otherPages].join(', '), 'There is more in: ')];
}

/** Each row of a table and each line of code counts as one. Prose explains more, so it's first. */
function sentencesOf({ markdown }: Section): string[] {
  const codeOrRow = /^```[\s\S]*?\n```$|^\|.*$/gm;
  const tableHeader = /^\|.*\n\|[-| ]+$/gm;
  const prose = markdown.replace(codeOrRow, '').split(/(?<=\D\.)\s+|\n\n+|^- /m);
  const lines = (markdown.replace(tableHeader, '').match(codeOrRow) ?? [])
    .flatMap((part) => part.split('\n'))
    .filter((line) => !line.startsWith('```'))
    .map((line) => (line.startsWith('|') ? sentenceOfRow(line) : line));
  return [...prose, ...lines].filter((sentence) => /\w/.test(sentence));
}

function sentenceOfRow(row: string): string {
  const [subject, ...details] = cellsOf(row).filter((cell) => cell !== '');
  return `${subject}: ${details.join('; ')}`;
}

function headingOf({ page, title }: Section): string {
  return renderText(`${title} (\`quorate help ${page}\`)`, '');
}
