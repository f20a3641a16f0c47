// Refuses containers that quorate could not kill. Docker starts containers in cgroups of its own, so they survive the end of the lease, and
// would run on two hosts at once. With the right options, they are in the slice of the service. Commands are checked when their file is read. A
// script that starts containers is not noticed.

import { execFile } from 'node:child_process';
import { basename } from 'node:path';

interface Place {
  readonly directory: string;
  /** The user of the command. Empty: root. */
  readonly user: string;
}

export interface Command extends Place {
  readonly words: readonly string[];
}

/** In the environment of each service. */
export const SLICE_VARIABLE = 'QUORATE_SLICE';

const ENGINE = /^(docker|docker-compose|podman|podman-compose|nerdctl)$/;
const TIMEOUT_MS = 10_000;

/** The commands in a text for a shell. Quotes and variables do not matter for this purpose. */
export function commandsOf(text: string, { directory = '/', user = '' }: Partial<Place> = {}): Command[] {
  let current = directory;
  return text.split(/[;&|()\n]+/).map((part) => {
    const words = part.replaceAll(/["']/g, '').split(/\s+/).filter(Boolean);
    if (words[0] === 'cd' && words[1] !== undefined) current = words[1];
    return { words, directory: current, user };
  });
}

/** Returns why quorate could not kill a container of these commands, with what to change, or null. */
export async function containerProblem(commands: readonly Command[], slice: string): Promise<string | null> {
  for (const command of commands) {
    const problem = await problemOf(command, slice);
    if (problem !== null) return problem;
  }
  return null;
}

async function problemOf({ words, ...place }: Command, slice: string): Promise<string | null> {
  const at = words.findIndex((word) => ENGINE.test(basename(word)));
  if (at < 0) return null;
  const engine = basename(words[at]!);
  const rest = words.slice(at + 1).filter((word, i) => i > 0 || word !== 'container');
  const actionAt = rest.findIndex((word) => /^(run|create|start|restart|compose|up|play|kube)$/.test(word));
  if (actionAt < 0) return null;
  const [before, action, options] = [[...words.slice(0, at), ...rest.slice(0, actionAt)], rest[actionAt]!, rest.slice(actionAt + 1)];
  const title = `'${engine} ${action}'`;
  if (before.some((word) => /^(-H|-c|-r|--host|--context|--remote|--url|--connection|DOCKER_HOST|CONTAINER_HOST)(=|$)/.test(word)))
    return `${title} starts a container through another host, and quorate could not stop it in time`;
  // In the units of Podman Quadlet, systemd watches conmon, which runs as long as the container.
  const isWatched = engine === 'podman' && optionOf(options, '--sdnotify') === 'conmon';
  if (!isWatched && options.some((word) => word === '--detach' || /^-[itP]*d[itP]*$/.test(word)))
    return `${title} must stay in the foreground: remove -d`;
  if (engine === 'podman-compose' || action === 'play' || action === 'kube')
    return `${title} starts containers outside of the cgroup of the service: use 'podman run --cgroups=split' instead`;
  if (engine === 'docker-compose' || action === 'compose') return composeProblem(engine, rest, place, slice);
  if (action === 'start' || action === 'restart') return `${title} cannot be stopped in time: use '${engine} run'`;
  if (/^(?!no$)./.test(optionOf(options, '--restart') ?? 'no'))
    return `${title} must not restart the container by itself: remove --restart`;
  if (engine === 'podman' && optionOf(options, '--cgroups') === 'split') return null;
  if ([slice, `$${SLICE_VARIABLE}`, `\${${SLICE_VARIABLE}}`].includes(optionOf(options, '--cgroup-parent') ?? '')) return null;
  const option = engine === 'podman' ? '--cgroups=split' : `--cgroup-parent=$${SLICE_VARIABLE}`;
  return `${title} starts a container that quorate could not stop in time, so it could run twice. Add this option: ${option}`;
}

/** `--name=VALUE` or `--name VALUE`. */
function optionOf(options: readonly string[], name: string): string | undefined {
  const at = options.findIndex((word) => word === name || word.startsWith(`${name}=`));
  return options[at] === name ? options[at + 1] : options[at]?.slice(name.length + 1);
}

interface ComposeJson {
  readonly services?: Readonly<Record<string, { readonly cgroup_parent?: string; readonly restart?: string }>>;
}

/**
 * Compose reads its file itself, because the file can include others. It also runs programs that the file names. So it runs as the user of the
 * service, who may be able to write the file.
 */
async function composeProblem(engine: string, words: readonly string[], { directory, user }: Place, slice: string): Promise<string | null> {
  const actionAt = words.findIndex((word) => /^(up|run|create|start|restart)$/.test(word));
  if (actionAt < 0) return null;
  const asUser = user === '' ? [] : ['runuser', '-u', user, '--'];
  const [program = '', ...args] = [...asUser, engine, ...words.slice(0, actionAt), 'config', '--format', 'json'];
  const found = await new Promise<ComposeJson | null>((resolve) => {
    const options = { cwd: directory, env: { ...process.env, [SLICE_VARIABLE]: slice }, timeout: TIMEOUT_MS };
    execFile(program, args, options, (error, stdout) => {
      if (error !== null) return resolve(null);
      try {
        resolve(JSON.parse(stdout));
      } catch {
        resolve(null);
      }
    });
  });
  // All users of all hosts see this text, and the arguments and the output can contain passwords.
  if (found === null) return `cannot check its containers: '${engine} compose config' fails in ${directory}`;
  const services = Object.entries(found.services ?? {});
  const outside = services.find(([, { cgroup_parent }]) => cgroup_parent !== slice);
  if (outside !== undefined)
    return `quorate could not stop the container '${outside[0]}' in time, so it could run twice. Add this line to it in the file of Compose: cgroup_parent: \${${SLICE_VARIABLE}}`;
  const restarts = services.find(([, { restart = 'no' }]) => restart !== 'no');
  return restarts === undefined
    ? null
    : `the container '${restarts[0]}' must not restart by itself: remove 'restart' from the file of Compose`;
}
