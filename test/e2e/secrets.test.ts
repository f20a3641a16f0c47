// Whatever is wrong with the settings, their text stays on this host and its admin socket.
//
// @module-tag slow

import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createClient } from '../../src/client/http-client.ts';
import { readOnlyPath } from '../../src/client/sockets.ts';
import { ALL_SETTINGS } from '../../src/program/agent/settings.ts';
import { optionSpecsOf } from '../../src/settings/table.ts';
import { newLab } from '../support/agents/lab.ts';

const MARKER = 's3cret';
const URL = `postgres://app:${MARKER}@localhost/db`;

const MISTAKES = [
  ...optionSpecsOf(ALL_SETTINGS).flatMap(({ name }) => [
    `${name} = "${URL} '"`,
    `${name} = [["${URL}"]]`,
  ]),
  `${MARKER} = 1`,
  `zone = ${URL}`,
  `[tags]\ndb = { value = "5432", check = "${URL}" }`,
  `[tags]\ndb = { value = "5432", check = "true", check-every = "${URL}" }`,
  `[[hook]]\nevent = "${MARKER}"\ncommand = "true"`,
  `[[hook]]\nevent = "problem"\ncommand = ["curl", "${URL}"]`,
];

/** These are valid, and only fail when they run. */
const FAILING = `
[tags]
a = { value = "1", check = "http://u:${MARKER}%@localhost:1/", check-every = "100ms" }
b = { value = "1", check = "echo ${MARKER}; false", check-every = "100ms" }

[[hook]]
event = "member-updated"
command = "https://chat.example/${MARKER}"
`;

test('no setting can put its text into a problem, an event or a metric', async () => {
  const lab = newLab();
  const path = lab.newPath('quorate.toml');
  writeFileSync(path, '', { mode: 0o600 });
  const agent = await lab.start({ flags: ['--dev', '--config', path] });
  await agent.untilState('quorate');
  const anybody = createClient(readOnlyPath(agent.socketPath));
  const reloadCount = (): number => agent.stderr.match(/^quorate: (not )?reloaded/gm)?.length ?? 0;

  const reloadWith = async (text: string): Promise<void> => {
    const before = reloadCount();
    writeFileSync(path, text);
    agent.sendSignal('SIGHUP');
    await lab.waitFor('the agent has reloaded', () => reloadCount() > before);
  };
  const expectNoMarker = async (text: string): Promise<void> => {
    for (const target of ['/v1/overview', '/v1/events?limit=1000', '/v1/tags', '/metrics']) {
      expect((await anybody.request('GET', target)).body, text).not.toContain(MARKER);
    }
  };

  const untilProblems = (...codes: string[]): Promise<void> =>
    agent.until(`reports ${codes}`, ({ problems }) =>
      codes.every((code) => problems.some((problem) => problem.code === code)),
    );

  for (const text of MISTAKES) {
    await reloadWith(text);
    await expectNoMarker(text);
  }
  await untilProblems('settings-refused');
  expect(agent.stderr).toContain(MARKER);

  await reloadWith(FAILING);
  await agent.run('tag', 'c=1');
  await untilProblems('tag-check-failing', 'hook-failed');
  await expectNoMarker(FAILING);
});
