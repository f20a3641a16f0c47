// How an agent chooses the address that it advertises: first the rules, then detection on loopback.

import { describe, expect, test } from 'vitest';
import {
  advertisedByOption,
  advertisedByRoute,
  chooseAdvertised,
  type HostRoutes,
  routeSource,
} from '../../../src/agent/network/advertise.ts';
import { HostResolver } from '../../../src/agent/network/resolver.ts';
import { address } from '../../../src/quorum/index.ts';
import { refusal } from '../../support/refusal.ts';

const allInterfaces = { host: null, port: 7946 };
const interfaces = [
  { interfaceName: 'lo', host: '127.0.0.1' },
  { interfaceName: 'eth0', host: 'fe80::1' },
  { interfaceName: 'eth0', host: 'fd00::5' },
  { interfaceName: 'eth0', host: '10.0.0.5' },
  { interfaceName: 'eth1', host: 'fe80::2' },
];
const ipv6Only = interfaces.filter(({ host }) => host.includes(':'));

describe('the configured address', () => {
  test.each([
    ['192.0.2.7', '192.0.2.7:7946'],
    ['192.0.2.7:80', '192.0.2.7:80'],
    ['[2001:DB8::7]:80', '[2001:db8::7]:80'],
    ['2001:db8::7', '[2001:db8::7]:7946'],
    ['@eth0', '10.0.0.5:7946'],
    ['@lo', '127.0.0.1:7946'],
  ])('--advertise %s is %s', (advertise, expected) => {
    expect(advertisedByOption(advertise, allInterfaces, interfaces)).toEqual({
      address: expected,
      reason: expect.stringContaining('--advertise names'),
    });
  });

  test('falls back to IPv6 for an interface without an IPv4 address', () => {
    expect(advertisedByOption('@eth0', allInterfaces, ipv6Only)?.address).toBe('[fd00::5]:7946');
  });

  test('is rejected for an unknown interface, with a list of all interfaces', () => {
    const act = () => advertisedByOption('@wlan0', allInterfaces, interfaces);
    expect(act).toThrow('--advertise @wlan0: there is no interface with this name and an address');
    expect(act).toThrow(refusal('usage', 'lo, eth0, eth1'));
  });

  test('is rejected for an interface without a reachable address', () => {
    expect(() => advertisedByOption('@eth1', allInterfaces, interfaces)).toThrow('fe80::2');
    const bound = { host: '0.0.0.0', port: 7946 };
    expect(() => advertisedByOption('@eth0', bound, ipv6Only)).toThrow(
      'fit what --bind names (0.0.0.0)',
    );
  });

  test.each(['n1.example', '0.0.0.0', '255.255.255.255', 'ff02::1', '10.0.0.1:99999', ''])(
    'is rejected if it is %j',
    (advertise) => {
      expect(() => advertisedByOption(advertise, allInterfaces, interfaces)).toThrow(
        refusal('usage'),
      );
    },
  );

  test('comes from --advertise, or else from a specific --bind address', () => {
    expect(advertisedByOption(null, { host: '0:0::1', port: 5 }, interfaces)).toEqual({
      address: '[::1]:5',
      reason: '--bind names it',
    });
    expect(advertisedByOption('10.0.0.9', { host: '10.0.0.5', port: 5 }, interfaces)?.address).toBe(
      '10.0.0.9:5',
    );
    for (const host of [null, '0.0.0.0', '::']) {
      expect(advertisedByOption(null, { host, port: 5 }, interfaces)).toBeNull();
    }
  });
});

describe('the detected address', () => {
  const noRoutes: HostRoutes = {
    bound: allInterfaces,
    seedRoutes: [],
    defaultSources: [],
    interfaces: [],
  };

  test('is the source address of the route to the first seed', () => {
    const seedRoutes = [
      { seed: 'a', source: '10.0.0.5' },
      { seed: 'b', source: '192.168.0.5' },
    ];
    expect(advertisedByRoute({ ...noRoutes, seedRoutes, defaultSources: ['192.168.0.5'] })).toEqual(
      {
        address: '10.0.0.5:7946',
        reason: 'it is the source address of the route to the seed a',
      },
    );
  });

  test('comes from the default route if no seed resolves', () => {
    expect(advertisedByRoute({ ...noRoutes, defaultSources: ['10.0.0.5'] })).toEqual({
      address: '10.0.0.5:7946',
      reason: 'it is the source address of the default route (no seed is known yet)',
    });
    const seedRoutes = [{ seed: 'a', source: null }];
    expect(
      advertisedByRoute({ ...noRoutes, seedRoutes, defaultSources: ['10.0.0.5'] }),
    ).toMatchObject({
      reason: expect.stringContaining('no seed has a usable route'),
      isGuess: true,
    });
  });

  test('is loopback only if all seeds are on loopback', () => {
    const local = { seed: 'localhost', source: '127.0.0.1' };
    expect(
      advertisedByRoute({ ...noRoutes, seedRoutes: [local, { seed: '::1', source: '::1' }] })
        .address,
    ).toBe('127.0.0.1:7946');
    expect(
      advertisedByRoute({ ...noRoutes, seedRoutes: [local, { seed: 'b', source: '10.0.0.5' }] })
        .address,
    ).toBe('10.0.0.5:7946');

    const unknown = {
      ...noRoutes,
      seedRoutes: [local, { seed: 'b', source: null }],
      defaultSources: ['10.0.0.5'],
    };
    expect(advertisedByRoute(unknown).address).toBe('10.0.0.5:7946');
  });

  test("is not loopback if the only seed is this host's name in /etc/hosts", () => {
    const seedRoutes = [{ seed: 'host-1', source: '127.0.0.1' }];
    const chosen = advertisedByRoute({ ...noRoutes, seedRoutes, defaultSources: ['10.0.0.5'] });
    expect(chosen.address).toBe('10.0.0.5:7946');
  });

  test('is never an address with a zone, and never IPv6 for an IPv4 socket', () => {
    const seedRoutes = [
      { seed: 'a', source: 'fe80::1' },
      { seed: 'b', source: 'fd00::5' },
      { seed: 'c', source: '10.0.0.5' },
    ];
    expect(advertisedByRoute({ ...noRoutes, seedRoutes }).address).toBe('[fd00::5]:7946');
    expect(
      advertisedByRoute({ ...noRoutes, seedRoutes, bound: { host: '0.0.0.0', port: 7946 } })
        .address,
    ).toBe('10.0.0.5:7946');
  });

  test('is the only address of the host if there is no default route', () => {
    const own = interfaces.filter(({ host }) => host !== 'fd00::5');
    expect(advertisedByRoute({ ...noRoutes, interfaces: own })).toEqual({
      address: '10.0.0.5:7946',
      reason: expect.stringContaining('on eth0'),
    });
  });

  test('is an error that lists the candidates if the choice is ambiguous', () => {
    const several = () => advertisedByRoute({ ...noRoutes, interfaces });
    expect(several).toThrow('there are several addresses (fd00::5 on eth0, 10.0.0.5 on eth0)');
    expect(several).toThrow(refusal('address-unavailable', '--advertise @INTERFACE'));
    expect(() => advertisedByRoute(noRoutes)).toThrow('there are only loopback addresses');
  });
});

describe('on this host', () => {
  test('an unreachable address has no source', async () => {
    expect(await routeSource(address('255.255.255.255:9'))).toBeNull();
  });

  test('seeds on loopback select a loopback address', async () => {
    const resolver = new HostResolver();
    const chosen = await chooseAdvertised({
      advertise: null,
      bound: allInterfaces,
      seeds: ['127.0.0.1:5', '127.0.0.2'],
      resolver,
    });
    expect(chosen).toEqual({
      address: '127.0.0.1:7946',
      reason: 'it is the source address of the route to the seed 127.0.0.1:5',
    });
  });

  test('@lo selects the loopback address', async () => {
    const resolver = new HostResolver();
    expect(
      (await chooseAdvertised({ advertise: '@lo', bound: allInterfaces, seeds: [], resolver }))
        .address,
    ).toBe('127.0.0.1:7946');
  });
});
