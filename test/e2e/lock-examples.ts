// Turns the lock examples in the README and the manual into programs that a test can run.
//
// Stand-ins replace the user's own work. While one is working, it keeps appending the line
// `LOCK HOST WORKER` to the file `log`. They are slow to stop, so an example that doesn't wait for
// its work overlaps with the next holder.

import { readdirSync } from 'node:fs';
import { executable } from '../support/agents/fleet.ts';
import { exampleOf, examplesOf } from '../support/markdown.ts';

export interface LockExample {
  /** The code blocks that it runs. */
  readonly blocks: readonly string[];
  readonly command: readonly [string, ...string[]];
  readonly locks: readonly string[];
  readonly slots: number;
  /** Whether a second host shows up in the lock's queue. */
  readonly isQueued: boolean;
}

/** Within the second that work has to stop by itself. */
const PROMPT_MS = 300;
/** Outlasts a lost lease, so the work has to be killed. A planned stop waits for it. */
const SLOW_MS = 3000;

/** The files that the examples expect in their working directory. */
export const STAND_INS: Readonly<Record<string, string>> = {
  'package.json': '{"type":"module"}',
  'busy.js': `
    import { randomUUID } from 'node:crypto';
    import { appendFileSync } from 'node:fs';
    import { setTimeout as pause } from 'node:timers/promises';
    export async function busy(lock, signal, stopMs) {
      const line = [lock, process.env.HOST, randomUUID()].join(' ') + '\\n';
      const timer = setInterval(() => appendFileSync('log', line), 50);
      while (!signal.aborted) await pause(50);
      await pause(stopMs);
      clearInterval(timer);
    }`,
  'busy.py': `
import os, signal, sys, threading, time
def busy(lock, lost):
    end = float("inf")
    while time.monotonic() < end:
        with open("log", "a") as log:
            log.write(f"{lock} {os.environ['HOST']} {os.getpid()}\\n")
        if lost.is_set():
            end = min(end, time.monotonic() + ${SLOW_MS / 1000})
        time.sleep(0.05)
if __name__ == "__main__":
    lost = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: lost.set())
    busy(sys.argv[1], lost)`,
  'clean-up.js': `
    import { busy } from './busy.js';
    export const cleanUp = (signal) => busy('clean-up', signal, ${PROMPT_MS});`,
  'invoices.js': `
    import { busy } from './busy.js';
    export const sendInvoices = (signal) => busy(process.argv[1], signal, ${PROMPT_MS});`,
  'orders.js': `
    import { busy } from './busy.js';
    export function startConsumer() {
      const stopping = new AbortController();
      const stopped = busy('orders', stopping.signal, ${SLOW_MS});
      return { stop: () => (stopping.abort(), stopped) };
    }`,
  'worker.js': exampleOf('library', '// worker.js'),
  'node_modules/pg/index.js': 'exports.Pool = class {};',
};

const ALL_BLOCKS = readdirSync(new URL('../../src/manual', import.meta.url))
  .filter((file) => file.endsWith('.md'))
  .map((file) => file.slice(0, -'.md'.length))
  .filter((topic) => topic !== 'README') // The index has no examples, unlike the project's README.
  .filter((topic) => topic !== 'commands') // It only has usage lines, which can't be run.
  .concat('README')
  .flatMap((topic) => examplesOf(topic));

const TAKES_LOCK =
  /\b(hold|request|acquire|schedule)\(|\/v1\/lease|\brun\b(.|\\\n)*--(lock|leader)/;

/** Every code block that appears to take a lock from a real agent. */
export const LOCK_BLOCKS = ALL_BLOCKS.filter(
  (block) => TAKES_LOCK.test(block) && !block.includes('testCluster()'),
);

const SLOW_QUERY = `() => busy('jobs', lock.signal, ${SLOW_MS}).then(() => ({ rows: [] }))`;
const EVERY_SECOND = "'* * * * * *'";

export const LOCK_EXAMPLES: readonly LockExample[] = [
  nodeExample(exampleOf('README', 'connect()'), ['invoicing']),
  nodeExample(exampleOf('library', '// main.js'), ['jobs'], {
    'work(lock, db)': `work(lock, { query: ${SLOW_QUERY} })`,
  }),
  nodeExample(exampleOf('library', '// consumer.js'), ['orders']),
  nodeExample(exampleOf('library', '// jobs.js'), ['clean-up'], { "'30 3 * * *'": EVERY_SECOND }),
  nodeExample(exampleOf('migrate', '// after.js'), ['invoices']),
  nodeExample(exampleOf('migrate', '// two-locks.js'), ['accounts']),
  nodeExample(exampleOf('migrate', '// first-monday.js'), ['monday'], {
    "'invoices'": "'monday'",
    "'0 9 1-7 * +1'": EVERY_SECOND,
  }),
  nodeExample(
    exampleOf('members', '// shards.mjs'),
    Array.from({ length: 16 }, (_, i) => `shard.${i}`),
    { 'await lock.lost;': `await busy(shard, lock.signal, ${SLOW_MS});` },
  ),
  pythonExample(),
  ...runExamples(),
];

/** The program can call `busy`, and gets the names of its locks as arguments. */
export function nodeExample(
  block: string,
  locks: readonly string[],
  replacements: Readonly<Record<string, string>> = {},
): LockExample {
  const code = `import { busy } from './busy.js';\n${replace(block, replacements)}`;
  return {
    blocks: [block],
    command: [process.execPath, '--input-type=module', '--eval', code, ...locks],
    locks,
    slots: 1,
    isQueued: !block.includes('schedule('),
  };
}

function pythonExample(): LockExample {
  const blocks = [exampleOf('api', 'def hold('), exampleOf('api', 'hold("billing"')];
  const code = replace(['from busy import busy', ...blocks].join('\n'), {
    'print("I am the only one, with the token", token)': 'busy("billing", lost)',
  });
  return { blocks, command: ['python3', '-c', code], locks: ['billing'], slots: 1, isQueued: true };
}

/** One example for each set of options that `quorate run` is shown with. */
function runExamples(): LockExample[] {
  return [...new Set(LOCK_BLOCKS.flatMap(runOptionsIn))].map((options) => {
    const lock = `run${options.replace(' NAME', '').replace(/\W+/g, '-')}`;
    const words = options
      .replace('NAME', lock)
      .replace(/--every \S+/, '--every 1s')
      // The stand-in never finishes, so a planned stop would leave it alone for half an hour.
      .replace(/--grace \S+/, '--grace 10s')
      .split(' ');
    return {
      blocks: LOCK_BLOCKS.filter((block) => runOptionsIn(block).includes(options)),
      command: [process.execPath, executable, 'run', ...words, '--', 'python3', 'busy.py', lock],
      locks: [lock],
      slots: Number(/--slots (\d+)/.exec(options)?.[1] ?? 1),
      isQueued: !/--leader|--if-free/.test(options),
    };
  });
}

/** Reads both shell commands and lists of arguments, as in a pod or a Nomad job. */
function runOptionsIn(block: string): string[] {
  return [...block.replace(/[",[\]]/g, '').matchAll(/\brun (--.*?) --\s/g)]
    .map(([, options]) =>
      options!.replace(/--socket \S+ /, '').replace(/--lock \S+/, '--lock NAME'),
    )
    .filter((options) => /--(lock|leader)/.test(options));
}

function replace(code: string, replacements: Readonly<Record<string, string>>): string {
  return Object.entries(replacements).reduce((text, [from, to]) => {
    if (!text.includes(from)) throw new Error(`this example no longer contains ${from}:\n${code}`);
    return text.replace(from, to);
  }, code);
}
