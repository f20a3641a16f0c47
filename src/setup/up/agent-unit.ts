// Controls the agent's systemd unit, and reads the agent's log to explain a failure.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { EXIT, Failure } from '../../cli/failure.ts';

/** Runs `systemctl VERB UNIT`. On failure, throws a Failure with the agent's last error, if any. */
export async function controlUnit(
  verb: 'enable' | 'start' | 'stop' | 'restart',
  unit: string,
): Promise<void> {
  try {
    await promisify(execFile)('systemctl', ['--quiet', verb, unit]);
  } catch (error) {
    const { reason, hint } = await lastAgentError();
    throw new Failure(
      EXIT.failure,
      `up: the agent failed to ${verb}: ${reason || String(error)}`,
      hint,
    );
  }
}

/**
 * Returns the last error in the agent's log, with its hint. `reason` is empty if there is no error.
 * We only look back a minute, because an older error may have had a different cause.
 */
export async function lastAgentError(): Promise<{
  readonly reason: string;
  readonly hint: string;
}> {
  const args = ['--unit=quorate', '--since=-1min', '--output=cat', '--no-pager'];
  const { stdout } = await promisify(execFile)('journalctl', args).catch(() => ({ stdout: '' }));
  const lines = stdout.split('\n');
  const lastErrorIndex = lines.findLastIndex((text) => text.startsWith('quorate: '));
  const [, hint] = /^\s*\u2192 (.*)$/.exec(lines[lastErrorIndex + 1] ?? '') ?? [];
  return {
    reason: lines[lastErrorIndex]?.slice('quorate: '.length) ?? '',
    hint: hint ?? 'see its log: journalctl -u quorate -n 20',
  };
}
