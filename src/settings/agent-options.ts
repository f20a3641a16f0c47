// The validated options of an agent. settings/index.ts creates them.

import { homedir } from 'node:os';
import { isAbsolute, join, resolve } from 'node:path';
import { OperationalError } from '../base/errors.ts';
import type { EventTypeJson, LogLevel } from '../contract.ts';
import { LIMITS } from '../core/message.ts';
import type { ProfileName } from '../core/timings.ts';

export type Start =
  | { readonly kind: 'join' }
  /** For development: on loopback, with a temporary state directory. Without seeds, this host is a cluster of its own. */
  | { readonly kind: 'dev' }
  /** Continues with the state directory. An empty one is a usage error. */
  | { readonly kind: 'resume' };

export interface HookOptions {
  readonly events: readonly Exclude<EventTypeJson, 'lost'>[];
  /** A program with arguments, which runs without a shell, or a text for `sh -c`. */
  readonly command: { readonly kind: 'program'; readonly words: readonly string[] } | { readonly kind: 'shell'; readonly text: string };
  readonly timeoutMs: number;
}

export interface Bind {
  /** Null: all addresses. */
  readonly host: string | null;
  /** 0: the system chooses a port. */
  readonly port: number;
}

/** The settings of an agent. settings/table.ts has the flag, the default and the format of each. */
export interface AgentSettings {
  /** The hosts of the cluster, or some of them, each as `'HOST'` or `'HOST:PORT'`. */
  readonly seeds: readonly string[];
  /** The name of this agent, unique in the cluster. Default: the short host name. */
  readonly name: string;
  /** The address to listen on, UDP and TCP. Default: every address, port 7946. */
  readonly bind: Bind;
  /** The address that other members use: ADDR, ADDR:PORT or `'@eth0'`. Default: found from the routes to the seeds. */
  readonly advertise: string | null;
  readonly clusterName: string;
  /** How fast failures are detected; the same for the whole cluster. Default: `'lan'`. */
  readonly profile: ProfileName;
  /** How many members vote. Only used for a new cluster. 1: without seeds, this host is a cluster of its own. */
  readonly maxVoters: number;
  /** For example the rack or the data center. Voters are spread over zones. */
  readonly zone: string;
  readonly canVote: boolean;
  readonly isWitness: boolean;
  /** Several agents with the same IP address can be voters. */
  readonly mayShareHost: boolean;
  /** Commands that run at events, once in the cluster. All hosts need the same ones. */
  readonly hooks: readonly HookOptions[];
  /** The Unix socket for `quorate` commands and `connect()`. Default: the first path of the search order that can be created. */
  readonly socketPath: string | null;
  /** The address of the read-only HTTP server. Default: off. */
  readonly http: Bind | null;
  /** Further host names that HTTP clients may use. Others are rejected, to protect from DNS rebinding. */
  readonly httpNames: readonly string[];
  /** The file with the secret for reports of jobs and devices at the address `http`. Default: off. */
  readonly beatsKeyFile: string | null;
  /** The address for the agent-check protocol of HAProxy. Default: off. */
  readonly agentCheck: Bind | null;
  /** The directory for what must survive a restart; never copy or share it. Default: as for `quorate agent`, temporary with `start: 'dev'`. */
  readonly stateDir: string | null;
  /** The file with the first key. Default: /etc/quorate/key, if it exists and a key is needed. On loopback none is needed. */
  readonly keyFile: string | null;
  /** Default: `'info'`. */
  readonly logLevel: LogLevel;
}

export interface AgentOptions extends AgentSettings {
  readonly start: Start;
  readonly configFile: string | null;
  /** All settings with their sources: `flag`, `environment QUORATE_X`, `file PATH:LINE` or `default`. */
  readonly settings: Readonly<Record<string, { readonly value: unknown; readonly from: string }>>;
}

/** Tolerates the loss of three voters, and a majority still answers quickly (R7). */
export const MAX_VOTERS_DEFAULT = 7;
/** The limit of the protocol (R7): members reject records with more voters. */
export const MAX_VOTERS_MAX = 15;
export const HOOK_TIMEOUT_MS_MAX = 3_600_000;

export type StateDirChoice = { readonly kind: 'temporary' } | { readonly kind: 'path'; readonly path: string };

/** `--state-dir`, or `/var/lib/quorate` for root, or `$XDG_STATE_HOME/quorate`. With `--dev` a temporary directory. */
export function chooseStateDir(
  given: string | null,
  isDev: boolean,
  env: Readonly<Record<string, string | undefined>>,
  isRoot: boolean,
): StateDirChoice {
  if (given !== null) return { kind: 'path', path: wholePath(given) };
  if (isDev) return { kind: 'temporary' };
  if (isRoot) return { kind: 'path', path: '/var/lib/quorate' };
  // The XDG specification says that relative paths must be ignored.
  const stateHome = env.XDG_STATE_HOME;
  const base = stateHome !== undefined && isAbsolute(stateHome) ? stateHome : join(env.HOME ?? homedir(), '.local', 'state');
  return { kind: 'path', path: join(base, 'quorate') };
}

function wholePath(dir: string): string {
  try {
    return resolve(dir);
  } catch (thrown) {
    throw new OperationalError(
      'state-unwritable',
      `the state directory ${dir} cannot be found: the working directory was removed`,
      'Change to an existing directory, or use an absolute path with --state-dir.',
      { cause: thrown },
    );
  }
}

/** The short host name, with invalid characters replaced. */
export function nameFromHost(hostName: string): string {
  const short = (hostName.split('.')[0] ?? '').replace(/[^A-Za-z0-9._-]/g, '-').slice(0, LIMITS.nameLengthMax);
  return short === '' ? 'node' : short;
}
