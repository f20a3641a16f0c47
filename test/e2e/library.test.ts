// The npm package in a program: installed and in its own process.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Running } from '../support/agents.ts';
import { readPage } from '../support/markdown.ts';
import { temporaryDir } from '../support/temporary.ts';
import { until } from '../support/until.ts';

const root = join(import.meta.dirname, '..', '..');
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { readonly version: string };
const manual = readPage(readFileSync(join(root, 'src/manual/library.md'), 'utf8'));
const examples = manual.blocks.filter(({ language }) => language === 'js').map(({ text }) => text);
const [jobs, tasks, worker, main, workerTest, jobsTest, ...others] = examples;

/** Installs the package into an empty folder, as after `npm publish`. */
function installed(): { readonly project: string; readonly said: string } {
  const project = temporaryDir();
  writeFileSync(join(project, 'package.json'), '{"type":"module"}');
  const npm = (args: readonly string[], cwd: string): string => {
    const { status, stdout, stderr } = spawnSync('npm', args, { cwd, encoding: 'utf8' });
    expect(status, stderr).toBe(0);
    return stdout + stderr;
  };
  npm(['pack', '--ignore-scripts', `--pack-destination=${project}`], root);
  const said = npm(['install', '--prefer-offline', '--no-audit', '--no-fund', `./quorate-${version}.tgz`], project);
  return { project, said };
}

/** Installs the package like `npm install PATH`. */
function projectWithLink(): string {
  const project = temporaryDir();
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules', 'quorate'));
  return project;
}

function write(project: string, files: Readonly<Record<string, string>>): void {
  writeFileSync(join(project, 'package.json'), '{"type":"module"}');
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(project, name)), { recursive: true });
    writeFileSync(join(project, name), text);
  }
}

/** Starts an agent, which programs in this project find in the usual way. */
async function startAgent(project: string): Promise<NodeJS.ProcessEnv> {
  const env = { ...process.env, QUORATE_SOCKET: join(project, 'q.sock') };
  const agent = new Running(['agent', '--dev', '--name', 'n1'], env);
  onTestFinished(async () => void (await agent.signal('SIGTERM')));
  await until(() => agent.stderr.includes('is running on'), 'the agent runs', 60_000);
  return env;
}

function ran(
  project: string,
  program: string,
  env = process.env,
): { readonly status: number | null; readonly stdout: string; readonly stderr: string } {
  const file = join(project, 'program.mjs');
  writeFileSync(file, program);
  const { status, stdout, stderr } = spawnSync(process.execPath, [file], { cwd: project, env, encoding: 'utf8', timeout: 30_000 });
  return { status, stdout, stderr };
}

/** The output of the compiler for a program. */
function checked(project: string, program: string, more: readonly string[] = ['--skipLibCheck']): string {
  writeFileSync(join(project, 'program.mts'), program);
  const types = ['--typeRoots', join(root, 'node_modules', '@types'), '--types', 'node'];
  const flags = ['--ignoreConfig', '--noEmit', '--strict', '--module', 'nodenext', '--target', 'es2023', ...types, ...more];
  const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc');
  return spawnSync(process.execPath, [tsc, ...flags, 'program.mts'], { cwd: project, encoding: 'utf8' }).stdout;
}

describe('the library', () => {
  test('installs without warnings and other packages, for import and require', () => {
    const { project, said } = installed();
    expect(said).toMatch(/^\s*added 1 package in \S+\s*$/);
    const lock = JSON.parse(readFileSync(join(project, 'package-lock.json'), 'utf8'));
    expect(Object.values(lock.packages as Record<string, object>).filter((one) => 'hasInstallScript' in one)).toEqual([]);
    expect(execFileSync(join(project, 'node_modules/.bin/quorate'), ['--version'], { encoding: 'utf8' })).toBe(`${version}\n`);
    const program = `
      import { createRequire } from 'node:module';
      import { connect, LockError } from 'quorate';
      import { testCluster } from 'quorate/testing';
      const required = createRequire(import.meta.url)('quorate');
      const reason = await testCluster().locks.request('leader', () => {}).catch((error) => error);
      console.log(required.connect === connect, reason instanceof LockError, new TypeError() instanceof LockError);
    `;
    expect(ran(project, program)).toEqual({ status: 0, stdout: 'true true false\n', stderr: '' });
    const program2019 = "import { connect } from 'quorate';\nconnect().close();\n";
    expect(checked(project, program2019, ['--skipLibCheck', 'false', '--target', 'es2019'])).toBe('');
  });

  test('runs the worker of the manual, and the unit tests', async () => {
    const project = projectWithLink();
    write(project, {
      'worker.js': worker!,
      'main.js': main!,
      'worker.test.js': workerTest!,
      'node_modules/pg/package.json': '{"type":"module","exports":"./index.js"}',
      'node_modules/pg/index.js': `
        const jobs = [{ id: 1, input: 'a' }, { id: 2, input: 'b' }];
        class Pool {
          async query(text, [token, lock, result, id] = []) {
            if (text.startsWith('SELECT')) return { rows: jobs.slice(0, 1) };
            console.log(token > 0, lock, result, id);
            jobs.shift();
            if (jobs.length === 0) process.kill(process.pid, 'SIGTERM');
            return { rowCount: 1 };
          }
          async end() { console.log('ended'); }
        }
        export default { Pool };`,
    });
    expect(ran(project, "await import('./main.js');", await startAgent(project))).toEqual({
      status: 0,
      stdout: 'true jobs A 1\ntrue jobs B 2\nended\n',
      stderr: '',
    });
    write(project, { 'jobs.test.js': jobsTest! });
    const tests = ['--test', 'worker.test.js', 'jobs.test.js'];
    const { status, stdout } = spawnSync(process.execPath, tests, { cwd: project, encoding: 'utf8' });
    expect(status, stdout).toBe(0);
  });

  test.each([
    ['schedule', jobs!.replace("'30 3 * * *'", '1000')],
    ['node-cron', tasks!.replace('30 3 * * *', '* * * * * *')],
  ])('runs the job of the manual with %s', async (_, text) => {
    const project = projectWithLink();
    symlinkSync(join(root, 'node_modules/node-cron'), join(project, 'node_modules/node-cron'));
    write(project, { 'jobs.js': text, 'clean-up.js': "export const cleanUp = () => { console.log('cleaned'); process.exit(); };" });
    expect(ran(project, "await import('./jobs.js');", await startAgent(project))).toEqual({ status: 0, stdout: 'cleaned\n', stderr: '' });
    expect(others).toEqual([]);
  });

  test('runs the example that replaces redlock', async () => {
    const page = readPage(readFileSync(join(root, 'src/manual/replace-redlock.md'), 'utf8'));
    const project = projectWithLink();
    const after = page.blocks.find(({ text }) => text.startsWith('// after.js'))!.text;
    write(project, { 'after.js': after, 'invoices.js': "export const sendInvoices = (signal) => console.log('sent', signal.aborted);" });
    expect(ran(project, "await import('./after.js');", await startAgent(project))).toEqual({
      status: 0,
      stdout: 'sent false\n',
      stderr: '',
    });
  });

  test('runs the example of the README', async () => {
    const example = readPage(readFileSync(join(root, 'README.md'), 'utf8')).blocks.find(({ language }) => language === 'js')!.text;
    const project = projectWithLink();
    const stopping = `${example}\nprocess.exit();`;
    expect(ran(project, stopping, await startAgent(project))).toMatchObject({
      status: 0,
      stderr: '',
      stdout: expect.stringMatching(/^quorate /),
    });
  });

  test('has types', () => {
    const project = projectWithLink();
    const program = `
      import { connect, type MemberJson } from 'quorate';
      const real = connect();
      export const members: readonly MemberJson[] = (await real.members()).members;
      for await (const event of real.changes({ types: ['member-failed'] })) {
        if (event.type === 'member-failed') console.log(event.member.length, event.address.length);
        // @ts-expect-error
        console.log(event.lock);
      }
      import type { Cluster } from 'quorate';
      import { testCluster } from 'quorate/testing';
      export const cluster: Cluster = testCluster();
      await cluster.locks.request('a', ({ token }) => token);
      await cluster.locks.request('a', { signal: undefined, ifAvailable: false }, ({ token }) => token);
      await using lock = await cluster.locks.acquire('a');
      export const token: number = lock.token;
      // @ts-expect-error
      await cluster.locks.request('a', { ifAvailable: true }, ({ token }) => token);
      // @ts-expect-error
      (await cluster.locks.acquire('a', { tick: new Date() })).token;
    `;
    expect(checked(project, program, ['--skipLibCheck', '--exactOptionalPropertyTypes', '--lib', 'es2023,esnext.disposable'])).toBe('');
  });
});
