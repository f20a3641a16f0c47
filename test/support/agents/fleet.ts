// Runs real agents for end-to-end tests and benchmarks.
//
// - `QuorateProcess` is any process of the built program, dist/quorate.cjs, with its captured
//   output.
// - `AgentProcess` is such a process that runs an agent, and has methods for calling its API.
// - `Fleet` starts both kinds, and gives each agent its own loopback address, state directory and
//   socket. It kills its processes when it's closed, or when the test process exits.
//
// Tests usually get a fleet from `newLab` in lab.ts. Requests go through Node's HTTP client, so
// that tests exercise the API and not our own client.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { type AddressInfo, createServer, isIPv6 } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type {
  EventJson,
  KeysJson,
  LockJson,
  LocksJson,
  MemberJson,
  MembersJson,
  StatusJson,
} from '../../../src/api-types.ts';
import type { ProfileName } from '../../../src/quorum/index.ts';
import { root } from '../root.ts';
import { until } from '../until.ts';

export const executable = join(root, 'dist/quorate.cjs');

/** The timeout for waits and requests, long enough for a busy machine. */
const WAIT_MS_MAX = 60_000;
/**
 * The agents' gossip port, unless a test passes `bind`. They can all use it, because each has its
 * own IP address. We avoid quorate's default of 7946, which a real agent on this machine may be
 * using.
 */
const PORT = 17_946;

export interface ProcessResult {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface ApiResponse {
  readonly status: number;
  /** The X-Quorate header, which says whether the agent was quorate when it answered. */
  readonly quorate: string | undefined;
  readonly body: string;
}

/** How to start one agent. */
export interface LaunchOptions {
  /** The agent's name. Default: n1. */
  readonly name?: string;
  /** The flags other than --name, --bind, --socket, --state-dir and --profile. Default: --dev. */
  readonly flags?: readonly string[];
  /** The value of --bind, or '' to omit that flag. Default: a new loopback address. */
  readonly bind?: string;
  /**
   * Pass an earlier agent's state directory to restart as the same member. Default: a new
   * directory.
   */
  readonly stateDir?: string;
  /**
   * A command prefix such as `ip netns exec NAME`. It must exec the agent rather than fork, so that
   * our signals reach the agent.
   */
  readonly via?: readonly string[];
  /** The path of the agent's API socket. Default: a new path. */
  readonly socketPath?: string;
  /** The executable to run. Default: the fleet's `build`. */
  readonly build?: string;
}

/** How to start one process. `LaunchOptions` and `FleetOptions` describe these fields. */
interface ProcessOptions {
  readonly keepsOutput?: boolean;
  readonly via?: readonly string[];
  readonly build?: string;
  readonly nodeFlags?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

/** A `quorate` process and its captured output. The constructor starts the process. */
export class QuorateProcess {
  /** Resolves once the process has exited and its output has been read. */
  readonly ended: Promise<ProcessResult>;
  readonly #child: ChildProcess;
  #stdout = '';
  #stderr = '';
  #result: ProcessResult | null = null;

  constructor(
    args: readonly string[],
    {
      keepsOutput = true,
      via = [],
      build = executable,
      nodeFlags = [],
      env = {},
    }: ProcessOptions = {},
  ) {
    const stdout = keepsOutput ? 'pipe' : 'ignore';
    const [program, ...words] = [...via, process.execPath, ...nodeFlags, build, ...args];
    this.#child = spawn(program!, words, {
      env: { ...minimalEnvironment(), ...env },
      stdio: ['ignore', stdout, 'pipe'],
    });
    this.#child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
      this.#stdout += chunk;
    });
    this.#child.stderr?.setEncoding('utf8').on('data', (chunk: string) => {
      this.#stderr += chunk;
    });
    this.ended = new Promise((resolve, reject) => {
      this.#child.once('error', reject);
      this.#child.once('close', (code, signal) => {
        this.#result = { code, signal, stdout: this.#stdout, stderr: this.#stderr };
        resolve(this.#result);
      });
    });
  }

  get hasEnded(): boolean {
    return this.#result !== null;
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get stdout(): string {
    return this.#stdout;
  }

  get stderr(): string {
    return this.#stderr;
  }

  /** Resumes or pauses reading stdout. While paused, output backs up in the pipe. */
  setReadingStdout(isReading: boolean): void {
    if (isReading) this.#child.stdout?.resume();
    else this.#child.stdout?.pause();
  }

  /** Closes our end of stdout and stderr, as if the program that reads them had died. */
  closeOutput(): void {
    this.#child.stdout?.destroy();
    this.#child.stderr?.destroy();
  }

  async signalAndWait(signal: NodeJS.Signals): Promise<ProcessResult> {
    this.#child.kill(signal);
    return await this.ended;
  }

  /** Sends a signal without waiting for the process to exit. */
  sendSignal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }
}

/** A `quorate agent` process, with methods that call its API or run commands against it. */
export class AgentProcess extends QuorateProcess {
  readonly name: string;
  readonly socketPath: string;
  readonly stateDir: string;
  /** The address that we passed to --bind. If its port is 0, `status()` has the actual address. */
  readonly bind: string;
  readonly #fleet: Fleet;

  constructor(
    fleet: Fleet,
    launch: Required<Omit<LaunchOptions, 'build'>>,
    { profile = 'lan', ...processOptions }: FleetOptions,
  ) {
    const { name, bind, stateDir, socketPath, flags, via } = launch;
    const identityFlags = [
      '--name',
      name,
      ...(bind === '' ? [] : ['--bind', bind]),
      '--socket',
      socketPath,
      '--state-dir',
      stateDir,
      '--profile',
      profile,
    ];
    super(['agent', ...identityFlags, ...flags], { ...processOptions, via });
    this.name = name;
    this.socketPath = socketPath;
    this.stateDir = stateDir;
    this.bind = bind;
    this.#fleet = fleet;
  }

  /** The agent's IP address, without the port. */
  get host(): string {
    return this.bind.replace(/:\d+$/, '');
  }

  /** Starts `quorate WORDS…` against this agent's socket, without waiting for it to exit. */
  startCommand(...words: readonly string[]): QuorateProcess {
    const flagsEnd = words.includes('--') ? words.indexOf('--') : words.length;
    return this.#fleet.startCommand(words.toSpliced(flagsEnd, 0, '--socket', this.socketPath));
  }

  /** Like `startCommand`, but waits for the command to exit. */
  run(...words: readonly string[]): Promise<ProcessResult> {
    return this.#fleet.waitForExit(this.startCommand(...words));
  }

  /**
   * Waits until the agent's status satisfies `predicate`. `what` describes the condition in the
   * error message, such as "is quorate".
   */
  until(
    what: string,
    predicate: (status: StatusJson) => boolean,
    timeoutMs?: number,
  ): Promise<void> {
    return this.#fleet.waitFor(
      `${this.name} ${what}`,
      async () => predicate(await this.status()),
      timeoutMs,
    );
  }

  untilState(wanted: StatusJson['state']): Promise<void> {
    return this.until(`is ${wanted}`, ({ state }) => state === wanted);
  }

  /** Sends a request with an optional JSON body. The response's body is returned unparsed. */
  async requestJson(method: string, path: string, body?: unknown): Promise<ApiResponse> {
    const json = body === undefined ? '' : JSON.stringify(body);
    const headers =
      json === ''
        ? {}
        : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(json) };
    const outgoing = request({
      socketPath: this.socketPath,
      method,
      path,
      headers,
      agent: false,
      timeout: WAIT_MS_MAX,
    }).end(json);
    outgoing.once('timeout', () =>
      outgoing.destroy(new Error(`${method} ${path} was not answered`)),
    );
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      outgoing.once('response', resolve).on('error', reject),
    );
    // The agent answers 408 if a request takes over two seconds to arrive, as it may on a busy
    // machine. The agent hasn't acted on the request, so it's safe to retry.
    if (response.statusCode === 408) {
      response.resume();
      return this.requestJson(method, path, body);
    }
    return {
      status: response.statusCode ?? 0,
      quorate: response.headers['x-quorate']?.toString(),
      body: await text(response),
    };
  }

  get(path: string): Promise<ApiResponse> {
    return this.requestJson('GET', path);
  }

  post(path: string, body?: unknown): Promise<ApiResponse> {
    return this.requestJson('POST', path, body);
  }

  put(path: string, body: unknown): Promise<ApiResponse> {
    return this.requestJson('PUT', path, body);
  }

  async status(): Promise<StatusJson> {
    return JSON.parse((await this.get('/v1/status')).body) as StatusJson;
  }

  async members(): Promise<readonly MemberJson[]> {
    return (JSON.parse((await this.get('/v1/members')).body) as MembersJson).members;
  }

  async member(name: string): Promise<MemberJson | undefined> {
    return (await this.members()).find((member) => member.name === name);
  }

  async lock(name: string): Promise<LockJson | undefined> {
    const { status, body } = await this.get('/v1/locks');
    if (status !== 200) throw new Error(`GET /v1/locks failed with ${status}: ${body}`);
    return (JSON.parse(body) as LocksJson).locks.find((lock) => lock.name === name);
  }

  async keys(): Promise<KeysJson['keys']> {
    return (JSON.parse((await this.get('/v1/keys')).body) as KeysJson).keys;
  }

  /** Returns the events that the agent has stored so far, including those of its earlier runs. */
  async events(): Promise<readonly EventJson[]> {
    const { body } = await this.get('/v1/events?since=0&follow=false');
    return body
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as EventJson);
  }

  /** Kills the agent with SIGKILL, so that it has no chance to notify the others. */
  kill(): Promise<ProcessResult> {
    return this.signalAndWait('SIGKILL');
  }

  /** Stops the agent the way a service manager would. */
  stop(): Promise<ProcessResult> {
    return this.signalAndWait('SIGTERM');
  }
}

/** How many loopback addresses the fleets of this process have handed out. */
let addressCount = 0;

/** A tuple of exactly N agents, so that `const [n1, n2] = …` needs no checks for undefined. */
type Agents<N extends number, List extends AgentProcess[] = []> = List['length'] extends N
  ? List
  : Agents<N, [...List, AgentProcess]>;

export interface FleetOptions {
  /**
   * The agents' timing profile. The default is `lan`, because a busy machine can stall an agent for
   * longer than faster profiles allow.
   */
  readonly profile?: ProfileName;
  /** Whether to capture the agents' stdout. Their stderr is captured either way. Default: true. */
  readonly keepsOutput?: boolean;
  /** The executable to run agents and commands from. Default: this checkout's build. */
  readonly build?: string;
  /** Flags for the Node process that runs each agent. */
  readonly nodeFlags?: readonly string[];
  /** Additional environment variables for the agents. */
  readonly env?: NodeJS.ProcessEnv;
  /**
   * Whether to put the state directories in /dev/shm. Every decision of the cluster waits for an
   * fsync, which can take seconds on a busy disk. Set this if such delays would upset the test.
   */
  readonly hasStateInMemory?: boolean;
}

/** Starts agents and commands, waits for them, and cleans up after them. */
export class Fleet {
  /** A temporary directory for sockets and other files, which `close` removes. */
  readonly directory = mkdtempSync(join(tmpdir(), 'q-'));
  readonly #stateDirParent: string;
  readonly #options: FleetOptions;
  readonly #processes: QuorateProcess[] = [];
  #pathCount = 0;
  readonly #cleanUpAtExit = (): void => {
    this.#killAll();
    this.#removeFiles();
  };

  constructor(options: FleetOptions = {}) {
    this.#options = options;
    this.#stateDirParent = options.hasStateInMemory ? mkdtempSync('/dev/shm/q-') : this.directory;
    process.once('exit', this.#cleanUpAtExit);
  }

  /** Kills every process, waits for them to exit, and removes their files. */
  async close(): Promise<void> {
    this.#killAll();
    await Promise.all(this.#processes.map((running) => running.ended));
    process.off('exit', this.#cleanUpAtExit);
    this.#removeFiles();
  }

  /**
   * Returns the next of this process's 250 loopback addresses. The middle two bytes come from our
   * process id, so concurrent test files are unlikely to collide.
   */
  newAddress(): string {
    return `127.${16 + ((process.pid >> 8) % 200)}.${process.pid % 256}.${1 + (addressCount++ % 250)}`;
  }

  /** Returns a unique path that ends in `name`, without creating the file. */
  newPath(name: string, directory = this.directory): string {
    this.#pathCount += 1;
    return join(directory, `${this.#pathCount}-${name}`);
  }

  /** Writes a file with a random key, and returns its path. */
  newKeyFile(): string {
    const path = this.newPath('key');
    writeFileSync(path, randomBytes(32).toString('base64'), { mode: 0o600 });
    return path;
  }

  newStateDir(name: string): string {
    return this.newPath(`${name}-state`, this.#stateDirParent);
  }

  /** Starts an agent without waiting for it. */
  launch(launch: LaunchOptions = {}): AgentProcess {
    const {
      name = 'n1',
      flags = ['--dev'],
      bind = `${this.newAddress()}:${PORT}`,
      via = [],
    } = launch;
    const stateDir = launch.stateDir ?? this.newStateDir(name);
    const socketPath = launch.socketPath ?? this.newPath(`${name}.sock`);
    const agent = new AgentProcess(
      this,
      { name, flags, bind, stateDir, via, socketPath },
      { ...this.#options, build: launch.build ?? this.#options.build ?? executable },
    );
    this.#processes.push(agent);
    return agent;
  }

  /** Starts an agent and waits until its socket answers. */
  async start(launch: LaunchOptions = {}): Promise<AgentProcess> {
    const agent = this.launch(launch);
    await this.waitForSocket(agent);
    return agent;
  }

  /** Starts an agent that is expected to fail, and returns its exit code and stderr. */
  async failToStart(launch: LaunchOptions): Promise<Pick<ProcessResult, 'code' | 'stderr'>> {
    const { code, stderr } = await this.waitForExit(this.launch(launch));
    return { code, stderr };
  }

  /**
   * Restarts an agent that has exited. The new process keeps only the name, address and state
   * directory, and by default gets no `flags` and a new socket. `overrides` can set any option.
   */
  restart(
    { name, bind, stateDir }: AgentProcess,
    overrides: LaunchOptions = {},
  ): Promise<AgentProcess> {
    return this.start({ name, bind, stateDir, flags: [], ...overrides });
  }

  /**
   * Starts `count` agents named n1, n2 and so on, and waits for their cluster to settle. n1 creates
   * the cluster and leads it. `flagsFor` returns an agent's additional flags, given its IP address.
   */
  async cluster<N extends number>(
    count: N,
    flagsFor: (ipAddress: string) => readonly string[] = () => [],
  ): Promise<Agents<N>> {
    const ipAddresses = Array.from({ length: count }, () => this.newAddress());
    const agents: AgentProcess[] = [];
    for (const [i, ipAddress] of ipAddresses.entries()) {
      const joinFlags = i === 0 ? ['--dev'] : ['--join', `${ipAddresses[0]}:${PORT}`];
      const flags = [...joinFlags, ...flagsFor(ipAddress)];
      agents.push(this.launch({ name: `n${i + 1}`, bind: `${ipAddress}:${PORT}`, flags }));
      // Wait until n1 leads before starting the others. If they became voters first, any of them
      // could end up as the leader.
      if (i === 0) await this.waitUntilSettled(agents);
    }
    await this.waitUntilSettled(agents);
    return agents as Agents<N>;
  }

  /**
   * Waits until every agent is quorate and knows a leader, and all have the same version of the
   * cluster state (the voters' record of members and locks). The cluster must also have finished
   * adding voters. Otherwise, it could still be changing when the test begins.
   */
  async waitUntilSettled(agents: readonly AgentProcess[]): Promise<void> {
    for (const agent of agents) await this.waitForSocket(agent);
    const voterCountMax = Math.min(7, agents.length);
    // The cluster only grows to an odd number of voters, by default at most seven (R7 in
    // quorum/RULES.md).
    const voterCount = voterCountMax % 2 === 0 ? voterCountMax - 1 : voterCountMax;
    await this.waitFor(
      `all are quorate, and hold one cluster state with ${voterCount} voters and a leader`,
      async () => {
        const statuses = await Promise.all(agents.map((agent) => agent.status()));
        const { clusterState: firstState } = statuses[0]!;
        if (firstState?.voters.length !== voterCount) return false;
        return statuses.every(
          ({ state, leader, clusterState }) =>
            state === 'quorate' && leader !== null && clusterState?.version === firstState.version,
        );
      },
    );
  }

  /** Waits until the agent answers on its socket. Throws if it exits first. */
  async waitForSocket(agent: AgentProcess): Promise<void> {
    await this.waitFor(`${agent.name} answers on its socket`, async () => {
      if (agent.hasEnded) throw new Error(`${agent.name} ended while it started`);
      return (await agent.get('/v1/status')).status === 200;
    });
  }

  /**
   * Waits until each of `agents` lists exactly the members in `wanted`, in that order and in those
   * states. Gossip can show a peer as alive before the voters have admitted it. Until they have,
   * its `sessionNumber` is 0, and we don't count it as alive.
   */
  async waitForView(
    agents: readonly AgentProcess[],
    wanted: Readonly<Record<string, MemberJson['state']>>,
  ): Promise<void> {
    const view = JSON.stringify(wanted);
    for (const agent of agents) {
      let seen = '';
      await this.waitFor(
        () => `${agent.name} shows ${view}; it shows ${seen}`,
        async () => {
          const states = (await agent.members()).map(({ name, state, sessionNumber }) => {
            const isJoining = state === 'alive' && sessionNumber === 0 && name !== agent.name;
            return [name, isJoining ? 'joining' : state];
          });
          seen = JSON.stringify(Object.fromEntries(states));
          return seen === view;
        },
      );
    }
  }

  /** Starts `quorate ARGS…` without waiting for it to exit. `via` is a command prefix. */
  startCommand(args: readonly string[], via: readonly string[] = []): QuorateProcess {
    const running = new QuorateProcess(args, { via, build: this.#options.build ?? executable });
    this.#processes.push(running);
    return running;
  }

  /** Runs `quorate ARGS…` to completion. */
  run(args: readonly string[], via: readonly string[] = []): Promise<ProcessResult> {
    return this.waitForExit(this.startCommand(args, via));
  }

  async waitForExit(running: QuorateProcess): Promise<ProcessResult> {
    await this.waitFor(`process ${running.pid} ends`, () => running.hasEnded);
    return await running.ended;
  }

  /**
   * Waits until `condition` returns true (see ../until.ts). On failure, the error includes the
   * recent output of our processes. If `condition` throws an error with a `code`, such as
   * ECONNREFUSED, we keep waiting, because an agent may not be listening yet.
   */
  async waitFor(
    what: string | (() => string),
    condition: () => boolean | Promise<boolean>,
    timeoutMs = WAIT_MS_MAX,
  ): Promise<void> {
    const poll = async (): Promise<boolean> => {
      try {
        return await condition();
      } catch (error) {
        if (error instanceof Error && 'code' in error) return false;
        throw error;
      }
    };
    await until(poll, what, timeoutMs).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.recentOutput()}`, { cause: error });
    });
  }

  #removeFiles(): void {
    rmSync(this.directory, { recursive: true, force: true });
    rmSync(this.#stateDirParent, { recursive: true, force: true });
  }

  #killAll(): void {
    for (const running of this.#processes) if (!running.hasEnded) running.sendSignal('SIGKILL');
  }

  /** Returns the last lines of each process that has printed anything, for error messages. */
  recentOutput(lineCount = 20): string {
    const withOutput = this.#processes.filter(
      ({ stdout, stderr }) => stdout !== '' || stderr !== '',
    );
    return withOutput
      .map(
        (running) =>
          `--- process ${running.pid}\n${tail(running.stdout, lineCount)}${tail(running.stderr, lineCount)}`,
      )
      .join('\n');
  }
}

/**
 * Returns a port that is currently free for both UDP and TCP. Pass an address that only you use, so
 * that no other process takes the port before you bind it.
 */
export async function freePort(host: string): Promise<number> {
  const server = createServer().listen(0, host);
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4').bind(port, host);
  const isTakenForUdp = await once(socket, 'listening').then(
    () => false,
    (error) => error.code === 'EADDRINUSE' || Promise.reject(error),
  );
  await Promise.all([
    new Promise((resolve) => server.close(resolve)),
    new Promise<void>((resolve) => socket.close(resolve)),
  ]);
  return isTakenForUdp ? freePort(host) : port;
}

function tail(output: string, lineCount: number): string {
  return output.split('\n').slice(-lineCount).join('\n');
}

/**
 * Returns a minimal environment, so that a developer's own quorate and terminal settings don't
 * affect the tests.
 */
function minimalEnvironment(): NodeJS.ProcessEnv {
  const { PATH, HOME, TMPDIR } = process.env;
  return { PATH, HOME, ...(TMPDIR === undefined ? {} : { TMPDIR }), NO_COLOR: '1' };
}
