// When hosts with a bad network are a problem of the cluster.

import { expect, test } from 'vitest';
import { UNSTABLE } from '../../../src/membership/failure-detection/self-check.ts';
import { keyOf } from '../../../src/monitor/hooks/alert-content.ts';
import { unstableHostProblems } from '../../../src/monitor/problems/unstable-hosts.ts';
import { Values } from '../../../src/quorum/index.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';

function rack(count: number) {
  const hosts = Array.from({ length: count }, (_, i) => `g${i + 1}`);
  const peers = new FakePeers('n1', ...hosts);
  const { time } = peers;
  const turnUnstable = (host: string): void =>
    peers.fields(host, {
      isUnstable: true,
      values: Values.NONE.with({ [UNSTABLE]: '' }, time.nowMs()),
    });
  const problems = () => unstableHostProblems(peers.viewOf('n1'), time.nowMs());
  return { peers, time, hosts, turnUnstable, problems };
}

test('the message fits both steady loss and a flapping link', () => {
  const { turnUnstable, problems } = rack(3);
  turnUnstable('g2');
  expect(problems().map(({ message }) => message)).toEqual([
    'g2 is unstable: it loses far more packets than other hosts, or its link keeps going down',
  ]);
});

test('a rack whose hosts find out one by one is one problem, with one alert', () => {
  const { hosts, turnUnstable, problems } = rack(40);
  const keys = new Set<string>();
  for (const host of hosts) {
    turnUnstable(host);
    for (const problem of problems()) keys.add(keyOf(problem));
  }
  expect(problems()).toHaveLength(1);
  expect(keys.size).toBe(1);
});

test('the problem outlasts an outage of the link, but not the death of the host', () => {
  const { peers, time, turnUnstable, problems } = rack(3);
  turnUnstable('g2');
  peers.fields('g2', { state: 'suspect', since: time.nowMs() });
  time.pass(30_000);
  expect(problems()).toHaveLength(1);

  time.pass(31_000);
  expect(problems()).toEqual([]);
});
