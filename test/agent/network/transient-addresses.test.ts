// An agent never advertises an address that is about to leave its host. Here the host is a fake, and
// test/incidents has real ones.

import { expect, test, vi } from 'vitest';
import { chooseAdvertised } from '../../../src/agent/network/advertise.ts';
import { HostResolver } from '../../../src/agent/network/resolver.ts';

/** The addresses of eth0. The kernel sends from the first. */
const host = vi.hoisted(() => ({ addresses: [] as string[] }));

const IP_OUTPUT = String.raw`
2: eth0    inet 10.0.0.5/24 scope global dynamic eth0\       valid_lft 3412sec preferred_lft 3412sec
2: eth0    inet 10.0.0.100/32 scope global dynamic eth0\       valid_lft 3sec preferred_lft 3sec
2: eth0    inet6 fd00::100/128 scope global deprecated dynamic noprefixroute \       valid_lft 3sec preferred_lft 0sec
2: eth0    inet6 2001:db8::a1f3/64 scope global temporary dynamic \       valid_lft 604800sec preferred_lft 86400sec
`;

vi.mock('node:child_process', () => ({
  execFile: (_file: string, _args: unknown, _options: unknown, done: (...all: unknown[]) => void) =>
    done(null, IP_OUTPUT),
}));
vi.mock('node:os', () => ({
  networkInterfaces: () => ({ eth0: host.addresses.map((address) => ({ address })) }),
}));
vi.mock('node:dgram', () => ({
  createSocket: () => ({
    on() {},
    close() {},
    connect: (_port: number, _host: string, done: () => void) => done(),
    address: () => ({ address: host.addresses[0] }),
  }),
}));

async function chosenAmong(addresses: string[], advertise: string | null = null): Promise<string> {
  host.addresses = addresses;
  const bound = { host: null, port: 7946 };
  const resolver = new HostResolver();
  return (await chooseAdvertised({ advertise, bound, seeds: ['10.0.0.1'], resolver })).address;
}

test.each([null, '@eth0'])("with --advertise %s, a service's address is skipped", async (flag) => {
  expect(await chosenAmong(['10.0.0.100', '10.0.0.5'], flag)).toBe('10.0.0.5:7946');
  expect(await chosenAmong(['fd00::100', 'fd00::5'], flag)).toBe('[fd00::5]:7946');
});

test("a service's address is not chosen even if it's the only one", async () => {
  await expect(chosenAmong(['10.0.0.100'])).rejects.toThrow('cannot choose the address');
});

test('a privacy address gives way to the stable one with the same prefix', async () => {
  expect(await chosenAmong(['2001:db8::a1f3', 'fd00::5', '2001:db8::5'])).toBe(
    '[2001:db8::5]:7946',
  );
});
