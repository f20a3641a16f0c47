// Compares the events of all agents and the times of all workers, on one clock, with the guarantees.

import type { Told } from '../support/event-watch.ts';
import type { Life } from '../support/worker-watch.ts';

export interface Verdict {
  readonly violations: readonly string[];
  /** The time from the end of the last command on a host to the first `failed` event, for each failure. */
  readonly marginsMs: readonly number[];
}

export function judge(told: readonly Told[], lives: readonly Life[]): Verdict {
  const { violations, marginsMs } = judgeFailures(told, lives);
  return { violations: [...LOCKS.flatMap((lock) => twoHolders(lock, lives)), ...violations], marginsMs };
}

/** Locks that only one host at a time may hold. */
export const LOCKS = ['leader', 'job'];

/** Returns null for a command that can run on all hosts at the same time. */
export function lockOf({ name, token }: Life): string | null {
  return token === null ? null : (name.split(' ')[1] ?? 'leader');
}

export function hostOf({ name }: Life): string {
  return name.split(' ')[0]!;
}

function twoHolders(lock: string, lives: readonly Life[]): string[] {
  const holding = lives.filter((life) => lockOf(life) === lock).sort((a, b) => a.startedAtMs - b.startedAtMs);
  const violations: string[] = [];
  let last: Life | undefined;
  for (const life of holding) {
    const overlapMs = last === undefined ? 0 : endOf(last) - life.startedAtMs;
    if (last !== undefined && overlapMs > 0)
      violations.push(`${shown(last)} and ${shown(life)} ran together for ${overlapMs.toFixed(1)} ms`);
    if (last === undefined || endOf(life) > endOf(last)) last = life;
  }
  return violations;
}

function judgeFailures(told: readonly Told[], lives: readonly Life[]): Verdict {
  const violations: string[] = [];
  const marginsMs: number[] = [];
  const sessionNumbers = new Map(lives.map((life) => [life, sessionNumberOf(life, told)]));
  const judged = new Set<string>();
  for (const { event, host, earliestMs } of [...told].sort((a, b) => a.earliestMs - b.earliestMs)) {
    const { type, member, sessionNumber } = event;
    // The first report is the strictest case.
    if (type !== 'member-failed' || judged.has(`${member} ${sessionNumber}`)) continue;
    judged.add(`${member} ${sessionNumber}`);
    const ran = lives.filter((life) => hostOf(life) === member && sessionNumbers.get(life) === sessionNumber);
    if (ran.length === 0) continue;
    const late = ran.filter((life) => endOf(life) > earliestMs);
    for (const life of late) violations.push(`${host} said that ${member} had failed, ${sinceText(life, earliestMs)}`);
    if (late.length === 0) marginsMs.push(earliestMs - Math.max(...ran.map(endOf)));
  }
  return { violations, marginsMs };
}

/** The session of the agent that started it: the last one that was quorate before. */
function sessionNumberOf(life: Life, told: readonly Told[]): number | undefined {
  const quorate = told.filter(
    ({ event, host, earliestMs }) => event.type === 'quorate' && host === hostOf(life) && earliestMs <= life.startedAtMs,
  );
  return quorate.reduce<Told | undefined>((last, one) => (last === undefined || one.earliestMs >= last.earliestMs ? one : last), undefined)
    ?.event.sessionNumber;
}

function sinceText(life: Life, atMs: number): string {
  return life.endedAtMs === null ? `and ${shown(life)} still runs` : `${(life.endedAtMs - atMs).toFixed(1)} ms before ${shown(life)} ended`;
}

function shown(life: Life): string {
  const lock = lockOf(life);
  return `the worker ${life.pid} of ${hostOf(life)}${lock === null ? '' : `, ${lock} with token ${life.token},`}`;
}

function endOf({ endedAtMs }: Life): number {
  return endedAtMs ?? Number.POSITIVE_INFINITY;
}
