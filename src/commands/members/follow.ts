// The forms of `quorate members` that keep running: --watch and --write.

import type { MembersJson } from '../../api-types.ts';
import type { AgentClient } from '../../cli/find-agent.ts';
import { escapeText, type Io } from '../../cli/output.ts';
import type { MembersFilter } from '../../client/member-filter.ts';
import { listUpdates } from '../../client/watch-members.ts';
import { GeneratedFile } from './generated-file.ts';
import { renderMembers } from './template.ts';

const AGENT_LOST = 'the agent does not answer; waiting for it to come back';

export interface FileOptions {
  readonly path: string;
  readonly template: string;
  readonly command: readonly string[];
}

export async function printChanges(
  agent: AgentClient,
  filter: MembersFilter,
  io: Io,
  format: (list: MembersJson) => string,
): Promise<void> {
  let printed: string | null = null;
  for await (const { list, isStale } of listUpdates(agent, filter, new AbortController().signal)) {
    if (isStale) printWarning(io, AGENT_LOST);
    const text = format(list);
    if (text !== printed) io.out.write(text);
    printed = text;
  }
}

export async function writeChanges(
  agent: AgentClient,
  filter: MembersFilter,
  io: Io,
  { path, template, command }: FileOptions,
): Promise<void> {
  const file = new GeneratedFile(path, command, (message) => printWarning(io, message));
  const warn = warnOnce(io);
  const done = new AbortController();
  const consumeUpdates = async (): Promise<void> => {
    for await (const { list, isStale } of listUpdates(agent, filter, done.signal)) {
      // The web servers are probably fine, so the last file is a better guess than an empty one.
      if (isStale) {
        warn([`${AGENT_LOST}, and keeping ${path} as it is`]);
        continue;
      }
      const { text, omissions } = renderMembers(template, list.members);
      warn(text === '' ? [...omissions, `no host matches; keeping ${path} as it is`] : omissions);
      if (text !== '') file.set(text);
    }
  };
  try {
    await Promise.race([consumeUpdates(), file.keepCurrent(done.signal)]);
  } finally {
    done.abort();
  }
}

/** Returns a function that takes the current warnings, and prints those that are new. */
export function warnOnce(io: Io): (warnings: readonly string[]) => void {
  let previous = new Set<string>();
  return (warnings) => {
    for (const warning of warnings) if (!previous.has(warning)) printWarning(io, warning);
    previous = new Set(warnings);
  };
}

function printWarning(io: Io, message: string): void {
  io.err.write(`quorate: ${escapeText(message)}\n`);
}
