// Stands in for the process of a service that only has addresses. It counts as started once the
// addresses are up, and ends on any signal.
//
// Suppose the service is stopped while its address is being added, or the second of its two
// addresses fails to come up. If we reported a failure to start (`context.onFailure`), the lock
// would be released at once, and the next host could add an address that this host still has. So we
// report every outcome as an exit, after which the supervisor waits until the addresses are gone.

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
