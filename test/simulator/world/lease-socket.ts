// Simulates the Unix socket between an agent and a *client* that wants a lease: `quorate run`
// (client.ts) or a program that uses the library (program.ts). The logic at both ends is production
// code.
//
// The client opens a *stream*, on which the agent sends messages about the lease, in order. The
// client sends separate requests to renew the lease or to report that the work has ended. Requests
// can overtake each other, and an agent that has exited never answers.

import type { LeaseConnection, LeaseRegistry } from '../../../src/agent/leases/registry.ts';
import type { LeaseMessageJson } from '../../../src/api-types.ts';
import type { Period } from '../../../src/jobs/period.ts';
import { type Clocks, instantOf } from '../../../src/run/deadline.ts';
import type { HolderInput, LinkEffect, RenewalResult } from '../../../src/run/lease-holder.ts';
import type { GrantedLease } from '../../../src/run/workload-runner.ts';
import type { Child, ClientDependencies } from './client.ts';
import type { Host } from './host.ts';
import type { AgentProcess } from './process.ts';

/** The process at the client's end of the socket. */
interface SocketOwner {
  /** The period in which a periodic job wants to run, or null for other work. */
  readonly period: Period | null;
  /**
   * The process id of a program, which does the work itself. Null for `quorate run`, whose command
   * can outlive it.
   */
  readonly process: string | null;
  /** Whether work that outlasts its lease is killed, or may continue. */
  readonly overrun: 'kill' | 'report';
  /** Sets a timer on the client's event loop. */
  readonly after: Host['after'];
  readonly onInput: (input: HolderInput) => void;
}

/** How long a request or an answer takes to cross the socket. */
const LATENCY_MS = { from: 0.05, to: 2 } as const;
const RECONNECT_DELAY_MS = 100;

export class LeaseSocket {
  readonly #deps: ClientDependencies;
  readonly #owner: SocketOwner;
  /** The agent process that we last asked for a stream. */
  #agent: AgentProcess | null = null;
  /**
   * The current stream. Each attempt to connect creates a new object, so that callbacks can tell
   * whether their stream has been replaced. `connection` is null until the agent has accepted it.
   */
  #stream: { connection: LeaseConnection | null } = { connection: null };
  /** The id that the agent has given this client, or null before the agent's first message. */
  #clientId: string | null = null;
  /** The cluster id and node id of the agent that sent the latest message. */
  #agentIdentity: Pick<Child, 'cluster' | 'id'> | null = null;

  constructor(deps: ClientDependencies, owner: SocketOwner) {
    this.#deps = deps;
    this.#owner = owner;
    this.#connect();
  }

  /** Describes the work that starts under this lease, for the checkers. */
  childOf({ sessionNumber, token, slot }: GrantedLease): Child {
    const { scope, request } = this.#deps;
    const heldLock = request === null ? null : { lock: request.lock, slot: slot!, token: token! };
    return { ...this.#agentIdentity!, scope, sessionNumber, heldLock };
  }

  /** Does what the client asks of its connection: renew the lease, or reconnect. */
  carryOut(effect: LinkEffect): void {
    if (effect.kind === 'renew') {
      const { client, timeoutMs } = effect;
      this.renew(client, timeoutMs, this.#owner.after, (result) =>
        this.#owner.onInput({ kind: 'renewed', client, result }),
      );
    } else if (effect.kind === 'reconnect') {
      this.#reconnect();
    } else if (effect.kind === 'wait' && effect.message.type === 'revoke') {
      // The lease was revoked before any work started. We tell the agent that nothing is running,
      // and then ask for a new lease.
      this.#runInAgent((leases) => leases.recordEnd(effect.message.client));
      this.#reconnect();
    }
  }

  /**
   * Asks the agent to renew the lease, and calls `onResult` once, with the answer or a timeout.
   * Both are delivered by timers that we set with `after`. So a caller that blocks its event loop
   * while it waits must pass an `after` whose timers still fire.
   */
  renew(
    clientId: string,
    timeoutMs: number,
    after: Host['after'],
    onResult: (result: RenewalResult) => void,
  ): void {
    const sentAt = instantOf(clocksOf(this.#deps.host));
    let isSettled = false;
    const settle = (result: RenewalResult): void => {
      if (isSettled) return;
      isSettled = true;
      cancelTimeout();
      onResult(result);
    };
    const cancelTimeout = after(timeoutMs, () => settle({ kind: 'silence', reason: 'timeout' }));
    this.#runInAgent((leases) => {
      const message = leases.renew(clientId);
      after(this.#drawLatencyMs(), () => settle({ kind: 'answer', message, sentAt }));
    });
  }

  /** Tries to connect after a short delay, and keeps retrying while the agent is down. */
  connectSoon(): void {
    this.#owner.after(RECONNECT_DELAY_MS, this.#connect);
  }

  /** Closes the stream, which the agent sees as a lost connection. */
  close(): void {
    const stream = this.#stream;
    this.#stream = { connection: null };
    this.#runInAgent(() => stream.connection?.onDisconnected());
  }

  /** Closes the stream, and tells the agent that the work has ended or will never start. */
  reportEnd(): void {
    const id = this.#clientId;
    this.close();
    if (id !== null) this.#runInAgent((leases) => leases.recordEnd(id));
  }

  /** Drops the stream and our client id, and then connects as a new client. */
  #reconnect(): void {
    this.#clientId = null;
    this.#agent = null;
    this.close();
    this.connectSoon();
  }

  /**
   * Opens a stream to the host's agent, unless we already have one to that agent process. Retries
   * if the agent is down.
   */
  readonly #connect = (): void => {
    const { host, scope, request } = this.#deps;
    const { period, process, overrun, after } = this.#owner;
    if (host.process === null) this.connectSoon();
    if (host.process === this.#agent) return;
    this.#agent = host.process;
    const stream: { connection: LeaseConnection | null } = { connection: null };
    this.#stream = stream;
    // Each message gets its own timer, and timers can fire out of order. To keep the messages in
    // order, each timer delivers the oldest waiting message.
    const messages: LeaseMessageJson[] = [];
    const send = (message: LeaseMessageJson): void => {
      messages.push(message);
      after(LATENCY_MS.to, () => {
        const next = messages.shift()!;
        if (this.#stream === stream) this.#onMessage(next);
      });
    };
    const lock = request && {
      slots: 1,
      priority: 0,
      ...request,
      name: request.lock,
      gate: period && (host.process?.jobs.gateFor(request.lock, period) ?? null),
      overrun,
      graceMs: request.graceMs ?? 0,
    };
    this.#runInAgent((leases) => {
      if (this.#stream !== stream) return;
      const resume = this.#clientId;
      stream.connection = leases.open({ scope, lock, process, reportsEnd: true, resume, send });
    });
  };

  #onMessage(message: LeaseMessageJson): void {
    this.#clientId = message.client;
    this.#agentIdentity = { cluster: this.#agent!.node.clusterId, id: this.#agent!.node.id };
    this.#owner.onInput({ kind: 'message', message });
  }

  /** Runs `job` in the agent after the socket's latency, unless the agent has exited by then. */
  #runInAgent(job: (leases: LeaseRegistry) => void): void {
    const { host, world } = this.#deps;
    const { process } = host;
    world.scheduler.schedule(this.#drawLatencyMs(), () =>
      process?.runOrQueue(() => job(process.leases)),
    );
  }

  #drawLatencyMs(): number {
    return this.#deps.random.between(LATENCY_MS.from, LATENCY_MS.to);
  }
}

export function clocksOf({ clock }: Host): Clocks {
  return { hrMs: () => clock.nowMs(), bootMs: () => clock.bootMs() };
}
