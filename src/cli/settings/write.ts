// Edits one setting in a settings file for `quorate up`, preserving comments and everything else.

/** Matches a boolean, a string, or a list of strings that may span several lines. */
const VALUE = String.raw`(?:true|false|"[^"\n]*"|'[^'\n]*'|\[(?:\s|,|#.*|"[^"\n]*"|'[^'\n]*')*\])`;

/**
 * Returns `toml` with the setting `name` set to `value`. We replace the setting's line, or else its
 * commented-out example. If there is neither, the new line goes at the top, because at the bottom
 * it could end up inside a table.
 */
export function withSetting(toml: string, name: string, value: string | readonly string[]): string {
  const literal = Array.isArray(value)
    ? `[${value.map((item) => JSON.stringify(item)).join(', ')}]`
    : JSON.stringify(value);
  const line = `${name} = ${literal}`;
  for (const prefix of ['', '#\\s*']) {
    const pattern = new RegExp(`^${prefix}${name}[ \\t]*=[ \\t]*${VALUE}`, 'm');
    if (pattern.test(toml)) return toml.replace(pattern, () => line);
  }
  return `${line}\n${toml}`;
}
