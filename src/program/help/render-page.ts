// Adapts the manual's Markdown to a terminal, which can't follow links or wrap a table's cells. A
// link to a page becomes a `quorate help` command. A table that defines words becomes a list, with
// one *definition* for each row (sections.ts).

import { wrapWords } from '../../cli/layout.ts';
import { definitionsOf, type ManualDefinition } from './sections.ts';

const LINE_WIDTH = 80;
export const INDENT = '    ';
const LINK_TO_PAGE = /\[([^\]]+)\]\(([\w-]+)\.md(?:#[\w-]+)?\)/g;
const LINK_WITHIN_PAGE = /\[([^\]]+)\]\(#[\w-]+\)/g;
const LINK_TO_WEB = /\[([^\]]+)\]\(https:[^)]+\)/g;
const LIST_MARKER = /^(?:-|\d+\.) /;
/** A paragraph, a list item or a table: consecutive lines, up to the next list marker. */
const PARAGRAPH = /.+(?:\n(?!- |\d+\. ).+)*/g;
/** Inline code counts as one word, so that wrapping never splits a command. */
const WORD = /(?:`[^`\n]*`|\S)+/g;

/**
 * Returns the Markdown as text for a terminal. Only links and tables of definitions are converted.
 * A paragraph with a link is rewrapped, because its line lengths have changed.
 */
export function renderPage(markdown: string): string {
  return markdown.replace(PARAGRAPH, (paragraph) => {
    const definitions = definitionsOf(paragraph);
    if (definitions.length > 0) {
      return definitions.map((definition) => renderDefinition(definition)).join('\n');
    }
    const isTable = paragraph.startsWith('|');
    if (isTable || renderLinks(paragraph) === paragraph) return renderLinks(paragraph);
    const marker = LIST_MARKER.exec(paragraph)?.[0] ?? '';
    return renderText(paragraph.slice(marker.length), marker);
  });
}

/**
 * Renders a definition as a heading with indented details. `location` is appended to the heading.
 */
export function renderDefinition({ title, details }: ManualDefinition, location = ''): string {
  const heading = renderText(`${title} ${location}`, '');
  return [heading, ...details.map((detail) => renderText(detail, INDENT))].join('\n');
}

/**
 * Converts the links in `text`, and wraps it to 80 columns. The first line starts with `prefix`,
 * and the other lines are indented to match.
 */
export function renderText(text: string, prefix: string): string {
  return wrapWords(renderLinks(text).match(WORD) ?? [], LINE_WIDTH, prefix).join('\n');
}

function renderLinks(text: string): string {
  return text
    .replace(LINK_TO_PAGE, '$1 (`quorate help $2`)')
    .replace(LINK_WITHIN_PAGE, '"$1"')
    .replace(LINK_TO_WEB, '$1');
}
