// Serves HAProxy's agent-check protocol. The client connects, optionally sends a line
// (`agent-send`) and reads one line back. What it sends selects the check:
//
//   (nothing)  up if this host is quorate
//   leader     up if it is quorate, and has been the leader for TAKEOVER_DELAY_MS
//   lock NAME  up if it is quorate, and has held that lock for TAKEOVER_DELAY_MS
//   load       up even without a majority, with a weight that falls as the load rises
//
// After `quorate drain`, the default check and `load` also tell HAProxy to send this host no new
// connections.

import { createServer, type Server, type Socket } from 'node:net';
import { type AgentHandle, listenOnTcp } from '../../agent/index.ts';
import { type Address, LEADER_LOCK } from '../../quorum/index.ts';
import type { Bind } from '../../settings/agent-options.ts';
import { logOrRethrow } from '../http-error.ts';
import { isQuorate } from '../responses/views.ts';

/** How long we wait for the optional line, which HAProxy sends right after it connects. */
const REQUEST_TIMEOUT_MS = 100;
/** The maximum number of open connections. A load balancer needs only one per check. */
const CONNECTIONS_MAX = 256;
/**
 * How long a lock's new holder waits before it reports itself as up. This lets the load balancer
 * notice that the old holder is down, so that it doesn't send traffic to both. HAProxy takes up to
 * 2 seconds with the timings in manual/monitor.md.
 */
export const TAKEOVER_DELAY_MS = 2500;
/**
 * The lowest weight that we report. HAProxy sends no new connections to a host with weight 0.
 * Without this minimum, a cluster whose hosts are all fully loaded would get no traffic.
 */
const WEIGHT_MIN_PERCENT = 10;

/** The TCP server behind `--agent-check`. */
export class AgentCheck {
  readonly #agent: AgentHandle;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** When we first saw this host hold each of its locks, keyed by the lock's name and token. */
  readonly #heldSinceMs = new Map<string, number>();
  readonly #unsubscribe: () => void;

  constructor(agent: AgentHandle) {
    this.#agent = agent;
    this.#server = createServer((socket) => this.#serveConnection(socket));
    this.#server.maxConnections = CONNECTIONS_MAX;
    this.#unsubscribe = agent.events.subscribe(({ type }) => {
      // We skip member events. A mass failure causes one per host, and scanning our locks that
      // often could block the event loop until our lease runs out.
      if (!type.startsWith('member-')) this.#trackHeldLocks();
    });
  }

  async listen(bind: Bind): Promise<Address> {
    const address = await listenOnTcp(this.#server, bind, '--agent-check');
    // Accepting fails when we run out of file descriptors. We only lose that one connection.
    this.#server.on('error', () => {});
    return address;
  }

  close(): Promise<void> {
    this.#unsubscribe();
    for (const socket of this.#sockets) socket.destroy();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #serveConnection(socket: Socket): void {
    this.#sockets.add(socket);
    const reply = (request: string): void => {
      try {
        if (socket.writable) socket.end(`${this.#statusLineFor(request)}\n`);
      } catch (error) {
        logOrRethrow(this.#agent, error);
        socket.destroy();
      }
    };
    socket.on('error', () => {});
    socket.on('close', () => this.#sockets.delete(socket));
    socket.once('data', (request) => {
      // Stop reading, or a client that keeps sending would keep the event loop busy.
      socket.pause();
      reply(request.toString('latin1', 0, 128).trim());
    });
    socket.setTimeout(REQUEST_TIMEOUT_MS);
    socket.on('timeout', () => {
      if (!socket.writable) socket.destroy();
      // If this process was paused, the timeout can fire while the client's line is waiting to be
      // read. So we let the event loop read the socket before we assume that the client sent
      // nothing.
      else setImmediate(reply, '');
    });
  }

  /** Returns the answer to a check. The text after `#` is a description that HAProxy displays. */
  #statusLineFor(request: string): string {
    const { view } = this.#agent;
    const self = view.member(view.name, this.#agent.nowMs());
    if (request === 'load' && self !== null) {
      return self.drained !== null ? 'up drain' : `ready up ${weightPercent(self.load)}%`;
    }
    const lock = request === 'leader' ? LEADER_LOCK : /^lock +(\S+)$/.exec(request)?.[1];
    if (request !== '' && lock === undefined) return 'down #unknown-agent-send';
    if (self === null || !isQuorate(this.#agent)) return 'down #no-quorum';
    if (lock !== undefined && !this.#hasHeldLongEnough(lock)) {
      return lock === LEADER_LOCK ? 'down #not-the-leader' : 'down #lock-not-held';
    }
    // `drain` stops new connections, and `ready` undoes that. We never send `drain` in answer to a
    // check for a lock, because no other host can take the traffic until the lock has moved.
    return lock === undefined && self.drained !== null ? 'up drain' : 'ready up 100%';
  }

  #hasHeldLongEnough(lock: string): boolean {
    this.#trackHeldLocks();
    const nowMs = this.#agent.nowMs();
    return [...this.#heldSinceMs].some(
      ([key, sinceMs]) => key.startsWith(`${lock} `) && nowMs - sinceMs >= TAKEOVER_DELAY_MS,
    );
  }

  /**
   * Updates `#heldSinceMs` from the locks that we hold now. We call this on the agent's events as
   * well as on checks, so that TAKEOVER_DELAY_MS counts from the takeover rather than from the
   * first check.
   */
  #trackHeldLocks(): void {
    const { view } = this.#agent;
    const nowMs = this.#agent.nowMs();
    const held = view.held(nowMs, this.#agent.bootMs()).filter(({ mustEnd }) => !mustEnd);
    const keys = new Set(held.map(({ lock, token }) => `${lock} ${token}`));
    for (const key of this.#heldSinceMs.keys()) if (!keys.has(key)) this.#heldSinceMs.delete(key);
    for (const key of keys) if (!this.#heldSinceMs.has(key)) this.#heldSinceMs.set(key, nowMs);
  }
}

/**
 * Returns the weight for the `load` check. HAProxy multiplies its configured weight by this
 * percentage and rounds down, so users must configure a large one, such as 100. The other checks
 * don't scale the weight, and work with the default of 1.
 */
function weightPercent(load: number | null): number {
  return Math.max(WEIGHT_MIN_PERCENT, 100 - Math.round(load ?? 0));
}
