// Compares a whole session with its recording in test/transcripts, so that every change to what a
// user reads shows up in a diff. To record them anew:
//
//   RECORD_TRANSCRIPTS=1 npm test -- test/e2e/transcripts.test.ts
//
// The files hold real output. Times, tokens, ids and spacing differ from run to run, so the
// comparison ignores them.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, vi } from 'vitest';
import type { AgentProcess, Fleet } from '../support/agents/fleet.ts';
import { run } from '../support/fakes/cli.ts';

const IS_RECORDING = process.env.RECORD_TRANSCRIPTS === '1';
/** Agents look for problems every five seconds, and a recording should show them all. */
const SETTLE_MS = 6000;
const WAIT = { timeout: 60_000, interval: 300 };

export class Transcript {
  readonly #lab: Fleet;
  /** Each step is a comment or a command with its output. Both begin after an empty line. */
  readonly #recorded: readonly string[];
  readonly #steps: string[] = [];
  readonly #hosts: string[] = [];

  constructor(name: string, lab: Fleet) {
    const path = join(import.meta.dirname, '../transcripts', `${name}.txt`);
    this.#lab = lab;
    this.#recorded = IS_RECORDING ? [] : readFileSync(path, 'utf8').split(/\n(?=# |\w*\$ )/);
    onTestFinished(() => {
      if (!IS_RECORDING) return expect(this.#steps).toHaveLength(this.#recorded.length);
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
    await vi.waitFor(async () => expect(await this.#run(agent, line)).toMatch(cue), WAIT);
    if (IS_RECORDING) await sleep(SETTLE_MS);
    await vi.waitFor(async () => this.#add(await this.#run(agent, line)), WAIT);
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
    if (!IS_RECORDING) expect(masked(step)).toBe(masked(this.#recorded[this.#steps.length] ?? ''));
    this.#steps.push(step);
  }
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
    .replace('n3,n2', 'n2,n3')
    .replaceAll(/\s+/g, ' ')
    .trim();
}
