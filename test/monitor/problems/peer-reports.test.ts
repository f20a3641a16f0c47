// Problems and services are gossiped as values. These must change rarely and fit their size limits,
// and invalid ones must be dropped.

import { expect, test } from 'vitest';
import { FAILING_TAG_PREFIX } from '../../../src/agent/tags/host-tags.ts';
import { shortHash } from '../../../src/monitor/hooks/alert-content.ts';
import { ALERT_HOOKS_MAX } from '../../../src/monitor/hooks/hook-settings.ts';
import { KEYS_MAX, Receipts } from '../../../src/monitor/hooks/receipts.ts';
import { PeerReports } from '../../../src/monitor/problems/peer-reports.ts';
import { TAG_LIMITS, tagKey } from '../../../src/quorum/index.ts';
import { mergeServices } from '../../../src/services/agent/cluster-services.ts';
import { OwnServices } from '../../../src/services/agent/own-services.ts';
import { ServiceReports } from '../../../src/services/agent/service-reports.ts';
import { SERVICE_LIMITS } from '../../../src/services/service-types.ts';
import { serviceJson } from '../../support/data/services.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';

/** n1 publishes, and n2 reads. */
function twoHosts() {
  const peers = new FakePeers('n1', 'n2');
  const { time } = peers;
  const contextOf = (name: string) => ({
    view: () => peers.viewOf(name),
    command: peers.commandOf(name),
    clock: time,
    after: time.after,
  });
  const services = new OwnServices({ clock: time });
  const writer = new PeerReports(contextOf('n1'));
  const serviceWriter = new ServiceReports({ ...contextOf('n1'), services });
  const reader = new PeerReports(contextOf('n2'));
  const serviceReader = new ServiceReports({ ...contextOf('n2'), services: { list: () => [] } });
  services.onReport = () => serviceWriter.shareServices();
  return {
    time,
    services,
    writer,
    reader,
    serviceWriter,
    serviceReader,
    receiptsOf: (hook: string) => new Receipts(`alert/${hook}`, () => -1e11, contextOf('n1')),
    version: () => peers.member('n1').values.version,
    seen: () => serviceReader.servicesOf(peers.member('n1'))!,
    set: (changes: Record<string, string>) =>
      peers.commandOf('n1')({ kind: 'set-values', changes }, () => {}),
  };
}

test('a service that only gets older is not gossiped again, but one that restarts or is removed is', () => {
  const { time, services, version, seen } = twoHosts();
  const invalid = serviceJson({ name: 'broken', state: 'invalid', forMs: 0 });
  services.report([serviceJson({ forMs: 0, retryInMs: 100_000 }), invalid]);
  const first = version();
  for (let ms = 10_000; ms <= 60_000; ms += 10_000) {
    time.pass(10_000);
    services.report([serviceJson({ forMs: ms + 7, retryInMs: 100_000 - ms }), invalid]);
  }
  expect(version()).toBe(first);
  expect(seen()[0]).toMatchObject({ forMs: 60_000, retryInMs: 40_000 });
  services.report([serviceJson({ forMs: 50, retryInMs: 40_000 })]);
  expect(seen()).toMatchObject([{ name: 'web', forMs: 50 }]);
});

test('a service in a state that only a newer host knows runs there if it has the lock, and is no spare', () => {
  const { set, seen } = twoHosts();
  set({ 'service/web': JSON.stringify({ ...serviceJson(), state: 'reloading', added: 1 }) });
  const heldBy = (member: string) =>
    mergeServices(
      [{ host: 'n1', isDrained: false, services: seen() }],
      [{ name: 'web', holders: [{ member }], stopped: null }],
    );
  expect(heldBy('n1')).toMatchObject([
    { state: 'running', host: 'n1', hosts: { n1: { state: 'reloading' } } },
  ]);
  expect(heldBy('n3')).toMatchObject([{ host: null, canRunOn: [] }]);
});

test('a problem is reworded at most once a minute, and a new one is gossiped at once', () => {
  const { time, writer, reader } = twoHosts();
  const late = (message: string) => ({ code: 'agent-lagging', message, hint: '' });
  const messages = () => reader.problems().map(({ message }) => message);
  writer.shareProblems([late('a')]);
  writer.shareProblems([late('b')]);
  expect(messages()).toEqual(['a']);
  time.pass(60_000);
  writer.shareProblems([late('b')]);
  expect(messages()).toEqual(['b']);
  writer.shareProblems([late('b'), { code: 'disk-full', message: 'c', hint: '' }]);
  expect(messages()).toEqual(['b', 'c']);
});

test('the largest number of ordinary services fits, and the output of a failure stays on its host', () => {
  const { services, serviceWriter, seen } = twoHosts();
  const many = Array.from({ length: SERVICE_LIMITS.count - 1 }, (_, i) =>
    serviceJson({ name: `s${i}` }),
  );
  const lastFailure = {
    failedAt: '2026-12-22T08:43:01.000Z',
    reason: 'exited with code 1',
    output: ['SECRET'],
  };
  services.report([...many, serviceJson({ lastFailure })]);
  expect(seen().length).toEqual(SERVICE_LIMITS.count);
  expect(serviceWriter.ownProblems()).toEqual([]);
  expect(JSON.stringify(seen())).not.toContain('SECRET');
});

test('with every share full, there is still room for all tags and a stand-down, and running services are kept', async () => {
  const { services, writer, serviceWriter, reader, seen, set, receiptsOf } = twoHosts();
  const long = '€'.repeat(600);
  const nameOf = (i: number): string => String(i).padStart(64, 'x');
  const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
  const waiting = range(SERVICE_LIMITS.count - 1).map((i) =>
    serviceJson({ name: nameOf(i), state: 'waiting', reason: long, warning: long }),
  );

  services.report([...waiting, serviceJson()]);
  writer.shareProblems(
    range(50).map((i) => ({ code: 'disk-full', subject: String(i), message: long, hint: long })),
  );
  const keys = range(KEYS_MAX).map((i) => shortHash(String(i)));
  for (const hook of keys.slice(0, ALERT_HOOKS_MAX)) {
    receiptsOf(hook).record({ sentAtMs: 0, isAllClear: false, open: keys, earlier: keys });
  }
  const tagBytes = TAG_LIMITS.totalBytesMax / TAG_LIMITS.countMax;
  const tags = range(TAG_LIMITS.countMax).map((i) => [
    tagKey(`t${i + 10}`),
    'x'.repeat(tagBytes - 3),
  ]);

  const failingTags = range(TAG_LIMITS.countMax).map((i) => [FAILING_TAG_PREFIX + nameOf(i), '']);
  set(Object.fromEntries([...tags, ...failingTags]));
  // The shares above aren't full to the last byte, and there are a dozen small values that we leave
  // out, such as `keys` and `pause/longest`. This is more than all of that together.
  set({ others: 'x'.repeat(6 * 1024) });

  const stoodDown = ['f'.repeat(32), ...range(8).map(() => 0xffffff)].join(' ');
  expect(() =>
    set({ 'stood-down': stoodDown, fenced: 'true', unstable: '', departed: 'stopped' }),
  ).not.toThrow();
  expect(seen().map(({ name }) => name)).toContain('web');
  expect(reader.problems()[0]).toMatchObject({ subject: '0' });
  expect(serviceWriter.ownProblems()).toMatchObject([{ code: 'services-unshared' }]);
});

test.each([
  ['problems', 'not JSON'],
  ['problems', '[{"code":"x","message":{"toString":1},"hint":""}]'],
  ['service/web', 'null'],
  ['service/web', JSON.stringify(serviceJson({ name: 'other' }))],
  ['service/web', JSON.stringify(serviceJson({ forMs: -1 }))],
])('%s = %s is ignored, and counted once however often it is read', (key, value) => {
  const { time, reader, serviceReader, seen, set } = twoHosts();
  set({ [key]: value });
  time.pass(1000);
  for (let i = 0; i < 3; i++) {
    expect(reader.problems()).toEqual([]);
    expect(seen()).toEqual([]);
    expect(serviceReader.hasService('web')).toBe(false);
  }
  expect(reader.values.dropped.size + serviceReader.values.dropped.size).toBe(1);
});

test('a host that has joined is no longer shown as waiting for a cluster or a majority', () => {
  const { writer, reader } = twoHosts();
  const codes = [
    'waiting-for-seeds',
    'waiting-for-hosts',
    'no-majority',
    'members-unreachable',
    'disk-full',
  ];
  writer.shareProblems(codes.map((code) => ({ code, message: code, hint: '' })));
  expect(reader.problems().map(({ code }) => code)).toEqual(['disk-full']);
});
