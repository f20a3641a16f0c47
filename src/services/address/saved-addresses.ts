// Records which addresses each service has added to this host.
//
// The service's file can't tell us. Suppose an operator changes its address while it runs, and the
// supervisor is then killed. The next supervisor reads the new file, while the host still has the
// old address. If it released the lock right away, another host would add that address too.

import { join } from 'node:path';
import { readText, replaceFile } from '../../base/text-file.ts';
import { RUN_DIR } from '../systemd/paths.ts';
import { type FloatingAddress, parseAddress } from './parse-address.ts';

const pathOf = (service: string): string => join(RUN_DIR, service, 'addresses');

/** Call this before adding any of them. */
export function saveAddresses(service: string, addresses: readonly FloatingAddress[]): void {
  const lines = new Set(addresses.map(({ cidr, device }) => `${cidr}@${device}`));
  const text = [...lines].join('\n');
  if (text !== readText(pathOf(service))) replaceFile(pathOf(service), text);
}

/** The addresses of the service's latest turn on this host. They may be gone by now. */
export function savedAddresses(service: string): FloatingAddress[] {
  return readText(pathOf(service))
    .split('\n')
    .map(parseAddress)
    .filter((result) => result.kind === 'ok')
    .map(({ value }) => value);
}
