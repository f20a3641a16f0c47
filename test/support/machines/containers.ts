// Sets up Docker or Podman on test machines (see index.ts). The machines are offline and can't pull
// images, so we build two images from files that the machines already have:
// - the agent's image
// - a small Python server that stands in for Uptime Kuma, a web application that uses SQLite

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine, Machines, MachinesOptions } from './index.ts';

export type EngineName = 'docker' | 'podman';

/** The options for machines that have both Docker and Podman installed. */
export const WITH_ENGINES: MachinesOptions = {
  suite: 'trixie',
  packages: ['aardvark-dns', 'docker-cli', 'docker-compose', 'docker.io', 'podman', 'python3'],
};

/** The name of the real Uptime Kuma image, under which we import our stand-in. */
export const KUMA_IMAGE = 'louislam/uptime-kuma:2';

/**
 * The stand-in for Uptime Kuma, an HTTP server on port 3001 with one database table.
 * - `/greeting` returns the environment variable GREETING.
 * - `/exit` ends the server.
 * - `/count` inserts a row, and returns the number of rows.
 * - Any other path only returns that number.
 */
const SERVER_SCRIPT = `import http.server, os, signal, sqlite3, time
# A clean stop takes a moment, so that a kill shows in the exit code.
signal.signal(signal.SIGTERM, lambda *_: (time.sleep(1), os._exit(0)))
database = sqlite3.connect('/app/data/kuma.db', isolation_level=None)
database.execute('PRAGMA journal_mode = wal')
database.execute('CREATE TABLE IF NOT EXISTS beat (at TEXT)')
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == '/exit':
            os._exit(0)
        if self.path == '/count':
            database.execute("INSERT INTO beat VALUES (datetime('now'))")
        count, = database.execute('SELECT count(*) FROM beat').fetchone()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(os.environ.get('GREETING', '').encode() if self.path == '/greeting' else str(count).encode())
http.server.HTTPServer.server_bind = http.server.socketserver.TCPServer.server_bind
http.server.HTTPServer(('', 3001), Handler).serve_forever()
`;

/**
 * The shell commands that make each engine work inside a machine. The engines need the vfs storage
 * driver, because a machine's disk is already an overlay file system. Podman's limit on processes
 * is turned off, because a machine's cgroups may lack the `pids` controller.
 */
const ENGINE_SETUP_SCRIPTS: Readonly<Record<EngineName, string>> = {
  docker: `mkdir -p /etc/docker; echo '{"storage-driver": "vfs"}' >/etc/docker/daemon.json
systemctl stop docker; rm -rf /var/lib/docker; systemctl reset-failed; systemctl start docker`,
  podman: `systemctl disable --now docker.socket docker containerd; rm /usr/sbin/dockerd; iptables --policy FORWARD ACCEPT
printf '[containers]\\npids_limit = 0\\n' >/etc/containers/containers.conf
printf '[storage]\\ndriver = "vfs"\\nrunroot = "/run/containers"\\ngraphroot = "/var/lib/containers/storage"\\n' >/etc/containers/storage.conf`,
};

/**
 * Configures `engine` on the machine, and imports the stand-in image into it. Choosing Podman also
 * removes the Docker daemon.
 */
export async function installEngine(
  machines: Machines,
  machine: Machine,
  engine: EngineName,
): Promise<void> {
  writeFileSync(join(machines.share, 'server.py'), SERVER_SCRIPT);
  const pythonFiles = `/usr/bin/python3* /usr/lib/python3.* $(ldd /usr/bin/python3 /usr/lib/python3.*/lib-dynload/_sqlite3* | grep -o '[[:space:]]/lib[^ :]* ' | sort -u)`;
  const importScript = `tar --create --dereference --hard-dereference ${pythonFiles} /mnt/share/server.py --transform s,mnt/share,app, 2>/dev/null |
  ${engine} import --change 'CMD ["/usr/bin/python3", "/app/server.py"]' - docker.io/${KUMA_IMAGE}`;
  await machine.run(`set -e\n${ENGINE_SETUP_SCRIPTS[engine]}\n${importScript}`);
}

/**
 * Resets Docker on the machine, and builds the image `quorate` from our Dockerfile's last stage.
 * That stage depends on a base image and on the earlier stages, which would need the internet. So
 * we first import stand-ins for them, made from the machine's own files.
 */
export async function buildAgentImage(machines: Machines, machine: Machine): Promise<void> {
  const dockerfile = readFileSync(join(import.meta.dirname, '../../../Dockerfile'), 'utf8');
  const lastStage = dockerfile.slice(dockerfile.lastIndexOf('\nFROM '));
  writeFileSync(join(machines.share, 'Dockerfile'), lastStage);
  const programs = '/bin/sh /usr/bin/{cat,date,env,flock,sleep}';
  await machine.run(`set -e
${ENGINE_SETUP_SCRIPTS.docker}
cd $(mktemp --directory)
mkdir -p base build/build/empty
cp --parents --dereference ${programs} $(ldd ${programs} /usr/lib/quorate/node | grep -o '[[:space:]]/lib[^ :]* ' | sort -u) base
install -D /usr/lib/quorate/node node/usr/local/bin/node
install -D /usr/lib/quorate/quorate.cjs build/build/dist/quorate.cjs
for image in base node build; do tar --create --directory $image . | docker import - $image; done
docker tag base debian:trixie-slim
DOCKER_BUILDKIT=1 docker build --tag quorate /mnt/share
docker builder prune --all --force`);
}
