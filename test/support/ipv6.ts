// Detects an IPv6 loopback address. Without one, tests that need it are skipped with a message.

import { networkInterfaces } from 'node:os';

export const hasIPv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ address }) => address === '::1'),
);

if (!hasIPv6) {
  console.warn(
    'skipped: tests over IPv6, because no interface of this machine has the address ::1',
  );
}
