/**
 * Formats an agent setting for a hint, both as a flag and as a line of the settings file, because
 * an agent installed from a package has no command line to edit.
 */
export function settingHint(name: string, value: string): string {
  const tomlValue = name === 'join' ? `["${value}"]` : `"${value}"`;
  return `--${name} ${value} (in a settings file: ${name} = ${tomlValue})`;
}
