// Turns the output of `quorate events --json` into a history that the page can show. An agent
// reports what it knows about every host, so one file shows an outage as that agent saw it.

import type { EventJson, EventTypeJson } from '../../src/api-types.ts';
import type { ClusterHistory, Frame, HostFrame, Line, Span } from './history.ts';

interface Meaning {
  readonly tone: Line['tone'];
  /** What follows the host's name. */
  readonly words: string;
  /** How the host changes. Events about a lock change what it runs instead. */
  readonly change?: Partial<HostFrame>;
}

interface HostEvent extends Meaning {
  readonly type: EventTypeJson;
  readonly atMs: number;
  readonly member: string;
  readonly lock: string;
}

/** Events don't say when a lease will end. */
const LEASED = { leaseUntilMs: Number.POSITIVE_INFINITY };
const ALIVE = { ...LEASED, seen: 'alive' } as const;
const GONE = { seen: 'failed', leaseUntilMs: null, runs: [] } as const;

const MEANINGS: Partial<Record<EventTypeJson, Meaning>> = {
  quorate: { tone: 'healthy', words: 'has a lease', change: LEASED },
  fenced: {
    tone: 'warning',
    words: 'has lost its lease, and stops its services',
    change: { leaseUntilMs: null },
  },
  'member-joined': { tone: '', words: 'joins', change: ALIVE },
  'member-alive': { tone: 'healthy', words: 'answers again', change: ALIVE },
  'member-failed': { tone: 'alarm', words: 'counts as failed', change: GONE },
  'member-stopped': { tone: '', words: 'was stopped', change: GONE },
  'lock-acquired': { tone: 'healthy', words: 'gets' },
  'lock-released': { tone: '', words: 'has released' },
  'lock-lost': { tone: 'warning', words: 'has lost' },
};
/** Identical events within this time are one event, reported by several agents. */
const DUPLICATE_WINDOW_MS = 5000;

/** Takes the contents of the files. Returns null if they have no events about hosts. */
export function outageOf(files: readonly string[]): ClusterHistory | null {
  const reported = files
    .flatMap((text) => text.split('\n'))
    .flatMap((line) => parseEvent(line) ?? [])
    .sort((a, b) => a.atMs - b.atMs);
  if (reported.length === 0) return null;
  const events = withoutDuplicates(reported);
  const names = [...new Set(events.map(({ member }) => member))].sort();
  const beginMs = reported[0]!.atMs - 1000;
  const frames = framesOf(events, names, beginMs);
  return {
    names,
    timings: { leaseMs: 3000, failMs: 4500 },
    beginMs,
    nowMs: reported.at(-1)!.atMs + DUPLICATE_WINDOW_MS,
    frames,
    spans: names.flatMap((_, host) => {
      const services = new Set(frames.flatMap(({ hosts }) => hosts[host]!.runs));
      return [null, ...services].flatMap((service) => spansOf(frames, host, service));
    }),
    lines: events.map(lineOf),
    failures: events
      .filter(({ type }) => type === 'member-failed')
      .map(({ atMs, member }) => ({ atMs, host: names.indexOf(member) })),
    packets: [],
    clock: (atMs) => new Date(atMs).toLocaleTimeString([], { hourCycle: 'h23' }),
  };
}

/** The reader can drop any file on the page, so a line may not be an event at all. */
function parseEvent(line: string): HostEvent | null {
  try {
    const { type, occurredAt, member, lock = '' }: EventJson = JSON.parse(line);
    const atMs = Date.parse(occurredAt);
    const isShown = Object.hasOwn(MEANINGS, type) && atMs > 0 && typeof member === 'string';
    return isShown ? { ...MEANINGS[type]!, type, atMs, member, lock: String(lock) } : null;
  } catch {
    return null;
  }
}

function withoutDuplicates(events: readonly HostEvent[]): HostEvent[] {
  const keptAtMs = new Map<string, number>();
  return events.filter((event) => {
    const { atMs, text } = lineOf(event);
    const isNew = atMs - (keptAtMs.get(text) ?? Number.NEGATIVE_INFINITY) >= DUPLICATE_WINDOW_MS;
    if (isNew) keptAtMs.set(text, atMs);
    return isNew;
  });
}

function lineOf({ atMs, tone, member, words, change, lock }: HostEvent): Line {
  return { atMs, tone, text: change ? `${member} ${words}.` : `${member} ${words} ${lock}.` };
}

/** One frame in which all is well, and then one for each event. */
function framesOf(
  events: readonly HostEvent[],
  names: readonly string[],
  beginMs: number,
): Frame[] {
  let hosts = names.map(
    (): HostFrame => ({ ...ALIVE, power: 'on', isSlow: false, runs: [], heardAtMs: beginMs }),
  );
  const frames: Frame[] = [{ atMs: beginMs, hosts, cut: [] }];
  for (const event of events) {
    hosts = hosts.map((host, i) => (names[i] === event.member ? applyEvent(host, event) : host));
    frames.push({ atMs: event.atMs, hosts, cut: [] });
  }
  return frames;
}

function applyEvent(host: HostFrame, { type, change, lock }: HostEvent): HostFrame {
  if (change) return { ...host, ...change };
  const others = host.runs.filter((held) => held !== lock);
  return { ...host, runs: type === 'lock-acquired' ? [...others, lock] : others };
}

/** The periods in which a host ran this service, or had a lease if `service` is null. */
function spansOf(frames: readonly Frame[], host: number, service: string | null): Span[] {
  const spans: Span[] = [];
  for (const { atMs, hosts } of frames) {
    const { leaseUntilMs, runs } = hosts[host]!;
    const isOn = service === null ? leaseUntilMs !== null : runs.includes(service);
    const last = spans.at(-1);
    if (isOn && last?.toMs !== null) spans.push({ host, service, fromMs: atMs, toMs: null });
    if (!isOn && last?.toMs === null) last.toMs = atMs;
  }
  return spans;
}
