// What the containers of a Compose file can write: their own Compose file, which is refused, and data that does not follow the service.
//
// Root starts what the file says, and the file can ask for all rights. So a user or a container that can change it can become root. quorate only starts
// containers that cannot, so the next start can trust the file, too.

import type { Stats } from 'node:fs';
import { lstat, readdir, realpath } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { shellWord } from '../../base/shell-word.ts';
import type { Engine } from './engine.ts';
import { INPUTS, isComposeFile, type Mount, type Project, readProject, SAVED, savedProject } from './project.ts';

/** Runs the command after `--` in a new root directory. That has the programs of this host, and in the working directory the files before `--`. */
const WITH_ONLY = `mount -t tmpfs none /sys
for path in /usr /bin /lib /lib64; do [ ! -e $path ] || { mkdir /sys$path; mount --rbind $path /sys$path; }; done
mkdir -p "/sys$PWD"; mount -t tmpfs none "/sys$PWD"
until [ "$1" = -- ]; do cp "$1" "/sys$PWD"; shift; done
touch /sys/program; mount --bind "$2" /sys/program; shift 2
exec unshare --root /sys --wd "$PWD" /program "$@"`;
/** Larger files are data. */
const INPUT_BYTES_MAX = 1_000_000;
/** These are parts of the host, and not data. */
const SYSTEM = /^\/(dev|proc|sys|run|var\/run|tmp\/\.X11-unix|etc\/(localtime|timezone))(\/|$)/;

interface Writable {
  readonly service: string;
  readonly mount: Mount;
  /** Its path on the host, without links. Null: a volume of the engine. */
  readonly path: string | null;
}

/** Throws an Error if there is no usable Compose file, or if others than root could change what it starts. */
export async function readSafeProject(engine: Engine, directory: string): Promise<Project> {
  const names = await readdir(directory).catch((): string[] => []);
  // Otherwise, Compose would use the file of a parent directory.
  if (!names.some(isComposeFile)) throw new Error(`${directory} has no compose.yaml and no docker-compose.yml`);
  await mustBelongToRoot(inputsIn(directory));
  const project = await readProject(engine, directory);
  const writables = await safeWritables(project, directory, inputsIn(directory));
  // Compose does not say which other files it has read, for `include`, `extends` or `env_file`. So it must get the same result with the safe ones alone.
  // Subdirectories never count as safe: a container may have written a file there that has removed its volume from this result.
  const safe: string[] = [];
  for (const path of names.map((name) => join(directory, name))) {
    const found = await lstat(path).catch(() => null);
    if (found?.isFile() && found.size <= INPUT_BYTES_MAX && belongsToRoot(found) && !writables.some((one) => one.path === path))
      safe.push(path);
  }
  const unshare = ['unshare', process.getuid?.() === 0 ? '-m' : '-rm', 'sh', '-ec', WITH_ONLY, 'sh', ...safe, '--'];
  if (JSON.stringify(await readProject(engine, directory, unshare).catch(() => null)) === JSON.stringify(project)) return project;
  throw new Error(
    `Compose reads a file through which others could become root: the files of include, extends and env_file must be directly in ${directory}, and only root may write them, no user and no container`,
  );
}

/** The project of the last usable Compose file. Null: there is none. Throws an Error like `readSafeProject`. */
export async function safeSavedProject(directory: string): Promise<Project | null> {
  const project = await savedProject(directory);
  if (project !== null) await safeWritables(project, directory, [directory, join(directory, SAVED)]);
  return project;
}

function inputsIn(directory: string): readonly string[] {
  return [directory, ...[...INPUTS, SAVED].map((name) => join(directory, name))];
}

/** Throws an Error if a user or a container can change one of `files` or a Dockerfile, or can replace a path that the engine opens. */
async function safeWritables(project: Project, directory: string, files: readonly string[]): Promise<readonly Writable[]> {
  const services = Object.values(project.services);
  const builds = services.flatMap(({ build }) => (build?.context.startsWith('/') ? [build] : []));
  const dockerfiles = builds.flatMap(({ context, dockerfile }) => (dockerfile === undefined ? [] : [resolve(context, dockerfile)]));
  const inputs = [...files, ...dockerfiles];
  const writables = await writablesOf(project);
  for (const { service, path, mount } of writables) {
    const input = inputs.find((one) => path !== null && isInside(one, path));
    if (input === undefined) continue;
    const what = input === directory ? `its Compose file in ${directory}` : input;
    throw new Error(
      `the container ${service} can change ${what}, and so could become root: add :ro to its volume ${mount.target}, or give it a subdirectory, such as ./data`,
    );
  }
  const sources = [
    ...services.flatMap(({ volumes = [] }) => volumes.map((mount) => hostPathOf(project, mount))),
    ...[project.secrets, project.configs].flatMap((all) => Object.values(all ?? {}).map(({ file }) => file)),
    ...builds.flatMap(({ context, additional_contexts: more = {} }) => [context, ...Object.values(more)]),
    ...dockerfiles,
  ].filter((path): path is string => path?.startsWith('/') === true);
  await mustBelongToRoot([...inputs, ...(await safeParents(sources, directory, writables))]);
  return writables;
}

/**
 * The engine follows links, such as one to /etc. So no source may be below a writable volume, or lead through a link in the data. Returns the
 * directories of the data that are above a source: their owner could create such a link, too.
 */
async function safeParents(sources: readonly string[], directory: string, writables: readonly Writable[]): Promise<readonly string[]> {
  const parents: string[] = [];
  // A link outside of a volume can lead into it.
  for (const source of [...sources, ...(await Promise.all(sources.map(resolved)))]) {
    for (let below = join(source, '.'); dirname(below) !== below; below = dirname(below)) {
      const above = await resolved(dirname(below));
      const outer = writables.find(({ path }) => path !== null && !SYSTEM.test(path) && isInside(above, path));
      if (outer !== undefined)
        throw new Error(
          `the container ${outer.service} can replace ${source} by a link, and so could become root: move it out of ${outer.path}, or mount all of ${outer.path} instead`,
        );
      if (!isInside(above, directory)) continue;
      if ((await lstat(below).catch(() => null))?.isSymbolicLink())
        throw new Error(
          `${below} is a link, which could lead a container to any file: delete it, or write its target into the Compose file`,
        );
      parents.push(above);
    }
  }
  return parents;
}

/** Paths that do not exist are fine. */
async function mustBelongToRoot(paths: readonly string[]): Promise<void> {
  const open: string[] = [];
  for (const path of new Set(paths)) {
    const found = await lstat(path).catch(() => null);
    if (found?.isSymbolicLink()) throw new Error(`${path} is a link, and other hosts need the file itself: replace it with a copy`);
    if (found !== null && !belongsToRoot(found)) open.push(shellWord(path));
  }
  const all = open.join(' ');
  if (all !== '')
    throw new Error(
      `users other than root can change what Compose starts, and so could become root: chown root ${all} && chmod go-w ${all}`,
    );
}

function belongsToRoot({ uid, mode }: Stats): boolean {
  return (uid === 0 || uid === process.getuid?.()) && (mode & 0o022) === 0;
}

/** One line for each place outside of the directory to which a container writes. Also for the volumes that only its image asks for. */
export async function leftBehind(engine: Engine, project: Project, directory: string): Promise<readonly string[]> {
  const lines = (await writablesOf(project)).flatMap(({ service, mount: { source, target }, path }) => {
    if (path !== null) return isInside(path, directory) || SYSTEM.test(path) ? [] : [`${service}: ${target} is in ${path}`];
    const volume = source === undefined ? 'an anonymous volume' : `the volume ${project.volumes?.[source]?.name ?? source}`;
    return [`${service}: ${target} is in ${volume}`];
  });
  for (const [service, { image, volumes = [], tmpfs = [] }] of Object.entries(project.services)) {
    const mounted = [...volumes.map(({ target }) => target), ...tmpfs.map((one) => one.split(':')[0]!)].map((path) => join(path, '.'));
    const asked = Object.keys((image === undefined ? null : await engine.image(image))?.Config?.Volumes ?? {});
    for (const path of asked) if (!mounted.includes(join(path, '.'))) lines.push(`${service}: ${path} is in an anonymous volume`);
  }
  return lines;
}

async function writablesOf(project: Project): Promise<readonly Writable[]> {
  const all = Object.entries(project.services).flatMap(([service, { volumes = [] }]) => volumes.map((mount) => ({ service, mount })));
  const writable = all.filter(({ mount }) => mount.read_only !== true && ['bind', 'volume'].includes(mount.type));
  return Promise.all(
    writable.map(async ({ service, mount }) => {
      const path = hostPathOf(project, mount);
      return { service, mount, path: path === undefined ? null : await resolved(path) };
    }),
  );
}

/** A named volume can be a directory of the host, too. */
function hostPathOf(project: Project, { type, source }: Mount): string | undefined {
  const { o = '', device } = project.volumes?.[source ?? '']?.driver_opts ?? {};
  return type === 'bind' ? source : /\br?bind\b/.test(o) ? device : undefined;
}

/** Without links. The engine creates a directory that is missing. */
function resolved(path: string): Promise<string> {
  return realpath(path).catch(() => join(path, '.'));
}

function isInside(path: string, directory: string): boolean {
  return `${path}/`.startsWith(join(directory, '/'));
}
