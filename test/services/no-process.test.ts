// A service that consists only of addresses keeps its lock until the addresses are gone.

import { expect, test, vi } from 'vitest';
import type { ChildHooks } from '../../src/run/group.ts';
import { type AddressManager, withAddresses } from '../../src/services/address/floating-ip.ts';
import { NoProcess } from '../../src/services/address/no-process.ts';

function startWithSlowAddress() {
  let fail = (_: Error): void => {};
  const added = new Promise<void>((_, reject) => {
    fail = reject;
  });
  const address = { added, isDropped: false, drop: () => fail(new Error('the service has ended')) };
  const manager = { hold: () => address } as unknown as AddressManager;
  const hooks = { onEnd: vi.fn(), onFailure: vi.fn() };
  const events = { onStarted: vi.fn(), onFailed: vi.fn() };
  const addresses = [{ ip: '10.0.0.100', cidr: '10.0.0.100/24', device: 'eth0' }];
  const start = withAddresses(
    (_, inner) => new NoProcess(inner, events),
    addresses,
    manager,
    () => {},
  );
  return { group: start({}, hooks as unknown as ChildHooks), address, fail, hooks, events };
}

test('a stop while the address is being added waits for its removal, and is no failure', async () => {
  const { group, address, hooks, events } = startWithSlowAddress();
  group.signal('SIGTERM');
  expect(group.isGone()).toBe(false);
  await new Promise(setImmediate);
  expect(hooks.onFailure).not.toHaveBeenCalled();
  expect(events.onFailed).not.toHaveBeenCalled();
  address.isDropped = true;
  expect(group.isGone()).toBe(true);
});

test('an address that fails to come up ends the service like an exit', async () => {
  const { group, fail, hooks, events } = startWithSlowAddress();
  fail(new Error('eth0 is gone'));
  await vi.waitFor(() => expect(hooks.onEnd).toHaveBeenCalledOnce());
  expect(events.onFailed).toHaveBeenCalledWith('eth0 is gone');
  expect(hooks.onFailure).not.toHaveBeenCalled();
  expect(group.isGone()).toBe(false);
});
