// Requests and releases locks for the clients of registry.ts, by sending commands to the *node*,
// the protocol's state machine (R8 in quorum/RULES.md). Before releasing a lock, the caller must
// make sure that the client's work has ended.
//
// A periodic job's lock has a *gate* (start-gate.ts). Before the job starts, the gate *commits*: it
// records the run in the cluster state, so that no other host repeats it. The gate can delay both
// the request and the release.

import type { Refusal } from '../../base/pure/refusal.ts';
import { FIRST_INNER_REQUEST, FIRST_PROGRAM_REQUEST } from '../../quorum/index.ts';
import type { AgentContext } from '../context.ts';
import type { NodeSnapshot } from './node-snapshot.ts';
import {
  hasInnerRequest,
  isJob,
  type LeaseEnd,
  type RegisteredClient,
} from './registered-client.ts';
import type { Explanation } from './why-waiting.ts';

/** How the client's work ended. `exitCode` is absent unless the client reported the end itself. */
type ReleaseOptions = Omit<LeaseEnd, 'client'>;

export class ClientLocks {
  readonly #deps: Pick<AgentContext, 'command'>;
  readonly #snapshot: NodeSnapshot;
  #requestCount = 0;

  constructor(deps: Pick<AgentContext, 'command'>, snapshot: NodeSnapshot) {
    this.#deps = deps;
    this.#snapshot = snapshot;
  }

  /**
   * Requests the client's lock, unless the client already has a request or may not have the lock
   * now. Returns null, or a refusal if the lock is in use with a different number of slots (holders
   * allowed at once).
   *
   * The voters normally give no locks to a host that an operator has drained. But a job that is
   * still running there may need another lock to finish. `isInner` marks such an *inner request*,
   * which the voters serve anyway (R8).
   */
  request(client: RegisteredClient, isInner: boolean): Refusal {
    // Inner requests have their own range of numbers. So to change whether a request is inner, we
    // withdraw it and make a new one.
    if (client.phase === 'waiting' && hasInnerRequest(client) !== isInner) this.release(client);
    if (client.lock === null || client.requestNumber !== null) return null;
    if (!client.mayHold() || this.whyGateClosed(client) !== null) return null;

    // The node checks the number of slots synchronously, so this is set before `command` returns.
    let slotCountRefusal: string | null = null;
    this.#requestCount += 1;
    // Clients that don't report when their work ends, such as unprivileged programs, get their own
    // range of numbers. The voters limit the requests in that range, to leave room for services.
    const firstOrdinaryNumber = client.reportsEnd ? 0 : FIRST_PROGRAM_REQUEST;
    const number = this.#requestCount + (isInner ? FIRST_INNER_REQUEST : firstOrdinaryNumber);
    client.requestNumber = number;
    const { name: lock, slots, priority } = client.lock;
    const terms = { number, lock, slots, priority, isJob: isJob(client) };
    this.#deps.command({ kind: 'request-lock', ...terms }, (result) => {
      if (result.kind === 'done') return;
      if (client.requestNumber === number) client.requestNumber = null;
      if (result.code === 'lock-slots-differ') slotCountRefusal = result.message;
    });
    return slotCountRefusal;
  }

  /** Releases the client's lock, or withdraws its request. */
  release(client: RegisteredClient, options: ReleaseOptions = {}): void {
    const release = this.detachRequest(client, options);
    release();
  }

  /**
   * Makes the client forget its request, so that we can't grant it the lock again. Returns a
   * function that releases the lock in the node.
   *
   * If the client's gate has committed to the work, that function may call the gate first:
   *
   * - If the work never started, the gate undoes its commitment.
   * - If the client reported the work's end, the gate records the result.
   */
  detachRequest(
    client: RegisteredClient,
    { goesLast = false, hasNeverStarted = false, exitCode }: ReleaseOptions,
  ): () => void {
    const { requestNumber: number, lock } = client;
    if (number === null) return () => {};

    const release = (): void =>
      this.#deps.command({ kind: 'release-lock', number, goesLast }, () => {});
    const token = this.#snapshot.tokenOf(client);
    const wasNeverGranted = client.phase === 'waiting' && client.token !== token;
    const gate = this.isGateCommitted(client) ? lock!.gate : null;

    client.requestNumber = null;
    if (gate === null) return release;
    if (hasNeverStarted || wasNeverGranted) return () => gate.undo(token!, release);
    return exitCode === undefined ? release : () => gate.finish(token!, exitCode, release);
  }

  /** Returns why the client's gate is closed, or null if it is open or there is no gate. */
  whyGateClosed(client: RegisteredClient): Explanation | null {
    return client.lock?.gate?.whyClosed(this.#snapshot.tokenOf(client)) ?? null;
  }

  /** Returns whether we hold the client's lock and its gate has committed to starting the work. */
  isGateCommitted(client: RegisteredClient): boolean {
    const gate = client.lock?.gate ?? null;
    const token = gate === null ? null : this.#snapshot.tokenOf(client);
    return token !== null && gate?.isCommitted(token) === true;
  }
}
