// Turns the output of `quorate events --json` into a history that the page can show. An agent
// reports what it knows about every host, so one file shows an outage as that agent saw it.

/**
 * For each event type: its tone, the words that follow the host's name, and how the host changes. A
 * lease until Infinity is one whose end we don't know.
 */
const KINDS = {
  quorate: ['healthy', 'has a lease.', { leaseUntilMs: Number.POSITIVE_INFINITY }],
  fenced: ['warning', 'has lost its lease, and stops its services.', { leaseUntilMs: null }],
  'member-joined': ['', 'joins.', { seen: 'alive', leaseUntilMs: Number.POSITIVE_INFINITY }],
  'member-alive': [
    'healthy',
    'answers again.',
    { seen: 'alive', leaseUntilMs: Number.POSITIVE_INFINITY },
  ],
  'member-failed': ['alarm', 'counts as failed.', { seen: 'failed', leaseUntilMs: null, runs: [] }],
  'member-stopped': ['', 'was stopped.', { seen: 'failed', leaseUntilMs: null, runs: [] }],
  'lock-acquired': ['healthy', 'gets'],
  'lock-released': ['', 'has released'],
  'lock-lost': ['warning', 'has lost'],
};
/** Identical events within this time are one event, reported by several agents. */
const DUPLICATE_WINDOW_MS = 5000;

/** Takes the contents of the files. Returns null if they have no events about hosts. */
export function outageOf(files) {
  const events = files
    .flatMap((text) => text.split('\n').map(eventOf))
    .filter(
      (event) =>
        Object.hasOwn(KINDS, event?.type) && event.atMs > 0 && typeof event.member === 'string',
    )
    .sort((a, b) => a.atMs - b.atMs);
  if (events.length === 0) return null;
  const names = [...new Set(events.map(({ member }) => member))].sort();
  const beginMs = events[0].atMs - 1000;
  const nowMs = events.at(-1).atMs + DUPLICATE_WINDOW_MS;
  const lines = [];
  const spans = [];
  const failures = [];
  let hosts = names.map(() => ({
    power: 'on',
    runs: [],
    leaseUntilMs: Number.POSITIVE_INFINITY,
    seen: 'alive',
    heardAtMs: beginMs,
  }));
  const frames = [{ atMs: beginMs, hosts, cut: [] }];
  for (const { type, member, lock, atMs } of events) {
    const [tone, words, change] = KINDS[type];
    const text = `${member} ${words}${change === undefined ? ` ${lock}.` : ''}`;
    if (lines.some((line) => line.text === text && atMs - line.atMs < DUPLICATE_WINDOW_MS))
      continue;
    lines.push({ atMs, tone, text });
    const host = names.indexOf(member);
    if (type === 'member-failed') failures.push({ atMs, host });
    const others = hosts[host].runs.filter((held) => held !== lock);
    hosts = hosts.with(host, {
      ...hosts[host],
      ...(change ?? { runs: type === 'lock-acquired' ? [...others, lock] : others }),
    });
    frames.push({ atMs, hosts, cut: [] });
  }
  // One bar for each period in which a host had a lease or ran a service.
  for (const [host, name] of names.entries())
    for (const service of [
      null,
      ...new Set(events.flatMap(({ member, lock }) => (member === name && lock ? [lock] : []))),
    ])
      for (const { atMs, hosts: now } of frames) {
        const isOn =
          service === null ? now[host].leaseUntilMs !== null : now[host].runs.includes(service);
        const last = spans.findLast((span) => span.host === host && span.service === service);
        if (isOn && last?.toMs !== null) spans.push({ host, service, fromMs: atMs, toMs: null });
        if (!isOn && last?.toMs === null) last.toMs = atMs;
      }
  const clock = (ms) => new Date(ms).toLocaleTimeString([], { hourCycle: 'h23' });
  return {
    names,
    beginMs,
    nowMs,
    frames,
    spans,
    lines,
    failures,
    clock,
    packets: [],
    timings: { fenceMs: 3000, failMs: 4500 },
    run() {},
  };
}

function eventOf(line) {
  try {
    const event = JSON.parse(line);
    return { ...event, atMs: Date.parse(event.occurredAt) };
  } catch {
    return null;
  }
}
