// Turns the record of a scene into figures. A host is down in a list while it's unreachable.

import { range } from '../../../test/simulator/scenes/simulation.ts';
import { Balancer } from './balancer.ts';
import type { Entry, Figures, Player, Scene } from './scene.ts';

export type Analysis = ReturnType<typeof analyze>;

export function analyze(player: Player, scene: Scene, sick: readonly number[]) {
  const { count, endMs } = scene;
  const { entries, datagrams, fenced } = player.play(scene);
  const isHealthy = (host: number): boolean => !sick.includes(host);
  const healthy = range(0, count).filter(isHealthy);
  const { balancers, changes, sizes } = replay(scene, entries, healthy);

  const files = healthy.map((host) => balancers[host]!);
  const mistakes = changes.filter(({ of }) => isHealthy(of));
  const findings = changes.filter(({ by, of }) => isHealthy(by) && !isHealthy(of));
  const detectionsMs = sick.map((host) => firstDropsMs(findings.filter(({ of }) => of === host)));
  const named = new Set(entries.filter(({ isUnstable }) => isUnstable).map(({ of }) => of));
  const pairs = healthy.length * sick.length;
  return {
    falseCount: mistakes.filter(isDrop).length,
    falseAtHealthy: mistakes.filter(isDrop).filter(({ by }) => isHealthy(by)).length,
    falseMs: downMs(mistakes, endMs),
    falseWritten: balancers.flatMap(({ removed }) => removed).filter(isHealthy).length,
    healthyNamed: [...named].filter(isHealthy).length,
    sickNamed: sick.filter((host) => named.has(host)).length,
    healthyFences: fenced.filter(isHealthy).length,
    sickFences: fenced.filter((host) => !isHealthy(host)).length,
    eachMs: detectionsMs.flat(),
    firstMs: detectionsMs.flatMap((times) => times.slice(0, 1)),
    allMs: detectionsMs
      .filter(({ length }) => length === healthy.length)
      .map((times) => times.at(-1)!),
    lastChangeMs: changes.findLast(({ by }) => isHealthy(by))?.atMs ?? 0,
    sizes: sizes.size,
    dropsPerSick: findings.filter(isDrop).length / pairs,
    listedShare: 1 - downMs(findings, endMs) / pairs / endMs,
    /** When the last file lost this host for the last time. Infinity if some file never did. */
    outOfFilesAtMs: (host: number) =>
      Math.max(...files.map(({ removedAtMs }) => removedAtMs.get(host) ?? Infinity)),
    /** When the last file was complete for good. */
    completeAtMs: Math.max(...files.map(({ completeAtMs }) => completeAtMs)),
    fewestServers: Math.min(...files.map(({ fewestServers }) => fewestServers)),
    reloads: mean(files.map(({ reloads }) => reloads)),
    minutes: endMs / 60_000,
    datagramRate: datagrams / count / (endMs / 1000),
  };
}

/** `changes` are the entries in which a host went down or came up. */
function replay(scene: Scene, entries: readonly Entry[], healthy: readonly number[]) {
  const balancers = range(0, scene.count).map((host) => new Balancer(host, scene));
  const changes: Entry[] = [];
  // As in Rapid, every process reports the size of its list once a second.
  const sizes = new Set<number>();
  let sampleAtMs = 0;
  const sampleUntil = (atMs: number): void => {
    for (; sampleAtMs <= atMs; sampleAtMs += 1000) {
      for (const host of healthy) sizes.add(balancers[host]!.listSize);
    }
  };

  for (const entry of entries) {
    sampleUntil(entry.atMs);
    const balancer = balancers[entry.by]!;
    const { listSize } = balancer;
    balancer.apply(entry);
    if (balancer.listSize !== listSize) changes.push(entry);
  }
  sampleUntil(scene.endMs);
  for (const balancer of balancers) balancer.catchUp(Infinity);
  return { balancers, changes, sizes };
}

function isDrop({ isUp }: Entry): boolean {
  return !isUp;
}

/** One time for each list. */
function firstDropsMs(changes: readonly Entry[]): number[] {
  const timesMs = new Map<number, number>();
  for (const { by, atMs } of changes.filter(isDrop)) {
    if (!timesMs.has(by)) timesMs.set(by, atMs);
  }
  return [...timesMs.values()];
}

function downMs(changes: readonly Entry[], endMs: number): number {
  return sum(changes.map(({ isUp, atMs }) => (isUp ? atMs - endMs : endMs - atMs)));
}

export function falsePositives(runs: readonly Analysis[]): Figures {
  const total = (key: keyof Analysis) => sum(runs.map((run) => run[key] as number));
  return {
    FP: total('falseCount'),
    'FP-': total('falseAtHealthy'),
    'FP that --write acts on': total('falseWritten'),
    'healthy hosts named unstable': total('healthyNamed'),
    'fences of healthy hosts': total('healthyFences'),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((a, b) => a + b, 0);
}

export function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}
