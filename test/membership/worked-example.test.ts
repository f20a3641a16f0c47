// Records worked-example.txt from the real code. To record it anew, pass `--update`.

import { expect, test } from 'vitest';
import { asMonotonic } from '../../src/base/pure/monotonic.ts';
import { Random } from '../../src/base/pure/random.ts';
import {
  type DigestItem,
  type GossipMessage,
  type GossipStep,
  LocalMember,
  type Member,
  MemberList,
} from '../../src/membership/index.ts';
import {
  GossipHost,
  memberOf,
  newProcess,
  upperLayerWithoutVoters,
} from '../simulator/membership/host.ts';
import { Scheduler } from '../simulator/world/scheduler.ts';

const NAMES = ['A', 'B', 'C'];
const LATENCY_MS = 5;

test('three hosts gossip, suspect the one that is cut off, and see it return', async () => {
  const story = new Story();
  const [a, , c] = story.hosts as [GossipHost, GossipHost, GossipHost];
  story.runUntil(() => story.nowMs >= 10_000);
  story.lines.length = 0;

  story.say(`Three hosts, as A sees them. worked-example.test.ts records this from src/membership.
"B=1000" is B's heartbeat counter, which B raises every 10 ms. A "?" marks a doubt.
A probe is a push with only the sender's own counter.

Once a second, each host pushes the counters that it knows to a random peer. The answer
has those that the peer knows better. Both keep the highest.`);
  story.runUntil(() => story.nowMs >= 12_000);

  story.say(`C's cable is pulled. Each probe that it misses raises phi. After two misses, a host tells
its peers of its doubt, and they probe too. Each suspects C when its own phi reaches 8.`);
  story.unplugged = c;
  story.runUntil(() => a.isSuspecting(c));

  story.say('A checks that it still reaches the others, in case the fault is its own.');
  story.runUntil(() => a.side === 'majority');

  story.say(`The cable is back, and C answers B. Meanwhile A and B compare their lists, because only
A suspects C. C has nothing to refute: B vouches for it with a new counter, which clears it.`);
  story.unplugged = null;
  story.runUntil(() => !a.isSuspecting(c));

  await expect(`${story.lines.join('\n').trim()}\n`).toMatchFileSnapshot('worked-example.txt');
});

/** Runs the hosts on a network without loss or jitter, and writes down what the first one does. */
class Story {
  readonly hosts: readonly GossipHost[];
  readonly lines: string[] = [];
  unplugged: GossipHost | null = null;
  readonly #scheduler = new Scheduler();

  constructor() {
    const random = new Random(1);
    // They start at different times, so that their counters are easy to tell apart.
    const processes = NAMES.map((name, i) => {
      const { id, nonce, info } = newProcess(i, random, 0);
      return new LocalMember(id, nonce, { ...info, name }, asMonotonic(-30_000 * i));
    });
    this.hosts = processes.map((self, i) => {
      const above = upperLayerWithoutVoters();
      const list = new MemberList(self.incarnation, above);
      for (const other of processes) list.add(memberOf(other, 0));
      return new GossipHost(i, self, list, above, random.uint32(), 300 * i);
    });
  }

  get nowMs(): number {
    return this.#scheduler.nowMs;
  }

  say(text: string): void {
    this.lines.push('', ...text.split('\n').map((line) => `# ${line}`.trim()), '');
  }

  runUntil(isDone: () => boolean): void {
    while (!isDone()) {
      if (this.nowMs > 60_000) throw new Error(`the story is stuck:\n${this.lines.join('\n')}`);
      this.#scheduler.runUntil(this.nowMs + 1);
      for (const host of this.hosts.filter(({ membership }) => membership.nextAt <= this.nowMs)) {
        this.#step(host, (step) => host.membership.tick(step));
      }
    }
  }

  #step(host: GossipHost, act: (step: GossipStep) => void): void {
    const now = asMonotonic(this.nowMs);
    const before = host.list.all.map(rowOf);
    const outbox: Parameters<GossipStep['send']>[] = [];
    act({ now, send: (...packet) => outbox.push(packet), drop: expect.unreachable });

    for (const [i, member] of host.list.all.entries()) {
      const [old, row] = [before[i]!, rowOf(member)];
      const phi = host.membership.phiOf(member, now).toFixed(1);
      const changes = [
        row.counter > old.counter && `counter ${old.counter} -> ${row.counter}`,
        row.misses > old.misses && `miss ${row.misses}, phi ${phi}`,
        row.state !== old.state && `now ${row.state.toUpperCase()}`,
      ].filter(Boolean);
      if (changes.length > 0) {
        this.#note(host, `${' '.repeat(40)}${member.info.name}: ${changes.join(', ')}`);
      }
    }
    for (const [addresses, message] of outbox) {
      for (const to of this.hosts.filter(({ address }) => addresses.includes(address))) {
        this.#send(host, to, message);
      }
    }
  }

  #send(from: GossipHost, to: GossipHost, message: GossipMessage): void {
    const kind = message.kind === 'push' && message.checksum === null ? 'probe' : message.kind;
    const entries = 'entries' in message ? message.entries.map((entry) => this.#show(entry)) : [];
    const text = `${NAMES[from.number]} -> ${NAMES[to.number]}  ${kind.padEnd(7)} ${entries.join(' ')}`;
    const isLost = from === this.unplugged || to === this.unplugged;
    this.#note(from, isLost ? `${text} (lost)` : text);
    if (isLost) return;

    const header = from.header(this.nowMs);
    this.#scheduler.schedule(LATENCY_MS, () => {
      this.#note(to, text);
      this.#step(to, (step) => to.membership.receive(from.address, header, message, step));
    });
  }

  #show({ incarnation, counter, isDoubted }: DigestItem): string {
    const { number } = this.hosts.find(({ list }) => list.isSelf(incarnation))!;
    return `${NAMES[number]}=${counter}${isDoubted ? '?' : ''}`;
  }

  #note(host: GossipHost, text: string): void {
    if (host.number === 0) this.lines.push(`${(this.nowMs / 1000).toFixed(3)}  ${text}`.trimEnd());
  }
}

function rowOf({ counter, isDoubted, probe: { suspicion, misses } }: Member) {
  if (suspicion !== null) {
    return { counter, misses: suspicion.evidence.missedProbes, state: 'suspect' };
  }
  return { counter, misses, state: isDoubted ? 'doubted' : 'live' };
}
