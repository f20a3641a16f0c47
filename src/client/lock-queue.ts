// The requests of this program for one lock. Only the first one waits at the agent, so that a program can request a lock a thousand times at
// once. Requests for other locks never wait here: the program may hold a lock until it gets a second one.

import type { ObtainOptions } from './lock-requests.ts';

type OnWait = ObtainOptions['onWait'];

export interface Place {
  /** Tells all requests in the queue why they wait. */
  readonly notify: OnWait;
  /** The request no longer waits. Can be called again. */
  readonly leave: () => void;
}

interface Request {
  readonly onWait: OnWait;
  begin(): void;
}

interface Queue {
  /** The oldest is first. */
  readonly requests: Set<Request>;
  lastNotice: Parameters<OnWait> | null;
}

const queues = new Map<string, Queue>();

/** Resolves when all earlier requests with the same key have left, or when `giveUp` aborts. */
export async function lineUp(key: string, onWait: OnWait, giveUp: AbortSignal): Promise<Place> {
  const queue: Queue = queues.get(key) ?? { requests: new Set(), lastNotice: null };
  queues.set(key, queue);
  const request: Request = { onWait, begin: () => {} };
  const isFirst = queue.requests.size === 0;
  queue.requests.add(request);
  if (!isFirst && !giveUp.aborted) {
    if (queue.lastNotice !== null) onWait(...queue.lastNotice);
    await new Promise<void>((resolve) => {
      request.begin = () => {
        giveUp.removeEventListener('abort', request.begin);
        resolve();
      };
      giveUp.addEventListener('abort', request.begin);
    });
  }
  return {
    notify: (...wait) => {
      queue.lastNotice = wait;
      for (const one of queue.requests) one.onWait(...wait);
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
