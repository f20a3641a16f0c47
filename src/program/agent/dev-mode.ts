// The extras of `quorate agent --dev`: a greeting, or a command that runs alongside the agent.

import type { RunningAgent } from '../../agent/index.ts';
import { shellWord } from '../../base/shell-word.ts';
import { isFoundByDefault } from '../../cli/find-agent.ts';
import { escapeText, type Io } from '../../cli/output.ts';
import { startInForeground } from './foreground.ts';

/** How long we wait for a new cluster to become quorate before we go on regardless. */
const QUORUM_TIMEOUT_MS = 2000;

/**
 * Implements `quorate agent --dev -- npm test`. Runs the command, stops the agent afterward, and
 * returns the command's exit code. The command finds the agent through QUORATE_SOCKET.
 */
export async function runAlongside(
  agent: RunningAgent,
  command: readonly string[],
  { env, err }: Io,
): Promise<number> {
  const { child, ended } = startInForeground('agent', command, {
    env: { ...env, QUORATE_SOCKET: agent.socketPath },
    err,
  });
  // If the agent stops first, for example on a signal, we stop the command too.
  void agent.finished.then(() => child.kill('SIGTERM'));
  return await ended.finally(() => agent.stop());
}

/**
 * Waits until the agent of a new cluster is quorate, which normally takes one disk write. On a
 * timeout, it returns without an error.
 */
export async function waitUntilQuorate({ handle }: Pick<RunningAgent, 'handle'>): Promise<void> {
  const isQuorate = (): boolean => handle.view.isQuorate(handle.nowMs(), handle.bootMs());
  if (isQuorate()) return;
  await new Promise<void>((resolve) => {
    const done = (): void => {
      clearTimeout(timeout);
      stopListening();
      resolve();
    };
    const timeout = setTimeout(done, QUORUM_TIMEOUT_MS);
    const stopListening = handle.events.subscribe(() => {
      if (isQuorate()) done();
    });
  });
}

/**
 * Returns what `--dev` prints at startup: the agent's address and state, and three commands to try.
 */
export function devGreeting(
  agent: Pick<RunningAgent, 'handle' | 'socketPath'>,
  io: Pick<Io, 'env' | 'uid'>,
): string {
  const { handle } = agent;
  const { view } = handle;
  const quorum = view.quorum(handle.nowMs(), handle.bootMs());
  const program = programToSuggest();
  // Add `--socket` if the commands wouldn't find this agent by default. That can happen even if the
  // user chose no socket, because a second dev agent picks a path of its own.
  const socketOption = isFoundByDefault(agent.socketPath, io.env, io.uid)
    ? ''
    : ` --socket ${shellWord(agent.socketPath)}`;
  const suggest = (name: string): string => `${program} ${name}${socketOption}`;
  const isGossipOnly = view.state === 'gossip-only';
  const quorumText =
    quorum === null
      ? 'none yet'
      : `${quorum.acking} of ${quorum.voters} voters (${quorum.needed} needed)`;

  const lines = [
    `dev agent '${view.name}' is running on ${view.address}; Ctrl-C stops it`,
    `  socket    ${agent.socketPath}`,
    `  state     ${view.state}`,
    ...(isGossipOnly ? [] : [`  quorum    ${quorumText}`]),
    'try in another terminal:',
    `  ${suggest('status')}`,
    isGossipOnly
      ? `  ${suggest('members')}`
      : `  ${suggest('run')} --leader -- sh -c 'echo I lead with token $QUORATE_TOKEN; sleep 5'`,
    `  ${program} agent --dev${isGossipOnly ? ' --role gossip' : ''} --name ${nextName(view.name)} --join ${view.address}`,
  ];
  return `${lines.map(escapeText).join('\n')}\n`;
}

/** Returns a name to suggest for the next agent: `vm-2` after `vm`, and `vm-3` after `vm-2`. */
function nextName(name: string): string {
  const [, stem = name, number = '1'] = /^(.+)-(\d{1,3})$/.exec(name) ?? [];
  return `${stem}-${Number(number) + 1}`;
}

/**
 * Returns how to invoke quorate in suggested commands. In a clone of the repository, `quorate` is
 * not on the PATH, so we return the script's path.
 */
function programToSuggest(): string {
  const script = process.argv[1] ?? '';
  if (!script.endsWith('/dist/quorate.cjs')) return 'quorate';
  const cwdPrefix = `${workingDirectory()}/`;
  return cwdPrefix !== '/' && script.startsWith(cwdPrefix)
    ? `./${script.slice(cwdPrefix.length)}`
    : script;
}

/** Returns the working directory, or an empty string if it has been deleted. */
function workingDirectory(): string {
  try {
    return process.cwd();
  } catch {
    return '';
  }
}
