// `quorate help home-servers`, from the first line to the last: a container with SQLite, its data and its address, on two machines and one that only
// votes.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFailed, test } from 'vitest';
import { describeMachines, type Machine, Machines } from '../support/machines/index.ts';
import { readPage } from '../support/markdown.ts';

const { blocks } = readPage(readFileSync(join(import.meta.dirname, '../../src/manual/home-servers.md'), 'utf8'));
/** The commands of the page, for the addresses of the machines. */
const linesWith = (text: string): string => blocks.find((block) => block.text.includes(text))!.text.replaceAll('192.168.1.', '10.77.0.');

/** Stores the time of each request, and answers with their number. It ignores TERM, like many containers. */
const SERVER = `import http.server, signal, sqlite3
signal.signal(signal.SIGTERM, signal.SIG_IGN)
database = sqlite3.connect('/app/data/kuma.db', isolation_level=None)
database.execute('PRAGMA journal_mode = wal')
database.execute('CREATE TABLE IF NOT EXISTS beat (at TEXT)')
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == '/count':
            database.execute("INSERT INTO beat VALUES (datetime('now'))")
        count, = database.execute('SELECT count(*) FROM beat').fetchone()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(count).encode())
http.server.HTTPServer(('', 3001), Handler).serve_forever()
`;

/** Machines have Podman instead of Docker, and fewer privileges than a host. */
const DOCKER = `#!/bin/bash
action=$1; shift
[ "$action" = run ] || exec podman "$action" "$@"
for word; do shift; [[ $word = --cgroup-parent=* ]] || set -- "$@" "$word"; done
exec podman run --replace --cgroups=split --privileged --pids-limit=0 --network=host -v /usr:/usr:ro -v /mnt/share:/mnt/share:ro "$@"
`;

const IMAGE = `install /mnt/share/docker /usr/bin/
mkdir -p /image/app/data /image/tmp
ln -s usr/bin usr/lib usr/lib64 /image/
printf '[storage]\\ndriver = "vfs"\\nrunroot = "/run/containers"\\ngraphroot = "/var/lib/containers/storage"\\n' >/etc/containers/storage.conf
tar --create --directory /image . |
  podman import --change 'CMD ["/usr/bin/python3", "/mnt/share/server.py"]' - docker.io/louislam/uptime-kuma:1`;

/** Machines have no udev, and their disks are in memory. */
const DISK = `mknod /dev/loop-control c 10 237; for i in $(seq 0 63); do mknod /dev/loop$i b 7 $i; done
${linesWith('services disk').split('\n')[1]!.replace('20G', '1G')}`;

describeMachines('Uptime Kuma on two machines', () => {
  let machines: Machines;
  let [m1, m2, m3]: Machine[] = [];

  beforeAll(async () => {
    machines = await Machines.open(3, { packages: ['btrfs-progs', 'podman', 'python3'] });
    [m1, m2, m3] = machines.all;
    writeFileSync(join(machines.share, 'server.py'), SERVER);
    writeFileSync(join(machines.share, 'docker'), DOCKER, { mode: 0o755 });
    await Promise.all([m1!, m2!].map((machine) => machine.run(`${IMAGE}\n${DISK}`)));
  }, 900_000);
  afterAll(() => machines?.close());

  test('continues with its data and its address', async () => {
    onTestFailed(async () => {
      for (const machine of [m1!, m2!])
        process.stderr.write(
          await machine.run('journalctl --no-pager -u "quorate*" | tail -60; quorate status; quorate status kuma').catch(String),
        );
    });
    const count = async (): Promise<number> => Number(await m3!.waitFor('curl --silent --fail --max-time 2 http://10.77.0.54:3001/count'));

    expect(linesWith('--witness').split('\n')[0]).toMatch(/^quorate up /);
    const line = (await m1!.run('quorate up')).trim();
    await m2!.run(line);
    await m3!.run(`${line} --witness`);
    await m1!.run(linesWith('docker rm'));
    await m1!.run(linesWith('quorate services add'));
    await m1!.run('cp /etc/quorate/services/kuma.toml /mnt/share/');
    await m2!.run('cp /mnt/share/kuma.toml /etc/quorate/services/');
    expect(await count()).toBe(1);

    const isCopied = 'quorate status kuma | tr -d "\\n" | grep -E "the copy on m2 is [0-9.]+m?s old"';
    await m1!.waitFor(isCopied);
    expect(await count()).toBe(2);
    process.stderr.write(await m1!.run('quorate move kuma m2 2>&1'));
    expect(await count()).toBe(3);

    await m2!.waitFor(isCopied.replace('m2', 'm1'));
    // The next copies contain this.
    await new Promise((resolve) => setTimeout(resolve, 5000));
    await m2!.powerOff();
    const failedAtMs = Date.now();
    expect(await count()).toBe(4);
    process.stderr.write(`It answers again after ${((Date.now() - failedAtMs) / 1000).toFixed(1)} s\n`);
  }, 300_000);
});
