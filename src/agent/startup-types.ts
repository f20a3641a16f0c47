// What startup has to work with before any component exists.

import type { Address } from '../quorum/index.ts';
import type { AgentOptions } from '../settings/agent-options.ts';
import type { HostClock } from './clock/clock.ts';
import type { LateRef } from './late-ref.ts';
import type { Lifetime } from './lifetime.ts';
import type { AgentLog } from './log/log.ts';
import type { OpenedHost } from './open-host.ts';

export interface Startup {
  readonly options: AgentOptions;
  readonly readOptions: () => AgentOptions;
  readonly log: AgentLog;
  readonly lifetime: Lifetime;
  readonly host: OpenedHost;
  readonly clock: HostClock;
  /** The API is opened last, because it serves everything else. */
  readonly api: LateRef<ApiServers>;
  /** The path of the API's socket. Empty until the API is open. */
  readonly socketPath: () => string;
}

export interface ApiServers {
  readonly socketPath: string;
  /** The TCP addresses that the API listens on, keyed by the setting that configures each. */
  readonly listeners: Readonly<Record<string, Address>>;
  /** Moves the TCP listeners. On failure, it keeps the old ones and throws an OperationalError. */
  reload(options: AgentOptions): Promise<void>;
  close(): Promise<void>;
}
