// Formats an agent setting for use in a hint.

/**
 * Shows the settings file's syntax as well as the flag, because an agent installed from a package
 * has no command line to edit.
 */
export function setting(name: string, value: string): string {
  const tomlValue = name === 'join' ? `["${value}"]` : `"${value}"`;
  return `--${name} ${value} (in a settings file: ${name} = ${tomlValue})`;
}
