// Requests locks from the core (the protocol's state machine) on behalf of the lease registry's
// clients, and releases them again (R8). The caller has to make sure that a client's work has ended
// before it releases the lock.
//
// A job's lock comes with a *gate*, which can hold back both the request and the release. See
// start-gate.ts.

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
   * now. Returns the core's refusal if the lock is in use with a different number of slots, and
   * otherwise null.
   *
   * `isInner` makes it an *inner request*, which the voters serve even if this host is drained,
   * because a job that is finishing here may be waiting for it (R8).
   */
  request(client: RegisteredClient, isInner: boolean): Refusal {
    // Voters recognize an inner request by the range that its number is in. So to change whether a
    // request is inner, we have to withdraw it and make a new one.
    if (client.phase === 'waiting' && hasInnerRequest(client) !== isInner) this.release(client);
    if (client.lock === null || client.requestNumber !== null) return null;
    if (!client.mayHold() || this.whyGateClosed(client) !== null) return null;

    // The core checks the number of slots at once, so our callback has set this variable by the
    // time that `command` returns.
    let slotCountRefusal: string | null = null;
    this.#requestCount += 1;
    // Clients that don't report their end, such as unprivileged programs, get numbers from a range
    // of their own, so that the voters can keep them from crowding out services.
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
   * Takes the request away from the client, so that the lock can't be granted to it again. Returns
   * a function that releases the lock in the core.
   *
   * If the client's gate has committed to the work, the release may have to wait for the gate. The
   * gate first undoes its commitment if the work never started, or records the result if the client
   * has reported one.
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
