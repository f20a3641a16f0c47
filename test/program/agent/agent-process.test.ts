// Signals at moments that test/e2e/agent-process.test.ts can't aim at in a real process.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { type RunningAgent, type StartDependencies, startAgent } from '../../../src/agent/index.ts';
import type { AgentExit } from '../../../src/base/errors.ts';
import { AgentProcess, StopSignals } from '../../../src/program/agent/agent-process.ts';
import type { AgentOptions } from '../../../src/settings/agent-options.ts';
import { capturingIo } from '../../support/fakes/cli.ts';

vi.mock('../../../src/agent/start-agent.ts', () => ({ startAgent: vi.fn() }));
// On a terminal, SIGHUP would stop the agent.
vi.mock('node:tty', () => ({ isatty: () => false }));

function agentThatEnds(finished: AgentExit) {
  const reload = vi.fn(async () => ({ changed: [], needsRestart: [], problem: null }));
  const agent = { handle: { reload }, finished: Promise.resolve(finished) };
  return { agent: agent as unknown as RunningAgent, reload };
}

// It used to go to the agent that had ended, which said "reloaded" although nothing came of it.
test('a reload during a restart reaches the new agent', async () => {
  const old = agentThatEnds({ code: 1, message: '', hint: '', mustRestart: true });
  const next = agentThatEnds({ code: 0, message: '', hint: '' });
  vi.mocked(startAgent).mockResolvedValueOnce(old.agent);
  vi.mocked(startAgent).mockImplementationOnce(async () => {
    process.emit('SIGHUP');
    return next.agent;
  });

  const agentProcess = new AgentProcess(capturingIo().io, {} as StartDependencies);
  onTestFinished(agentProcess.installHandlers());
  await agentProcess.keepRunning(await agentProcess.start({} as AgentOptions));

  expect(old.reload).not.toHaveBeenCalled();
  expect(next.reload).toHaveBeenCalledOnce();
});

test('a signal during the start is logged once there is a log, and stops the agent', async () => {
  const agent = { handle: { logSignal: vi.fn() }, stop: vi.fn() };
  const agentProcess = new AgentProcess(capturingIo().io, {} as StartDependencies);
  onTestFinished(agentProcess.installHandlers());
  vi.mocked(startAgent).mockImplementationOnce(async () => {
    process.emit('SIGTERM');
    return agent as unknown as RunningAgent;
  });
  // The timer that explains a slow stop must not fire after this test.
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());

  await agentProcess.start({} as AgentOptions);

  expect(agent.handle.logSignal).toHaveBeenCalledExactlyOnceWith('SIGTERM', expect.any(String));
  expect(agent.stop).toHaveBeenCalledOnce();
});

describe('stop signals', () => {
  test('within a second count as one, because npm forwards Ctrl-C', () => {
    const signals = new StopSignals();
    expect(signals.receive(0)).toBe('stop');
    expect(signals.receive(20)).toBe('ignore');
    expect(signals.receive(1000)).toBe('ignore');
  });

  test('more than a second after the first one end it immediately', () => {
    const signals = new StopSignals();
    expect(signals.receive(5000)).toBe('stop');
    expect(signals.receive(6001)).toBe('end-now');
  });
});
