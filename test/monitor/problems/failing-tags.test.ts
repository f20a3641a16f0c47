// When the failing tag checks of gossip-only hosts are a problem of the cluster.

import { expect, test, vi } from 'vitest';
import { keysOf, type Situation } from '../../../src/monitor/hooks/alert-content.ts';
import { failingTagProblems } from '../../../src/monitor/problems/failing-tags.ts';
import { Values } from '../../../src/quorum/index.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';

const AN_HOUR_OF_TICKS = 360_000;

function fleet(count: number) {
  const hosts = Array.from({ length: count }, (_, i) => `g${i + 1}`);
  const peers = new FakePeers('n1', ...hosts);
  const { time } = peers;
  const pass = (host: string): void =>
    peers.fields(host, { isGossipOnly: true, tags: { web: '80' }, values: Values.NONE });
  const fail = (host: string): void =>
    peers.fields(host, { tags: {}, values: Values.NONE.with({ 'failing/web': '' }, time.nowMs()) });
  hosts.forEach(pass);
  for (const host of hosts) peers.fields(host, { counter: AN_HOUR_OF_TICKS });
  const problems = () => failingTagProblems(peers.viewOf('n1'), time.nowMs());
  return { peers, time, hosts, pass, fail, problems };
}

test('a check that fails on all of 200 hosts is one problem, at once', () => {
  const { hosts, fail, problems } = fleet(200);
  hosts.forEach(fail);
  expect(problems()).toMatchObject([{ host: null, subject: 'web', code: 'tag-unavailable' }]);
  expect(problems()[0]!.message).toMatch(/^.{0,100}, so no host offers it$/);
});

test('a check that fails on one host is a problem after a minute, until that host dies', () => {
  const { peers, time, fail, problems } = fleet(3);
  fail('g2');
  time.pass(60_000);
  expect(problems()).toMatchObject([{ message: 'the check of the tag web is failing on g2' }]);
  peers.fields('g2', { state: 'suspect' });
  expect(problems()).toEqual([]);
});

test('a check that fails on most hosts is a problem at once, as in a crash loop', () => {
  const { hosts, fail, problems } = fleet(4);
  hosts.slice(1).forEach(fail);
  expect(problems()).toMatchObject([{ code: 'tag-check-failing' }]);
});

test("a tag's first host gets a minute to start its application", () => {
  const { peers, fail, problems } = fleet(1);
  fail('g1');
  peers.fields('g1', { counter: 100, ageMs: 58_000 });
  expect(problems()).toEqual([]);
  peers.fields('g1', { ageMs: 59_000 });
  expect(problems()).toMatchObject([{ code: 'tag-unavailable' }]);
});

test('a rolling deploy is no problem, although some check fails throughout', () => {
  const { time, hosts, pass, fail, problems } = fleet(10);
  for (const host of hosts) {
    fail(host);
    time.pass(50_000);
    expect(problems()).toEqual([]);
    pass(host);
  }
});

test("five hosts that fail one tag don't hide another tag from the alert", () => {
  const { peers, time, hosts, fail, problems } = fleet(8);
  hosts.slice(0, 5).forEach(fail);
  peers.fields('g6', { values: Values.NONE.with({ 'failing/api': '' }, time.nowMs()) });
  peers.fields('g7', { tags: { api: '81' } });
  time.pass(60_000);
  const found = problems();
  const situation: Partial<Situation> = { problems: found, lasting: new Set(found) };
  const { listed } = keysOf(situation as Situation);
  expect([...listed.values()].map(({ subject }) => subject)).toEqual(['web', 'api']);
});

test('the member list is read twice, however many different tags are failing', () => {
  const { peers, time, hosts } = fleet(50);
  for (const host of hosts) {
    peers.fields(host, { values: Values.NONE.with({ [`failing/${host}`]: '' }, time.nowMs()) });
  }
  const view = peers.viewOf('n1');
  const members = vi.spyOn(view, 'members');
  expect(failingTagProblems(view, time.nowMs())).toHaveLength(50);
  expect(members).toHaveBeenCalledTimes(2);
});
