// Generates `man quorate` from every command's help, in man(7) format.

import { VERSION } from '../../base/version.ts';

/** Returns the man page's source. `manual` maps each help topic to its Markdown. */
export function manPage(
  commands: readonly (readonly [name: string, help: string])[],
  manual: ReadonlyMap<string, string>,
): string {
  return [
    `.TH QUORATE 1 "" "quorate ${VERSION}"`,
    '.SH NAME',
    'quorate \\- cluster membership by gossip, and services that run on one host at a time',
    '.SH SYNOPSIS',
    '.B quorate',
    '.I COMMAND',
    '[OPTIONS]',
    '.SH COMMANDS',
    ...commands.flatMap(([name, help]) => [
      `.SS quorate ${escapeTroff(name)}`,
      '.nf',
      ...help.trimEnd().split('\n').map(escapeTroff),
      '.fi',
    ]),
    '.SH MANUAL',
    'The manual is part of the program:',
    ...[...manual].flatMap(([topic, page]) => [
      '.TP',
      `.B quorate help ${escapeTroff(topic)}`,
      escapeTroff(/^#\s*(.+)/.exec(page)?.[1] ?? ''),
    ]),
    '',
  ].join('\n');
}

/**
 * Escapes backslashes, and a leading dot or apostrophe, which would start a troff request. It also
 * escapes hyphens and replaces ellipses, which some viewers garble.
 */
function escapeTroff(text: string): string {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll('…', '...')
    .replace(/^[.']/, '\\&$&');
}
