// Changes single settings of a settings file, and keeps everything else, such as comments. `quorate up` uses it.

/** A text, or a list of texts over several lines. */
const VALUE = String.raw`(?:true|false|"[^"\n]*"|'[^'\n]*'|\[(?:\s|,|#.*|"[^"\n]*"|'[^'\n]*')*\])`;

/** Replaces the line of this setting, or the commented example of it. Otherwise, the line is added at the top, because tables may follow. */
export function withSetting(toml: string, name: string, value: string | readonly string[]): string {
  const line = `${name} = ${Array.isArray(value) ? `[${value.map((one) => JSON.stringify(one)).join(', ')}]` : JSON.stringify(value)}`;
  for (const start of ['', '#\\s*']) {
    const known = new RegExp(`^${start}${name}[ \\t]*=[ \\t]*${VALUE}`, 'm');
    if (known.test(toml)) return toml.replace(known, () => line);
  }
  return `${line}\n${toml}`;
}
