// A service that consists only of addresses keeps its lock until the addresses are gone.

import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { expect, test, vi } from 'vitest';
import type { WorkloadContext } from '../../../src/run/child-group.ts';
import {
  type FloatingAddresses,
  untilAddressesExpire,
  withAddresses,
} from '../../../src/services/address/floating-addresses.ts';
import { NoProcess } from '../../../src/services/address/no-process.ts';
import { until } from '../../support/until.ts';

vi.mock('node:os', async (original) => ({
  ...(await original<object>()),
  networkInterfaces: vi.fn(),
}));

function startWithSlowAddress() {
  let fail = (_: Error): void => {};
  const added = new Promise<void>((_, reject) => {
    fail = reject;
  });
  const address = { added, isDropped: false, drop: () => fail(new Error('the service has ended')) };
  const manager = { hold: () => address } as unknown as FloatingAddresses;
  const context = { onEnd: vi.fn(), onFailure: vi.fn() };
  const events = { onStarted: vi.fn(), onFailed: vi.fn(), onLost: vi.fn() };
  const addresses = [{ ip: '10.0.0.100', cidr: '10.0.0.100/24', device: 'eth0' }];
  const group = withAddresses(
    {
      addresses,
      manager,
      conflictCheck: Promise.resolve(),
      onLost: events.onLost,
      onShared: () => {},
    },
    context as unknown as WorkloadContext,
    (inner) => new NoProcess(inner, events),
  );
  return { group, address, fail, context, events };
}

test('a stop while the address is being added waits for its removal, and is no failure', async () => {
  const { group, address, context, events } = startWithSlowAddress();
  group.signal('SIGTERM');
  expect(group.isGone()).toBe(false);
  await new Promise(setImmediate);
  expect(context.onFailure).not.toHaveBeenCalled();
  expect(events.onFailed).not.toHaveBeenCalled();
  address.isDropped = true;
  expect(group.isGone()).toBe(true);
});

test("a turn doesn't end while an earlier supervisor's address is still there", async () => {
  const inherited = [{ ip: '192.0.2.7', cidr: '192.0.2.7/24', device: 'eth0' }];
  const onEth0 = vi
    .mocked(networkInterfaces)
    .mockReturnValue({ eth0: [{ address: '192.0.2.7' } as NetworkInterfaceInfo] });
  const onExpired = vi.fn();
  void untilAddressesExpire(inherited, performance.now()).then(onExpired);
  await until(() => onEth0.mock.calls.length > 2);
  expect(onExpired).not.toHaveBeenCalled();
  onEth0.mockReturnValue({});
  await until(() => onExpired.mock.calls.length > 0);
});

test('an address that fails to come up ends the service like an exit', async () => {
  const { group, fail, context, events } = startWithSlowAddress();
  fail(new Error('eth0 is gone'));
  await until(() => context.onEnd.mock.calls.length === 1);
  expect(events.onFailed).toHaveBeenCalledWith('eth0 is gone');
  expect(events.onLost).toHaveBeenCalledBefore(events.onFailed);
  expect(context.onFailure).not.toHaveBeenCalled();
  expect(group.isGone()).toBe(false);
});
