// Who may read a service file through the API, and which files an agent keeps to itself.

import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { answerPeer } from '../../../src/api/router.ts';
import { ROUTES } from '../../../src/program/agent/layers.ts';
import { asMonotonic } from '../../../src/quorum/index.ts';
import { OwnServices } from '../../../src/services/agent/own-services.ts';
import { serviceJson } from '../../support/data/services.ts';
import { serve } from '../../support/fakes/api-server.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';

const TEXT = 'run = "worker --password SECRET"\n';

/** A host with a world-readable file for the service web. */
function newHost() {
  // The usual scratch directories are private.
  const top = mkdtempSync('/tmp/quorate-files-');
  onTestFinished(() => rmSync(top, { recursive: true }));
  const dir = join(top, 'services');
  const path = join(dir, 'web.toml');
  mkdirSync(dir);
  for (const file of [path, join(dir, 'unreported.toml'), join(top, 'quorate.toml')]) {
    writeFileSync(file, TEXT);
    chmodSync(file, 0o644);
  }
  for (const directory of [top, dir]) chmodSync(directory, 0o755);

  const services = new OwnServices({ clock: { nowMs: () => asMonotonic(0) } }, dir);
  services.report([serviceJson(), serviceJson({ name: '../quorate', state: 'invalid' })]);
  return { agent: fakeAgent({ handle: { services } }), top, dir, path };
}

test('another host can read a world-readable service file, but no other file', async () => {
  const { agent } = newHost();
  const { body } = await answerPeer(ROUTES, agent, '/v1/service-files/web');
  expect(JSON.parse(body)).toEqual({ text: TEXT });
  for (const name of ['unreported', '../quorate', '..%2Fquorate']) {
    expect((await answerPeer(ROUTES, agent, `/v1/service-files/${name}`)).body).not.toContain(
      'SECRET',
    );
  }
});

test.each(['read-only', 'locks'] as const)(
  'the %s socket serves no service files',
  async (access) => {
    const { requestJson } = await serve(newHost().agent, { access });
    for (const prefix of ['', '/at/n1']) {
      expect(await requestJson(`GET ${prefix}/v1/service-files/web`)).toMatchObject({
        status: 403,
        code: 'read-only',
      });
    }
  },
);

test.each<[string, (host: ReturnType<typeof newHost>) => void]>([
  ['only its group may read', ({ path }) => chmodSync(path, 0o640)],
  ['is in a private directory', ({ dir }) => chmodSync(dir, 0o750)],
  ['is below a private directory', ({ top }) => chmodSync(top, 0o700)],
  ['others may write', ({ path }) => chmodSync(path, 0o666)],
  ['is huge', ({ path }) => writeFileSync(path, TEXT.repeat(10_000))],
  [
    'is a link into a private directory',
    ({ top, path }) => {
      mkdirSync(join(top, 'private'), { mode: 0o700 });
      writeFileSync(join(top, 'private', 'web'), TEXT, { mode: 0o644 });
      rmSync(path);
      symlinkSync(join(top, 'private', 'web'), path);
    },
  ],
  [
    'is a named pipe',
    ({ path }) => {
      rmSync(path);
      execFileSync('mkfifo', [path]);
    },
  ],
])('a file that %s is not shared', async (_, change) => {
  const host = newHost();
  change(host);
  const { status, body } = await answerPeer(ROUTES, host.agent, '/v1/service-files/web');
  expect(status).toBe(403);
  expect(JSON.parse(body).code).toBe('file-not-shared');
  expect(body).not.toContain('SECRET');
});
