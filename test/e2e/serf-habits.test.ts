// Somebody who knows serf starts three agents with a key, and reads the list from a script. They
// read nothing but our error messages, so all that they learn has to be in those.
//
// @module-tag slow

import { expect, test } from 'vitest';
import type { MembersJson } from '../../src/api-types.ts';
import { newLab } from '../support/agents/lab.ts';

test("with serf's habits, three failed commands lead to a cluster", async () => {
  const lab = newLab();
  let messages = '';
  const fail = async (line: string): Promise<void> => {
    const { code, stderr } = await lab.run(line.split(' '));
    expect(code).toBe(64);
    messages += stderr;
  };
  const learned = (line: string): string[] => {
    for (const option of line.match(/(?<= )--[a-z-]+/g) ?? []) expect(messages).toContain(option);
    return line.split(' ');
  };

  await fail('keygen');
  expect(messages).toContain('quorate key new FILE');
  const key = lab.newPath('key');
  await lab.run(['key', 'new', key]);

  const hosts = ['a', 'b', 'c'].map((name) => ({
    name,
    bind: `${lab.newAddress()}:17946`,
    socket: lab.newPath(`${name}.sock`),
  }));
  const seeds = hosts.map(({ bind }) => bind).join();
  await fail('agent -node=a -bind=127.0.0.1 -rpc-addr=127.0.0.1:7373 -encrypt=KEY -tag role=web');
  for (const { name, bind, socket } of hosts) {
    const corrected = `--name=${name} --bind=${bind} --socket=${socket} --key-file=${key} --tag role=web`;
    lab.startCommand(
      learned(`agent ${corrected} --join=${seeds} --state-dir=${lab.newStateDir(name)}`),
    );
  }

  await fail('members -rpc-addr=127.0.0.1:7373 -format=json');
  const list = learned(`members --socket=${hosts[0]!.socket} --json`);
  await lab.waitFor('the script reads three live members', async () => {
    const { members = [] }: Partial<MembersJson> = JSON.parse((await lab.run(list)).stdout || '{}');
    return members.filter(({ state }) => state === 'alive').length === 3;
  });
});

test('the first host is started without --join, and its advice leads to three voters', async () => {
  const lab = newLab();
  const bind = `${lab.newAddress()}:17946`;
  const { stderr } = await lab.failToStart({ bind, flags: [] });
  expect(stderr).toMatch(/own address.*--join.*--max-voters 1.*can never be raised/);

  const flags = ['--join', bind];
  const first = await lab.start({ bind, flags });
  await lab.waitFor('it says how to go on, and warns of the dead end', async () =>
    (await first.status()).problems.some(({ hint }) => /--join.*can never be raised/.test(hint)),
  );
  const others = [await lab.start({ name: 'n2', flags }), await lab.start({ name: 'n3', flags })];
  await lab.waitUntilSettled([first, ...others]);
  expect((await first.status()).quorum).toMatchObject({ voters: 3 });
});
