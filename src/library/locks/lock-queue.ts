// Queues this program's requests for the same lock.
//
// A program may request one lock a thousand times at once, and each request that waits at the agent
// costs a connection. So only the oldest goes to the agent, and the rest wait here.
//
// Each lock and set of options has its own queue, because a shared queue could deadlock. Suppose
// the program holds lock X, and needs lock Y to finish. Its request for Y must not wait behind a
// second request for X.
//
// When the oldest request is canceled, the next request *takes over* its place at the agent. This
// matters if requests have timeouts: in a long queue, each request reaches the front with little
// time left. If each had to start over at the agent, they would all time out before their grants.

import type { ObtainOptions, ObtainResult } from './lock-source.ts';

type OnWait = ObtainOptions['onWait'];

interface QueuedRequest {
  /**
   * A request can only take over from a request with the same `takeoverKey`. With null, the request
   * neither takes over nor is taken over.
   */
  readonly takeoverKey: string | null;
  readonly onWait: OnWait;
  readonly waitSignal: AbortSignal;
  /** Asks the agent. It calls `notify` to tell all requests in the queue why they are waiting. */
  readonly obtain: (notify: OnWait, signal: AbortSignal) => Promise<ObtainResult>;
}

interface Waiter extends QueuedRequest {
  /** Removes the request from the queue, and passes the result to its caller. */
  readonly settle: (result: Promise<ObtainResult>) => void;
}

interface Queue {
  /** The waiting requests, oldest first. */
  readonly waiters: Set<Waiter>;
  /** The arguments of the latest `onWait` call. We repeat them for requests that join later. */
  lastOnWaitArgs: Parameters<OnWait> | null;
  /** Cancels the request that is currently at the agent. */
  abortController: AbortController;
}

const queues = new Map<string, Queue>();

/**
 * Adds a request to the queue named `key`. Resolves with the agent's decision, once all earlier
 * requests in that queue have ended. Rejects if the request fails, and normally also if it is
 * canceled (see `cancel`).
 */
export function waitInQueue(key: string, request: QueuedRequest): Promise<ObtainResult> {
  const { onWait, waitSignal } = request;
  const queue: Queue = queues.get(key) ?? {
    waiters: new Set(),
    lastOnWaitArgs: null,
    abortController: new AbortController(),
  };

  return new Promise((resolve) => {
    waitSignal.throwIfAborted();
    const onAbort = (): void => cancel(queue, waiter);
    const waiter: Waiter = {
      ...request,
      settle: (result) => {
        waitSignal.removeEventListener('abort', onAbort);
        queue.waiters.delete(waiter);
        resolve(result);
      },
    };
    waitSignal.addEventListener('abort', onAbort);
    queue.waiters.add(waiter);
    if (queue.lastOnWaitArgs !== null) onWait(...queue.lastOnWaitArgs);
    if (!queues.has(key)) void serve(key, queue);
  });
}

/**
 * Sends the queue's requests to the agent one at a time, and deletes the queue once it is empty.
 */
async function serve(key: string, queue: Queue): Promise<void> {
  const notify: OnWait = (...notice) => {
    queue.lastOnWaitArgs = notice;
    for (const { onWait } of queue.waiters) onWait(...notice);
  };
  queues.set(key, queue);
  for (const { obtain } of queue.waiters) {
    queue.abortController = new AbortController();
    const result = obtain(notify, queue.abortController.signal);
    await result.catch(() => {});
    // The result goes to the oldest request. That is the one we sent, unless another has taken
    // over.
    const [oldest] = queue.waiters;
    oldest!.settle(result);
  }
  queues.delete(key);
}

/**
 * Handles a canceled request, which normally just leaves the queue. The exception is the request at
 * the agent, if no other can take over. We then abort the call to the agent, and `serve` passes
 * that call's result to the request.
 */
function cancel(queue: Queue, waiter: Waiter): void {
  const [oldest, next] = queue.waiters;
  const { takeoverKey, waitSignal } = waiter;
  const hasSuccessor = takeoverKey !== null && takeoverKey === next?.takeoverKey;
  if (waiter === oldest && !hasSuccessor) queue.abortController.abort(waitSignal.reason);
  else waiter.settle(Promise.reject(waitSignal.reason));
}
