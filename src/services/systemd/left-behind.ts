// Finds the disks and units that a service *leaves behind* when it moves to another host. systemd
// starts a unit's dependencies along with it, but doesn't stop them when the unit stops.
//
// Suppose db.service has RequiresMountsFor=/srv/db, a disk that hosts A and B share. After a move,
// A still has the disk mounted, B mounts it too, and each kernel overwrites the other's changes.
// WorkingDirectory= and StateDirectory= imply the same dependency.
//
// We can't see whether a disk is shared. So we report the disks that are mounted only for the
// service, and assume that a disk which is mounted at boot or by an automount is not shared.

import { commandsOfUnit, outputOf, propertiesOf, unitNamesIn } from './systemctl.ts';

export interface LeftBehind {
  /** The mount points or devices of the disks that stay mounted. */
  readonly disks: readonly string[];
  /** The names of the .service and .timer units that stay active. */
  readonly units: readonly string[];
}

/** The properties through which starting one unit also starts others. */
export const DEPENDENCY_PROPERTIES = ['Requires', 'Wants', 'BindsTo', 'Upholds'] as const;
const PROPERTIES = [
  ...DEPENDENCY_PROPERTIES,
  'Id',
  'LoadState',
  'Type',
  'RemainAfterExit',
  'ExecStart',
  'What',
  'Where',
  'FragmentPath',
  'RequiredBy',
  'WantedBy',
  'TriggeredBy',
] as const;
type Unit = Record<(typeof PROPERTIES)[number], string>;

/**
 * The targets that a host reaches at boot. We don't follow their dependencies, and we assume that a
 * mount which they want or require is not shared.
 */
const BOOT_TARGETS = [
  'sysinit.target',
  'basic.target',
  'local-fs.target',
  'remote-fs.target',
  'network.target',
  'network-online.target',
  'multi-user.target',
  'graphical.target',
];
/**
 * Dependencies that we ignore: the root file system, systemd's helpers, D-Bus, and quorate's own
 * units.
 */
const INFRASTRUCTURE = /^(-\.mount$|systemd-|dbus|quorate\.service$|quorate-lease@)/;
/** Matches a mount source that is a disk: a path under /dev, or a tag such as UUID=. */
const BLOCK_DEVICE = /^(\/dev\/(?!shm|hugepages|null)|[A-Z]+=)/;

/** Returns what `unit` would leave behind, or null if systemd does not answer. */
export async function findLeftBehind(unit: Partial<Unit>): Promise<LeftBehind | null> {
  const pulledIn = await findAllDependencies(unit);
  if (pulledIn === null) return null;

  const disks = pulledIn.map(commandsOfUnit).flatMap(devicesMountedBy);
  for (const mount of pulledIn.filter(({ Id }) => Id.endsWith('.mount'))) {
    if (BLOCK_DEVICE.test(await configuredSourceOf(mount))) disks.push(mount.Where);
  }
  // A unit that has BindsTo= on the service's unit stops along with it.
  const units = pulledIn.filter(
    (other) => staysActive(other) && !unitNamesIn(other.BindsTo).includes(unit.Id!),
  );
  return { disks, units: units.map(({ Id }) => Id).sort() };
}

/**
 * Returns the loaded services, timers, targets and mounts that `unit` depends on, directly or
 * indirectly. Returns null if systemd does not answer. We leave out boot targets, `INFRASTRUCTURE`
 * and mounts that exist regardless of the service. The search is breadth first, with one query for
 * each level.
 */
async function findAllDependencies(unit: Partial<Unit>): Promise<Unit[] | null> {
  const seen = new Set([unit.Id, ...BOOT_TARGETS]);
  const pulledIn: Unit[] = [];
  let level = [unit];
  while (level.length > 0) {
    const names = [...new Set(level.flatMap(dependenciesOf))].filter((name) => !seen.has(name));
    for (const name of names) seen.add(name);
    const candidates = await propertiesOf(names, PROPERTIES);
    if (candidates === null) return null;
    const nextLevel = candidates.filter(
      (other) => other.LoadState === 'loaded' && !isHostMount(other),
    );
    pulledIn.push(...nextLevel);
    level = nextLevel;
  }
  return pulledIn;
}

function dependenciesOf(unit: Partial<Unit>): string[] {
  return DEPENDENCY_PROPERTIES.flatMap((kind) => unitNamesIn(unit[kind] ?? '')).filter(
    (name) => /\.(service|timer|target|mount)$/.test(name) && !INFRASTRUCTURE.test(name),
  );
}

/**
 * Whether `unit` is a mount that exists regardless of the service, because the host mounts it at
 * boot, on access, or without systemd.
 */
function isHostMount(unit: Unit): boolean {
  const { Id, RequiredBy, WantedBy, TriggeredBy, FragmentPath } = unit;
  if (!Id.endsWith('.mount')) return false;
  const dependents = unitNamesIn(`${RequiredBy} ${WantedBy}`);
  const isMountedAtBoot = dependents.some((name) => BOOT_TARGETS.includes(name));
  return isMountedAtBoot || TriggeredBy.includes('.automount') || FragmentPath === '';
}

/**
 * Reads a mount's source from What= in its unit files. We use systemd's `What` property only as a
 * fallback, because for an active bind mount it names the underlying disk. If we relied on the
 * property, a service could pass our check at its first start and fail it at the next.
 */
async function configuredSourceOf({ Id, What }: Unit): Promise<string> {
  const text = (await outputOf('systemctl', ['cat', Id])) ?? '';
  return [...text.matchAll(/^\s*What\s*=\s*(\S+)/gm)].at(-1)?.[1] ?? What;
}

/** Returns the disks that a shell command passes to `mount`. */
function devicesMountedBy(command: string): string[] {
  const calls = command.match(/(?<![\w-])mount [^;&|>\n]*/g) ?? [];
  return calls.flatMap((call) => call.split(/[\s"']+/).filter((word) => BLOCK_DEVICE.test(word)));
}

function staysActive({ Id, Type, RemainAfterExit }: Unit): boolean {
  if (Id.endsWith('.timer')) return true;
  return Id.endsWith('.service') && (Type !== 'oneshot' || RemainAfterExit === 'yes');
}
