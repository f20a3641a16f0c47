// Whoever copies an example from the README or the manual must never end up with two workers. All
// examples that hold a lock run side by side on two hosts, and then the first host loses its locks.

import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { AgentProcess } from '../support/agents/fleet.ts';
import { newLab } from '../support/agents/lab.ts';
import { captureOutput, startProgram } from '../support/programs/child.ts';
import { root } from '../support/root.ts';
import { temporaryDir } from '../support/temporary.ts';
import {
  LOCK_BLOCKS,
  LOCK_EXAMPLES,
  type LockExample,
  nodeExample,
  STAND_INS,
} from './lock-examples.ts';

/**
 * The manual once advised this. It releases the lock while the work goes on, and we must notice.
 */
const CONTROL = nodeExample(
  `import { connect } from 'quorate';
  const work = () => busy('control', new AbortController().signal, 0);
  await connect().locks.hold('control', (lock) => Promise.race([work(), lock.lost]), { overrun: 'kill' });`,
  ['control'],
);
const EXAMPLES = [...LOCK_EXAMPLES, CONTROL];

test('every example that takes a lock is in LOCK_EXAMPLES', () => {
  expect(new Set(LOCK_EXAMPLES.flatMap(({ blocks }) => blocks))).toEqual(new Set(LOCK_BLOCKS));
});

test("no example has two workers when the holder's agent stops", {
  tags: ['slow', 'python3'],
}, async () => {
  expect(await overlapsAfter((holder) => holder.stop())).toEqual(CONTROL.locks);
});

test('no example has two workers when the holder is cut off', {
  tags: ['slow', 'python3'],
}, async () => {
  const cutOff = (holder: AgentProcess) => holder.post('/v1/dev/partition', { drop: ['n2', 'n3'] });
  expect(await overlapsAfter(cutOff)).toEqual(CONTROL.locks);
});

/**
 * Moves all work from n1 to n2 with this fault, and returns the locks that had too many workers.
 */
async function overlapsAfter(fault: (holder: AgentProcess) => Promise<unknown>): Promise<string[]> {
  const lab = newLab({ hasStateInMemory: true });
  const n1 = await lab.start();
  await lab.waitUntilSettled([n1]);
  const n2 = lab.launch({ name: 'n2', flags: ['--join', n1.bind] });
  // A witness can't lead, so `run --leader` has to move to n2 like everything else.
  const n3 = lab.launch({ name: 'n3', flags: ['--join', n1.bind, '--role', 'witness'] });
  await lab.waitUntilSettled([n1, n2, n3]);
  const project = new Project();
  const untilAllWorkOn = ({ name }: AgentProcess) =>
    lab.waitFor(
      () => `${name} works on ${project.idleLocks(name).join(', ')}\n${project.output()}`,
      () => project.idleLocks(name).length === 0,
    );

  project.startExamples(n1);
  await untilAllWorkOn(n1);
  // A successor that was still starting up would hide an overlap.
  project.startExamples(n2);
  for (const { locks } of EXAMPLES.filter(({ isQueued }) => isQueued)) {
    await lab.waitFor(`n2 asks for ${locks.join(' or ')}`, async () =>
      (await Promise.all(locks.map((name) => n1.lock(name)))).some(
        (lock) => lock?.waiting?.includes('n2') || lock?.holders[0]?.member === 'n2',
      ),
    );
  }

  await fault(n1);
  await untilAllWorkOn(n2);
  return project.overlappingLocks();
}

/** A worker counts once it has taken this many steps, so that a rival has had time to take one. */
const STEPS_MIN = 20;

/** One run of a stand-in. Its steps are line numbers in the shared log, so no clock is involved. */
interface Worker {
  readonly lock: string;
  readonly host: string;
  readonly steps: number[];
}

/** A directory in which the examples run. */
class Project {
  readonly #directory = temporaryDir();
  readonly #outputs: (() => string)[] = [];

  constructor() {
    for (const [name, text] of Object.entries({ ...STAND_INS, log: '' })) {
      const file = join(this.#directory, name);
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, text);
    }
    symlinkSync(root, join(this.#directory, 'node_modules/quorate'));
  }

  startExamples(agent: AgentProcess): void {
    for (const example of EXAMPLES) {
      for (let slot = 0; slot < example.slots; slot++) this.#start(example, agent);
    }
  }

  output(): string {
    return this.#outputs.map((output) => output()).join('');
  }

  /** The locks whose slots this host has yet to fill. */
  idleLocks(name: string): string[] {
    return this.#locksWhere(
      (workers, slots) =>
        workers.filter(({ host, steps }) => host === name && steps.length >= STEPS_MIN).length <
        slots,
    );
  }

  overlappingLocks(): string[] {
    return this.#locksWhere((workers, slots) => {
      const countAt = (step: number): number =>
        workers.filter(({ steps }) => steps[0]! <= step && step <= steps.at(-1)!).length;
      return workers.some(({ steps }) => countAt(steps[0]!) > slots);
    });
  }

  /** The loop stands in for cron or a service manager. */
  #start({ command }: LockExample, { name, socketPath }: AgentProcess): void {
    const child = startProgram('sh', ['-c', 'while :; do "$@"; sleep 1; done', 'sh', ...command], {
      cwd: this.#directory,
      env: { PATH: process.env.PATH, HOST: name, QUORATE_SOCKET: socketPath },
      detached: true,
    });
    // A command under `run` goes on writing until its guard has killed it, which closes our pipes.
    onTestFinished(async () => {
      process.kill(-child.pid!, 'SIGKILL');
      await once(child, 'close');
    });
    this.#outputs.push(captureOutput(child));
  }

  #locksWhere(matches: (workers: Worker[], slots: number) => boolean): string[] {
    const lines = readFileSync(join(this.#directory, 'log'), 'utf8').split('\n').slice(0, -1);
    const workers = new Map<string, Worker>();
    for (const [step, line] of lines.entries()) {
      const [lock = '', host = ''] = line.split(' ');
      if (!workers.has(line)) workers.set(line, { lock, host, steps: [] });
      workers.get(line)!.steps.push(step);
    }
    const workersOf = (name: string) => [...workers.values()].filter(({ lock }) => lock === name);
    return EXAMPLES.flatMap(({ locks, slots }) =>
      locks.filter((lock) => matches(workersOf(lock), slots)),
    );
  }
}
