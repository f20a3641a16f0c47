// Sockets whose file is removed while the agent runs.

import { expect, test } from 'vitest';
import { SocketWatch } from '../../src/agent/network/socket-watch.ts';
import { OperationalError } from '../../src/base/errors.ts';
import { ManualTime } from '../support/manual-time.ts';

function setup() {
  const time = new ManualTime();
  const state = { isThere: true, isTaken: false, warnings: [] as unknown[] };
  const restore = async (): Promise<void> => {
    if (state.isTaken)
      throw new OperationalError(
        'socket-in-use',
        'another agent already listens on /q.sock',
        'stop it',
      );
    state.isThere = true;
  };
  const watch = new SocketWatch({
    after: time.after,
    everyMs: () => 500,
    logger: {
      warn: (fields: object, message?: string) => {
        state.warnings.push([message, fields]);
      },
    },
    sockets: () => [{ path: '/q.sock', isThere: () => state.isThere, restore }],
  });
  watch.begin();
  const pass = async (ms: number): Promise<void> => {
    time.pass(ms);
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { state, pass };
}

const BACK = ['listening-again', { socket: '/q.sock', reason: 'its file had been removed' }];

test('a deleted socket is restored at the next check, each time', async () => {
  const { state, pass } = setup();
  for (const warnings of [[BACK], [BACK, BACK]]) {
    state.isThere = false;
    await pass(500);
    expect([state.isThere, state.warnings]).toEqual([true, warnings]);
    await pass(500);
  }
});

test('a socket whose path is in use is reported once, and restored when the path is free', async () => {
  const { state, pass } = setup();
  Object.assign(state, { isThere: false, isTaken: true });
  for (let i = 0; i < 5; i++) await pass(500);
  const lost = [
    'socket-file-lost',
    { socket: '/q.sock', reason: 'another agent already listens on /q.sock', hint: 'stop it' },
  ];
  expect(state.warnings).toEqual([lost]);
  state.isTaken = false;
  await pass(500);
  expect(state.warnings).toEqual([lost, BACK]);
});
