// Which hosts `quorate members --write` keeps in its file, as hosts fall silent and come back.
//
// @module-tag slow

import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { MemberJson, MembersJson } from '../../../src/api-types.ts';
import { GeneratedFile } from '../../../src/commands/members/generated-file.ts';
import { ListWriter } from '../../../src/commands/members/write.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { memberJson, membersJson } from '../../support/fakes/cli.ts';
import { temporaryDir } from '../../support/temporary.ts';

const SILENT = { state: 'suspect', isReachable: false } as const;
const FAILED = { state: 'failed', isReachable: false } as const;
const ALIVE = { state: 'alive', isReachable: true } as const;
const CUT_OFF = { isCutOff: true };
const SETTLING = { isSettling: true };
const MAJORITY = {};
const MINUTE_MS = 60_000;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  return () => vi.useRealTimers();
});

/** The writer runs on n1, and lists every reachable host. */
function balancer(count: number, oldFile = '') {
  const rows = Array.from({ length: count }, (_, i) => memberJson({ name: `n${i + 1}` }));
  /** Each version of the file. */
  const versions: string[] = [];
  const warnings = new Set<string>();
  const file = {
    text: oldFile,
    read: (): string => file.text,
    leaveAlone() {},
    set(text: string): void {
      if (text !== file.text) versions.push(text.trim().replaceAll('\n', ' '));
      file.text = text;
    },
  };
  const options = { path: 'FILE', template: '{name}', command: [] };
  const writer = new ListWriter(file, { state: 'reachable' }, options, (current) => {
    for (const warning of current) warnings.add(warning);
  });
  onTestFinished(() => writer.cancelRecheck());
  const send = (side: Partial<MembersJson>, members = rows): void =>
    writer.update({ list: { ...membersJson([...members]), ...side }, isStale: false });
  const change = (number: number, to: Partial<MemberJson>, side: Partial<MembersJson>): void => {
    rows[number - 1] = { ...rows[number - 1]!, ...to };
    send(side);
  };
  const loseAgent = (): void => writer.update({ list: membersJson(rows), isStale: true });
  return { rows, file, versions, warnings, send, change, loseAgent };
}

test.each([CUT_OFF, SETTLING])('with %j, a silent host stays until the agent is sure', (side) => {
  const { versions, send, change } = balancer(3);
  send(MAJORITY);
  change(3, SILENT, side);
  vi.advanceTimersByTime(MINUTE_MS);
  expect(versions).toEqual(['n1 n2 n3']);
  send(MAJORITY);
  expect(versions).toEqual(['n1 n2 n3', 'n1 n2']);
});

test('a silent host stays for an hour at most, and it says so', () => {
  const { versions, warnings, send, change } = balancer(2);
  send(MAJORITY);
  change(2, SILENT, CUT_OFF);
  vi.advanceTimersByTime(59 * MINUTE_MS);
  expect(versions).toEqual(['n1 n2']);
  vi.advanceTimersByTime(2 * MINUTE_MS);
  expect(versions).toEqual(['n1 n2', 'n1']);
  expect([...warnings]).toEqual(['this host is cut off; keeping n2 in FILE for up to an hour']);
});

test('a host that was dropped only returns by answering', () => {
  const { versions, send, change } = balancer(3);
  send(MAJORITY);
  change(3, SILENT, MAJORITY);
  change(2, SILENT, CUT_OFF);
  expect(versions).toEqual(['n1 n2 n3', 'n1 n2']);
  change(3, ALIVE, CUT_OFF);
  expect(versions.at(-1)).toBe('n1 n2 n3');
});

test('while it is cut off, it still drops a host that fails, is drained or withdraws its tag', () => {
  const { rows, versions, send, change } = balancer(4);
  send(CUT_OFF);
  change(2, FAILED, CUT_OFF);
  change(3, { ineligibleReason: 'drained' }, CUT_OFF);
  send(CUT_OFF, rows.slice(0, 3));
  vi.advanceTimersByTime(MINUTE_MS);
  expect(versions).toEqual(['n1 n2 n3 n4', 'n1 n3 n4', 'n1 n4', 'n1']);
});

test('the hosts that a restarted agent has forgotten stay until it is sure', () => {
  const { rows, versions, send, loseAgent } = balancer(3);
  send(MAJORITY);
  loseAgent();
  send(SETTLING, rows.slice(0, 1));
  send(CUT_OFF, rows.slice(0, 1));
  expect(versions).toEqual(['n1 n2 n3']);
  send(MAJORITY, rows.slice(0, 2));
  expect(versions).toEqual(['n1 n2 n3', 'n1 n2']);
});

test.each<[string, (started: ReturnType<typeof balancer>) => void]>([
  ['the agent is sure', ({ send }) => send(MAJORITY)],
  ['an hour has passed', () => vi.advanceTimersByTime(MINUTE_MS)],
  ['it is deleted', ({ file }) => Object.assign(file, { text: '' })],
])('an existing file is left alone until %s', (_, end) => {
  const started = balancer(2, 'n1\nn2\nn3\n');
  const { versions, send, change } = started;
  send(SETTLING);
  send(CUT_OFF);
  vi.advanceTimersByTime(59 * MINUTE_MS);
  expect(versions).toEqual([]);
  end(started);
  vi.advanceTimersByTime(1000);
  change(2, FAILED, CUT_OFF);
  expect(versions).toEqual(['n1 n2', 'n1']);
});

test.each([
  [1, 7],
  [1, 20],
  [6, 20],
])('a balancer in a minority of %i of %i simulated hosts never changes its file', (size, count) => {
  for (let seed = 1; seed <= 5; seed++) {
    const cluster = new GossipCluster(count, { seed });
    const own = cluster.host(0);
    const { rows, versions, send } = balancer(count);
    const follow = (forMs: number): void => {
      for (let ms = 0; ms < forMs; ms += 100) {
        cluster.run(100);
        const { side } = own.membership.headCount;
        send(
          { isCutOff: side === 'minority', isSettling: side === 'unknown' },
          rows.map((row, i) =>
            own.rowOf(cluster.host(i))?.isLive === false ? { ...row, ...SILENT } : row,
          ),
        );
      }
    };

    follow(5000);
    cluster.network.lossOf = (from, to) => (from < size === to < size ? 0 : 1);
    follow(15_000);
    expect(own.suspects.size).toBe(count - size);

    cluster.network.lossOf = () => 0;
    follow(10_000);
    expect(versions, `seed ${seed}`).toHaveLength(1);
  }
});

test.each(['conf/peers', 'conf/new/peers'])('it writes no %s if conf is a link', async (path) => {
  const directory = temporaryDir();
  const victim = join(directory, 'etc');
  mkdirSync(victim);
  symlinkSync(victim, join(directory, 'conf'));
  const file = new GeneratedFile(join(directory, path), [], () => {});
  file.set('n1\n');
  await expect(file.keepCurrent(new AbortController().signal)).rejects.toThrow('through a link');
  expect(readdirSync(victim)).toEqual([]);
});

test('it refuses a link in the path at once, even if the file needs no change yet', () => {
  const directory = temporaryDir();
  writeFileSync(join(directory, 'peers'), 'n1\n');
  symlinkSync(directory, join(directory, 'link'));
  const open = () => new GeneratedFile(join(directory, 'link', 'peers'), [], () => {});
  expect(open).toThrow('through a link');
});
