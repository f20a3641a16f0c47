// `quorate tag`: lists, sets or removes this host's tags. A tag is a name with an optional value,
// such as `web=8080`, which gossip spreads to the other members.

import type { Argv } from 'yargs';
import { TAG_TTL_MS, type TagJson } from '../api-types.ts';
import { shortDuration } from '../base/time.ts';
import { EXIT, Failure } from '../cli/failure.ts';
import { LOCAL_TIMEOUT_MS, withAgent } from '../cli/find-agent.ts';
import { formatTable } from '../cli/layout.ts';
import { durationOf, unwrapOption } from '../cli/option-values.ts';
import { jsonLine } from '../cli/output.ts';
import type { Args } from '../cli/parse.ts';
import { findPermittedSocket, findSocket } from '../client/sockets.ts';
import { parseTagAssignments } from '../settings/tag-settings.ts';

export const command = 'tag [tags..]';
export const describe = "List, set or remove this host's tags";

export const builder = (yargs: Argv) =>
  yargs
    .positional('tags', {
      type: 'string',
      array: true,
      describe: 'The tags to set, each as NAME=VALUE',
    })
    .option('ttl', {
      type: 'string',
      placeholder: 'TIME',
      describe: 'Remove the tags after this time, unless they are set again',
    })
    .option('remove', {
      type: 'string',
      placeholder: 'NAME',
      describe: 'Remove the tag with this name',
    })
    .option('json', { type: 'boolean', describe: 'Print the list as JSON' })
    .example('quorate tag', 'List the tags')
    .example('quorate tag version=1.4.2', 'Kept until you remove it')
    .example('quorate tag worker=ready --ttl 10s', 'Repeat this as a heartbeat')
    .example('quorate tag --remove version', '')
    .epilogue('More about tags: quorate help members');

type TagArgs = Args<typeof builder>;

export async function handler(args: TagArgs): Promise<number> {
  const { io, remove } = args;
  const tags = unwrapOption(args, parseTagAssignments(args.tags ?? []));
  const ttlMs = durationOf(args, 'ttl', TAG_TTL_MS);
  if (ttlMs !== null && tags.length === 0) {
    throw new Failure(
      EXIT.usage,
      'tag: --ttl needs a tag to set',
      'quorate tag worker=ready --ttl 10s',
    );
  }
  if (remove !== undefined && tags.length > 0) {
    throw new Failure(
      EXIT.usage,
      'tag: --remove takes one name, and sets no tags',
      'use a separate command for each',
    );
  }

  if (remove !== undefined) {
    await withAgent(
      args,
      io,
      (agent) => agent.requestJson('DELETE', `/v1/tags/${encodeURIComponent(remove)}`),
      permittedSocketOptions(args),
    );
  } else if (tags.length > 0) {
    const values = Object.fromEntries(tags.map(({ name, value }) => [name, value]));
    const body = { tags: values, ttlMs: ttlMs === null ? undefined : Math.round(ttlMs) };
    await withAgent(args, io, (agent) => agent.requestJson('POST', '/v1/tags', body), {
      ...permittedSocketOptions(args),
      timeoutMs: LOCAL_TIMEOUT_MS,
    });
  } else {
    await printTags(args);
  }
  return EXIT.done;
}

/**
 * Returns the `withAgent` options for changing tags. `only` is the path of the socket to use, or
 * null to let `withAgent` choose as usual. If this user can't open the admin socket, we use the
 * agent's less privileged socket for locks (client/sockets.ts). That socket accepts tags too,
 * provided that they have a TTL.
 */
function permittedSocketOptions({ socket, io }: TagArgs): { readonly only: string | null } {
  const adminPath = findSocket(socket, io.env, io.uid).path;
  const permittedPath = findPermittedSocket(adminPath, 'locks');
  return { only: permittedPath === adminPath ? null : permittedPath };
}

async function printTags(args: TagArgs): Promise<void> {
  const { io } = args;
  const answer = await withAgent(args, io, (agent) => agent.requestJson('GET', '/v1/tags'));
  const rows = answer.tags.map((tag) =>
    [tag.name, tag.value, tag.source, tag.state, conditionOf(tag)].map((text) => ({ text })),
  );
  if (args.json) io.out.write(jsonLine(answer));
  else if (rows.length > 0) {
    io.out.write(formatTable(io, ['NAME', 'VALUE', 'SOURCE', 'STATE', 'CONDITION'], rows));
  } else io.err.write('this host has no tags\n');
}

/** Describes what a tag depends on: its expiry time or its health check. Returns '' if neither. */
function conditionOf({ state, check, expiresInMs }: TagJson): string {
  if (expiresInMs !== null) return `expires in ${shortDuration(expiresInMs)}`;
  if (check === null) return '';
  if (check.failure !== null) return `check fails: ${check.failure}`;
  return state === 'pending' ? 'check has not passed yet' : 'check passes';
}
