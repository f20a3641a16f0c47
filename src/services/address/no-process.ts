// Stands in for the process of a service that only has addresses. It counts as started once the
// addresses are up, and ends on any signal.
//
// We report every outcome as an exit, so that the supervisor keeps the lock until the addresses are
// gone. A failure to start (`context.onFailure`) would release the lock at once. But this host may
// already have an address, say if only the second of two has failed. The next host could then add
// it too.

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
