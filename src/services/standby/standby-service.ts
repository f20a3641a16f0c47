// A standby service: its unit runs on every host that has the file, and the one that leads holds
// the service's lock. The units, such as Patroni, decide among themselves which one that should be.
// This file answers their requests, and leader-lease.ts manages the lock.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { HttpError } from '../../api/http-error.ts';
import type { ServiceJson, StandbyJson } from '../../api-types.ts';
import { readText } from '../../base/text-file.ts';
import { Failure } from '../../cli/failure.ts';
import { type ApiResponse, connect } from '../../client/http-client.ts';
import { linkProblem } from '../address/parse-address.ts';
import { clientOf, type ServiceDependencies, type SupervisedService } from '../service.ts';
import type { ServiceFile } from '../service-file.ts';
import { dropLease, hasLease } from '../systemd/lease-unit.ts';
import { CGROUPS } from '../systemd/paths.ts';
import { Slice } from '../systemd/slice.ts';
import { propertiesOf } from '../systemd/systemd.ts';
import { Health, type HealthStatus } from './health.ts';
import { clientFile, LeaderLease, type NotHeld } from './leader-lease.ts';
import { type StandbyAnswer, StandbySocket } from './socket.ts';

/** Longer than Patroni waits for an answer. */
const AGENT_TIMEOUT_MS = 20_000;
const POLL_INTERVAL_MS = 5000;
/** The keepalive intervals that a unit may ask for. */
const KEEPALIVE_MS = { min: 2000, max: 300_000 };
/** Patroni sends a request at least every ten seconds. */
const SILENT_MS = 15_000;
/**
 * If the unit doesn't start leading within this time, for whatever reason, we give the lock back.
 * The next attempt gets twice as long, because every host may be slow: PostgreSQL first has to
 * replay the log it has received.
 */
const LEAD_MS = { min: 15_000, max: 300_000 };

type Body = Readonly<Record<string, unknown>>;

export class StandbyService implements SupervisedService {
  readonly #deps: ServiceDependencies;
  readonly #closing = new AbortController();
  readonly #socket: StandbySocket;
  readonly #slice: Slice;
  #leaderLease: LeaderLease | null = null;
  #leadMs = LEAD_MS.min;
  #lastRequestAtMs = performance.now();
  readonly #health: Health;
  #healthStatus: HealthStatus = { state: 'waiting', reason: '', warning: '', lastFailure: null };
  /** When the reported state last changed. */
  #sinceMs = performance.now();
  /** What is wrong with the address or the socket. */
  #warning = '';

  constructor(deps: ServiceDependencies) {
    this.#deps = deps;
    this.#slice = new Slice(deps.file.name);
    this.#health = new Health(deps.node, () => performance.now());
    this.#socket = new StandbySocket(deps.file.name, (method, path, body) =>
      this.#answer(method, path, body),
    );
  }

  get file(): ServiceFile {
    return this.#deps.file;
  }

  get isRunning(): boolean {
    return this.#leaderLease?.isConfirmed === true;
  }

  update(file: ServiceFile): boolean {
    return file.startHash === this.file.startHash;
  }

  async run(): Promise<void> {
    const { signal } = this.#closing;
    const { name, unit } = this.file;
    const closed = new Promise<void>((resolve) => {
      if (signal.aborted) resolve();
      signal.addEventListener('abort', () => resolve());
    });

    const resumed = hasLease(name) ? clientOf(name) : null;
    // Settle a resumed lease first, so that we don't wrongly tell the unit that it isn't leading.
    if (resumed !== null) {
      await Promise.race([this.#begin(resumed.id).decided, closed]);
    } else {
      // The unit was never told that it leads, so it may run without a lease.
      rmSync(clientFile(name), { force: true });
      dropLease(name);
      this.#deps.kernelFence.lift(join(this.#slice.path, unit!));
    }

    const user = (await propertiesOf([unit!], ['User']))?.[0]?.User || 'root';
    const problem = signal.aborted ? null : await this.#socket.open(user);
    if (problem !== null) this.#warn(`${unit} cannot use it: ${problem}`);
    const timer = setInterval(() => {
      this.#refresh();
      void this.#restoreDeadlineAfterPause();
    }, POLL_INTERVAL_MS);
    await closed;

    // The unit needs the socket to hand over.
    this.#leaderLease?.stop(signal.reason);
    await this.#leaderLease?.result;
    clearInterval(timer);
    await this.#socket.close();
  }

  stop(reason: string): void {
    this.#closing.abort(reason);
  }

  report(): ServiceJson {
    const { name, unit, addresses, prefer, hash, stopMs } = this.file;
    return {
      name,
      forMs: Math.round(performance.now() - this.#sinceMs),
      unit,
      isStandby: true,
      addresses: addresses.map(({ ip }) => ip),
      prefer,
      fileHash: hash,
      stopMs,
      failures: 0,
      retryInMs: null,
      ...this.#healthStatus,
      ...(this.#warning === '' ? {} : { warning: this.#warning }),
    };
  }

  #refresh(): void {
    const unitStatus = this.#health.status(this.isRunning, this.#obstacle() ?? '');
    // Clients may be using the host's own address too, so a lost link is only a warning.
    const unreachable = unitStatus.state === 'running' ? linkProblem(this.file.addresses) : null;
    const shown =
      unreachable === null
        ? unitStatus
        : {
            ...unitStatus,
            warning: `${unreachable}. To move it: quorate move ${this.file.name} HOST`,
          };
    if (JSON.stringify(shown) === JSON.stringify(this.#healthStatus)) return;
    if (shown.state !== this.#healthStatus.state) this.#sinceMs = performance.now();
    this.#healthStatus = shown;
    this.#deps.onChange();
  }

  /**
   * A paused Patroni keeps the lock without keepalives, and may even be stopped. If somebody then
   * runs `patronictl resume` on another host, nobody would ever take over. So we restore the
   * deadline: Patroni has to lead here again, or another host gets the lock.
   */
  async #restoreDeadlineAfterPause(): Promise<void> {
    const lead = this.#leaderLease;
    if (lead?.needsNoKeepAlive !== true || performance.now() - this.#lastRequestAtMs <= SILENT_MS) {
      return;
    }
    const state = await this.#fetchState().catch(() => null);
    // Patroni may have come back in the meantime.
    const isSilent = performance.now() - this.#lastRequestAtMs > SILENT_MS;
    if (isSilent && state?.keys.config !== undefined && !this.#health.isPaused) {
      lead.keepAlive(LEAD_MS.min);
    }
  }

  /** Why this host must not lead, or null. */
  #obstacle(): string | null {
    const { unit } = this.file;
    // PostgreSQL can survive a restart of Patroni, and then stays in its original cgroup.
    const isOutside = readText(join(CGROUPS, 'system.slice', unit!, 'cgroup.events')).includes(
      'populated 1',
    );
    if (isOutside) {
      return `${unit} has processes outside of ${this.#slice.name}, where nothing would end them: systemctl restart ${unit}`;
    }
    if (!this.#slice.hasProcesses) return `${unit} does not run: systemctl status ${unit}`;
    const isSilent = performance.now() - this.#lastRequestAtMs > SILENT_MS;
    return isSilent
      ? `${unit} does not ask whether it may lead. See why: journalctl -u ${unit}`
      : null;
  }

  #begin(resumed: string | null): LeaderLease {
    const lead = new LeaderLease(this.file, this.#deps, resumed, this.#leadMs, (reason) =>
      this.#warn(reason),
    );
    this.#leaderLease = lead;
    void lead.result.then((result) => {
      if (result.kind === 'stopped' && result.cause === 'check') {
        this.#leadMs = Math.min(2 * this.#leadMs, LEAD_MS.max);
      }
      this.#leaderLease = null;
      this.#warning = '';
      this.#refresh();
    });
    return lead;
  }

  #warn(reason: string): void {
    if (reason === this.#warning) return;
    this.#warning = reason;
    this.#deps.log(`${this.file.name}: ${reason}`);
    this.#deps.onChange();
  }

  /** Answers a request from the unit. */
  async #answer(method: string, path: string, body: Body): Promise<StandbyAnswer> {
    this.#lastRequestAtMs = performance.now();
    await this.#leaderLease?.ensureUnitFenced();
    const { name } = this.file;
    const [, key] = /^\/keys\/([a-z]+)$/.exec(path) ?? [];
    if (method === 'PUT' && key !== undefined) {
      return this.#requestAgent('POST', '/v1/standby/write', { ...body, name, key });
    }

    switch (`${method} ${path}`) {
      case 'GET /state':
        return json({ ...(await this.#fetchState()), lease: this.#leaseJson() });
      case 'PUT /member':
        this.#health.update(body.value);
        this.#refresh();
        return this.#requestAgent('POST', '/v1/standby/publish', { name, value: body.value });
      case 'POST /leader/take':
        return json({ ...(await this.#acquire(body)), lease: this.#leaseJson() });
      case 'POST /leader/keep':
        this.#requireLeaderLease().keepAlive(keepAliveMsOf(body));
        this.#leadMs = LEAD_MS.min;
        return json(this.#leaseJson());
      case 'POST /leader/release':
        this.#leaderLease?.giveBack();
        await this.#leaderLease?.result;
        return json({ done: true });
      default:
        throw new HttpError(
          404,
          'no-such-route',
          `there is no ${method} ${path}`,
          'see: quorate help services',
        );
    }
  }

  #leaseJson(): { readonly remainingMs: number; readonly mustEnd: string | null } | null {
    const lead = this.#leaderLease;
    return lead === null || lead.remainingMs === 0
      ? null
      : { remainingMs: lead.remainingMs, mustEnd: lead.mustEnd };
  }

  #requireLeaderLease(): LeaderLease {
    if (this.#leaderLease !== null && this.#leaderLease.remainingMs > 0) return this.#leaderLease;
    throw new HttpError(
      409,
      'not-leader',
      `this host does not hold the lock ${this.file.name}`,
      'see which host does: GET /state',
    );
  }

  /** Acquires the lock without queuing for it, or throws an HttpError. */
  async #acquire({ if: versions = {} }: Body): Promise<StandbyJson> {
    const expected = Object.entries(Object(versions));
    if (!expected.every(([, version]) => Number.isSafeInteger(version))) {
      throw new HttpError(
        400,
        'invalid-body',
        '`if` has an invalid value',
        'for example: {"if":{"sync":812}}, or 0 if there is no such key',
      );
    }

    if (this.#closing.signal.aborted) {
      throw httpErrorOf({ problem: 'refused', reason: this.#closing.signal.reason });
    }
    const obstacle = this.#leaderLease === null ? this.#obstacle() : null;
    if (obstacle !== null) throw httpErrorOf({ problem: 'refused', reason: obstacle });

    const earlier = this.#leaderLease;
    const lead = earlier ?? this.#begin(null);
    try {
      const why = await lead.decided;
      if (why !== null) throw httpErrorOf(why);
      const state = await this.#fetchState();
      // The unit based its decision on these values, but another host may have led and changed them
      // since.
      const changed = expected.find(
        ([key, version]) => (state.keys[key]?.version ?? 0) !== version,
      );
      if (changed !== undefined && !lead.isConfirmed) {
        throw new HttpError(
          409,
          'changed',
          `another host has changed '${changed[0]}' in the meantime`,
          'read GET /state, and decide again',
        );
      }
      if (!lead.confirm()) {
        throw httpErrorOf({
          problem: 'refused',
          reason: "this host's previous lease is still ending",
        });
      }
      this.#refresh();
      return state;
    } finally {
      // The request failed, but we may already hold the lock, so give it back.
      if (earlier === null && !lead.isConfirmed) {
        lead.giveBack();
        await lead.result;
      }
    }
  }

  async #fetchState(): Promise<StandbyJson> {
    const { status, type, body } = await this.#requestAgent('GET', `/v1/standby/${this.file.name}`);
    if (status === 200) {
      const state = JSON.parse(body);
      this.#health.observe(state);
      return state;
    }
    const { code, detail, hint } = type.includes('json')
      ? JSON.parse(body)
      : { code: 'invalid', detail: body, hint: '' };
    throw new HttpError(status, code, detail, hint);
  }

  /** Returns the agent's answer, even if that is an error. */
  async #requestAgent(method: 'GET' | 'POST', target: string, body?: Body): Promise<StandbyAnswer> {
    try {
      let answer: ApiResponse | undefined;
      await this.#deps.withAgent(async ({ socketPath }) => {
        answer = await connect(socketPath, AGENT_TIMEOUT_MS).request(method, target, body);
      });
      const { status, headers, body: text } = answer!;
      return { status, type: headers.get('content-type') ?? 'text/plain', body: text };
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      throw new HttpError(503, 'unreachable', error.message, error.hint);
    }
  }
}

/** The time until the unit's next keepalive is due. Null means never. */
function keepAliveMsOf({ forMs }: Body): number | null {
  if (
    forMs === null ||
    (typeof forMs === 'number' && forMs >= KEEPALIVE_MS.min && forMs <= KEEPALIVE_MS.max)
  ) {
    return forMs;
  }
  throw new HttpError(
    400,
    'invalid-body',
    `forMs is not a number from ${KEEPALIVE_MS.min} to ${KEEPALIVE_MS.max}`,
    'for example: {"forMs":20000}',
  );
}

const HINTS: Readonly<Record<NotHeld['problem'], string>> = {
  taken: 'follow that host',
  refused: 'see: quorate status',
  'not-quorate': 'see: quorate status',
  'not-confirmed': 'try again',
};

function httpErrorOf({ problem, reason }: NotHeld): HttpError {
  return new HttpError(
    problem === 'taken' || problem === 'refused' ? 409 : 503,
    problem,
    reason,
    HINTS[problem],
  );
}

function json(value: unknown): StandbyAnswer {
  return {
    status: 200,
    type: 'application/json; charset=utf-8',
    body: `${JSON.stringify(value)}\n`,
  };
}
