// Queues this program's requests for the same lock.
//
// A program may request one lock a thousand times at once, and each request that waits at the agent
// costs a connection. So only the oldest goes to the agent, and the rest wait here. Each lock has
// its own queue. A shared one could deadlock, because a program may hold on to one lock until it
// gets another.
//
// In a long queue, the oldest request is always about to time out. If each one started over, none
// would last until its grant. So if the oldest is canceled, the next takes its place at the agent.

import type { ObtainOptions, ObtainResult } from './lock-source.ts';

type OnWait = ObtainOptions['onWait'];

interface QueuedRequest {
  /** Requests with the same terms can take each other's place. Null if this one is unique. */
  readonly terms: string | null;
  readonly onWait: OnWait;
  readonly waitSignal: AbortSignal;
  /** Asks the agent. `notify` tells all requests in the queue why they wait. */
  readonly obtain: (notify: OnWait, signal: AbortSignal) => Promise<ObtainResult>;
}

interface Waiter extends QueuedRequest {
  readonly settle: (result: Promise<ObtainResult>) => void;
}

interface Queue {
  /** Oldest first. */
  readonly waiters: Set<Waiter>;
  lastNotice: Parameters<OnWait> | null;
  /** Withdraws what we have asked of the agent. */
  withdrawal: AbortController;
}

const queues = new Map<string, Queue>();

/** Resolves with the agent's decision, after all earlier requests with the same key. */
export function waitInQueue(key: string, request: QueuedRequest): Promise<ObtainResult> {
  const { onWait, waitSignal } = request;
  const queue: Queue = queues.get(key) ?? {
    waiters: new Set(),
    lastNotice: null,
    withdrawal: new AbortController(),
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
    if (queue.lastNotice !== null) onWait(...queue.lastNotice);
    if (!queues.has(key)) void serve(key, queue);
  });
}

async function serve(key: string, queue: Queue): Promise<void> {
  const notify: OnWait = (...notice) => {
    queue.lastNotice = notice;
    for (const { onWait } of queue.waiters) onWait(...notice);
  };
  queues.set(key, queue);
  for (const { obtain } of queue.waiters) {
    queue.withdrawal = new AbortController();
    const result = obtain(notify, queue.withdrawal.signal);
    await result.catch(() => {});
    const [oldest] = queue.waiters;
    oldest!.settle(result);
  }
  queues.delete(key);
}

function cancel(queue: Queue, waiter: Waiter): void {
  const [oldest, next] = queue.waiters;
  const { terms, waitSignal } = waiter;
  const hasSuccessor = terms !== null && terms === next?.terms;
  if (waiter === oldest && !hasSuccessor) queue.withdrawal.abort(waitSignal.reason);
  else waiter.settle(Promise.reject(waitSignal.reason));
}
