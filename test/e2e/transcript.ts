// Compares a whole session with its recording in test/transcripts, so that every change to what a
// user reads shows up in a diff. `RECORD_COMMAND` records them anew.
//
// The files hold real output. Times, tokens, ids and spacing differ from run to run, so the
// comparison ignores them.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import type { AgentProcess, Fleet } from '../support/agents/fleet.ts';
import { run } from '../support/fakes/cli.ts';
import { root } from '../support/root.ts';

const IS_RECORDING = process.env.RECORD_TRANSCRIPTS === '1';
const RECORD_COMMAND = 'RECORD_TRANSCRIPTS=1 npm test -- test/e2e/transcripts.test.ts';
/** Agents look for problems every five seconds, and a recording should show them all. */
const SETTLE_MS = 6000;
const POLL_INTERVAL_MS = 300;
/**
 * We take a screen to be final once this many polls in a row have shown it, which takes half as
 * long again as `SETTLE_MS`. We count polls instead of reading the clock, so that a busy machine
 * gets more time.
 */
const UNCHANGED_POLLS_MAX = 30;
/** How long we wait for a screen that keeps changing. */
const TIMEOUT_MS = 60_000;

export class Transcript {
  readonly #lab: Fleet;
  readonly #file: string;
  /** Each step is a comment or a command with its output. Both begin after an empty line. */
  readonly #recorded: readonly string[];
  readonly #steps: string[] = [];
  readonly #hosts: string[] = [];

  constructor(name: string, lab: Fleet) {
    this.#lab = lab;
    this.#file = `test/transcripts/${name}.txt`;
    const path = join(root, this.#file);
    this.#recorded = IS_RECORDING ? [] : readFileSync(path, 'utf8').split(/\n(?=# |\w*\$ )/);
    onTestFinished(({ task }) => {
      // A session that failed is incomplete, so we neither record it nor report its missing steps.
      if (task.result?.state === 'fail') return;
      if (!IS_RECORDING) return this.#expectRecorded('');
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, this.#steps.join('\n'));
    });
  }

  /** Shows these loopback addresses as 10.0.0.1, 10.0.0.2 and so on. */
  name(...hosts: readonly string[]): void {
    this.#hosts.push(...hosts);
  }

  /** The length of the longest line so far. */
  get width(): number {
    const lines = this.#steps.flatMap((step) => step.split('\n'));
    return Math.max(...lines.map((line) => line.length));
  }

  comment(text: string): void {
    this.#add(`# ${text}\n`);
  }

  /** Adds the output of a process. */
  show(host: string, line: string, output: string): void {
    this.#add(`${host}$ ${line}\n${output}`);
  }

  /** Runs a command once, on a terminal. `typed` answers its question. */
  async type(agent: AgentProcess | null, line: string, typed?: string): Promise<void> {
    this.#add(await this.#run(agent, line, typed));
  }

  /** Repeats a command that changes nothing, until it shows `cue` and the recorded screen. */
  async look(agent: AgentProcess, line: string, cue: RegExp): Promise<void> {
    const read = (): Promise<string> => this.#run(agent, line);
    const cued = await poll(read, (screen) => cue.test(screen));
    if (!cue.test(cued) && !IS_RECORDING) this.#expectRecorded(this.#anonymize(cued));
    expect(cued, 'the screen lacks the cue that transcripts.test.ts waits for').toMatch(cue);

    if (IS_RECORDING) await sleep(SETTLE_MS);
    this.#add(
      await poll(read, (screen) => IS_RECORDING || this.#isRecorded(this.#anonymize(screen))),
    );
  }

  async #run(agent: AgentProcess | null, line: string, typed?: string): Promise<string> {
    const env = { NO_COLOR: '1', USER: 'anna', QUORATE_SOCKET: agent?.socketPath ?? '/none.sock' };
    const { out, err } = await run(line, {
      isTerminal: true,
      env,
      uid: 1000,
      ...(typed && { typed }),
    });
    // Leave out the progress line, and echo the answer, as a terminal would.
    const messages = err
      .replaceAll(/\r.\[K[^\r\n]*(?=\r)|\r.\[K/g, '')
      .replace('[y/N] ', `[y/N] ${typed}\n`);
    return `${agent?.name ?? ''}$ quorate ${line}\n${out}${messages}`;
  }

  #add(raw: string): void {
    const step = this.#anonymize(raw);
    if (!IS_RECORDING) this.#expectRecorded(step);
    this.#steps.push(step);
  }

  /** The step that the recording has next, or '' at its end. */
  get #nextRecorded(): string {
    return this.#recorded[this.#steps.length] ?? '';
  }

  #isRecorded(step: string): boolean {
    return wordsOf(step) === wordsOf(this.#nextRecorded);
  }

  /** Fails with a diff by lines, unless the recording has `step` next. */
  #expectRecorded(step: string): void {
    if (this.#isRecorded(step)) return;
    expect.assert.equal(
      linesOf(step),
      linesOf(this.#nextRecorded),
      `the session differs from ${this.#file}. If that is intended: ${RECORD_COMMAND}\n`,
    );
  }

  /** Replaces this test's paths and addresses with those that a user would see. */
  #anonymize(raw: string): string {
    let step = raw
      .replaceAll(
        new RegExp(`${this.#lab.directory}/\\d+-\\w+\\.sock`, 'g'),
        '/run/quorate/quorate.sock',
      )
      .replaceAll(new RegExp(`${this.#lab.directory}/\\d+-`, 'g'), '/etc/quorate/');
    for (const [i, host] of this.#hosts.entries()) {
      step = step.replaceAll(new RegExp(`${host}\\b(:\\d+)?(  )?`, 'g'), (found, port, gap) =>
        `10.0.0.${i + 1}${port ? ':7946' : ''}`.padEnd(gap ? found.length : 0),
      );
    }
    return step;
  }
}

/** Reads a screen until it is the wanted one or has stopped changing, and returns the last one. */
async function poll(
  read: () => Promise<string>,
  isWanted: (screen: string) => boolean,
): Promise<string> {
  const endMs = performance.now() + TIMEOUT_MS;
  let screen = await read();
  let unchangedPolls = 0;
  while (!isWanted(screen) && unchangedPolls < UNCHANGED_POLLS_MAX && performance.now() < endMs) {
    await sleep(POLL_INTERVAL_MS);
    const next = await read();
    unchangedPolls = wordsOf(next) === wordsOf(screen) ? unchangedPolls + 1 : 0;
    screen = next;
  }
  return screen;
}

/** In the table of members, the counter comes just before phi. */
const HEARTBEAT_CELL = /(?<= {2})\d+(?= {2,}(\d+\.\d|>99|-) )/g;

/** A busy machine may pause any agent, so a test that expects this notice makes it its cue. */
const PAUSE_NOTICE = /^.* ago, \w+ was paused for (.+\n)+/gm;
/** A pause may also fence an agent, which then forgets when a dead voter last acknowledged it. */
const LAST_ACK = /; it acknowledged this agent \S+ ago/g;

function masked(text: string): string {
  return text
    .replaceAll(PAUSE_NOTICE, '')
    .replaceAll(LAST_ACK, '')
    .replaceAll(HEARTBEAT_CELL, '#')
    .replaceAll(/\b\d\d:\d\d:\d\d(\.\d+)?|\d{4}-\d\d-\d\d|\d\d-\d\d \d\d:\d\d/g, '#')
    .replaceAll(/(?<=\b(?:key|with|use)\s+)[0-9a-f]{6}\b|\b[0-9a-f]{32}\b|\b\d{13}\b/g, '#')
    .replaceAll(/>99|\b\d+(\.\d+)?( ?ms| ?s|m|%)(?!\w)|(?<![\w.])\d+\.\d(?![\d.])/g, '#')
    .replace('n3,n2', 'n2,n3');
}

/** Returns the text that we compare. A longer number can move a line break, so it has none. */
function wordsOf(text: string): string {
  return masked(text).replaceAll(/\s+/g, ' ').trim();
}

/** Returns the text for a diff, which shouldn't mark a line just because its columns have moved. */
function linesOf(text: string): string {
  return masked(text).replaceAll(/ {2,}/g, '  ').trim();
}
