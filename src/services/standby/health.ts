// What `quorate status` shows of a service that runs on all hosts. Patroni also tells the state of its PostgreSQL, so this file knows what is
// wrong with it, and which command helps. That is not in the package patroni-quorate: there, any superuser of a database could write texts into
// the output of `quorate status` and alerts. It decides nothing.

import type { ServiceJson, StandbyJson } from '../../api-types.ts';
import { NAME_PATTERN } from '../../quorum/index.ts';

export type HealthStatus = Pick<ServiceJson, 'state' | 'reason' | 'warning' | 'lastFailure'>;

/** Shorter problems are not shown: a failover takes about five seconds, choosing the next copy seven more, and PostgreSQL may restart. */
const LASTS_MS = 15_000;
/** After a restart, a copy needs longer to connect to the primary. */
const DETACHED_MS = 30_000;
const DETACHED =
  'its PostgreSQL gets no data from the primary, and can serve old rows. See why: journalctl -u patroni. To copy all data again: patronictl reinit CLUSTER HOST';
/** A Patroni that has sent nothing for this long is not running. This is the default of its `ttl`. */
const SILENT_MS = 30_000;
/** How long the primary may have no copy before that is shown. A copy that only restarts is back sooner. */
const ALONE_MS = 5000;
/** PostgreSQL needs 16 MB at once for its log. */
const FREE_MB_MIN = 256;
/** For example `in archive recovery`. Alerts contain it, so it must not look like a command, or like a text of quorate. */
const POSTGRES_STATE = /^[a-z ]{1,40}$/;
const NAMES_MAX = 3;
const PAUSED = 'Patroni is paused until: patronictl resume';

export class Health {
  readonly #host: string;
  readonly #nowMs: () => number;
  /** Since when something has been wrong. */
  readonly #since = new Map<string, number>();
  #isPaused = false;
  /** `synchronous_mode_strict`: without a copy, no commit returns. */
  #isStrict = false;
  /** These hosts do not run, and can have writes that all others lack. */
  #missing: readonly string[] = [];
  /** Null: this is not Patroni, or it has not started yet. */
  #postgres: ReturnType<typeof postgresIn> | null = null;

  constructor(host: string, nowMs: () => number) {
    this.#host = host;
    this.#nowMs = nowMs;
  }

  /** `value`: what Patroni tells the other members about its PostgreSQL. */
  update(value: unknown): void {
    this.#postgres = postgresIn(value);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  see({ leader, keys, members }: StandbyJson): void {
    const sync = objectIn(keys.sync?.value);
    const isCreated = keys.initialize !== undefined;
    const others = members.filter(({ host }) => host !== this.#host);
    const { pause, ttl, synchronous_mode, synchronous_mode_strict } = objectIn(keys.config?.value);
    const silentMs = typeof ttl === 'number' ? 1000 * ttl : SILENT_MS;
    const running = members.filter(
      ({ state, value, ageMs }) =>
        (state === 'alive' || state === 'suspect') &&
        (ageMs ?? 0) <= silentMs &&
        objectIn(value).state === 'running',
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
    // Without synchronous replication, Patroni does not write the key `sync`.
    this.#trackCondition('unsynced', sync.leader === this.#host && !sync.sync_standby);
  }

  /** `obstacle`: why this host cannot lead, or an empty text. */
  status(isLeading: boolean, obstacle: string): HealthStatus {
    const postgres = this.#postgres;
    const calm = {
      reason: '',
      warning: postgres?.isDiskFull ? 'the disk of its PostgreSQL is full, or almost full' : '',
      lastFailure: null,
    };
    if (isLeading) {
      if (postgres === null) return { ...calm, state: 'running' };
      const { isRunning, isPrimary, state } = postgres;
      if (!isRunning || !isPrimary)
        return { ...calm, state: 'starting', reason: `its PostgreSQL is ${state}` };
      return { ...calm, state: 'running', warning: calm.warning || this.#whyAlone() };
    }
    this.#trackCondition('obstacle', obstacle !== '');
    this.#trackCondition('down', postgres?.isRunning === false);
    if (this.#lasts('obstacle')) return { ...calm, state: 'invalid', reason: obstacle };
    if (postgres === null) return { ...calm, state: 'waiting' };
    if (this.#lasts('down')) {
      const next = this.#isPaused ? PAUSED : 'See why: journalctl -u patroni';
      return {
        ...calm,
        state: 'invalid',
        reason: `its PostgreSQL does not follow: it is ${postgres.state}. ${next}`,
      };
    }
    if (this.#lasts('detached', DETACHED_MS))
      return { ...calm, state: 'invalid', reason: DETACHED };
    if (!this.#lasts('leaderless')) return { ...calm, state: 'waiting' };
    const reason = `no host accepts writes. ${this.#wayOut()}`;
    const time = new Date(
      Date.now() - this.#nowMs() + this.#since.get('leaderless')!,
    ).toISOString();
    return { ...calm, state: 'pausing', reason, lastFailure: { time, reason, output: [] } };
  }

  /** Why no other host could take over, or an empty text. */
  #whyAlone(): string {
    if (this.#isPaused)
      return 'Patroni is paused, so no other host takes over until: patronictl resume';
    if (this.#lasts('unset'))
      return 'its settings are missing, so no other host takes over. See why: journalctl -u patroni';
    const result = this.#isStrict
      ? 'all commits wait (synchronous_mode_strict)'
      : 'no other host could take over';
    if (this.#lasts('alone', ALONE_MS)) return `no copy runs, so ${result}`;
    return this.#lasts('unsynced')
      ? 'no copy is synchronous, so no other host could take over'
      : '';
  }

  #wayOut(): string {
    if (this.#isPaused) return PAUSED;
    if (this.#missing.length === 0) return 'See why: patronictl list';
    const names = this.#missing.join(', ');
    return `Start ${names}, which can have the last writes. To continue without them: patronictl failover --candidate ${this.#host}`;
  }

  #trackCondition(what: string, isTrue: boolean): void {
    if (!isTrue) this.#since.delete(what);
    else if (!this.#since.has(what)) this.#since.set(what, this.#nowMs());
  }

  #lasts(what: string, ms = LASTS_MS): boolean {
    return this.#nowMs() - (this.#since.get(what) ?? Number.POSITIVE_INFINITY) >= ms;
  }
}

/** Returns an empty object if the text is no JSON object. */
function objectIn(text: unknown): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(String(text)));
  } catch {
    return {};
  }
}

function postgresIn(value: unknown) {
  const { state, role, replication_state, tags, free_mb } = objectIn(value);
  return {
    isRunning: state === 'running',
    isPrimary: role === 'primary' || role === 'master' || role === 'standby_leader',
    // Patroni has a tag for copies that only read the archive.
    isFollowing: replication_state === 'streaming' || Object(tags).nostream === true,
    isDiskFull: typeof free_mb === 'number' && free_mb < FREE_MB_MIN,
    state: typeof state === 'string' && POSTGRES_STATE.test(state) ? state : 'unknown',
  };
}
