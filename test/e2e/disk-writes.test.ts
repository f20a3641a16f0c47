// Holds the figures under "Disk writes" in `quorate help install`, to within a factor of two.
//
// @module-tag slow
// @module-tag strace

import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect } from '../../src/library/index.ts';
import { type AgentProcess, Fleet } from '../support/agents/fleet.ts';

const STRACE = 'strace -D -f --seccomp-bpf -y -s0 -e fsync,fdatasync,write,pwrite64,utimensat -o';
const TEST = { timeout: 180_000 };

let fleet: Fleet;
let holder: AgentProcess;
let witness: AgentProcess;
let member: AgentProcess;

beforeAll(async () => {
  fleet = new Fleet({ profile: 'wan', hasStateInMemory: true });
  const config = fleet.newPath('quorate.toml');
  writeFileSync(config, '[[hook]]\nevent = "alert"\ncommand = "true"\n', { mode: 0o600 });
  const voters = await fleet.cluster(2);
  [holder] = voters;
  const traced = (role: string): AgentProcess =>
    fleet.launch({
      name: role,
      flags: ['--join', holder.bind, '--role', role, '--config', config],
      via: [...STRACE.split(' '), `${fleet.directory}/${role}.trace`],
    });
  witness = traced('witness');
  member = traced('member');
  await fleet.waitUntilSettled([...voters, witness, member]);
}, TEST.timeout);

afterAll(() => fleet.close());

/** Starts counting. The result tells what the agent has done to its state directory since. */
function watchDisk({ name, stateDir }: AgentProcess) {
  const trace = (): string => readFileSync(`${fleet.directory}/${name}.trace`, 'utf8');
  const start = trace().length;
  return () => {
    const lines = trace().slice(start).split('\n');
    const calls = lines.filter((line) => line.includes(stateDir));
    const sizes = calls.map((call) => Number(/write.*""\.*, (\d+)/.exec(call)?.[1] ?? 0));
    return {
      bytes: sizes.reduce((sum, size) => sum + size, 0),
      syncs: calls.filter((call) => call.includes('sync(')).length,
      touches: calls.filter((call) => call.includes('utimensat(')).length,
    };
  };
}

function expectRoughly(actual: number, stated: number): void {
  expect(actual).toBeGreaterThanOrEqual(stated / 2);
  expect(actual).toBeLessThanOrEqual(stated * 2);
}

test.each([
  { work: 'lock', bytes: 25_000, syncs: 3, count: 30 },
  { work: 'job', bytes: 50_000, syncs: 6, count: 15 },
])(
  'a $work costs a witness $bytes bytes, and a member less',
  TEST,
  async ({ work, bytes, syncs, count }) => {
    await using cluster = connect({ socketPath: holder.socketPath });
    const ofWitness = watchDisk(witness);
    const ofMember = watchDisk(member);
    for (let i = 0; i < count; i++) {
      // Changes in quick succession would share their writes.
      await cluster.locks.request(work, work === 'job' ? { tick: new Date() } : {}, () =>
        sleep(100),
      );
      await sleep(900);
    }
    expectRoughly(ofWitness().bytes / count, bytes);
    expectRoughly(ofWitness().syncs / count, syncs);
    expect(ofMember().bytes).toBeLessThan(ofWitness().bytes);
  },
);

test('an idle agent syncs every 10 seconds, and touches a file every 30', TEST, async () => {
  const ofWitness = watchDisk(witness);
  await sleep(60_000);
  expectRoughly(ofWitness().syncs, 6);
  expectRoughly(ofWitness().touches, 2);
});
