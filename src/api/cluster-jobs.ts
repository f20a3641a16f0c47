// The jobs of the whole cluster: those of `quorate run --every`, and those that report to the cluster (`quorate beat`).

import type { AgentHandle } from '../agent/index.ts';
import type { JobJson, LockJson, LockTurnJson } from '../contract.ts';
import type { MemberView } from '../core/index.ts';
import { askHost } from './ask-host.ts';
import { lockPastJson } from './views.ts';

const JOBS_MAX = 200;

/** `hosts`: the members that can be asked. Failed and late jobs come first. */
export async function jobsOf(agent: AgentHandle, hosts: readonly MemberView[], locks: readonly LockJson[]): Promise<JobJson[]> {
  const periodic = locks.filter(({ lastPeriod }) => lastPeriod !== null).slice(0, JOBS_MAX);
  const jobs = [...(await Promise.all(periodic.map((lock) => periodicJob(agent, hosts, lock)))), ...reportedJobs(agent)];
  return jobs.sort((a, b) => Number(isWell(a)) - Number(isWell(b)) || a.name.localeCompare(b.name)).slice(0, JOBS_MAX);
}

function isWell({ state }: JobJson): boolean {
  return state === 'ok' || state === 'running' || state === 'unknown';
}

async function periodicJob(agent: AgentHandle, hosts: readonly MemberView[], { name }: LockJson): Promise<JobJson> {
  const [last] = lockPastJson(agent, name).turns;
  if (last === undefined) return { name, state: 'unknown', host: null, ageMs: null, exitCode: null };
  const started = { name, host: last.member, ageMs: Math.max(0, Date.now() - Date.parse(last.from)) };
  if (last.to === null) return { ...started, state: 'running', exitCode: null };
  const { exitCode, isLost } = last.exitCode !== null || last.isLost ? last : await endOf(agent, hosts, name, last);
  return { ...started, state: isLost || exitCode ? 'failed' : exitCode === null ? 'unknown' : 'ok', exitCode };
}

/** Only the host of a periodic job knows how it ended. */
async function endOf(
  agent: AgentHandle,
  hosts: readonly MemberView[],
  name: string,
  last: Pick<LockTurnJson, 'member' | 'token'>,
): Promise<Pick<LockTurnJson, 'exitCode' | 'isLost'>> {
  const host = hosts.find((one) => one.name === last.member && !one.isSelf);
  const told = host === undefined ? null : await askHost(agent, host, `/v1/locks/${encodeURIComponent(name)}`);
  const turn = [told?.turns].flat().find((one) => Object(one).token === last.token);
  const { exitCode, isLost } = Object(turn);
  return { exitCode: Number.isSafeInteger(exitCode) ? exitCode : null, isLost: isLost === true };
}

function reportedJobs({ jobs }: AgentHandle): JobJson[] {
  return jobs.list().map(({ name, exitCode, everyS, graceS, ageS }) => {
    const state = ageS > everyS + graceS ? 'late' : exitCode === 0 ? 'ok' : 'failed';
    return { name, state, host: null, ageMs: Math.max(0, 1000 * ageS), exitCode };
  });
}
