// Stands in for the process of a service that only has IP addresses. The service counts as started
// once the addresses are up, and ends on any signal.
//
// Even a failure to start is reported as an exit, because the lock is then kept until the addresses
// are gone. `context.onFailure` would release the lock at once. Suppose that host A has added the
// first of two addresses, and fails on the second. B could then take the lock, and add the first
// address while A still has it.

import type { ChildGroup, WorkloadContext } from '../../run/child-group.ts';

interface Events {
  readonly onStarted: () => void;
  readonly onFailed: (reason: string) => void;
}

export class NoProcess implements ChildGroup {
  readonly #context: WorkloadContext;
  #hasEnded = false;

  constructor(context: WorkloadContext, events: Events) {
    this.#context = context;
    Promise.resolve(context.isReady).then(
      () => {
        if (this.#hasEnded) return;
        events.onStarted();
        context.onStarted?.();
      },
      ({ message }: Error) => {
        if (this.#hasEnded) return;
        events.onFailed(message);
        this.#end(1);
      },
    );
  }

  signal(): void {
    if (!this.#hasEnded) this.#end(0);
  }

  isGone(): boolean {
    return this.#hasEnded;
  }

  prolong(): void {}
  release(): void {}

  #end(code: number): void {
    this.#hasEnded = true;
    this.#context.onEnd({ kind: 'exit', code });
  }
}
