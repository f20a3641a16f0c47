// Which container commands a service may use, given that quorate must be able to stop them in time.

import { expect, test } from 'vitest';
import { validateContainers, validateRun } from '../../../src/services/systemd/containers.ts';

const SLICE = 'quorate-web\\x2d1.slice';
const problemOf = (text: string): string | null => validateRun(text, SLICE);

test.each([
  [
    'exec docker run --rm -p 80:80 nginx',
    'could run twice. Add this option: --cgroup-parent=$QUORATE_SLICE',
  ],
  [
    'cd /srv && sudo /usr/bin/docker --debug container run nginx',
    'Add this option: --cgroup-parent=$QUORATE_SLICE',
  ],
  ['docker run --cgroup-parent=other.slice nginx', 'Add this option'],
  ['docker run -d --cgroup-parent=$QUORATE_SLICE nginx', 'remove -d'],
  ['docker run --restart always --cgroup-parent=$QUORATE_SLICE nginx', 'remove --restart'],
  ['docker rm -f web; docker start -a web', "use 'docker run'"],
  ['DOCKER_HOST=ssh://h2 docker run --cgroup-parent=$QUORATE_SLICE nginx', 'through another host'],
  ['exec podman run --rm nginx', 'Add this option: --cgroups=split'],
  ['cd /srv && exec podman-compose -f shop.yaml up', 'Use a single command'],
  ['docker compose up -d', 'remove -d'],
  ['docker-compose up --wait', 'remove --wait'],
  ['docker compose up --no-recreate', 'cannot check'],
  ['docker compose \\\n  up', 'cannot check'],
  ['id=$(docker run nginx)', 'Add this option'],
  ['docker compose start', 'cannot check'],
  ['docker-compose watch', 'cannot check'],
  ['docker --context other compose up', 'cannot check'],
  ['docker compose -f $(ls) up', 'cannot check'],
  ['docker compose up\ndocker compose -f other.yaml up', 'cannot check'],
  ['cp new.yaml compose.yaml; docker compose up', 'cannot check'],
  ['podman kube play --replace /srv/pod.yaml', "use 'podman run --cgroups=split'"],
  ['podman play kube /srv/pod.yaml', "use 'podman run --cgroups=split'"],
  ['exec podman --remote run --cgroups=split nginx', 'through another host'],
])('a service with `%s` is refused', (text, reason) => {
  expect(problemOf(text)).toContain(reason);
});

test.each([
  'docker rm --force web; exec docker run --rm --name web --cgroup-parent=$QUORATE_SLICE -p 80:80 nginx',
  'docker pull nginx; exec docker run --cgroup-parent "$QUORATE_SLICE" nginx',
  `docker run --cgroup-parent=${SLICE} nginx`,
  'exec podman run --rm --replace --name web --cgroups=split nginx',
  'podman run --name=web --replace --rm --cgroups=split --sdnotify=conmon -d nginx',
  'docker compose exec web cleanup; exec sleep 60',
  'docker compose up',
  'cd /srv && exec docker compose -f shop.yaml up',
  'cd "/srv/my shop" && TAG=2 /usr/bin/docker-compose --profile=all up --pull always web',
  'docker compose --project-directory /srv/shop up --abort-on-container-exit',
  'docker ps; exec /usr/local/bin/worker run',
])('a service with `%s` is accepted', (text) => {
  expect(problemOf(text)).toBeNull();
});

test('an existing unit cannot start a Compose file, because nothing would check the file', () => {
  expect(validateContainers('/usr/bin/docker compose up', SLICE)).toContain(
    'run = "docker compose -f FILE up"',
  );
});
