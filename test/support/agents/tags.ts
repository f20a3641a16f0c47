// Helpers for giving real agents tags, and reading them back from member lists.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { MemberJson, TagJson, TagsJson } from '../../../src/api-types.ts';
import { readAgentOptions } from '../../../src/cli/settings/index.ts';
import { createClient } from '../../../src/client/http-client.ts';
import { ALL_SETTINGS } from '../../../src/program/agent/settings.ts';
import type { AgentOptions } from '../../../src/settings/agent-options.ts';
import { parseCommandLine } from '../fakes/cli.ts';
import { temporaryDir } from '../temporary.ts';
import type { TestAgent } from './in-process.ts';

/** Returns the `tags` option that an agent would read from this TOML, these flags and `env`. */
export function tagSettings(
  toml: string,
  flags: readonly string[] = [],
  env = {},
): Pick<AgentOptions, 'tags'> {
  const path = join(temporaryDir(), 'quorate.toml');
  writeFileSync(path, toml, { mode: 0o600 });
  return {
    tags: readAgentOptions(
      parseCommandLine(['agent', '--dev', '--config', path, ...flags]).args,
      env,
      ALL_SETTINGS,
    ).tags,
  };
}

/** Returns a member's tags as `agent` sees them, or undefined if the member isn't listed. */
export async function tagsSeenBy(
  agent: TestAgent,
  memberName = agent.name,
): Promise<MemberJson['tags'] | undefined> {
  return (await agent.api.members()).members.find(({ name }) => name === memberName)?.tags;
}

/** Waits until `agent` lists exactly these tags for the member. */
export async function untilTags(
  agent: TestAgent,
  tags: MemberJson['tags'],
  memberName = agent.name,
): Promise<void> {
  await expect.poll(() => tagsSeenBy(agent, memberName), { timeout: 15_000 }).toEqual(tags);
}

/** Returns the agent's own tags, as `GET /v1/tags` describes them. */
export async function ownTagsOf(agent: TestAgent): Promise<readonly TagJson[]> {
  return ((await agent.api.requestJson('GET', '/v1/tags')) as TagsJson).tags;
}

/** Sends a request such as `PUT /v1/tags/web`, and returns the response's status and fields. */
export async function sendRequest(
  socketPath: string,
  request: string,
  body?: unknown,
): Promise<Record<string, unknown>> {
  const [method = '', target = ''] = request.split(' ');
  const response = await createClient(socketPath).request(method, target, body);
  return { ...JSON.parse(response.body), status: response.status };
}

/** Returns `count` tags with the same value, by default named `t0`, `t1` and so on. */
export function manyTags(count: number, prefix = 't', value = 'x'): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`${prefix}${i}`, value]));
}

/** Listens on a free port until the test ends, and returns the port. */
export async function listenOnFreePort(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** Returns the TOML for a tag `web=80` that is published only while `check` passes. */
export function checkedTagToml(check: string, interval = '300ms'): string {
  return `[tags]\nweb = { value = "80", check = "${check}", check-every = "${interval}" }\n`;
}
