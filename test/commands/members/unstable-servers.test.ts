// --format, --write and the manual's program agree on which unstable hosts a balancer leaves out.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { MemberJson, MembersJson } from '../../../src/api-types.ts';
import type { MembersFilter } from '../../../src/client/member-filter.ts';
import { ListWriter } from '../../../src/commands/members/write.ts';
import { memberJson, membersJson, runWithAnswer } from '../../support/fakes/cli.ts';
import { exampleOf } from '../../support/markdown.ts';

const WELL = {};
const UNSTABLE = { isUnstable: true };
const DOWN = { state: 'suspect', isReachable: false } as const;
const STOPPED = { state: 'stopped', isReachable: false } as const;

function listOf(hosts: Partial<MemberJson>[], head: Partial<MembersJson> = {}): MembersJson {
  const members = hosts.map((host, i) => memberJson({ name: `n${i + 1}`, ...host }));
  return { ...membersJson(members), ...head };
}

function oneLine(text: string): string {
  return text.trim().replaceAll('\n', ' ');
}

async function printed(list: MembersJson, options = '--format {name}'): Promise<string> {
  return oneLine((await runWithAnswer(`members ${options}`, list)).out);
}

function written(lists: MembersJson[], filter: MembersFilter = {}, afterwards = () => {}): string {
  const versions: string[] = [];
  const file = { read: () => '', leaveAlone() {}, set: (text: string) => versions.push(text) };
  const writer = new ListWriter(
    file,
    filter,
    { path: 'FILE', template: '{name}', command: [] },
    () => {},
  );
  onTestFinished(() => writer.cancelRecheck());
  for (const list of lists) writer.update({ list, isStale: false });
  afterwards();
  return oneLine(versions.at(-1)!);
}

async function chosenByManual(list: MembersJson): Promise<string> {
  const source = exampleOf('members', 'serversOf');
  const { serversOf } = await import(`data:text/javascript,${encodeURIComponent(source)}`);
  return (serversOf(list) as MemberJson[]).map(({ name }) => name).join(' ');
}

describe.each([
  ['--format', printed],
  ['--write', (list: MembersJson) => written([list])],
  ["the manual's program", chosenByManual],
])('%s', (_, choose) => {
  test.each([
    ['leaves out one of three', listOf([WELL, UNSTABLE, WELL]), 'n1 n3'],
    ['leaves out one of two', listOf([WELL, UNSTABLE]), 'n1'],
    ['keeps two of three', listOf([WELL, UNSTABLE, UNSTABLE]), 'n1 n2 n3'],
    ['keeps one of three if another is down', listOf([WELL, UNSTABLE, DOWN]), 'n1 n2'],
    ['does not count a host that was stopped', listOf([WELL, UNSTABLE, STOPPED]), 'n1'],
    ['keeps all on an unstable balancer', listOf([WELL, UNSTABLE, WELL], UNSTABLE), 'n1 n2 n3'],
  ])('%s', async (_, list, expected) => {
    expect(await choose(list)).toBe(expected);
  });
});

test('an explicit --state keeps an unstable host', async () => {
  const list = listOf([WELL, UNSTABLE]);
  expect(await printed(list, '--format {name} --state reachable')).toBe('n1 n2');
  expect(written([list], { state: 'reachable' })).toBe('n1 n2');
});

test('hosts that have no line do not count as servers that remain', async () => {
  const list = listOf([WELL, WELL, { ...UNSTABLE, tags: { web: '80' } }]);
  expect(await printed(list, '--format {name}:{web}')).toBe('n3:80');
});

test('nor do drained hosts', () => {
  expect(written([listOf([{ ineligibleReason: 'drained' }, UNSTABLE])])).toBe('n2');
});

describe('servers that withdraw their tag', () => {
  const before = listOf([UNSTABLE, WELL, WELL, WELL]);
  const checksFail = listOf([UNSTABLE, WELL]);

  test('count as down', () => {
    expect(written([before, checksFail])).toBe('n1 n2');
  });

  test('count as servers again when they return', () => {
    expect(written([before, checksFail, before])).toBe('n2 n3 n4');
  });

  test('stop counting after ten minutes', () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const wait = () => void vi.advanceTimersByTime(601_000);
    expect(written([before, checksFail], {}, wait)).toBe('n2');
  });
});

test('an unstable host stays out of the file while the balancer is cut off', () => {
  const before = listOf([WELL, UNSTABLE, WELL]);
  const cutOff = listOf([WELL, { ...UNSTABLE, ...DOWN }, DOWN], { isCutOff: true });
  expect(written([before, cutOff])).toBe('n1 n3');
});

test('the table says which host is unstable', async () => {
  expect(await printed(listOf([WELL, UNSTABLE]), '--tag web')).toMatch(/n2\s+alive,unstable/);
});
