// Queues this program's requests for the same lock.
//
// A program may request one lock a thousand times at once, and each request that waits at the agent
// costs a connection. So only the oldest goes to the agent, and the rest wait here. Each lock has
// its own queue. A shared one could deadlock, because a program may hold on to one lock until it
// gets another.

import type { ObtainOptions } from './lock-manager.ts';

type OnWait = ObtainOptions['onWait'];

export interface QueuePlace {
  /** Tells all requests in the queue why they wait. */
  readonly notify: OnWait;
  /** Leaves the queue. It's safe to call this more than once. */
  readonly leave: () => void;
}

interface Request {
  readonly onWait: OnWait;
  begin(): void;
}

interface Queue {
  /** Oldest first. */
  readonly requests: Set<Request>;
  lastNotice: Parameters<OnWait> | null;
}

const queues = new Map<string, Queue>();

/** Resolves when all earlier requests with the same key have left, or when `waitSignal` aborts. */
export async function waitInQueue(
  key: string,
  onWait: OnWait,
  waitSignal: AbortSignal,
): Promise<QueuePlace> {
  const queue: Queue = queues.get(key) ?? { requests: new Set(), lastNotice: null };
  queues.set(key, queue);
  const request: Request = { onWait, begin: () => {} };
  const isFirst = queue.requests.size === 0;
  queue.requests.add(request);

  if (!isFirst && !waitSignal.aborted) {
    if (queue.lastNotice !== null) onWait(...queue.lastNotice);
    await new Promise<void>((resolve) => {
      request.begin = () => {
        waitSignal.removeEventListener('abort', request.begin);
        resolve();
      };
      waitSignal.addEventListener('abort', request.begin);
    });
  }

  return {
    notify: (...notice) => {
      queue.lastNotice = notice;
      for (const queued of queue.requests) queued.onWait(...notice);
    },
    leave: () => {
      const [first] = queue.requests;
      if (!queue.requests.delete(request)) return;
      const [next] = queue.requests;
      if (next === undefined) queues.delete(key);
      else if (first === request) next.begin();
    },
  };
}
