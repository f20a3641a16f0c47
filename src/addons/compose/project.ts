// The Compose file of a service, as `docker compose config` prints it: with all variables, included files and overrides. quorate never changes the
// file itself. It saves the last usable result in the data, so that other hosts know the images, and an error in the file does not prevent a take-over.

import { open, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ComposeFailed, type Container, type Engine } from './engine.ts';

/** The saved project, in the directory of the Compose file. */
export const SAVED = '.quorate-compose.json';
const FILES = ['compose', 'docker-compose'].flatMap((name) => [`${name}.yaml`, `${name}.yml`]);
/** Compose reads these if they exist. */
export const INPUTS = [...FILES, ...FILES.map((name) => name.replace('.', '.override.')), '.env'];

export interface Mount {
  readonly type: string;
  /** A path, or the name of a volume. Missing for an anonymous volume. */
  readonly source?: string;
  readonly target: string;
  readonly read_only?: boolean;
}

export interface ProjectService {
  readonly image?: string;
  readonly platform?: string;
  readonly build?: {
    readonly context: string;
    readonly dockerfile?: string;
    readonly additional_contexts?: Readonly<Record<string, string>>;
  };
  readonly profiles?: readonly string[];
  readonly restart?: string;
  readonly cgroup_parent?: string;
  readonly deploy?: { readonly restart_policy?: { readonly condition?: string } };
  readonly volumes?: readonly Mount[];
  readonly tmpfs?: readonly string[];
}

export interface Project {
  readonly name: string;
  readonly services: Readonly<Record<string, ProjectService>>;
  readonly volumes?: Readonly<Record<string, { readonly name?: string; readonly driver_opts?: Readonly<Record<string, string>> }>>;
  readonly secrets?: Readonly<Record<string, { readonly file?: string }>>;
  readonly configs?: Project['secrets'];
}

/** `prefix`: a command that runs Compose. */
export async function readProject(engine: Engine, directory: string, prefix: readonly string[] = []): Promise<Project> {
  try {
    return JSON.parse(await engine.compose(['config', '--format', 'json'], { directory, prefix })) as Project;
  } catch (error) {
    const output = error instanceof ComposeFailed ? error.output : (error as Error).message;
    throw new ComposeFailed(`Compose cannot read its file in ${directory}`, output);
  }
}

export function isComposeFile(name: string): boolean {
  return FILES.includes(name);
}

/** The project as quorate starts it: all containers are in this slice, and the engine never starts one by itself, also not at boot. */
export function confined(project: Project, slice: string): Project {
  const services = Object.entries(project.services).map(([name, { profiles: _profiles, deploy, ...service }]) => {
    // It would replace `restart`.
    const { restart_policy: _policy, ...rest } = deploy ?? {};
    return [name, { ...service, ...(deploy && { deploy: rest }), restart: 'no', cgroup_parent: slice }];
  });
  return { ...project, services: Object.fromEntries(services) };
}

/** Whether the file asks for a new start of this container also after an end without an error. */
export function runsForever({ restart = 'no', deploy }: ProjectService): boolean {
  const policy = deploy?.restart_policy;
  return ['always', 'unless-stopped', 'any'].includes(policy === undefined ? restart : (policy.condition ?? 'any'));
}

/** Runs Compose with this project instead of the files in the directory. */
export function composeWith(engine: Engine, project: Project, args: readonly string[], directory: string, signal?: AbortSignal) {
  const options = ['--project-name', project.name, '--project-directory', directory, '--env-file', '/dev/null', '--file', '-'];
  return engine.compose([...options, ...args], { directory, input: JSON.stringify(project), ...(signal && { signal }) });
}

/** Throws an Error if another directory has a project with this name: Compose would replace its containers. */
export async function ownContainers(engine: Engine, { name }: Project, directory: string): Promise<readonly Container[]> {
  const containers = await engine.containersOf(name);
  const foreign = containers.find((container) => container.directory !== directory);
  if (foreign === undefined) return containers;
  throw new Error(
    `the project ${name} has containers from ${foreign.directory}: remove them (${engine.name} compose --project-name ${name} down), or set another 'name' in the Compose file`,
  );
}

/** Pulls the images that this host does not have, unless Compose builds them. Throws an Error that names the first one that fails. */
export async function pullImages(
  engine: Engine,
  project: Project,
  mayPull: (image: string) => boolean,
  signal?: AbortSignal,
): Promise<void> {
  for (const { image, platform, build } of Object.values(project.services)) {
    if (image === undefined || build !== undefined || (await engine.image(image)) !== null) continue;
    const missing = new Error(`the image ${image} is missing, and cannot be pulled: ${engine.name} pull ${image}`);
    if (!mayPull(image)) throw missing;
    const one = { name: project.name, services: { one: { image, ...(platform && { platform }) } } };
    await composeWith(engine, one, ['pull', '--quiet'], '/', signal).catch(() => {
      throw missing;
    });
  }
}

/** Null: there is none. */
export async function savedProject(directory: string): Promise<Project | null> {
  try {
    return JSON.parse(await readFile(join(directory, SAVED), 'utf8')) as Project;
  } catch {
    return null;
  }
}

/** Only root can read the result, because it contains the passwords of `.env`. */
export async function saveProject(directory: string, project: Project): Promise<void> {
  if (JSON.stringify(await savedProject(directory)) === JSON.stringify(project)) return;
  const path = join(directory, SAVED);
  await rm(`${path}.new`, { force: true });
  const file = await open(`${path}.new`, 'wx', 0o600);
  await file.writeFile(JSON.stringify(project)).finally(() => file.close());
  await rename(`${path}.new`, path);
}
