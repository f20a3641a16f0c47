// An application's directory, with the built package installed and a real agent beside it.

import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { type AgentProcess, QuorateProcess } from '../support/agents/fleet.ts';
import { newLab } from '../support/agents/lab.ts';
import { root } from '../support/root.ts';
import { temporaryDir } from '../support/temporary.ts';
import { until } from '../support/until.ts';

const HOUR_MS = 3_600_000;
const PREAMBLE = `
  const { setTimeout: sleep } = await import('node:timers/promises');
  const cluster = (await import('quorate')).connect();`;

export class Application {
  readonly directory = temporaryDir();
  readonly #env = {
    QUORATE_SOCKET: join(this.directory, 'q.sock'),
    NODE_OPTIONS: `--require="${join(root, 'test/support/children/clock.cjs')}"`,
    CLOCK_FILE: join(this.directory, 'clock'),
    TZ: 'UTC',
  };
  #programCount = 0;

  /** Installs these packages from the registry, along with quorate. */
  static async create(...packages: readonly string[]): Promise<Application> {
    const app = new Application();
    app.write('package.json', '{}');
    if (packages.length > 0) {
      const flags = ['--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts'];
      await promisify(execFile)('npm', ['install', ...flags, ...packages], { cwd: app.directory });
    }
    mkdirSync(join(app.directory, 'node_modules'), { recursive: true });
    symlinkSync(root, join(app.directory, 'node_modules/quorate'));
    return app;
  }

  async startAgent(): Promise<AgentProcess> {
    const agent = await newLab({ env: this.#env }).start({ socketPath: this.#env.QUORATE_SOCKET });
    await agent.untilState('quorate');
    return agent;
  }

  /** `code` can use `cluster` and `sleep`. `setup` runs before quorate is imported. */
  startProgram(code: string, setup = ''): QuorateProcess {
    const build = this.write(`program-${this.#programCount++}.mjs`, setup + PREAMBLE + code);
    const program = new QuorateProcess([], { build, env: this.#env });
    onTestFinished(async () => {
      await program.signalAndWait('SIGKILL');
    });
    return program;
  }

  /** Sets the wall clock of the agent and the programs. */
  setClock(time: string): void {
    // Replace the file atomically. Otherwise a reader could find it empty, and use the real time.
    const hours = (Date.parse(time) - Date.now()) / HOUR_MS;
    renameSync(this.write('clock.new', String(hours)), this.#env.CLOCK_FILE);
  }

  /** Returns the file's path. */
  write(name: string, text: string): string {
    const path = join(this.directory, name);
    writeFileSync(path, text);
    return path;
  }

  read(name: string): string {
    return readFileSync(join(this.directory, name), 'utf8');
  }
}

export function untilPrinted(program: QuorateProcess, text: string): Promise<void> {
  return until(
    () => program.stdout.includes(text),
    () => `the program prints "${text}". It has printed:\n${program.stdout}${program.stderr}`,
  );
}
