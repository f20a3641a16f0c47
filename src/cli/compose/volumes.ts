// What the containers of a Compose file can write: their own Compose file, which is refused, and data that does not follow the service.
//
// Root starts what the file says, and the file can ask for all rights. So a user or a container that can change it can become root. quorate only starts
// containers that cannot, so the next start can trust the file, too.

import { lstat, readdir, realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { shellWord } from '../../base/shell-word.ts';
import type { Engine } from './engine.ts';
import { INPUTS, isComposeFile, type Mount, type Project, readProject, SAVED, savedProject } from './project.ts';

/** Runs the command after `--` with the paths before it hidden. */
const HIDE =
  'until [ "$1" = -- ]; do if [ -d "$1" ]; then mount -t tmpfs none "$1"; elif [ -f "$1" ]; then mount --bind /dev/null "$1"; fi; shift; done; shift; exec "$@"';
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
  const inputs = await safeInputs(
    directory,
    [...INPUTS, SAVED].filter((name) => names.includes(name)),
  );
  const project = await readProject(engine, directory);
  const binds = await safeBinds(project, directory, inputs);
  // Compose does not say which other files it has read, for `include`, `extends` or `env_file`. But the result shows whether it needs hidden ones.
  const hidden: string[] = [];
  for (const path of binds) if (!SYSTEM.test(path) && (await lstat(path).catch(() => null)) !== null) hidden.push(path);
  if (hidden.length === 0) return project;
  const without = await readProject(engine, directory, ['unshare', '--mount', 'sh', '-ec', HIDE, 'sh', ...hidden, '--']).catch(() => null);
  if (JSON.stringify(without) === JSON.stringify(project)) return project;
  throw new Error(
    `Compose reads a file in ${hidden.join(' or ')}, which a container can change, and so could become root: move the files of include, extends and env_file to ${directory}`,
  );
}

/** The project of the last usable Compose file. Null: there is none. Throws an Error like `readSafeProject`. */
export async function safeSavedProject(directory: string): Promise<Project | null> {
  const project = await savedProject(directory);
  if (project !== null) await safeBinds(project, directory, await safeInputs(directory, [SAVED]));
  return project;
}

/** Returns the paths of the directory and of these files, which only root can change. */
async function safeInputs(directory: string, names: readonly string[]): Promise<readonly string[]> {
  const paths = [directory, ...names.map((name) => join(directory, name))];
  const open: string[] = [];
  for (const path of paths) {
    const found = await lstat(path);
    if (found.isSymbolicLink()) throw new Error(`${path} is a link, and other hosts need the file itself: replace it with a copy`);
    if ((found.uid !== 0 && found.uid !== process.getuid?.()) || (found.mode & 0o022) !== 0) open.push(shellWord(path));
  }
  if (open.length === 0) return paths;
  const all = open.join(' ');
  throw new Error(`other users than root can change its Compose file, and so could become root: chown root ${all} && chmod go-w ${all}`);
}

/** Returns the paths of this host to which the containers can write. None of them contains one of `inputs`. */
async function safeBinds(project: Project, directory: string, inputs: readonly string[]): Promise<readonly string[]> {
  const writables = await writablesOf(project);
  const binds = writables.flatMap(({ service, path, mount }) => {
    if (path === null) return [];
    const input = inputs.find((one) => isInside(one, path));
    if (input === undefined) return [path];
    const what = input === directory ? `its Compose file in ${directory}` : input;
    throw new Error(
      `the container ${service} can change ${what}, and so could become root: add :ro to its volume ${mount.target}, or give it a subdirectory, such as ./data`,
    );
  });
  await refuseNested(project, writables);
  return binds;
}

/** A container can replace a path in its volume by a link, such as one to /etc. The engine follows it if it mounts this path at the next start. */
async function refuseNested(project: Project, writables: readonly Writable[]): Promise<void> {
  const mounts = Object.values(project.services).flatMap(({ volumes = [] }) => volumes.map((mount) => hostPathOf(project, mount)));
  const files = [project.secrets, project.configs].flatMap((all) => Object.values(all ?? {}).map(({ file }) => file));
  const sources = [...mounts, ...files].filter((path) => path !== undefined);
  // A link outside of a volume can lead into it.
  for (const source of [...sources, ...(await Promise.all(sources.map(resolved)))]) {
    for (let below = join(source, '.'); dirname(below) !== below; below = dirname(below)) {
      const above = await resolved(dirname(below));
      const outer = writables.find(({ path }) => path !== null && !SYSTEM.test(path) && isInside(above, path));
      if (outer !== undefined)
        throw new Error(
          `the container ${outer.service} can replace ${source} by a link, and so could become root: move it out of ${outer.path}, or mount all of ${outer.path} instead`,
        );
    }
  }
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
