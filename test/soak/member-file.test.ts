// The unit in `quorate help members` that keeps nginx's list of web servers current.

import { expect, test } from 'vitest';
import { describeMachines, newMachines } from '../support/machines/index.ts';
import { installExample, writeFile } from '../support/machines/pages.ts';
import { exampleOf } from '../support/markdown.ts';

const FILE = '/etc/nginx/web.servers';
/** Machines share the host's boot id, so `--boot` would include the run before the reboot. */
const LOG = 'journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID web-servers)';

describeMachines('a load balancer', () => {
  test('keeps its file through a power failure, a reboot and a cut, and follows the list afterward', async () => {
    const machines = await newMachines(3, { packages: ['nginx'] });
    const [balancer, ...servers] = machines.all;
    const m1 = balancer!;
    const lines = servers.map(({ address }) => `server ${address}:8080;\n`);
    await machines.createCluster();
    for (const server of servers) await server.run('quorate tag web=8080');

    await installExample(m1, 'members', '/etc/systemd/system/web-servers.service');
    await m1.run('systemctl enable --now web-servers');
    await m1.waitFor(`test $(wc -l <${FILE}) = 2`);
    await writeFile(m1, '/etc/nginx/conf.d/web.conf', exampleOf('members', 'upstream web'));
    await m1.run('systemctl enable --now nginx; sync');

    // The writer comes up long before its agent does.
    await m1.run('systemctl disable quorate; sync');
    await m1.powerOff();
    await m1.boot();
    await m1.waitFor(`${LOG} | grep "waiting for it"`);
    expect(await m1.run(`cat ${FILE}`)).toContain(lines.join('').trim());
    await m1.run('systemctl enable --now quorate');
    await m1.waitFor(`${LOG} | grep updated`);

    const lift = await m1.isolate();
    await m1.waitFor(`${LOG} | grep "keeping m2, m3 in"`);
    expect(await m1.run(`cat ${FILE}`)).toContain(lines.join('').trim());
    await lift();

    await m1.waitFor('quorate status --quiet');
    await servers[1]!.powerOff();
    await m1.waitFor(`test $(wc -l <${FILE}) = 1`);
    expect(await m1.run(`cat ${FILE}`)).toContain(lines[0]!.trim());
    await m1.run('systemctl is-active nginx');
    expect(await m1.run('systemctl show --property=NRestarts web-servers')).toContain('=0');
  });
});
