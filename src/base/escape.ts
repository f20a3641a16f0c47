// Escapes texts from the network before they are printed, so that the name of a member cannot move the cursor, change the text direction or
// fake a line.

const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Control characters, those that change the text direction, line and paragraph separators, and the byte order mark. */
const UNSAFE = /[\p{Control}\p{Bidi_Control}\p{Zl}\p{Zp}\ufeff]/gu;

/** `\n` for a line feed, `\u001b` for an escape character. Visible text stays as it is. */
export function escapeText(text: string): string {
  return text.replace(
    UNSAFE,
    (character) =>
      SHORT[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
