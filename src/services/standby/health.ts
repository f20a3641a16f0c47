// Works out what `quorate status` shows for a standby service. It only reports, and decides
// nothing.
//
// Patroni publishes the state of its PostgreSQL server, from which we derive what is wrong and
// which command would help. The messages live here rather than in patroni-quorate because otherwise
// any database superuser could put text into `quorate status` and into alerts.

import type { ServiceJson, StandbyJson } from '../../api-types.ts';
import { NAME_PATTERN } from '../../quorum/message.ts';

export type HealthStatus = Pick<ServiceJson, 'state' | 'reason' | 'warning' | 'lastFailure'>;

/**
 * We don't report problems shorter than this. A failover takes about five seconds, choosing the
 * next synchronous replica takes seven more, and PostgreSQL may need a restart.
 */
const REPORT_AFTER_MS = 15_000;
/** After a restart, a replica needs longer than that to connect to the primary. */
const DETACHED_MS = 30_000;
const DETACHED =
  'its PostgreSQL gets no data from the primary, and can serve old rows. See why: journalctl -u patroni. To copy all data again: patronictl reinit CLUSTER HOST';
/** Patroni's default `ttl`. If it stays silent for this long, we assume that it isn't running. */
const SILENT_MS = 30_000;
/** How long the primary may go without a replica. One that merely restarts is back sooner. */
const ALONE_MS = 5000;
/** PostgreSQL allocates its write-ahead log 16 MB at a time. */
const FREE_MB_MIN = 256;
/**
 * For example `in archive recovery`. It ends up in alerts, so it must not be able to pass for a
 * command or for one of our own messages.
 */
const POSTGRES_STATE = /^[a-z ]{1,40}$/;
const NAMES_MAX = 3;
const PAUSED = 'Patroni is paused until: patronictl resume';

export class Health {
  readonly #host: string;
  readonly #nowMs: () => number;
  /** When each condition that currently holds began. */
  readonly #since = new Map<string, number>();
  #isPaused = false;
  /** With `synchronous_mode_strict`, no commit returns unless there is a replica. */
  #isStrict = false;
  /** Hosts that are down and may have writes that all the others lack. */
  #missing: readonly string[] = [];
  /** Null if the unit isn't Patroni, or hasn't started yet. */
  #postgres: ReturnType<typeof parsePostgres> | null = null;

  constructor(host: string, nowMs: () => number) {
    this.#host = host;
    this.#nowMs = nowMs;
  }

  /** Takes in what the local Patroni publishes about its server. */
  update(value: unknown): void {
    this.#postgres = parsePostgres(value);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Takes in the service's cluster-wide state. */
  observe({ leader, keys, members }: StandbyJson): void {
    const sync = parseObject(keys.sync?.value);
    const isCreated = keys.initialize !== undefined;
    const others = members.filter(({ host }) => host !== this.#host);
    const { pause, ttl, synchronous_mode, synchronous_mode_strict } = parseObject(
      keys.config?.value,
    );
    const silentMs = typeof ttl === 'number' ? 1000 * ttl : SILENT_MS;
    const running = members.filter(
      ({ state, value, ageMs }) =>
        (state === 'alive' || state === 'suspect') &&
        (ageMs ?? 0) <= silentMs &&
        parseObject(value).state === 'running',
    );

    this.#isPaused = pause === true;
    this.#isStrict = synchronous_mode_strict === true && Boolean(synchronous_mode);
    this.#missing = [sync.leader, sync.sync_standby]
      .flatMap((names) => (typeof names === 'string' ? names.split(',') : []))
      .filter((name) => NAME_PATTERN.test(name) && !running.some(({ host }) => host === name))
      .slice(0, NAMES_MAX);

    this.#trackCondition('leaderless', leader === null && isCreated);
    this.#trackCondition(
      'detached',
      leader !== null && leader.host !== this.#host && this.#postgres?.isFollowing === false,
    );
    this.#trackCondition('unset', isCreated && keys.config === undefined);
    this.#trackCondition(
      'alone',
      others.length > 0 && !running.some(({ host }) => host !== this.#host),
    );
    // Without synchronous replication, Patroni doesn't write the `sync` key at all.
    this.#trackCondition('unsynced', sync.leader === this.#host && !sync.sync_standby);
  }

  /** `obstacle` is why this host can't lead, or an empty string. */
  status(isLeading: boolean, obstacle: string): HealthStatus {
    const postgres = this.#postgres;
    const base = {
      reason: '',
      warning: postgres?.isDiskFull ? 'the disk of its PostgreSQL is full, or almost full' : '',
      lastFailure: null,
    };
    if (isLeading) {
      if (postgres === null) return { ...base, state: 'running' };
      const { isRunning, isPrimary, state } = postgres;
      if (!isRunning || !isPrimary) {
        return { ...base, state: 'starting', reason: `its PostgreSQL is ${state}` };
      }
      return { ...base, state: 'running', warning: base.warning || this.#whyAlone() };
    }

    this.#trackCondition('obstacle', obstacle !== '');
    this.#trackCondition('down', postgres?.isRunning === false);
    if (this.#hasLasted('obstacle')) return { ...base, state: 'invalid', reason: obstacle };
    if (postgres === null) return { ...base, state: 'waiting' };
    if (this.#hasLasted('down')) {
      const next = this.#isPaused ? PAUSED : 'See why: journalctl -u patroni';
      return {
        ...base,
        state: 'invalid',
        reason: `its PostgreSQL does not follow: it is ${postgres.state}. ${next}`,
      };
    }
    if (this.#hasLasted('detached', DETACHED_MS)) {
      return { ...base, state: 'invalid', reason: DETACHED };
    }

    if (!this.#hasLasted('leaderless')) return { ...base, state: 'waiting' };
    const reason = `no host accepts writes. ${this.#remedy()}`;
    const time = new Date(
      Date.now() - this.#nowMs() + this.#since.get('leaderless')!,
    ).toISOString();
    return { ...base, state: 'pausing', reason, lastFailure: { time, reason, output: [] } };
  }

  /** Why no other host could take over, or an empty string. */
  #whyAlone(): string {
    if (this.#isPaused) {
      return 'Patroni is paused, so no other host takes over until: patronictl resume';
    }
    if (this.#hasLasted('unset')) {
      return 'its settings are missing, so no other host takes over. See why: journalctl -u patroni';
    }
    const result = this.#isStrict
      ? 'all commits wait (synchronous_mode_strict)'
      : 'no other host could take over';
    if (this.#hasLasted('alone', ALONE_MS)) return `no copy runs, so ${result}`;
    return this.#hasLasted('unsynced')
      ? 'no copy is synchronous, so no other host could take over'
      : '';
  }

  #remedy(): string {
    if (this.#isPaused) return PAUSED;
    if (this.#missing.length === 0) return 'See why: patronictl list';
    const names = this.#missing.join(', ');
    return `Start ${names}, which can have the last writes. To continue without them: patronictl failover --candidate ${this.#host}`;
  }

  #trackCondition(condition: string, isTrue: boolean): void {
    if (!isTrue) this.#since.delete(condition);
    else if (!this.#since.has(condition)) this.#since.set(condition, this.#nowMs());
  }

  #hasLasted(condition: string, ms = REPORT_AFTER_MS): boolean {
    return this.#nowMs() - (this.#since.get(condition) ?? Number.POSITIVE_INFINITY) >= ms;
  }
}

/** Parses a JSON object. Returns an empty one if the text is invalid. */
function parseObject(text: unknown): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(String(text)));
  } catch {
    return {};
  }
}

function parsePostgres(value: unknown) {
  const { state, role, replication_state, tags, free_mb } = parseObject(value);
  return {
    isRunning: state === 'running',
    isPrimary: role === 'primary' || role === 'master' || role === 'standby_leader',
    // Patroni's `nostream` tag marks replicas that only read the archive.
    isFollowing: replication_state === 'streaming' || Object(tags).nostream === true,
    isDiskFull: typeof free_mb === 'number' && free_mb < FREE_MB_MIN,
    state: typeof state === 'string' && POSTGRES_STATE.test(state) ? state : 'unknown',
  };
}
