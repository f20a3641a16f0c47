// Refuses commands that start a container which quorate could not kill.
//
// By default, Docker starts containers in cgroups of its own, so they would survive the end of the
// lease and run on two hosts at once. We therefore require options that put the containers in the
// service's slice (slice.ts), the cgroup that we kill. With Compose, these options are in the
// Compose file, which compose.ts checks.
//
// We only see the text of the command, so we miss containers that a script starts.

import { basename } from 'node:path';
import type { Refusal } from '../../base/pure/refusal.ts';
import { composeCheckOf } from './compose.ts';

/** The environment variable that tells a service which slice to put its containers in. */
export const SLICE_VARIABLE = 'QUORATE_SLICE';

const ENGINE = /^(docker|docker-compose|podman|podman-compose|nerdctl)$/;
const START_ACTION = /^(run|create|start|restart|compose|up|play|kube)$/;
const REMOTE_OPTION =
  /^(-H|-c|-r|--host|--context|--remote|--url|--connection|DOCKER_HOST|CONTAINER_HOST)(=|$)/;

/**
 * Validates the `run` command of a service file. Unlike `validateContainers`, it accepts a single
 * `docker compose up`, whose Compose file is checked later.
 */
export function validateRun(command: string, slice: string): Refusal {
  return composeCheckOf(command) === null ? validateContainers(command, slice) : null;
}

/** Returns a message if this shell text starts a container that we couldn't kill, or else null. */
export function validateContainers(text: string, slice: string): Refusal {
  const joined = text.replaceAll('\\\n', ' ');
  // We check each `$(…)` as a separate command. In the surrounding command we replace it with a
  // placeholder, so that its parentheses don't split that command.
  const outer = joined.replaceAll(/\$\([^()]*\)/g, '_');
  const inner = joined.match(/\$\([^()]*\)/g) ?? [];
  // A rough split into words is enough: we drop quotes, and don't expand variables.
  const commands = [outer, ...inner]
    .join('\n')
    .split(/[;&|()\n]+/)
    .map((part) => part.replaceAll(/["']/g, '').split(/\s+/).filter(Boolean));
  return (
    commands.map((words) => validateEngineCall(words, slice)).find((problem) => problem !== null) ??
    null
  );
}

/** Like `validateContainers`, for the words of a single command. */
function validateEngineCall(words: readonly string[], slice: string): Refusal {
  const engineIndex = words.findIndex((word) => ENGINE.test(basename(word)));
  if (engineIndex < 0) return null;
  const engine = basename(words[engineIndex]!);
  // `docker container run` is the same as `docker run`.
  const engineArgs = words
    .slice(engineIndex + 1)
    .filter((word, i) => i > 0 || word !== 'container');
  if (engine.endsWith('-compose')) return validateCompose(engine, engineArgs);

  const actionIndex = engineArgs.findIndex((word) => START_ACTION.test(word));
  if (actionIndex < 0) return null;
  const wordsBeforeAction = [...words.slice(0, engineIndex), ...engineArgs.slice(0, actionIndex)];
  const action = engineArgs[actionIndex]!;
  const options = engineArgs.slice(actionIndex + 1);

  const quotedCommand = `'${engine} ${action}'`;
  if (action === 'compose') return validateCompose(`${engine} compose`, options);
  if (wordsBeforeAction.some((word) => REMOTE_OPTION.test(word))) {
    return `${quotedCommand} starts a container through another host, and quorate could not stop it in time`;
  }
  // We refuse `--detach`, except in the units that Podman's Quadlet generates. There, systemd
  // watches Podman's monitor process, conmon, which lives as long as the container.
  const isWatchedBySystemd = engine === 'podman' && optionValue(options, '--sdnotify') === 'conmon';
  if (
    !isWatchedBySystemd &&
    options.some((word) => word === '--detach' || /^-[itP]*d[itP]*$/.test(word))
  ) {
    return `${quotedCommand} must stay in the foreground: remove -d`;
  }
  if (action === 'play' || action === 'kube') {
    return `${quotedCommand} starts containers outside of the cgroup of the service: use 'podman run --cgroups=split' instead`;
  }
  if (action === 'start' || action === 'restart') {
    return `${quotedCommand} cannot be stopped in time: use '${engine} run'`;
  }
  // The pattern matches any restart policy other than `no`.
  if (/^(?!no$)./.test(optionValue(options, '--restart') ?? 'no')) {
    return `${quotedCommand} must not restart the container by itself: remove --restart`;
  }

  if (engine === 'podman' && optionValue(options, '--cgroups') === 'split') return null;
  const sliceSpellings = [slice, `$${SLICE_VARIABLE}`, `\${${SLICE_VARIABLE}}`];
  if (sliceSpellings.includes(optionValue(options, '--cgroup-parent') ?? '')) return null;
  const option = engine === 'podman' ? '--cgroups=split' : `--cgroup-parent=$${SLICE_VARIABLE}`;
  return `${quotedCommand} starts a container that quorate could not stop in time, so it could run twice. Add this option: ${option}`;
}

/**
 * Refuses a Compose command that starts containers. A `run` command that is a single `docker
 * compose up` never gets here (see `validateRun`).
 */
function validateCompose(program: string, words: readonly string[]): Refusal {
  if (!words.some((word) => /^(up|run|create|start|restart|scale|watch)$/.test(word))) return null;
  const detach = words.find((word) => /^(-d|--detach|--wait)$/.test(word));
  if (detach !== undefined) return `'${program}' must stay in the foreground: remove ${detach}`;
  return `cannot check which containers this '${program}' starts. Use a single command: run = "docker compose -f FILE up". For the options it may have: quorate help services`;
}

/** Returns the value of an option that is written as `--name=VALUE` or `--name VALUE`. */
function optionValue(options: readonly string[], name: string): string | undefined {
  const index = options.findIndex((word) => word === name || word.startsWith(`${name}=`));
  return options[index] === name ? options[index + 1] : options[index]?.slice(name.length + 1);
}
