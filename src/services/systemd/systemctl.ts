// Runs `systemctl` and `journalctl`, and parses their output. Nothing here may block the event
// loop. This process keeps extending each running service's deadline, and a service is killed if
// its deadline passes (lease-unit.ts).

import type { Refusal } from '../../base/pure/refusal.ts';
import { runProgram } from '../../base/run-program.ts';
import { SERVICE_LIMITS } from '../service-types.ts';

/** How long we wait for a program by default. systemd may be busy, or even stopped. */
const TIMEOUT_MS = 10_000;
/** `ExecMainCode` has this value if the process exited, and wasn't killed by a signal. */
const CLD_EXITED = '1';

export interface UnitState {
  /** The unit has ended, and none of its commands is still running. */
  readonly hasEnded: boolean;
  readonly hasFailed: boolean;
  /** The unit has started, and is neither stopping nor reloading. */
  readonly isActive: boolean;
  /** The PID of the unit's main process, or 0 if there is none. */
  readonly mainPid: number;
  /** The main process has no exit status, for example because a condition kept it from starting. */
  readonly hasNoExitStatus: boolean;
  /** Why the unit ended, such as `exit code 1`. */
  readonly reason: string;
  /** systemd's id for the unit's latest run, by which we find that run's output in the journal. */
  readonly invocationId: string;
}

/**
 * Runs systemctl. Returns null on success, or else an error message. A `timeoutMs` of 0 means no
 * timeout.
 */
export async function systemctl(args: readonly string[], timeoutMs = TIMEOUT_MS): Promise<Refusal> {
  const { problem } = await runProgram('systemctl', args, { timeoutMs });
  return problem === null ? null : problem.split('\n')[0]!;
}

/** Escapes hyphens, which systemd reads as path separators in slice and instance names. */
export function escapeUnitName(name: string): string {
  return name.replaceAll('-', '\\x2d');
}

/** Extracts the command lines from a unit's ExecStart= property, and joins them with newlines. */
export function commandsOfUnit({ ExecStart = '' }: { ExecStart?: string }): string {
  const commandLines = [...ExecStart.matchAll(/ argv\[\]=(.*?) ; ignore_errors=/g)].map(
    ([, text = '']) => text,
  );
  return commandLines.join('\n');
}

/**
 * Splits a property such as Requires= into unit names. It also undoes the quoting that systemctl
 * applies to names with a backslash.
 */
export function unitNamesIn(list: string): string[] {
  return list.replaceAll('\\\\', '\\').split(/[" ]+/);
}

/** Returns the given properties of each unit, or null if systemd doesn't answer. */
export async function propertiesOf<Name extends string>(
  units: readonly string[],
  names: readonly Name[],
): Promise<readonly Record<Name, string>[] | null> {
  // Without a unit, `systemctl show` prints the properties of systemd itself.
  if (units.length === 0) return [];
  const text = await outputOf('systemctl', ['show', ...units, `--property=${names.join(',')}`]);
  if (text === null) return null;
  // An empty line separates the units. A command can contain empty lines too, so we only split
  // where a property name follows.
  const unitSeparator = new RegExp(`\\n\\n(?=(?:${names.join('|')})=)`);
  return text.split(unitSeparator).map((part) => parseProperties(part, names));
}

function parseProperties<Name extends string>(
  text: string,
  names: readonly Name[],
): Record<Name, string> {
  const values = Object.fromEntries(names.map((name) => [name, ''])) as Record<Name, string>;
  // The pieces alternate between names and values. A value may span several lines.
  const [, ...pieces] = text.trimEnd().split(new RegExp(`(?:^|\\n)(${names.join('|')})=`));
  for (let i = 0; i < pieces.length; i += 2) values[pieces[i] as Name] = pieces[i + 1]!;
  return values;
}

/** Returns the unit's current state, or null if systemd doesn't answer. */
export async function stateOf(unit: string): Promise<UnitState | null> {
  const names = [
    'ActiveState',
    'MainPID',
    'Result',
    'ExecMainCode',
    'ExecMainStatus',
    'InvocationID',
  ] as const;
  const properties = (await propertiesOf([unit], names))?.[0];
  if (properties === undefined) return null;

  const { ActiveState, MainPID, Result, ExecMainCode, ExecMainStatus, InvocationID } = properties;
  const exitText =
    ExecMainCode === CLD_EXITED ? `exit code ${ExecMainStatus}` : `signal ${ExecMainStatus}`;
  const isResultRedundant = ['success', 'exit-code', 'signal', 'core-dump'].includes(Result);
  return {
    hasEnded: ActiveState === 'inactive' || ActiveState === 'failed',
    hasFailed: ActiveState === 'failed',
    isActive: ActiveState === 'active',
    mainPid: Number(MainPID),
    hasNoExitStatus: ExecMainCode === '0',
    reason: isResultRedundant ? exitText : `${Result}, ${exitText}`,
    invocationId: InvocationID,
  };
}

/**
 * Returns the last `count` lines of output from one run of a unit, with long lines truncated.
 *
 * We truncate because one journal entry can be of any size, and the lines go into our report on
 * this host's services. If that report got too large for the agent, the cluster would no longer
 * learn this host's services and addresses.
 */
export async function outputOfRun(invocationId: string, count: number): Promise<readonly string[]> {
  if (invocationId === '') return [];
  const text = await outputOf('journalctl', [
    `_SYSTEMD_INVOCATION_ID=${invocationId}`,
    `--lines=${count}`,
    '--output=cat',
    '--quiet',
  ]);
  const lines = (text ?? '').split('\n').filter(Boolean).slice(-count);
  const { textLength } = SERVICE_LIMITS;
  return lines.map((line) =>
    line.length <= textLength ? line : `${line.slice(0, textLength - 1)}…`,
  );
}

/** Runs a program and returns its standard output, or null if it fails or takes too long. */
export async function outputOf(program: string, args: readonly string[]): Promise<string | null> {
  const { problem, output } = await runProgram(program, args, { timeoutMs: TIMEOUT_MS });
  return problem === null ? output : null;
}
