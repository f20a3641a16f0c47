// The web page of a cluster that has just lost a host: another one has taken over its lock.

import { type AgentProcess, Fleet, freePort } from '../support/agents.ts';
import { Browser } from '../support/browser.ts';

const HOSTS = ['db-1', 'db-2', 'mail', 'shop-1', 'shop-2'];
/** The hosts that run `quorate run --lock`, in the order of their requests. */
const SERVICES = {
  postgres: ['db-1', 'db-2'],
  invoices: ['shop-1', 'shop-2'],
  newsletter: ['shop-2', 'shop-1'],
};
const LOOK = { width: 1040, height: 560, scale: 1.15 };
const PATIENCE_MS = 60_000;

export async function pagePictures(chromium: string): Promise<Readonly<Record<'light' | 'dark', Buffer>>> {
  const fleet = new Fleet();
  const browser = new Browser(chromium);
  try {
    const agents = await startHosts(fleet);
    await startServices(fleet, agents);
    await agents.get('db-1')!.kill();
    const door = fleet.begin(['ui', '--socket', agents.get('shop-1')!.socketPath]);
    await fleet.waitFor('the page has an address', () => door.stdout.includes('http://'));

    const page = await browser.open(door.stdout.trim(), LOOK);
    await page.shows('db-2 took over postgres from db-1');
    await page.shows('postgres\tdb-2');
    const light = await page.picture();
    await page.wear({ ...LOOK, isDark: true });
    return { light, dark: await page.picture() };
  } finally {
    await browser.close();
    await fleet.close();
  }
}

async function startHosts(fleet: Fleet): Promise<ReadonlyMap<string, AgentProcess>> {
  const host = fleet.address();
  const seed = `${host}:${await freePort(host)}`;
  const agents = new Map(
    HOSTS.map((name, i) => [name, fleet.launch(i === 0 ? { name, flags: ['--dev'], bind: seed } : { name, flags: ['--join', seed] })]),
  );
  for (const agent of agents.values()) await fleet.answers(agent);
  const first = agents.get(HOSTS[0]!)!;
  await fleet.waitFor('all five vote', async () => (await first.status()).quorum?.canLose === 2, PATIENCE_MS);
  return agents;
}

async function startServices(fleet: Fleet, agents: ReadonlyMap<string, AgentProcess>): Promise<void> {
  for (const [lock, hosts] of Object.entries(SERVICES))
    for (const name of hosts) {
      const { socketPath } = agents.get(name)!;
      fleet.begin(['run', '--lock', lock, '--socket', socketPath, '--', 'sleep', '600']);
      await fleet.waitFor(`${name} has the lock ${lock} or waits for it`, async () => {
        const { stdout } = await fleet.run(['status', lock, '--socket', socketPath]);
        return stdout.includes(name);
      });
    }
}
