// Records which IP addresses each service may have added to this host. The *supervisor*, the
// process that runs the services, reads the record after it has been restarted.
//
// The service file isn't a reliable record. Suppose an operator changes the address in it while the
// service runs, and the supervisor is then killed. The next supervisor reads the new file, while
// the host still has the old address. Unaware of that address, the supervisor might release the
// lock before the address expires, and another host could add it too.

import { join } from 'node:path';
import { readText, replaceFile } from '../../base/text-file.ts';
import { RUN_DIR } from '../systemd/paths.ts';
import { type FloatingAddress, parseAddress } from './parse-address.ts';

const pathOf = (service: string): string => join(RUN_DIR, service, 'addresses');

/** Saves the service's addresses. Call this before adding any of them to an interface. */
export function saveAddresses(service: string, addresses: readonly FloatingAddress[]): void {
  const lines = new Set(addresses.map(({ cidr, device }) => `${cidr}@${device}`));
  const text = [...lines].join('\n');
  if (text !== readText(pathOf(service))) replaceFile(pathOf(service), text);
}

/** Returns the addresses that were last saved for the service. The host may no longer have them. */
export function savedAddresses(service: string): FloatingAddress[] {
  return readText(pathOf(service))
    .split('\n')
    .map(parseAddress)
    .filter((result) => result.kind === 'ok')
    .map(({ value }) => value);
}
