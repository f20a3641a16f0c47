// Edits one setting in a settings file for `quorate up`, preserving comments and everything else.

/** Matches a boolean, a string, or a list of strings that may span several lines. */
const VALUE = String.raw`(?:true|false|"[^"\n]*"|'[^'\n]*'|\[(?:\s|,|#.*|"[^"\n]*"|'[^'\n]*')*\])`;
/** Matches the header of a table, such as `[tags]` or `[[hook]]`. */
const TABLE_HEADER = /^[ \t]*\[\[?[ \t]*["']?[\w.-]+["']?[ \t]*\]/m;

/**
 * Returns `toml` with `name` set to `value`. We replace the setting's line, or else its
 * commented-out example. If there is neither, the new line goes at the top. At the bottom, it could
 * end up inside a table.
 */
export function withSetting(toml: string, name: string, value: string | readonly string[]): string {
  const literal = Array.isArray(value)
    ? `[${value.map((item) => JSON.stringify(item)).join(', ')}]`
    : JSON.stringify(value);
  const line = `${name} = ${literal}`;
  // Settings come before the first table. After that, a line such as `role = "db"` may be a tag.
  const tablesStart = TABLE_HEADER.exec(toml)?.index ?? toml.length;
  const settings = toml.slice(0, tablesStart);
  const tables = toml.slice(tablesStart);
  for (const prefix of ['', '#\\s*']) {
    const pattern = new RegExp(`^${prefix}${name}[ \\t]*=[ \\t]*${VALUE}`, 'm');
    if (pattern.test(settings)) return settings.replace(pattern, () => line) + tables;
  }
  return `${line}\n${toml}`;
}
