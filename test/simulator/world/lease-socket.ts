// The Unix socket between a lease holder and its agent's registry. It carries lines, requests and
// answers, and decides nothing. Requests can overtake each other, and an agent that has exited
// never answers.

import type { LeaseConnection, LeaseRegistry } from '../../../src/agent/leases/registry.ts';
import type { LeaseMessageJson } from '../../../src/api-types.ts';
import type { Period } from '../../../src/jobs/period.ts';
import { type Clocks, instantOf } from '../../../src/run/deadline.ts';
import type { HolderInput, LinkEffect, RenewalResult } from '../../../src/run/lease-holder.ts';
import type { GrantedLease } from '../../../src/run/workload-supervisor.ts';
import type { Child, ClientDependencies } from './client.ts';
import type { Host } from './host.ts';
import type { AgentProcess } from './process.ts';

/** The process at the client's end. */
interface Owner {
  readonly period: Period | null;
  readonly process: string | null;
  readonly overrun: 'kill' | 'report';
  /** A timer on that process's event loop. */
  readonly after: Host['after'];
  readonly onInput: (input: HolderInput) => void;
}

const SOCKET_MS = { from: 0.05, to: 2 } as const;
const RETRY_MS = 100;

export class LeaseSocket {
  readonly #deps: ClientDependencies;
  readonly #owner: Owner;
  /** The agent process that we last asked for a stream. */
  #agent: AgentProcess | null = null;
  #stream: { connection: LeaseConnection | null } = { connection: null };
  /** The id that the agent has given this client. */
  #id: string | null = null;
  #member: Pick<Child, 'cluster' | 'id'> | null = null;

  constructor(deps: ClientDependencies, owner: Owner) {
    this.#deps = deps;
    this.#owner = owner;
    this.#connect();
  }

  /** Describes the work that starts under this lease, for the checkers. */
  childOf({ sessionNumber, token, slot }: GrantedLease): Child {
    const { scope, request } = this.#deps;
    const place = request === null ? null : { lock: request.lock, slot: slot!, token: token! };
    return { ...this.#member!, scope, sessionNumber, place };
  }

  carryOut(effect: LinkEffect): void {
    if (effect.kind === 'renew') {
      const { client, timeoutMs } = effect;
      this.renew(client, timeoutMs, this.#owner.after, (result) =>
        this.#owner.onInput({ kind: 'renewed', client, result }),
      );
    } else if (effect.kind === 'reconnect') {
      this.#reconnect();
    } else if (effect.kind === 'wait' && effect.message.type === 'revoke') {
      this.#request((leases) => leases.recordEnd(effect.message.client));
      this.#reconnect();
    }
  }

  /** Calls `onResult` once, by way of `after`. */
  renew(
    client: string,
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
    this.#request((leases) => {
      const message = leases.renew(client);
      after(this.#drawLatencyMs(), () => settle({ kind: 'answer', message, sentAt }));
    });
  }

  /** Connects to the host's next agent process. */
  connectSoon(): void {
    this.#owner.after(RETRY_MS, this.#connect);
  }

  close(): void {
    const stream = this.#stream;
    this.#stream = { connection: null };
    this.#request(() => stream.connection?.lost());
  }

  /** Reports that the work has ended, or will never start. */
  end(): void {
    const id = this.#id;
    this.close();
    if (id !== null) this.#request((leases) => leases.recordEnd(id));
  }

  #reconnect(): void {
    this.#id = null;
    this.#agent = null;
    this.close();
    this.connectSoon();
  }

  readonly #connect = (): void => {
    const { host, scope, request } = this.#deps;
    const { period, process, overrun, after } = this.#owner;
    if (host.process === null) this.connectSoon();
    if (host.process === this.#agent) return;
    this.#agent = host.process;
    const stream: { connection: LeaseConnection | null } = { connection: null };
    this.#stream = stream;
    const messages: LeaseMessageJson[] = [];
    const send = (message: LeaseMessageJson): void => {
      messages.push(message);
      after(SOCKET_MS.to, () => {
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
    this.#request((leases) => {
      if (this.#stream !== stream) return;
      const resume = this.#id;
      stream.connection = leases.open({ scope, lock, process, reportsEnd: true, resume, send });
    });
  };

  #onMessage(message: LeaseMessageJson): void {
    this.#id = message.client;
    this.#member = { cluster: this.#agent!.node.clusterId, id: this.#agent!.node.id };
    this.#owner.onInput({ kind: 'message', message });
  }

  #request(work: (leases: LeaseRegistry) => void): void {
    const { host, world } = this.#deps;
    const { process } = host;
    world.scheduler.schedule(this.#drawLatencyMs(), () =>
      process?.complete(() => work(process.leases)),
    );
  }

  #drawLatencyMs(): number {
    return this.#deps.random.between(SOCKET_MS.from, SOCKET_MS.to);
  }
}

export function clocksOf({ clock }: Host): Clocks {
  return { hrMs: () => clock.nowMs(), bootMs: () => clock.bootMs() };
}
