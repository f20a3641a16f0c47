// Implements `quorate members --watch`. `--write` (write.ts) uses the same warnings.

import type { MembersJson } from '../../api-types.ts';
import type { AgentClient } from '../../cli/find-agent.ts';
import { escapeText, type Io } from '../../cli/output.ts';
import type { MembersFilter } from '../../client/member-filter.ts';
import { watchMemberUpdates } from '../../client/watch-members.ts';

export const AGENT_LOST_WARNING = 'the agent is not answering; waiting for it';
export const CUT_OFF_WARNING = 'this host is cut off, so its list may be out of date';

/**
 * Prints the member list, and prints it again whenever the formatted text changes. If the agent
 * goes away, we print a warning and wait for it to return.
 */
export async function printChanges(
  agent: AgentClient,
  filter: MembersFilter,
  io: Io,
  format: (list: MembersJson) => string,
): Promise<void> {
  const warn = createWarningPrinter(io);
  let lastPrinted: string | null = null;
  for await (const { list, isStale } of watchMemberUpdates(
    agent,
    filter,
    new AbortController().signal,
  )) {
    if (isStale) printWarning(io, AGENT_LOST_WARNING);
    const text = format(list);
    if (text !== lastPrinted) io.out.write(text);
    lastPrinted = text;
    warn(list.isCutOff && !isStale ? [CUT_OFF_WARNING] : []);
  }
}

/**
 * Returns a function that is called with all current warnings, and prints only the new ones. A
 * warning that goes away and comes back is printed again.
 */
export function createWarningPrinter(io: Io): (warnings: readonly string[]) => void {
  let previous = new Set<string>();
  return (warnings) => {
    for (const warning of warnings) if (!previous.has(warning)) printWarning(io, warning);
    previous = new Set(warnings);
  };
}

export function printWarning(io: Io, message: string): void {
  io.err.write(`quorate: ${escapeText(message)}\n`);
}
