// Finds a word in the manual, for `quorate help WORD`. For each spelling of the word, we look for
// table rows that define it (*definitions*, see sections.ts), and then for sections with that
// title. Failing that, we list the sections that mention the word.
//
// We compare words by their *key*, a normalized form that ignores case and most punctuation.

import { INDENT, renderDefinition, renderPage, renderText } from './render-page.ts';
import { cellsOf, type ManualDefinition, type Section } from './sections.ts';

/** The maximum number of sections that `findMentions` quotes. They fill about one screen. */
const MENTIONS_MAX = 6;

/** Returns the text to print about `word`, or null if the manual doesn't have the word. */
export function lookUp(word: string, sections: readonly Section[]): string | null {
  const spellings = spellingsOf(word);
  const searches = [
    ...spellings.flatMap((key) => [
      () => findDefinitions(key, sections),
      () => findTitledSections(key, sections),
    ]),
    () => findMentions(spellings, sections),
  ];
  for (const search of searches) {
    const results = search();
    if (results.length > 0) return `${results.join('\n\n')}\n`;
  }
  return null;
}

/**
 * Converts text to lowercase words with single spaces between them, so that `canLose`, `can-lose`
 * and `CAN LOSE` become the same. Slashes are kept, to tell `metrics` from the route `/metrics`.
 */
function normalize(text: string): string {
  return text
    .replace(/(?<=[a-z])(?=[A-Z])/g, ' ')
    .toLowerCase()
    .replaceAll('/', ' / ')
    .replace(/[^a-z0-9/]+/g, ' ')
    .trim();
}

/**
 * Returns the key of a name, ignoring a leading HTTP method and any trailing value, metric labels
 * or arguments. So `GET /v1/locks` has the same key as `/v1/locks`, and `--join HOSTS` as `join`.
 */
function keyOf(name: string): string {
  return normalize(name.replace(/^[A-Z]+ (?=\/)|(?<=^--\S+) .*|[={(?].*/g, ''));
}

/**
 * Returns the keys of the word's spellings, best first: as typed, lowercased, singular, plural, a
 * metric without `_bucket`, `_sum` or `_count`, and a variable without `QUORATE_`.
 */
function spellingsOf(word: string): string[] {
  const key = keyOf(word);
  if (key === '') return [];
  const singular = key.replace(/(?<=\w)s$/, '');
  const histogramName = key.replace(/(?<= seconds) (bucket|sum|count)$/, '');
  const settingName = key.replace(/^quorate /, '');
  return [
    ...new Set([key, keyOf(word.toLowerCase()), singular, `${key}s`, histogramName, settingName]),
  ];
}

/** Returns the rendered table rows that define `key`, each with its page and section. */
function findDefinitions(key: string, sections: readonly Section[]): string[] {
  const matches = sections.flatMap((section) =>
    section.definitions
      .filter((definition) => defines(definition, key))
      .map((definition) => ({ section, definition })),
  );
  // Several commands may have the same option, so we show each description only once.
  const distinct = matches.filter(
    ({ definition }, i) =>
      i === matches.findIndex((other) => other.definition.details[0] === definition.details[0]),
  );
  return distinct.map(({ section, definition }) =>
    renderDefinition(definition, `(${section.page}: ${section.title})`),
  );
}

/**
 * Returns whether `key` matches one of the definition's names, alone ("2") or with its kind ("exit
 * code 2").
 */
function defines({ kind, names }: ManualDefinition, key: string): boolean {
  return names.some((name) => keyOf(name) === key || keyOf(`${kind} ${name}`) === key);
}

/** Returns the rendered sections whose title is `key`. */
function findTitledSections(key: string, sections: readonly Section[]): string[] {
  return sections
    .filter(({ title, markdown }) => normalize(title) === key && markdown !== '')
    .map((section) => `${headingOf(section)}\n\n${renderPage(section.markdown)}`);
}

/**
 * Returns a heading and one quoted sentence for each of the best sections that mention the word. A
 * match in the title ranks first, then the number of matching sentences.
 */
function findMentions(spellings: readonly string[], sections: readonly Section[]): string[] {
  const hasWord = (text: string): boolean => {
    // Ignore the targets of links. If the text has `canLose`, let both "can lose" and "canlose"
    // find it.
    const visible = text.replace(/\]\(.*?\)/g, '');
    const words = ` ${normalize(visible)} ${normalize(visible.toLowerCase())} `;
    return spellings.some((key) => words.includes(` ${key} `));
  };
  const matches = sections
    .map((section) => ({ section, quotes: sentencesOf(section).filter(hasWord) }))
    .map((hit) => ({ ...hit, isInTitle: hasWord(hit.section.title) }))
    .filter(({ quotes, isInTitle }) => isInTitle || quotes.length > 0)
    .sort((a, b) => Number(b.isInTitle) - Number(a.isInTitle) || b.quotes.length - a.quotes.length);

  const shown = matches.slice(0, MENTIONS_MAX).map(({ section, quotes }) => {
    const [quote = ''] = [...quotes, ...sentencesOf(section)];
    return `${headingOf(section)}\n${renderText(quote, INDENT)}`.trimEnd();
  });
  const otherPages = new Set(matches.slice(MENTIONS_MAX).map(({ section }) => section.page));
  if (otherPages.size === 0) return shown;
  return [...shown, renderText([...otherPages].join(', '), 'There is more in: ')];
}

/**
 * Splits a section into sentences, counting each table row and each line of code as one. The prose
 * comes first, because the caller quotes the first match, and prose makes a better quote.
 */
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
