// Whether this machine has an IPv6 loopback address. Tests that need one are skipped with a message.

import { networkInterfaces } from 'node:os';

export const hasIPv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ address }) => address === '::1'),
);

if (!hasIPv6)
  console.warn(
    'skipped: tests over IPv6, because no interface of this machine has the address ::1',
  );
