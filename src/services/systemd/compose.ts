// Checks a Compose file before `docker compose up` starts its containers.
//
// Docker's daemon starts the containers, so killing the Compose process doesn't kill them. If host
// A is cut off, its containers would keep running while B starts its own. With a restart policy,
// they would even come back after a reboot. So every container must have no restart policy, and be
// in the service's slice (slice.ts), the cgroup that we kill when the lease ends.
//
// We never parse or rewrite the file. `docker compose config` resolves includes, overrides and
// variables for us. Our check runs inside the service's unit, just before each start. It therefore
// sees what `up` is about to see, and has no privilege that the service lacks.
//
// The check only catches mistakes, not attacks: whoever can edit the file can use Docker to become
// root anyway.
//
// Compose calls the entries of its file *services*. We call them *containers*, because a service is
// something else in quorate.

import { hostname } from 'node:os';
import type { Refusal } from '../../base/pure/refusal.ts';
import { runProgram } from '../../base/run-program.ts';
import { EXIT, Failure } from '../../cli/failure.ts';

/**
 * Matches a shell word without command substitution. The word is expanded twice, for our check and
 * for `docker compose up`, and a substituted command could print something different each time.
 */
const SHELL_WORD = String.raw`(?:[\w@%+=:,./~$\{\}-]|'[^']*'|"[^"\x60\\(]*")+`;
const PROJECT_OPTION = `(?:-f|--file|-p|--project-name|--project-directory|--env-file|--profile)[= ]${SHELL_WORD}`;
/**
 * The arguments that may follow `up`: container names, and options that we know to be harmless. We
 * leave out `--no-recreate`, for example, which would start old, unchecked containers.
 */
const UP_ARGUMENT = [
  '--(?:build|no-build|force-recreate|remove-orphans|no-color|no-log-prefix|quiet-pull)',
  '--abort-on-container-(?:exit|failure)',
  String.raw`(?:--pull|--timeout|-t|--exit-code-from)[= ]\w[\w.-]*`,
  String.raw`\w[\w.-]*`,
].join('|');
/**
 * Matches a single `docker compose up`. For `cd /app && A=1 docker compose -f x up web`:
 *
 * - `context` is `cd /app && A=1 `.
 * - `compose` is `docker compose -f x`.
 * - `up` is `docker compose -f x up web`.
 */
const COMPOSE_UP = new RegExp(
  `^(?<context>(?:cd +${SHELL_WORD} *&& *)?(?:[A-Za-z_]\\w*=${SHELL_WORD} +)*)(?:exec +)?` +
    `(?<up>(?<compose>(?:/[\\w./-]*/)?docker(?: +|-)compose(?: +${PROJECT_OPTION})*)` +
    ` +up(?: +(?:${UP_ARGUMENT}))*)$`,
);

const HINT = 'see the section on containers: quorate help services';

/**
 * Returns a shell command that checks the Compose file of `command`, with the same directory,
 * variables and options. Returns null unless `command` is a single `docker compose up`. We can't
 * tell which file a longer script would use.
 */
export function composeCheckOf(command: string): string | null {
  const parts = COMPOSE_UP.exec(command.trim())?.groups;
  if (parts === undefined) return null;
  return `${parts.context}/usr/bin/quorate services check-compose -- ${parts.compose}`;
}

/** Puts the check in front of a single `docker compose up`. Other commands stay unchanged. */
export function withComposeCheck(command: string): string {
  const parts = COMPOSE_UP.exec(command.trim())?.groups;
  if (parts === undefined) return command;
  // A planned stop sends SIGTERM to the main process only (KillMode=mixed in drop-ins.ts). Without
  // `exec`, the shell would get that signal instead of Compose.
  return `(${composeCheckOf(command)}) || exit\n${parts.context}exec ${parts.up}`;
}

interface ComposeProject {
  readonly services?: Readonly<Record<string, Container>>;
}

interface Container {
  readonly cgroup_parent?: string;
  readonly restart?: string;
  readonly deploy?: { readonly restart_policy?: { readonly condition?: string } };
}

interface DockerInfo {
  readonly Name?: string;
  readonly CgroupDriver?: string;
  readonly SecurityOptions?: readonly string[] | null;
  readonly ServerErrors?: readonly string[];
}

/**
 * Throws a Failure unless killing `slice` would end every container that Compose could start.
 * `compose` is the command line up to the word "up".
 */
export async function checkCompose(compose: readonly string[], slice: string): Promise<void> {
  // `up` also starts a container from a disabled Compose profile if the command names that
  // container. So we check the containers of all profiles.
  const project = await runForJson<ComposeProject>([
    ...compose,
    '--profile=*',
    'config',
    '--format=json',
  ]);
  const edits = requiredEdits(project, slice);
  if (edits.length > 0) {
    const lines = [
      'these containers could run on two hosts at once. In the Compose file:',
      ...edits,
    ];
    throw new Failure(EXIT.config, lines.join('\n  '), HINT);
  }
  const docker = compose[0]!.endsWith('-compose') ? 'docker' : compose[0]!;
  const problem = daemonProblem(
    await runForJson<DockerInfo>([docker, 'info', '--format={{json .}}']),
  );
  if (problem !== null) throw new Failure(EXIT.config, problem, HINT);
}

/**
 * Lists the edits that would make the Compose file safe. We group the containers by edit, one line
 * for each edit, because `quorate status` shows only the last few lines of output.
 */
function requiredEdits({ services = {} }: ComposeProject, slice: string): string[] {
  const describeEdit = (text: string, isNeeded: (container: Container) => boolean): string[] => {
    const names = Object.keys(services).filter((name) => isNeeded(services[name]!));
    return names.length === 0 ? [] : [`${text} (in ${names.join(', ')})`];
  };
  return [
    ...describeEdit(
      `set cgroup_parent: ${slice}`,
      (container) => container.cgroup_parent !== slice,
    ),
    ...describeEdit('remove restart', ({ restart = 'no' }) => restart !== 'no'),
    ...describeEdit('remove deploy.restart_policy', ({ deploy }) => {
      const policy = deploy?.restart_policy;
      return policy !== undefined && policy.condition !== 'none';
    }),
  ];
}

/**
 * Returns why this Docker daemon is unsafe, or null. `cgroup_parent` only refers to our slice if
 * the daemon asks this host's systemd to create the containers' cgroups.
 */
function daemonProblem({ Name, CgroupDriver, SecurityOptions, ServerErrors }: DockerInfo): Refusal {
  if (ServerErrors?.[0] !== undefined) return `Docker doesn't answer: ${ServerErrors[0]}`;
  const risk = 'so its containers would outlive the lease';
  if (Name !== hostname()) {
    return `Docker runs on another host (${Name}), ${risk}: unset DOCKER_HOST and use the default context`;
  }
  if (SecurityOptions?.includes('name=rootless')) {
    return `Docker is rootless, ${risk}: use the system's daemon`;
  }
  if (CgroupDriver === 'systemd') return null;
  return `Docker uses the cgroup driver ${CgroupDriver}, ${risk}: set native.cgroupdriver=systemd in /etc/docker/daemon.json`;
}

async function runForJson<T>(command: readonly string[]): Promise<T> {
  const failure = (reason: string): Failure =>
    new Failure(
      EXIT.config,
      `cannot check the containers, because '${command.join(' ')}' failed:\n${reason}`,
      HINT,
    );
  const { problem, output } = await runProgram(command[0]!, command.slice(1), {
    timeoutMs: 60_000,
  });
  if (problem !== null) throw failure(problem);
  try {
    return JSON.parse(output) as T;
  } catch {
    throw failure("it didn't print JSON. quorate needs Docker Compose 2 or later");
  }
}
