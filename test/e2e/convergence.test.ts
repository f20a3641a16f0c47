// Agents find each other: real processes, real sockets.

import { networkInterfaces } from 'node:os';
import { describe, expect, test } from 'vitest';
import { newLab } from '../support/lab.ts';

const alive = (...names: string[]): Record<string, 'alive'> => Object.fromEntries(names.map((name) => [name, 'alive']));

const hasIpv6 = Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === '::1'));

describe('joining', () => {
  test.skipIf(!hasIpv6)(`agents meet over IPv6${hasIpv6 ? '' : ' (skipped: this machine has no ::1)'}`, async () => {
    const lab = newLab();
    const first = await lab.start({ name: 'a', flags: ['--dev'], bind: '[::1]:0' });
    const seed = (await first.status()).address;
    expect(seed).toMatch(/^\[::1\]:\d+$/);
    const second = await lab.start({ name: 'b', flags: ['--join', seed], bind: '[::1]:0' });
    await lab.waitForView([first, second], alive('a', 'b'));
  });
});
