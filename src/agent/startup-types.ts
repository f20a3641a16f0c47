// The types that start-agent.ts shares with the code that builds the components and the API.

import type { Address } from '../quorum/index.ts';
import type { AgentOptions } from '../settings/agent-options.ts';
import type { HostClock } from './clock/clock.ts';
import type { LateRef } from './late-ref.ts';
import type { Lifetime } from './lifetime.ts';
import type { AgentLog } from './log/log.ts';
import type { OpenedHost } from './open-host.ts';

/** What a starting agent has at hand before any of its components exists. */
export interface Startup {
  readonly options: AgentOptions;
  /** Rereads all settings, for a reload. */
  readonly readOptions: () => AgentOptions;
  readonly log: AgentLog;
  readonly lifetime: Lifetime;
  readonly host: OpenedHost;
  readonly clock: HostClock;
  /** The API's servers. This is set last, because the API needs all the other components. */
  readonly api: LateRef<ApiServers>;
  /** Returns the path of the API's Unix socket, or an empty string until the API is open. */
  readonly socketPath: () => string;
}

export interface ApiServers {
  readonly socketPath: string;
  /** The API's TCP addresses, keyed by the name of their setting. */
  readonly listeners: Readonly<Record<string, Address>>;
  /**
   * Moves the TCP listeners to the addresses in `options`, and then replaces the hooks. If the move
   * fails, it keeps the old listeners and throws an OperationalError.
   */
  reload(options: AgentOptions): Promise<void>;
  close(): Promise<void>;
}
