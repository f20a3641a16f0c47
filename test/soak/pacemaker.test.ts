// `quorate help migrate`: a web server with its address moves from a real Pacemaker cluster to
// quorate.

import { expect, test } from 'vitest';
import { describeMachines, type Machine, newMachines } from '../support/machines/index.ts';
import { writeFile } from '../support/machines/pages.ts';
import { exampleOf } from '../support/markdown.ts';

const COROSYNC = `totem {
  version: 2
  cluster_name: old
}
system {
  sched_rr: no
  allow_knet_handle_fallback: yes
}
quorum {
  provider: corosync_votequorum
}
nodelist {
${[1, 2, 3].map((n) => `node {\nname: m${n}\nnodeid: ${n}\nring0_addr: 10.77.0.${n}\n}`).join('\n')}
}
`;

/** A web server that responds with its host's name. */
const WEB_SERVER = `[Service]
ExecStartPre=sh -c 'hostname >/srv/index.html'
ExecStart=python3 -m http.server --directory /srv 80
`;

const RESOURCES = `crm_attribute --name stonith-enabled --update false && crm configure <<END
primitive address IPaddr2 params ip=10.77.0.100 cidr_netmask=24
primitive server systemd:nginx
group web address server
commit
END`;

const ASK = 'curl --silent --fail --max-time 2 http://10.77.0.100/';
const step = (part: string): string => exampleOf('migrate', part).replaceAll('10.0.0.', '10.77.0.');

describeMachines('a Pacemaker resource group', () => {
  test('becomes a service, which moves when its host loses power', async () => {
    const machines = await newMachines(3, {
      packages: ['pacemaker', 'pacemaker-cli-utils', 'corosync', 'crmsh', 'resource-agents'],
    });
    const { all } = machines;
    const [m1, m2] = all as [Machine, Machine];

    for (const host of all) {
      await writeFile(host, '/etc/corosync/corosync.conf', COROSYNC);
      await writeFile(host, '/etc/systemd/system/nginx.service', WEB_SERVER);
    }
    const restart =
      'systemctl kill --signal=KILL pacemaker; systemctl stop pacemaker corosync; rm -f /var/lib/pacemaker/cib/*';
    await Promise.all(
      all.map((host) =>
        host.run(`${restart}; systemctl daemon-reload; systemctl start corosync pacemaker`),
      ),
    );
    await m1.waitFor(`crm_mon -1 | grep 'Online: . m1 m2 m3'`, 120_000);

    await m1.run(RESOURCES);
    await m1.waitFor(ASK);

    await machines.createCluster();
    await m1.run(step('crm_attribute'));
    await Promise.all(all.map((host) => host.run(step('systemctl disable --now pacemaker'))));
    for (const host of all) {
      expect(await host.run('ip address; systemctl is-active nginx || true')).not.toMatch(
        /10\.77\.0\.100|^active/m,
      );
    }
    await m1.run(step('quorate services add web'));
    expect(await m2.waitFor(ASK)).toBe('m1\n');

    const file = '/etc/quorate/services/web.toml';
    await writeFile(m2, file, await m1.run(`cat ${file}`));
    await m1.powerOff();
    expect(await all[2]!.waitFor(ASK)).toBe('m2\n');
  });
});
