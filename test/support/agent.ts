// A real agent in the process of the test.

import { onTestFinished } from 'vitest';
import { startAgent } from '../../src/agent/index.ts';
import { openApi } from '../../src/api/index.ts';
import type { AgentOptions } from '../../src/settings/agent-options.ts';
import { readOptions } from '../../src/settings/index.ts';
import { until } from './until.ts';

export interface TestAgent {
  readonly name: string;
  readonly address: string;
  readonly socketPath: string;
  isQuorate(): boolean;
  stop(): Promise<void>;
}

type Options = Partial<AgentOptions> & Pick<AgentOptions, 'name' | 'socketPath'>;

/** A dev agent on loopback with the profile `lan`, unless `options` say otherwise. It is stopped at the end of the test. */
export async function startedAgent(options: Options): Promise<TestAgent> {
  const agent = await openAgent(options);
  onTestFinished(() => agent.stop());
  return agent;
}

/** The caller has to stop it. */
export async function openAgent(options: Options): Promise<TestAgent> {
  const usual = readOptions(true, new Map(), null);
  const all: AgentOptions = { ...usual, profile: 'lan', logLevel: 'silent', ...options };
  const { handle, socketPath, stop } = await startAgent(all, { openApi, readOptions: () => all });
  const isQuorate = (): boolean => handle.view.isQuorate(handle.nowMs(), handle.bootMs());
  if (all.isDev && all.seeds.length === 0) await until(isQuorate, 'the agent is a cluster of its own');
  return { name: handle.view.name, address: handle.view.address, socketPath, isQuorate, stop };
}
