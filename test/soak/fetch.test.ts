// From bare Debian machines to nginx on three hosts that have no SSH between them.

import { expect, test } from 'vitest';
import { describeMachines, type Machine, sharedMachines } from '../support/machines/index.ts';
import { exampleOf } from '../support/markdown.ts';

const FILE = '/etc/quorate/services/web.toml';
const FETCH_PAGE = 'curl --silent --fail --max-time 2 http://10.77.0.100/';

describeMachines('quorate services fetch', () => {
  const machines = sharedMachines(3, { packages: ['keepalived', 'nginx-light'] });
  const [m1, m2, m3] = machines.all as [Machine, Machine, Machine];

  test('brings nginx to all hosts, by hand and from a script', async () => {
    const join = await m1.run('! command -v ssh && quorate up');
    await m2.run(join);
    // The key comes from the command line, so there is nothing to prompt for.
    expect(await m3.run(`${join.trim()} 2>&1`)).not.toContain('Cluster key');
    expect(await m3.run('quorate status')).not.toContain('has found no cluster');

    const add = exampleOf('README', 'quorate services add').replaceAll('10.0.0.', '10.77.0.');
    const added = await m1.run(`${add.trim()} --yes 2>&1`);
    await m2.waitFor(FETCH_PAGE);
    await m2.waitFor('quorate status | grep "quorate services fetch web"');
    const text = await m1.run(`cat ${FILE}`);
    expect(await m2.run('echo y | quorate services fetch web 2>&1')).toContain(text);
    await m3.run(`quorate services fetch web ${/--yes --sha256 \w+/.exec(added)![0]}`);

    for (const machine of [m2, m3]) expect(await machine.run(`cat ${FILE}`)).toBe(text);
    await m1.waitFor('quorate status web | grep "it can run on m2, m3"');
  });

  test('spreads an edit, once root has said which host is right', async () => {
    await m1.run(`echo 'grace = "20s"' >>${FILE}`);
    await m2.waitFor('quorate status | grep -e "--from HOST"');
    expect(await m2.run('! quorate services fetch web 2>&1')).toContain('hosts disagree');
    for (const machine of [m2, m3]) {
      await machine.waitFor('echo y | quorate services fetch web --from m1');
      expect(await machine.run(`cat ${FILE}`)).toContain('grace = "20s"');
    }
  });

  test('gives no file to ordinary users, and no private file to anybody', async () => {
    const read = 'curl --silent --unix-socket /run/quorate/quorate-ro.sock';
    expect(await m2.run(`${read} http://q/at/m1/v1/service-files/web`)).toContain('"read-only"');

    await m1.run(`quorate services add job --run 'sleep 999 # SECRET'`);
    await m1.run('chmod 600 /etc/quorate/services/job.toml');
    await m2.waitFor('quorate status job');
    expect(await m2.run('! echo y | quorate services fetch job 2>&1')).toContain(
      'm1: its file is private',
    );
    await m1.run('quorate services remove job');
  });

  test('lets another host take over', async () => {
    await m1.waitFor('systemctl is-active nginx');
    await m1.powerOff();
    await m2.waitFor('quorate status web | grep -E "web has been running on m[23]"');
    await m2.waitFor(FETCH_PAGE);
  });

  // This is when an operator needs the line for a replacement. It used to take a minute.
  test('`quorate up` does not wait for the dead host, and says that it is down', async () => {
    expect(await m2.run('timeout 30 quorate up 2>&1')).toMatch(
      /the cluster is up: m2, m3\. m1 is down\n.*quorate up 10\.77\.0\.2 <<</s,
    );
  });
});
