// Escapes text from the network before it's printed. Otherwise a member could choose a name that
// moves the cursor, reverses the text direction or forges a line of output.

const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Control characters, bidi controls, line and paragraph separators, and the byte order mark. */
const UNSAFE_CHARACTER = /[\p{Control}\p{Bidi_Control}\p{Zl}\p{Zp}\ufeff]/gu;

/** Turns a line feed into `\n`, ESC into `\u001b`, and so on. Visible text is unchanged. */
export function escapeText(text: string): string {
  return text.replace(
    UNSAFE_CHARACTER,
    (character) =>
      SHORT_ESCAPES[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
