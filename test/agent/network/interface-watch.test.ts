// When a running agent advertises another address, and when it blames its own link.

import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { Advertised } from '../../../src/agent/network/advertise.ts';
import { AddressWatch, LinkWatch } from '../../../src/agent/network/interface-watch.ts';
import { OperationalError } from '../../../src/base/errors.ts';
import { startTimer } from '../../../src/base/time.ts';
import type { WrongAddressEvidence } from '../../../src/membership/index.ts';
import type { Address } from '../../../src/quorum/index.ts';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

const at = (host: string): Address => `${host}:7946` as Address;

const [UPLINK, VPN, DOCKER] = ['192.168.0.2', '100.64.0.2', '172.17.0.1'];
const RENEWED = '192.168.0.3';
const PEER = at('100.64.0.1');

interface Situation {
  hosts: string[];
  /** Our source address toward the seeds. The one toward `PEER` is always the VPN's. */
  towardSeeds: string | null;
  wrong: WrongAddressEvidence | null;
  isDnsDown: boolean;
  mayMove: boolean;
}

/** Watches an agent that advertises its uplink for half a minute. */
async function watchIn(situation: Partial<Situation>) {
  const { hosts = [UPLINK, VPN, DOCKER], towardSeeds = VPN, wrong = null } = situation;
  const reported: string[] = [];
  let advertised = at(UPLINK);
  const watch = new AddressWatch({
    mayMove: situation.mayMove ?? true,
    seeds: ['seed'],
    advertised: () => advertised,
    wrongAddress: () => wrong,
    interfaceOf: (address) => (/^192|fd00/.test(address) ? 'eth0' : 'another'),
    hasAddress: async (address) => hosts.map(at).includes(address),
    isSourceToSeeds: async (address) => towardSeeds !== null && address === at(towardSeeds),
    chooseAddress: async ([seed]): Promise<Advertised> => {
      const source = seed === PEER ? VPN : towardSeeds;
      if (source === null) throw new OperationalError('address-unavailable', 'there is none', '');
      const isGuess = situation.isDnsDown === true && seed !== PEER;
      return { address: at(source), reason: '', ...(isGuess && { isGuess }) };
    },
    moveTo: ({ address }) => {
      advertised = address;
      reported.push(address);
    },
    onLost: () => reported.push('lost'),
    after: startTimer,
  });
  watch.start();
  await vi.advanceTimersByTimeAsync(30_000);
  return { reported, alternative: watch.alternative };
}

async function reportsIn(situation: Partial<Situation>): Promise<string[]> {
  return (await watchIn(situation)).reported;
}

test('an address that works but leads to no seed stays, and the other is named', async () => {
  expect(await watchIn({})).toEqual({ reported: [], alternative: at(VPN) });
});

test.each<[string, Partial<Situation>]>([
  ['it leads to the seeds', { towardSeeds: UPLINK }],
  ['DNS is down', { isDnsDown: true }],
  ['the operator has chosen it', { mayMove: false }],
  ['it is merely away', { hosts: [VPN, DOCKER] }],
])('no alternative to our address is named if %s', async (_, situation) => {
  expect((await watchIn(situation)).alternative).toBeNull();
});

const FOR_ALL = { peer: PEER, worksForOthers: false };
const FOR_SOME = { peer: PEER, worksForOthers: true };

test.each<[string, Partial<Situation>, string[]]>([
  ['stays while it works, wherever the seeds lead', {}, []],
  [
    'moves toward a peer that complains, even without DNS',
    { wrong: FOR_ALL, towardSeeds: null },
    [at(VPN)],
  ],
  ['moves to the network of the seeds, although it works for some', { wrong: FOR_SOME }, [at(VPN)]],
  [
    'does not follow a stray peer away from the seeds',
    { wrong: FOR_SOME, towardSeeds: UPLINK },
    [],
  ],
  [
    'does not move to docker0 while DHCP is away',
    { hosts: [DOCKER], towardSeeds: DOCKER },
    ['lost'],
  ],
  [
    'follows DHCP without waiting for complaints',
    { hosts: [RENEWED], towardSeeds: RENEWED },
    ['lost', at(RENEWED)],
  ],
  ['does not follow a stray peer while DNS is down', { wrong: FOR_SOME, isDnsDown: true }, []],
  [
    'does not move to IPv6 while DHCP is away',
    { hosts: ['[fd00::2]'], towardSeeds: '[fd00::2]' },
    ['lost'],
  ],
  ['stays if there is no other', { hosts: [], towardSeeds: null }, ['lost']],
  ['never changes if it was configured', { wrong: FOR_ALL, mayMove: false }, []],
])('the address %s', async (_claim, situation, expected) => {
  expect(await reportsIn(situation)).toStrictEqual(expected);
});

describe('the network link of this agent', () => {
  const [missing, fence] = (['no-majority', 'fence-failed'] as const).map((code) => ({
    code,
    message: '',
    hint: '',
  }));
  const eth0 = { interfaceName: 'eth0', host: '10.0.0.2' };
  const codesOf = (link: LinkWatch, host: string): string[] =>
    link.problems(host, [missing!, fence!]).map(({ code }) => code);

  test('explains missing members if it is down', () => {
    let interfaces = [eth0];
    const link = new LinkWatch(null, () => interfaces);
    expect(codesOf(link, '10.0.0.2')).toEqual(['no-majority', 'fence-failed']);
    interfaces = [];
    expect(codesOf(link, '10.0.0.2')).toEqual(['no-carrier', 'fence-failed']);
  });

  test('costs only one list of the interfaces while the others answer', () => {
    const list = vi.fn(() => [eth0]);
    const link = new LinkWatch(null, list);
    for (let i = 0; i < 10; i++) link.problems('10.0.0.2', [fence!]);
    expect(list).toHaveBeenCalledOnce();
  });

  test('is not reported as down behind a NAT gateway', () => {
    expect(codesOf(new LinkWatch('10.0.0.2', () => [eth0]), '192.0.2.7')).toEqual([
      'no-majority',
      'fence-failed',
    ]);
  });

  test('is not reported as down for a loopback address such as 127.0.0.2', () => {
    const lo = { interfaceName: 'lo', host: '127.0.0.1' };
    expect(codesOf(new LinkWatch('127.0.0.2', () => [lo]), '127.0.0.2')).toEqual([
      'no-majority',
      'fence-failed',
    ]);
  });

  test('is up while its interface has another address', () => {
    let interfaces = [eth0];
    const link = new LinkWatch(null, () => interfaces);
    codesOf(link, '10.0.0.2');
    interfaces = [{ ...eth0, host: '10.0.0.77' }];
    expect(codesOf(link, '10.0.0.2')).toEqual(['no-majority', 'fence-failed']);
  });
});
