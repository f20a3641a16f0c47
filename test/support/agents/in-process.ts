// Runs real agents inside the test process. That is quicker than starting the built program
// (fleet.ts), and lets a test look at an agent's internals.

import { join } from 'node:path';
import { expect, onTestFinished, vi } from 'vitest';
import { startAgent } from '../../../src/agent/index.ts';
import { type Client, createClient as connectApi } from '../../../src/client/http-client.ts';
import { type Cluster, connect } from '../../../src/library/index.ts';
import type { MonitorHandle } from '../../../src/monitor/monitor-handle.ts';
import { startLayers } from '../../../src/program/agent/layers.ts';
import { ALL_SETTINGS } from '../../../src/program/agent/settings.ts';
import { LeaseHolder } from '../../../src/run/lease-holder.ts';
import type { AgentOptions } from '../../../src/settings/agent-options.ts';
import { readOptions } from '../../../src/settings/index.ts';
import { temporaryDir } from '../temporary.ts';
import { until } from '../until.ts';

export interface TestAgent {
  readonly name: string;
  readonly address: string;
  readonly socketPath: string;
  /** The library, connected to this agent. */
  readonly cluster: Cluster;
  /** An HTTP client for this agent's socket. */
  readonly api: Client;
  /** Direct access to the agent's internals. */
  readonly handle: MonitorHandle;
  isQuorate(): boolean;
  /** Drops all packets between this agent and `others`. An empty list heals the partition. */
  cutOffFrom(others: readonly TestAgent[]): Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts an agent, and stops it when the test ends. By default it's a `--dev` agent named n1, with
 * the `lan` profile. A `--dev` agent without `seeds` (addresses to join) forms its own cluster, so
 * in that case we also wait until it is quorate.
 */
export async function startedAgent(options: Partial<AgentOptions> = {}): Promise<TestAgent> {
  const defaults = {
    name: 'n1',
    socketPath: join(temporaryDir(), 'q.sock'),
    // Dev agents in one process would otherwise share the same default directory.
    stateDir: temporaryDir(),
    profile: 'lan',
    logLevel: 'silent',
  } as const;
  const agentOptions: AgentOptions = {
    ...readOptions(ALL_SETTINGS, true, new Map(), null),
    ...defaults,
    ...options,
  };
  const { handle, socketPath, stop } = await startAgent(agentOptions, {
    startLayers,
    readOptions: () => agentOptions,
  });
  disableBlockingConfirmations();
  const cluster = connect({ socketPath });
  const api = connectApi(socketPath);
  onTestFinished(async () => {
    await cluster.close();
    await stop();
  });
  const isQuorate = (): boolean => handle.view.isQuorate(handle.nowMs(), handle.bootMs());
  const cutOffFrom = async (others: readonly TestAgent[]): Promise<void> => {
    const { status } = await api.request('POST', '/v1/dev/partition', {
      drop: others.map(({ name }) => name),
    });
    expect(status).toBe(200);
  };
  if (agentOptions.isDev && agentOptions.seeds.length === 0) {
    await until(isQuorate, 'the agent is a cluster of its own');
  }
  return {
    name: handle.view.name,
    address: handle.view.address,
    socketPath,
    cluster,
    api,
    // The cast is safe because `startLayers` has built the handle with every layer.
    handle: handle as MonitorHandle,
    isQuorate,
    cutOffFrom,
    stop,
  };
}

const { step: originalStep } = LeaseHolder.prototype;

/**
 * Keeps the library from blocking the event loop to confirm a lease, until the test ends.
 *
 * After its event loop has stalled, the library normally asks its agent whether the lease still
 * holds, and blocks until the answer arrives. Here the agent shares the event loop and couldn't
 * answer, so the lock would be lost. To test these confirmations, run the library in another
 * process (library-program.ts).
 */
function disableBlockingConfirmations(): void {
  const spy = vi.spyOn(LeaseHolder.prototype, 'step');
  spy.mockImplementation(function (this: LeaseHolder, input, now) {
    return originalStep.call(
      this,
      input.kind === 'tick' ? { ...input, mustNotBlock: true } : input,
      now,
    );
  });
  onTestFinished(() => spy.mockRestore());
}

/** Starts a cluster of the agents n1, n2 and n3, and waits until all are quorate. */
export async function threeAgents(): Promise<readonly [TestAgent, TestAgent, TestAgent]> {
  const n1 = await startedAgent();
  const n2 = await startedAgent({ name: 'n2', seeds: [n1.address] });
  const n3 = await startedAgent({ name: 'n3', seeds: [n1.address, n2.address] });
  const areQuorate = (): boolean => [n1, n2, n3].every((agent) => agent.isQuorate());
  await until(areQuorate, 'all three are quorate', 30_000);
  return [n1, n2, n3];
}
