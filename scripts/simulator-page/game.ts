// The simulation behind the web page: a few hosts that run services, and a reader who breaks
// things. It records the frames and narration that the page displays. The same acts at the same
// times always produce the same history, so the page rewinds by replaying them.

import { type CoreEvent, type MemberView, PHI_SUSPECT } from '../../src/quorum/index.ts';
import { nameOf, range } from '../../test/simulator/scenes/simulation.ts';
import { beginFault, type FaultAction } from '../../test/simulator/world/faults.ts';
import type { Host } from '../../test/simulator/world/host.ts';
import { seedOf, World } from '../../test/simulator/world/world.ts';
import type {
  Act,
  ClusterHistory,
  Failure,
  Frame,
  HostFrame,
  Line,
  MemberRow,
  Packet,
  Span,
  TimedAct,
} from './history.ts';

const SERVICES = ['web', 'mail', 'backup'] as const;
/** The host that each service prefers. */
const HOMES = [0, 2, 3];
/** The page starts at this time, when the cluster is up and the services are running. */
const BEGIN_MS = 5000;
const FRAME_MS = 50;
const SLOW_MS = 4000;
const RESTART_MS = 500;

export class Game implements ClusterHistory {
  readonly timings;
  readonly phiSuspect = PHI_SUSPECT;
  readonly names: readonly string[];
  readonly frames: Frame[] = [];
  readonly spans: Span[] = [];
  readonly lines: Line[] = [];
  readonly acts: TimedAct[] = [];
  readonly failures: Failure[] = [];
  packets: Packet[] = [];
  readonly #world: World;
  /** The function that heals each active fault, keyed by cable or by `kind host`. */
  readonly #heals = new Map<string, () => void>();
  /** The services that are currently running on two hosts. */
  readonly #runningTwice = new Set<string>();

  /** With `isWorst`, services take as long as they are allowed to stop. */
  constructor(hosts: number, acts: readonly TimedAct[], isWorst: boolean) {
    const world = new World({ seed: 4, profile: 'lan', hasWorkloads: false, rules: 'few' });
    // The reader can wipe most of the hosts behind a partition, which creates a second cluster.
    world.brokenAssumption = 'one-key-one-cluster';
    this.#world = world;
    this.timings = world.timings;
    this.names = range(0, hosts).map(nameOf);
    world.isWorstCase = isWorst;
    world.watcher = {
      onEvent: (host, event) => this.#onEvent(host, event),
      traced: (host, kind) => {
        if (kind === 'child-start' || kind === 'child-end') this.#trackServices(host);
      },
    };
    world.links.onSent = (from, to, isLost) =>
      this.packets.push({ atMs: this.nowMs, from, to, isLost });
    for (const name of this.names) {
      world.addHost({ name, isFounder: false, seeds: this.names.map(seedOf) });
    }
    world.bootstrapTogether(world.hosts);
    for (const host of world.hosts) world.scheduler.at(host.index, () => host.start());
    for (const host of world.hosts) {
      SERVICES.slice(0, hosts < 4 ? 1 : undefined).forEach((lock, i) => {
        host.requestLock({
          lock,
          slots: 1,
          priority: hosts - ((host.index - HOMES[i]! + hosts) % hosts),
        });
      });
    }
    for (const act of acts) this.#schedule(act);
    world.scheduler.schedule(0, this.#captureFrame);
    this.run(BEGIN_MS);
  }

  /** The page shows times relative to this. */
  readonly beginMs = BEGIN_MS;
  readonly clock = (atMs: number): string => `${((atMs - BEGIN_MS) / 1000).toFixed(1)} s`;

  get nowMs(): number {
    return this.#world.nowMs;
  }

  run(untilMs: number): void {
    this.#world.scheduler.runUntil(untilMs);
  }

  act(act: Act): void {
    this.#schedule({ ...act, atMs: this.nowMs });
    this.run(this.nowMs);
  }

  #schedule(act: TimedAct): void {
    this.acts.push(act);
    this.#world.scheduler.at(act.atMs, () => this.#perform(act));
  }

  #perform(act: Act): void {
    if (act.kind === 'cut') {
      const [first] = act.cables;
      const isOver = this.#heals.has(String(first));
      const which =
        act.cables.length === 1
          ? `The cable from ${first!.map(nameOf).join(' to ')} is`
          : `${act.cables.length} cables are`;
      this.#narrate('you', `${which} ${isOver ? 'repaired' : 'cut'}.`);
      for (const cable of act.cables) {
        this.#toggle(String(cable), [
          { kind: 'partition', side: [cable[0]], otherSide: [cable[1]] },
        ]);
      }
      return;
    }
    const { kind, host } = act;
    const { name } = this.#world.hosts[host]!;
    const key = `${kind} ${host}`;
    if (kind === 'move') {
      this.#narrate('you', `An operator moves web to ${name}.`);
      const holder = this.#world.hosts.find((candidate) => servicesOf(candidate).includes('web'));
      holder?.command({ kind: 'yield', lock: 'web', to: name });
      return;
    }
    this.#narrate('you', `${name} ${WHAT_HAPPENS[kind][this.#heals.has(key) ? 1 : 0]}`);
    const others = range(0, this.names.length).filter((other) => other !== host);
    this.#toggle(key, FAULTS[kind](host, others));
    if (kind === 'new-disk') {
      this.#world.scheduler.schedule(RESTART_MS, () => this.#toggle(key, []));
    }
  }

  #toggle(key: string, actions: readonly FaultAction[]): void {
    const heal = this.#heals.get(key);
    if (heal === undefined) {
      const heals = actions.map((action) => beginFault(this.#world, action));
      this.#heals.set(key, () => {
        for (const healAction of heals) healAction();
      });
    } else {
      this.#heals.delete(key);
      heal();
    }
  }

  #trackServices(host: Host): void {
    const now = servicesOf(host);
    const open = this.spans.filter(
      (span) => span.host === host.index && span.service !== null && span.toMs === null,
    );
    for (const span of open) {
      if (now.includes(span.service!)) continue;
      span.toMs = this.nowMs;
      if (host.process !== null) this.#narrate('', `${host.name} has stopped ${span.service}.`);
    }
    for (const service of now) {
      if (open.some((span) => span.service === service)) continue;
      this.spans.push({ host: host.index, service, fromMs: this.nowMs, toMs: null });
      this.#narrate('healthy', `${host.name} starts ${service}.`);
    }
  }

  #onEvent(host: Host, event: CoreEvent): void {
    if (this.nowMs < BEGIN_MS) return;
    if (event.type === 'quorate') {
      this.#narrate('healthy', `A majority answers ${host.name}, so it gets a lease.`);
    }
    if (event.type === 'fenced') {
      this.#narrate('warning', `${host.name}'s lease has run out, so it stops its services.`);
    }
    if (event.type !== 'member-failed') return;
    const failed = this.#world.hosts.find(({ name }) => name === event.member)!;
    const isOld = failed.identity.id !== event.id;
    const text = `${failed.name}${isOld ? ' with its old disk' : ''} counts as failed. Its services may start on other hosts.`;
    // Several hosts report the same failure.
    if (
      this.lines.some((line) => line.text === text && this.nowMs - line.atMs < this.timings.failMs)
    ) {
      return;
    }
    this.#narrate('alarm', text);
    if (!isOld) this.failures.push({ atMs: this.nowMs, host: failed.index });
  }

  #narrate(tone: Line['tone'], text: string): void {
    this.lines.push({ atMs: this.nowMs, tone, text });
  }

  #memberRows(host: Host): MemberRow[] {
    const previous = this.frames.at(-1)?.hosts[host.index]?.members ?? [];
    return measuredMembers(host).map(({ id, name, counter, phi, state }) => {
      let suspectedAtMs = previous.find((row) => row.id === id)?.suspectedAtMs ?? null;
      if (state === 'suspect') suspectedAtMs ??= this.nowMs;
      if (state === 'alive') suspectedAtMs = null;
      return { id, name, counter, phi, state, suspectedAtMs };
    });
  }

  readonly #captureFrame = (): void => {
    const { hosts, scheduler } = this.#world;
    // The member list of every host that has a lease.
    const lists = hosts
      .filter((host) => leaseLeftMs(host) > 0)
      .map((host) => measuredMembers(host));
    const frames = hosts.map((host): HostFrame => {
      const node = host.isFrozen ? undefined : host.process?.node;
      const views = lists.map((list) => viewOf(list, host.name)).filter((view) => view !== null);
      const lost = views.filter(({ state }) => state !== 'alive' && state !== 'fenced');
      // The hosts that hear it must form a majority, counting the host itself.
      const isHeard =
        lost.length === 0 || views.length - lost.length >= Math.floor(hosts.length / 2);
      const verdict = lost.some(({ state }) => state === 'suspect') ? 'suspect' : 'failed';
      const seen = isHeard ? 'alive' : verdict;
      const remainingMs = leaseLeftMs(host);
      if (seen === 'suspect' && this.frames.at(-1)?.hosts[host.index]?.seen === 'alive') {
        const isOld = lost.every(({ id }) => id !== host.identity.id);
        this.#narrate(
          '',
          `The others can't hear ${host.name}${isOld ? ' with its old disk' : ''}. They wait, because it may still be running services.`,
        );
      }
      return {
        power: host.isFrozen ? 'frozen' : node === undefined ? 'off' : 'on',
        isSlow: this.#heals.has(`slow ${host.index}`),
        runs: host.isFrozen ? [] : servicesOf(host),
        leaseUntilMs: remainingMs > 0 ? this.nowMs + remainingMs : null,
        seen,
        heardAtMs: this.nowMs - Math.min(...lost.map(({ ageMs }) => ageMs), this.nowMs),
        members: node === undefined ? [] : this.#memberRows(host),
      };
    });
    for (const service of SERVICES) {
      const running = this.names.filter((_, host) => frames[host]!.runs.includes(service));
      if (running.length > 1 && !this.#runningTwice.has(service)) {
        this.#narrate('alarm', `${service} runs on ${running.join(' and ')} at the same time!`);
      }
      if (running.length > 1) this.#runningTwice.add(service);
      else this.#runningTwice.delete(service);
    }
    frames.forEach(({ leaseUntilMs }, host) => {
      const open = this.spans.find(
        (span) => span.host === host && span.service === null && span.toMs === null,
      );
      if (leaseUntilMs !== null && open === undefined) {
        this.spans.push({ host, service: null, fromMs: this.nowMs, toMs: null });
      }
      if (leaseUntilMs === null && open !== undefined) open.toMs = this.nowMs;
    });
    this.frames.push({ atMs: this.nowMs, hosts: frames, cut: [...this.#heals.keys()] });
    if (this.packets.length > 1000) this.packets = this.packets.slice(-500);
    scheduler.schedule(FRAME_MS, this.#captureFrame);
  };
}

type Trouble = Exclude<Act['kind'], 'cut' | 'move'>;

const FAULTS: Readonly<
  Record<Trouble, (host: number, others: readonly number[]) => readonly FaultAction[]>
> = {
  off: (host) => [{ kind: 'power-loss', host }],
  freeze: (host) => [{ kind: 'suspend', host }],
  slow: (host, others) => [{ kind: 'delay', from: others, to: [host], upToMs: SLOW_MS }],
  deaf: (host, others) => [{ kind: 'one-way', from: others, to: [host] }],
  'new-disk': (host) => [
    { kind: 'power-loss', host },
    { kind: 'crash', host, isWiped: true, isMoved: false },
  ],
};

/** The narration for when a fault begins, and for when it ends. */
const WHAT_HAPPENS: Readonly<Record<Trouble, readonly [string, string]>> = {
  off: ['loses power.', 'has power again.'],
  freeze: [
    'is frozen, like a virtual machine that is paused.',
    'resumes, unaware that time has passed.',
  ],
  slow: [`gets packets up to ${SLOW_MS / 1000} s late.`, 'gets packets on time again.'],
  deaf: ['stops receiving, but the others can still hear it.', 'receives packets again.'],
  'new-disk': ['gets an empty disk, and starts again.', ''],
};

function servicesOf(host: Host): readonly string[] {
  return host.children.map(({ heldLock }) => heldLock?.lock).filter((lock) => lock !== undefined);
}

function measuredMembers({ process, clock }: Host): MemberView[] {
  const { node } = process!;
  const now = clock.nowMs();
  return node.members(now).map((row) => ({ ...row, ...node.measure(row, now) }));
}

function leaseLeftMs({ process, isFrozen, clock }: Host): number {
  return isFrozen ? 0 : (process?.node.leaseRemainingMs(clock.nowMs(), clock.bootMs()) ?? 0);
}

/** The row for another host. One with a new disk is listed twice, so we prefer the live row. */
function viewOf(list: readonly MemberView[], name: string): MemberView | null {
  const rows = list.filter((row) => row.name === name && !row.isSelf);
  return rows.find(({ state }) => state === 'alive') ?? rows[0] ?? null;
}
