// A terminal can't follow the manual's links, so we show the command that opens each linked page.

import { wrapWords } from '../../cli/layout.ts';

const COLUMNS = 80;
const LINK_TO_PAGE = /\[([^\]]+)\]\(([\w-]+)\.md(?:#[\w-]+)?\)/g;
const LINK_WITHIN_PAGE = /\[([^\]]+)\]\(#[\w-]+\)/g;
const LIST_MARKER = /^(?:-|\d+\.) /;
/** A paragraph, a list item or a table: consecutive lines, up to the next list marker. */
const PARAGRAPH = /.+(?:\n(?!- |\d+\. ).+)*/g;
/** Inline code counts as one word, so that a command can be copied from a single line. */
const WORD = /(?:`[^`\n]*`|\S)+/g;

export function renderPage(markdown: string): string {
  return markdown.replace(PARAGRAPH, (paragraph) => {
    const rendered = paragraph
      .replace(LINK_TO_PAGE, '$1 (`quorate help $2`)')
      .replace(LINK_WITHIN_PAGE, '"$1"');
    const isTable = paragraph.startsWith('|');
    return rendered === paragraph || isTable ? rendered : rewrap(rendered);
  });
}

function rewrap(paragraph: string): string {
  const marker = LIST_MARKER.exec(paragraph)?.[0] ?? '';
  const words = paragraph.slice(marker.length).match(WORD) ?? [];
  return wrapWords(words, COLUMNS, marker).join('\n');
}
