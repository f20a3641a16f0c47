// Suppose that only A and B have web's file. A is shut down, and B loses power. Nobody reports on
// web any more, so it would vanish just when it needs an alert. Hence every service has an entry in
// the cluster state (R9), which outlasts its hosts and any restart.
//
// A host adds the entry if it has the file, and removes it when that file is deleted. If other
// running hosts still have theirs, they add it again.

import type { HostContext } from '../../agent/context.ts';
import { stoppedJson } from '../../api/responses/views.ts';
import { NAME_PATTERN } from '../../quorum/message.ts';
import type { OwnServices } from './own-services.ts';

interface Dependencies extends Pick<HostContext, 'view' | 'command' | 'after' | 'clock'> {
  readonly services: Pick<OwnServices, 'list' | 'files'>;
}

interface Write {
  readonly name: string;
  /** Null removes the entry. */
  readonly value: '' | null;
}

export class KnownServices {
  readonly #deps: Dependencies;
  /** The services that this host has reported, until we have removed their entries. */
  readonly #reported = new Set<string>();
  #isWriting = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  /** Writes one entry at a time. Call it after each report, and regularly to retry. */
  update(): void {
    const { view, command, after, clock } = this.#deps;
    for (const name of this.#ownNames()) this.#reported.add(name);
    if (this.#isWriting || !view().isQuorate(clock.nowMs(), clock.bootMs())) return;
    const write = this.#nextWrite();
    if (write === null) return;

    this.#isWriting = true;
    command({ kind: 'entry', entry: { namespace: 'service', by: '', ...write } }, ({ kind }) => {
      this.#isWriting = false;
      if (kind !== 'done') return;
      if (write.value === null) this.#reported.delete(write.name);
      after(0, () => this.update());
    });
  }

  /** Removals come first, or a full namespace would stay full. */
  #nextWrite(): Write | null {
    const { clock, services } = this.#deps;
    const view = this.#deps.view();
    const known = new Set(view.entries('service').map(({ name }) => name));
    const removed = view
      .entries('stopped')
      .filter((stop) => stoppedJson(stop).isRemoved)
      .map((stop) => stop.name);

    const deleted = [...this.#reported].filter((name) => !services.files.includes(name));
    // The hosts of a removed service may be gone for good, so the leader cleans up for them.
    const isLeader = view.leader(clock.nowMs(), clock.bootMs())?.isSelf === true;
    const [obsolete] = [...deleted, ...(isLeader ? removed.filter((name) => known.has(name)) : [])];
    if (obsolete !== undefined) return { name: obsolete, value: null };

    const missing = [...this.#reported].find((name) => !known.has(name) && !removed.includes(name));
    return missing === undefined ? null : { name: missing, value: '' };
  }

  #ownNames(): string[] {
    const { services } = this.#deps;
    // A service whose file was deleted is still listed while it stops.
    return services
      .list()
      .map(({ name }) => name)
      .filter((name) => NAME_PATTERN.test(name) && services.files.includes(name));
  }
}
