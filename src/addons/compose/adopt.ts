// `services add --compose /srv/kuma`: checks the Compose file, and takes over from the containers that run now.

import type { Container, Engine } from './engine.ts';
import { ownContainers, type Project, pullImages } from './project.ts';
import { leftBehind, readSafeProject } from './volumes.ts';

export interface AdoptedProject {
  readonly project: Project;
  /** Whether one of its containers runs now. */
  readonly isRunning: boolean;
  /** The data that would not follow the service, with what to do. Empty: there is none. */
  readonly warning: string;
  /** Stops the containers while `work` copies their data. Then it removes them, or `restart: always` would start them at the next boot. */
  replace(work: () => Promise<void>): Promise<void>;
}

/** Changes nothing, except that it pulls missing images. Throws an Error if the file cannot be a service. */
export async function planAdoption(engine: Engine, directory: string, say: (line: string) => void): Promise<AdoptedProject> {
  const project = await readSafeProject(engine, directory);
  const containers = await ownContainers(engine, project, directory);
  await pullImages(engine, project, (image) => {
    say(`pulling ${image}`);
    return true;
  });
  const running = containers.filter(({ hasEnded }) => !hasEnded);
  const forAll = (all: readonly Container[], action: 'stop' | 'start' | 'remove') => Promise.all(all.map((one) => engine[action](one)));
  return {
    project,
    isRunning: running.length > 0,
    warning: warningOf(await leftBehind(engine, project, directory), engine, directory),
    replace: async (work) => {
      try {
        await forAll(running, 'stop');
        await work();
      } catch (error) {
        await forAll(running, 'start');
        throw error;
      }
      await forAll(containers, 'remove');
    },
  };
}

function warningOf(places: readonly string[], { name }: Engine, directory: string): string {
  if (places.length === 0) return '';
  return `only ${directory} follows the service. This data stays behind, so each host has its own:
${places.map((place) => `  ${place}\n`).join('')}  → that is fine for caches and network shares. Copy all other data into the directory first:
      cd ${directory} && ${name} compose stop && ${name} compose cp --archive CONTAINER:PATH ./NAME
    and write ./NAME:PATH under 'volumes' in the Compose file`;
}
