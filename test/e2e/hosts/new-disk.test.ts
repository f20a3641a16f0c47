// A host that loses its disk also loses every key that was rotated in since it was set up.
//
// @module-tag slow

import { expect, onTestFinished, test } from 'vitest';
import { Hosts } from '../../support/agents/hosts.ts';

test('a host with a new disk rejoins with the current key', { tags: 'hosts' }, async () => {
  const lab = await Hosts.open(3, { hasOwnDiskAndClock: true });
  onTestFinished(() => lab.close());
  const host = lab.host(3);
  const first = (await host.agent.keys())[0]!.id;

  expect((await lab.host(1).agent.run('key', 'rotate')).code).toBe(0);
  for (const { name, agent } of lab.hosts) {
    await lab.fleet.waitFor(
      `${name} has dropped the first key`,
      async () => (await agent.run('key', 'drop', first)).code === 0,
    );
  }

  await host.agent.kill();
  lab.wipe(host);
  await lab.startAgain(host);
  await lab.waitForQuorate([host]);
});
