// Which containers a service can start.

import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { commandsOf, containerProblem } from '../../../src/cli/units/containers.ts';
import { scratchDirectory } from '../../support/temporary.ts';

const SLICE = 'quorate-web\\x2d1.slice';
const problemOf = (text: string): Promise<string | null> => containerProblem(commandsOf(text), SLICE);

test.each([
  ['exec docker run --rm -p 80:80 nginx', 'could run twice. Add this option: --cgroup-parent=$QUORATE_SLICE'],
  ['cd /srv && sudo /usr/bin/docker --debug container run nginx', 'Add this option: --cgroup-parent=$QUORATE_SLICE'],
  ['docker run --cgroup-parent=other.slice nginx', 'Add this option'],
  ['docker run -d --cgroup-parent=$QUORATE_SLICE nginx', 'remove -d'],
  ['docker run --restart always --cgroup-parent=$QUORATE_SLICE nginx', 'remove --restart'],
  ['docker rm -f web; docker start -a web', "use 'docker run'"],
  ['DOCKER_HOST=ssh://h2 docker run --cgroup-parent=$QUORATE_SLICE nginx', 'through another host'],
  ['exec podman run --rm nginx', 'Add this option: --cgroups=split'],
  ['cd /srv && exec podman-compose -f shop.yaml up', "'podman-compose up' starts containers outside of the cgroup"],
  ['podman kube play --replace /srv/pod.yaml', "use 'podman run --cgroups=split'"],
  ['podman play kube /srv/pod.yaml', "use 'podman run --cgroups=split'"],
  ['exec podman --remote run --cgroups=split nginx', 'through another host'],
])('a service with `%s` is refused', async (text, reason) => {
  expect(await problemOf(text)).toContain(reason);
});

test.each([
  'exec docker run --rm --name web --cgroup-parent=$QUORATE_SLICE -p 80:80 nginx',
  'docker pull nginx; exec docker run --cgroup-parent "$QUORATE_SLICE" nginx',
  `docker run --cgroup-parent=${SLICE} nginx`,
  'exec podman run --rm --replace --name web --cgroups=split nginx',
  'podman run --name=web --replace --rm --cgroups=split --sdnotify=conmon -d nginx',
  'docker ps; exec /usr/local/bin/worker run',
])('a service with `%s` is accepted', async (text) => {
  expect(await problemOf(text)).toBeNull();
});

test('with Compose, each container needs the slice of the service', async () => {
  const directory = scratchDirectory();
  mkdirSync(join(directory, 'bin'));
  const docker = '#!/bin/sh\n[ "$QUORATE_SLICE $*" = "$(cat slice) compose -f app.yaml config --format json" ] && cat app.yaml';
  writeFileSync(join(directory, 'bin/docker'), docker, { mode: 0o755 });
  writeFileSync(join(directory, 'slice'), SLICE);
  vi.stubEnv('PATH', `${directory}/bin:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const withServices = (services: object): Promise<string | null> => {
    writeFileSync(join(directory, 'app.yaml'), JSON.stringify({ services }));
    // Root runs its own program instead of that of another user.
    return problemOf(`cd ${directory} && exec /home/web/bin/docker compose -f app.yaml up`);
  };
  const inside = { cgroup_parent: SLICE };
  expect(await withServices({ web: inside, db: {} })).toContain("the container 'db' in time, so it could run twice. Add this line to it");
  expect(await withServices({ web: { ...inside, restart: 'always' } })).toContain("remove 'restart'");
  expect(await withServices({ web: inside })).toBeNull();
  expect(await problemOf('docker compose -f missing.yaml up')).toContain('cannot check its containers');
});

// Compose runs programs that its files name, and the user of a service can write these files.
test.runIf(process.getuid?.() === 0)('root does not read the Compose files of another user', async () => {
  const directory = scratchDirectory();
  chmodSync(directory, 0o755);
  writeFileSync(join(directory, 'user'), '');
  chmodSync(join(directory, 'user'), 0o666);
  writeFileSync(join(directory, 'docker'), `#!/bin/sh\nid -un >${directory}/user`, { mode: 0o755 });
  vi.stubEnv('PATH', `${directory}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  await containerProblem(commandsOf('docker compose up', { directory, user: 'nobody' }), SLICE);
  expect(readFileSync(join(directory, 'user'), 'utf8')).toBe('nobody\n');
});
