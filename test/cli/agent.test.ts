// `quorate agent` with a fake agent: options, signals, and exit codes.

import { afterEach, describe, expect, test, vi } from 'vitest';
import type { RunningAgent, StartDependencies } from '../../src/agent/index.ts';
import { devGreeting, StopSignals } from '../../src/cli/run-agent.ts';
import type { AgentOptions } from '../../src/settings/agent-options.ts';
import { keepingIo, run } from '../support/cli.ts';

const startAgent = vi.hoisted(() => vi.fn<(options: AgentOptions, dependencies: StartDependencies) => Promise<RunningAgent>>());
vi.mock('../../src/agent/index.ts', async (original) => ({ ...(await original<object>()), startAgent }));

afterEach(() => {
  startAgent.mockReset();
});

type Finished = Awaited<RunningAgent['finished']>;

function pretendedAgent(more: object = {}): { agent: RunningAgent; end: (finished: Finished) => void; reloads: () => number } {
  let end: (finished: Finished) => void = () => {};
  let reloads = 0;
  const finished = new Promise<Finished>((resolve) => {
    end = resolve;
  });
  const handle = {
    view: {
      name: 'n1',
      address: '127.0.0.1:4000',
      standing: 'quorate',
      isQuorate: () => true,
      quorum: () => ({ voters: 1, needed: 1, acking: 1, canLose: 0, isVoter: true }),
    },
    nowMs: () => 0,
    bootMs: () => 0,
    setLogLevel: () => {},
    reload: async () => {
      reloads += 1;
      return { changed: ['tag'], needsRestart: [], problem: null };
    },
    ...more,
  };
  const agent = {
    handle,
    socketPath: '/tmp/other/q.sock',
    finished,
    stop: async () => end({ code: 0, message: '', hint: '' }),
  };
  // Only the methods that the command uses exist.
  return { agent: agent as unknown as RunningAgent, end, reloads: () => reloads };
}

describe('the agent', () => {
  test('gets the options of the command line, and returns its exit code', async () => {
    const { agent, end } = pretendedAgent();
    startAgent.mockResolvedValue(agent);
    const ran = run('agent --join a --name n1');
    await vi.waitFor(() => expect(startAgent).toHaveBeenCalled());
    end({ code: 1, message: 'the name n1 is taken', hint: 'choose another --name' });
    expect(await ran).toEqual({ code: 1, out: '', err: 'quorate: the name n1 is taken\n  → choose another --name\n' });
    expect(startAgent.mock.calls[0]?.[0]).toMatchObject({ isDev: false, seeds: ['a:7946'], name: 'n1' });
  });

  test.each(['SIGTERM', 'SIGINT'] as const)('stops cleanly on %s and exits with 0', async (signal) => {
    const { agent } = pretendedAgent();
    startAgent.mockResolvedValue(agent);
    const before = process.listenerCount(signal);
    const ran = run('agent --dev');
    await vi.waitFor(() => expect(process.listenerCount(signal)).toBeGreaterThan(before));
    process.emit(signal);
    expect((await ran).code).toBe(0);
    expect(process.listenerCount(signal)).toBe(before);
  });

  test('in dev mode runs a command, and ends with its exit code', async () => {
    const { agent } = pretendedAgent();
    startAgent.mockResolvedValue(agent);
    expect(await run('agent --dev -- false')).toEqual({ code: 1, out: '', err: '' });
    expect((await run('agent --join a -- npm test')).code).toBe(64);
  });

  test('reads its settings again on HUP, and reports the changes', async () => {
    const { agent, end, reloads } = pretendedAgent();
    startAgent.mockResolvedValue(agent);
    const before = process.listenerCount('SIGHUP');
    const ran = run('agent --join a');
    await vi.waitFor(() => expect(process.listenerCount('SIGHUP')).toBeGreaterThan(before));
    await vi.waitFor(() => expect(startAgent).toHaveResolved());
    process.emit('SIGHUP');
    await vi.waitFor(() => expect(reloads()).toBe(1));
    end({ code: 0, message: '', hint: '' });
    expect((await ran).err).toContain('quorate: reloaded: tag\n');
  });

  test('reports invalid settings at a reload', async () => {
    const { agent, end } = pretendedAgent();
    startAgent.mockResolvedValue(agent);
    const env: Record<string, string> = {};
    const ran = run('agent --join a', { env });
    await vi.waitFor(() => expect(startAgent).toHaveResolved());
    env.QUORATE_ON = 'fencd=x';
    expect(startAgent.mock.calls[0]?.[1].readOptions).toThrow(new Error("QUORATE_ON: there is no event 'fencd'; did you mean 'fenced'?"));
    end({ code: 0, message: '', hint: '' });
    await ran;
  });

  test.each([
    ['usage', 64],
    ['config-invalid', 78],
    ['permission-denied', 77],
    ['address-in-use', 1],
    ['state-unwritable', 1],
  ] as const)('that cannot start because of %s ends with %i', async (code, exitCode) => {
    const { OperationalError } = await import('../../src/base/errors.ts');
    startAgent.mockRejectedValue(new OperationalError(code, 'what was tried', 'what to do'));
    expect(await run('agent --join a')).toEqual({ code: exitCode, out: '', err: 'quorate: what was tried\n  → what to do\n' });
  });

  test('that fails because of a bug reports the source location', async () => {
    startAgent.mockRejectedValue(new Error('boom'));
    const { code, err } = await run('agent --join a');
    expect(code).toBe(1);
    expect(err).toMatch(
      /^quorate: internal error: boom\n( {4}at .*\n)+ {2}→ this is a bug in quorate; please report it with the command that you ran\n$/,
    );
  });

  test('in dev mode prints its socket, its state and three commands', () => {
    const greeting = devGreeting(pretendedAgent().agent, keepingIo().io);
    expect(greeting).toContain('socket    /tmp/other/q.sock\n');
    expect(greeting).toContain('standing  quorate\n  quorum    1 of 1, and a majority is 1\n');
    expect(greeting).toMatch(
      / status --socket \/tmp\/other\/q\.sock\n.* run --socket \/tmp\/other\/q\.sock --leader -- sh -c .*\n.* agent --dev --name n1-2 --join 127\.0\.0\.1:4000\n$/,
    );
  });
});

describe('signals to stop', () => {
  test('within a second count as one, because npm forwards Ctrl-C', () => {
    const signals = new StopSignals();
    expect([signals.heard(0), signals.heard(20), signals.heard(1000)]).toEqual(['stop', 'ignore', 'ignore']);
  });

  test('more than a second after the first one end it immediately', () => {
    const signals = new StopSignals();
    expect([signals.heard(5000), signals.heard(6001)]).toEqual(['stop', 'end-now']);
  });
});
