// Records the name of every service as an *entry*: a small value in the cluster state, which the
// voters store (R9 in quorum/RULES.md). The cluster then remembers a service even when all of its
// hosts are gone.
//
// Suppose that only A and B have the file of the service `web`, and both go down. Nobody reports on
// `web` any more. Without its entry, it would vanish just when it needs an alert.
//
// A host adds the entry if it has the file, and removes the entry when that file is deleted. If
// other running hosts still have the file, they add the entry again.

import type { HostContext } from '../../agent/context.ts';
import { stoppedJson } from '../../api/responses/views.ts';
import { NAME_PATTERN } from '../../quorum/message.ts';
import type { OwnServices } from './own-services.ts';

interface Dependencies extends Pick<HostContext, 'view' | 'command' | 'after' | 'clock'> {
  readonly services: Pick<OwnServices, 'list' | 'files'>;
}

/** A change to one service's entry in the cluster state. */
interface Write {
  readonly name: string;
  /** An empty string adds the entry, and null removes it. */
  readonly value: '' | null;
}

export class KnownServices {
  readonly #deps: Dependencies;
  /**
   * The services that this host has reported. When a file is deleted, its name stays here until we
   * have removed the entry from the cluster state.
   */
  readonly #reportedNames = new Set<string>();
  #isWriting = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /**
   * Adds and removes entries, one at a time, until they match this host's files. Does nothing
   * unless we are quorate. Call this after each report from the supervisor (the process that runs
   * the services), and also regularly, to retry writes that have failed.
   */
  update(): void {
    const { view, command, after, clock } = this.#deps;
    for (const name of this.#ownNames()) this.#reportedNames.add(name);
    if (this.#isWriting || !view().isQuorate(clock.nowMs(), clock.bootMs())) return;
    const write = this.#nextWrite();
    if (write === null) return;

    this.#isWriting = true;
    command({ kind: 'entry', entry: { namespace: 'service', by: '', ...write } }, ({ kind }) => {
      this.#isWriting = false;
      if (kind !== 'done') return;
      if (write.value === null) this.#reportedNames.delete(write.name);
      after(0, () => this.update());
    });
  }

  /**
   * Returns the next change to make, or null. Removals come first, because the number of entries is
   * limited. Otherwise we would retry an addition that doesn't fit forever, and never reach the
   * removals that would make room.
   */
  #nextWrite(): Write | null {
    const { clock, services } = this.#deps;
    const view = this.#deps.view();
    const knownNames = new Set(view.entries('service').map(({ name }) => name));
    const removedByOperator = view
      .entries('stopped')
      .filter((stop) => stoppedJson(stop).isRemoved)
      .map((stop) => stop.name);

    const withoutFile = [...this.#reportedNames].filter((name) => !services.files.includes(name));
    // After `quorate services remove`, the hosts that had the file may be gone for good. So the
    // voters' leader removes the entry on their behalf.
    const isLeader = view.leader(clock.nowMs(), clock.bootMs())?.isSelf === true;
    const [obsolete] = [
      ...withoutFile,
      ...(isLeader ? removedByOperator.filter((name) => knownNames.has(name)) : []),
    ];
    if (obsolete !== undefined) return { name: obsolete, value: null };

    const missing = [...this.#reportedNames].find(
      (name) => !knownNames.has(name) && !removedByOperator.includes(name),
    );
    return missing === undefined ? null : { name: missing, value: '' };
  }

  /** Returns the valid names of the services that the supervisor reports and has a file for. */
  #ownNames(): string[] {
    const { services } = this.#deps;
    // A service whose file was deleted is still listed while it stops.
    return services
      .list()
      .map(({ name }) => name)
      .filter((name) => NAME_PATTERN.test(name) && services.files.includes(name));
  }
}
