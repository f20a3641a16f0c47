// Runs quorate's command lines inside the test process, and captures their output.
//
// A command that needs an agent talks to a *fake API*: an HTTP server on a Unix socket, whose
// answers the test chooses. Most tests only need `runWithAnswer`, which starts the server and runs
// the command:
//
//   const { code, out } = await runWithAnswer('members', membersJson());
//
// The `…Json` functions at the end of the file build typical API responses.

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import {
  memberJson as memberOf,
  statusJson as statusOf,
} from '../../../src/api/responses/views.ts';
import type {
  ApiErrorBody,
  LockJson,
  MemberJson,
  MembersJson,
  StatusJson,
} from '../../../src/api-types.ts';
import { type ParsedCommand, parse } from '../../../src/cli/parse.ts';
import type { OverviewJson } from '../../../src/monitor/monitor-types.ts';
import { hostJson } from '../../../src/monitor/overview/overview.ts';
import { loadCommands } from '../../../src/program/commands.ts';
import { type Io, main } from '../../../src/program/index.ts';
import { address, asMonotonic } from '../../../src/quorum/index.ts';
import { mergeServices } from '../../../src/services/agent/cluster-services.ts';
import type { ClusterJson, ServiceJson } from '../../../src/services/service-types.ts';
import { scratchDirectory } from '../temporary.ts';
import { fakeAgent } from './fake-agent.ts';
import { memberView } from './fake-view.ts';

/** The fake agent from which `memberJson` and `statusJson` take their default values. */
const agent = fakeAgent({
  members: [memberView('n1')],
  handle: { problems: () => [], nowMs: () => asMonotonic(86_234) },
});

/** A command's exit code, and what it printed to stdout and stderr. */
export interface CliResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** The surroundings of a command. By default, it has no environment variables and no terminal. */
export interface CliContext {
  readonly env?: Readonly<Record<string, string>>;
  readonly isTerminal?: boolean;
  readonly uid?: number;
  /** What the user types when the command prompts. */
  readonly typed?: string;
}

/** A terminal without colors. */
export const PLAIN_TERMINAL: CliContext = { isTerminal: true, env: { NO_COLOR: '1' } };

/**
 * Runs a command line, without the leading `quorate`. A string is split at its spaces, so pass an
 * array if an argument contains one.
 */
export async function run(
  line: string | readonly string[],
  context: CliContext = {},
): Promise<CliResult> {
  const { io, written } = capturingIo(context);
  const argv = typeof line === 'string' ? line.split(' ').filter((word) => word !== '') : line;
  const code = await main(argv, io);
  return { code, ...written() };
}

const COMMANDS = await loadCommands();

/** Parses a command line without running it. Throws a Failure if it's invalid. */
export function parseCommandLine(argv: readonly string[]): ParsedCommand {
  return parse(argv, COMMANDS, capturingIo().io);
}

/** Returns an `Io` to run a command with, and a function that returns its output so far. */
export function capturingIo({ env = {}, isTerminal = false, uid, typed }: CliContext = {}): {
  io: Io;
  written: () => { out: string; err: string };
} {
  let out = '';
  let err = '';
  const io: Io = {
    out: {
      isTerminal,
      write: (text) => {
        out += text;
      },
    },
    err: {
      isTerminal,
      write: (text) => {
        err += text;
      },
    },
    env,
    uid: uid ?? process.getuid?.() ?? 0,
    isInteractive: isTerminal,
    readLine: async () => typed ?? null,
  };
  return { io, written: () => ({ out, err }) };
}

/** Handles one request to a fake API. `body` is the request's complete body. */
export type FakeApiHandler = (
  request: IncomingMessage,
  response: ServerResponse,
  body: string,
) => void;

export interface FakeApi {
  readonly socketPath: string;
  /** The requests received so far, each as `METHOD target body`. */
  readonly asked: readonly string[];
  close(): Promise<void>;
}

/**
 * Starts a fake API that lasts until the test ends. `answer` is either a handler or the JSON body
 * for every response.
 */
export async function fakeApi(
  answer: FakeApiHandler | object,
  socketPath = join(scratchDirectory(), 'q.sock'),
): Promise<FakeApi> {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk: Buffer) => {
      body += chunk.toString('utf8');
    });
    request.on('end', () => {
      asked.push(`${request.method} ${request.url} ${body}`.trimEnd());
      toHandler(answer)(request, response, body);
    });
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  const close = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
    });
  onTestFinished(close);
  return { socketPath, asked, close };
}

/** Returns `answer` if it is a handler, and otherwise a handler that replies with it as JSON. */
function toHandler(answer: unknown): FakeApiHandler {
  return typeof answer === 'function'
    ? (answer as FakeApiHandler)
    : (_request, response) => replyJson(response, answer);
}

/**
 * Returns a handler that picks one of `answers` for each request. A key is an HTTP method or a path
 * prefix, and a value is a handler or a JSON body. The first matching key wins. If none matches,
 * the reply is 404.
 */
export function routes(answers: Readonly<Record<string, unknown>>): FakeApiHandler {
  return (request, response, body) => {
    const key = Object.keys(answers).find(
      (methodOrPrefix) =>
        methodOrPrefix === request.method || request.url?.startsWith(methodOrPrefix),
    );
    toHandler(key === undefined ? refusal(404, { code: 'no-such-route' }) : answers[key])(
      request,
      response,
      body,
    );
  };
}

/** Returns a handler that replies with an API error. */
export function refusal(status: number, problem: Partial<ApiErrorBody>): FakeApiHandler {
  return (_request, response) => replyJson(response, { status, hint: '', ...problem }, status);
}

/** Returns a handler that sends these events, one JSON line each, and then ends the response. */
export function eventStream(events: readonly object[]): FakeApiHandler {
  return (_request, response) => {
    response.writeHead(200, { 'Content-Type': 'application/x-ndjson' });
    response.end(events.map((event) => `${JSON.stringify(event)}\n`).join(''));
  };
}

/**
 * Runs one command line against a fake API that gives this answer. Returns the command's result and
 * the requests that it sent (`asked`).
 */
export async function runWithAnswer(
  line: string,
  answer: FakeApiHandler | object,
  context: CliContext = {},
): Promise<CliResult & Pick<FakeApi, 'asked'>> {
  const { socketPath, asked } = await fakeApi(answer);
  const result = await run(line, {
    ...context,
    env: { ...context.env, QUORATE_SOCKET: socketPath },
  });
  return { ...result, asked };
}

export function replyJson(response: ServerResponse, document: unknown, status = 200): void {
  const text = JSON.stringify(document);
  response.writeHead(status, {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(text),
  });
  response.end(text);
}

/** Returns a member as the API shows it. The default is n1, the agent's own host, and alive. */
export function memberJson(overrides: Partial<MemberJson> = {}): MemberJson {
  const member = memberView('n1', { address: address('10.0.0.1:7946'), rttMs: null, zone: '' });
  return { ...memberOf(member, agent), ...overrides };
}

/** Returns a response to GET /v1/members that lists these members. */
export function membersJson(members: readonly MemberJson[] = [memberJson()]): MembersJson {
  return {
    revision: 1,
    eventId: 0,
    self: 'n1',
    isQuorate: false,
    clusterStateVersion: null,
    isStarting: false,
    isCutOff: false,
    isSettling: false,
    isUnstable: false,
    members,
  };
}

/** Returns a response to GET /v1/status. By default, the agent is n1 and is still joining. */
export function statusJson(overrides: Partial<StatusJson> = {}): StatusJson {
  return { ...statusOf(agent, agent.nowMs(), '/run/quorate/quorate.sock'), ...overrides };
}

/**
 * Returns a handler for the requests of `quorate status`. It serves an overview, healthy by
 * default, and an empty list of locks. For any other path, it replies with the `status` argument.
 */
export function clusterAnswer(
  status: StatusJson,
  overrides: Partial<OverviewJson> = {},
  members = [memberJson()],
): FakeApiHandler {
  const healthy = {
    tone: 'healthy',
    title: 'All is well',
    summary: 'Seen from n1: 3 of 3 voters answer, so the cluster can lose 1 of them.',
  } as const;
  const hosts = members.map((member) => hostJson(member, status, overrides.work ?? []));
  const overview: OverviewJson = {
    status,
    ...healthy,
    problems: [],
    work: [],
    jobs: [],
    hosts,
    timeline: [],
    ...overrides,
  };
  return routes({ '/v1/locks': { locks: [] }, '/v1/overview': overview, '/': status });
}

/**
 * Returns a response to GET /v1/cluster. `reports` maps each host's name to its services, or to
 * null if the host doesn't answer. `drained` names the hosts that are drained.
 */
export function clusterJson(
  status: StatusJson,
  reports: Readonly<Record<string, readonly ServiceJson[] | null>>,
  locks: readonly Partial<LockJson>[] = [],
  drained: readonly string[] = [],
): ClusterJson {
  const hostReports = Object.entries(reports).map(([host, services]) => ({
    host,
    isDrained: drained.includes(host),
    services,
  }));
  return {
    status,
    services: mergeServices(
      hostReports,
      locks.map((lock) => ({ holders: [], stopped: null, ...lock }) as unknown as LockJson),
    ),
  };
}

/** Returns the status of an agent that holds a lease from all five voters, and is the leader. */
export function quorateStatusJson(overrides: Partial<StatusJson> = {}): StatusJson {
  return statusJson({
    state: 'quorate',
    quorum: { voters: 5, needed: 3, acking: 5, canLose: 2, isVoter: true },
    lease: { remainingMs: 2710, leaseMs: 3000, failMs: 4500, stopMs: 1000 },
    leader: { name: 'n1', token: 12, isSelf: true },
    ...overrides,
  });
}

/**
 * Returns the status of an agent that is fenced because only one of five voters acknowledges it.
 */
export function fencedStatusJson(): StatusJson {
  return statusJson({
    state: 'fenced',
    quorum: { voters: 5, needed: 3, acking: 1, canLose: 0, isVoter: true },
    lease: { remainingMs: 0, leaseMs: 3000, failMs: 4500, stopMs: 1000 },
    fence: {
      fencedAt: '2026-10-01T00:00:00.000Z',
      reason: 'lease-lapsed',
      message: 'no majority answered',
      evidence: [
        { voter: 'n2', ackAgeMs: 3001 },
        { voter: 'n3', ackAgeMs: null },
      ],
    },
  });
}

/** What a command that was given `--socket` prints after its first suggestion, in 80 columns. */
export const SOCKET_NOTE = `note: a suggested command needs the same --socket (or QUORATE_SOCKET), unless it
      is meant for another host
`;
