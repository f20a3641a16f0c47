// Which members keep a service from taking an address.

import { expect, test } from 'vitest';
import { validateNotMemberAddress } from '../../../src/services/address/address-conflicts.ts';
import type { FloatingAddress } from '../../../src/services/address/parse-address.ts';
import { memberJson } from '../../support/fakes/cli.ts';

test.each([
  ['a live gossip-only member', { isGossipOnly: true }, true],
  [
    'a dead gossip-only member',
    { isGossipOnly: true, state: 'suspect', isReachable: false },
    false,
  ],
  ['a failed host', { state: 'failed', isReachable: false }, true],
  ['a host that has left', { state: 'left', isReachable: false }, false],
] as const)('whether %s keeps its address', (_, row, keepsIt) => {
  const addresses = [{ ip: '10.0.0.1' } as FloatingAddress];
  expect(validateNotMemberAddress(addresses, [memberJson(row)]) !== null).toBe(keepsIt);
});
