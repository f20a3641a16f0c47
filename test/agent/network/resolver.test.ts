// Resolving seeds, with name servers that are fast, slow or do not answer.

import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { HostResolver, type Lookup } from '../../../src/agent/network/resolver.ts';
import { parseEndpoint } from '../../../src/settings/endpoint.ts';

function resolved(
  resolver: HostResolver,
  seed: string,
): Promise<{ addresses: readonly string[]; problem: string | null }> {
  return new Promise((resolve) =>
    resolver.resolve(seed, (addresses, problem) => resolve({ addresses, problem })),
  );
}

const noLookup: Lookup = (host) => Promise.reject(new Error(`${host} was looked up`));

describe('a seed', () => {
  test.each([
    ['10.0.0.1', '10.0.0.1:7946'],
    ['10.0.0.1:1', '10.0.0.1:1'],
    ['::1', '[::1]:7946'],
    ['[0:0::1]:5', '[::1]:5'],
    ['[FD00::1]', '[fd00::1]:7946'],
    ['[::ffff:10.0.0.1]:5', '10.0.0.1:5'],
  ])('%s resolves to %s asynchronously, without a name server', async (seed, address) => {
    const resolver = new HostResolver(noLookup);
    let isDuringCall = true;
    resolver.resolve(seed, () => expect(isDuringCall).toBe(false));
    isDuringCall = false;
    expect(await resolved(resolver, seed)).toEqual({ addresses: [address], problem: null });
  });

  test.each([
    ['', 'has no host name'],
    ['host:', 'not a port'],
    ['host:70000', 'not a port'],
    ['host:0', 'port 0'],
    ['a b', 'neither an address nor a host name'],
    ['-x', 'neither an address nor a host name'],
    ['10.0.0', 'neither an address nor a host name'],
    ['[10.0.0.1]:5', 'brackets'],
    ['fe80::1%eth0', 'zone'],
    ['1:2:3', 'too many colons'],
    ['[::1', 'brackets'],
  ])('%j is rejected with the reason', async (seed, problem) => {
    expect(await resolved(new HostResolver(noLookup), seed)).toEqual({
      addresses: [],
      problem: expect.stringContaining(problem),
    });
  });

  test('can be a name with a port', () => {
    expect(parseEndpoint('n1.example:80')).toEqual({ kind: 'name', host: 'n1.example', port: 80 });
    expect(parseEndpoint('n_1')).toEqual({ kind: 'name', host: 'n_1', port: null });
  });
});

describe('a name', () => {
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  });
  afterEach(() => {
    vi.useRealTimers();
  });

  test('returns all its addresses in order, without duplicates', async () => {
    const resolver = new HostResolver(async () => [
      'fd00:0::2',
      '10.0.0.2',
      '::ffff:10.0.0.2',
      '10.0.0.1',
    ]);
    expect(await resolved(resolver, 'n:5')).toEqual({
      addresses: ['[fd00::2]:5', '10.0.0.2:5', '10.0.0.1:5'],
      problem: null,
    });
  });

  test('is resolved again at each attempt', async () => {
    let lookups = 0;
    const resolver = new HostResolver(async () => [`10.0.0.${++lookups}`]);
    expect((await resolved(resolver, 'n')).addresses).toEqual(['10.0.0.1:7946']);
    expect((await resolved(resolver, 'n')).addresses).toEqual(['10.0.0.2:7946']);
  });

  test('that does not exist returns the reason', async () => {
    const lookup: Lookup = () =>
      Promise.reject(Object.assign(new Error('x'), { code: 'ENOTFOUND' }));
    const { problem } = await resolved(new HostResolver(lookup), 'n');
    expect(problem).toBe('looking up n failed: the host name does not exist (ENOTFOUND)');
  });

  test('that hangs times out, and does not block others', async () => {
    const lookup: Lookup = (host) =>
      host === 'slow' ? new Promise(() => {}) : Promise.resolve(['10.0.0.1']);
    const resolver = new HostResolver(lookup);
    const answers = [resolved(resolver, 'slow'), resolved(resolver, 'slow:5')];
    expect((await resolved(resolver, 'quick')).problem).toBeNull();
    vi.advanceTimersByTime(5000);
    const problem = 'looking up slow took longer than 5000 ms';
    expect(await Promise.all(answers)).toEqual([
      { addresses: [], problem },
      { addresses: [], problem },
    ]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test('that hangs is only looked up once at a time', () => {
    const lookup = vi.fn<Lookup>(() => new Promise(() => {}));
    const resolver = new HostResolver(lookup);
    for (const seed of ['a', 'b', 'a:5']) {
      void resolved(resolver, seed);
      vi.advanceTimersByTime(5000);
    }
    expect(lookup.mock.calls).toEqual([['a'], ['b']]);
  });
});

test('localhost is resolved by the system', async () => {
  const { addresses, problem } = await resolved(new HostResolver(), 'localhost:5');
  expect(problem).toBeNull();
  expect(['127.0.0.1:5', '[::1]:5']).toEqual(expect.arrayContaining([...addresses]));
});
