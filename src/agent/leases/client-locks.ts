// Asks the core for the locks of this agent's clients, and gives them back (R8). It's up to the
// caller to know that a client's work has ended before it releases the lock.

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

/** `exitCode` is absent unless the client has reported the end of its work. */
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
   * Asks the core for the client's lock. Returns the message if the slot counts clash, or null.
   * `isInner` asks the voters to serve the request although this host is drained.
   */
  request(client: RegisteredClient, isInner: boolean): Refusal {
    // Voters tell an inner request by its number, so a change takes a new request.
    if (client.phase === 'waiting' && hasInnerRequest(client) !== isInner) this.release(client);
    if (client.lock === null || client.requestNumber !== null) return null;
    if (!client.mayHold() || this.whyClosed(client) !== null) return null;

    // The core checks the number of slots at once, so that refusal arrives before `command`
    // returns.
    let clash: string | null = null;
    this.#requestCount += 1;
    const firstOrdinary = client.reportsEnd ? 0 : FIRST_PROGRAM_REQUEST;
    const number = this.#requestCount + (isInner ? FIRST_INNER_REQUEST : firstOrdinary);
    client.requestNumber = number;
    const { name: lock, slots, priority } = client.lock;
    const terms = { number, lock, slots, priority, isJob: isJob(client) };
    this.#deps.command({ kind: 'request-lock', ...terms }, (result) => {
      if (result.kind === 'done') return;
      if (client.requestNumber === number) client.requestNumber = null;
      if (result.code === 'lock-slots-differ') clash = result.message;
    });
    return clash;
  }

  /** Releases the client's lock, or withdraws its request. */
  release(client: RegisteredClient, how: ReleaseOptions = {}): void {
    const release = this.detachRequest(client, how);
    release();
  }

  /**
   * Takes the request away from the client, so that its lock can't be granted to it again. Returns
   * the call that tells the core.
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
    const gate = this.isCommitted(client) ? lock!.gate : null;

    client.requestNumber = null;
    if (gate === null) return release;
    if (hasNeverStarted || wasNeverGranted) return () => gate.undo(token!, release);
    return exitCode === undefined ? release : () => gate.finish(token!, exitCode, release);
  }

  whyClosed(client: RegisteredClient): Explanation | null {
    return client.lock?.gate?.whyClosed(this.#snapshot.tokenOf(client)) ?? null;
  }

  isCommitted(client: RegisteredClient): boolean {
    const gate = client.lock?.gate ?? null;
    const token = gate === null ? null : this.#snapshot.tokenOf(client);
    return token !== null && gate?.isCommitted(token) === true;
  }
}
