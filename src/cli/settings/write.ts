// Edits one setting in a settings file for `quorate up`, preserving comments and everything else.

/** Matches a boolean, a string, or a list of strings that may span several lines. */
const TOML_VALUE_PATTERN = String.raw`(?:true|false|"[^"\n]*"|'[^'\n]*'|\[(?:\s|,|#.*|"[^"\n]*"|'[^'\n]*')*\])`;
/** Matches the header of a table, such as `[tags]` or `[[hook]]`. */
const TABLE_HEADER = /^[ \t]*\[\[?[ \t]*["']?[\w.-]+["']?[ \t]*\]/m;

/**
 * Returns `toml` with `name` set to `value`. We replace the setting's line, or else its
 * commented-out example. If there is neither, we add a line at the top, because a line at the
 * bottom could become part of the file's last table.
 */
export function withSetting(toml: string, name: string, value: string | readonly string[]): string {
  const literal = Array.isArray(value)
    ? `[${value.map((item) => JSON.stringify(item)).join(', ')}]`
    : JSON.stringify(value);
  const line = `${name} = ${literal}`;
  // We only search above the first table. In a table such as `[tags]`, the line `role = "db"` would
  // define a tag, not the `role` setting.
  const tablesStart = TABLE_HEADER.exec(toml)?.index ?? toml.length;
  const settings = toml.slice(0, tablesStart);
  const tables = toml.slice(tablesStart);
  for (const prefix of ['', '#\\s*']) {
    const pattern = new RegExp(`^${prefix}${name}[ \\t]*=[ \\t]*${TOML_VALUE_PATTERN}`, 'm');
    if (pattern.test(settings)) return settings.replace(pattern, () => line) + tables;
  }
  return `${line}\n${toml}`;
}
