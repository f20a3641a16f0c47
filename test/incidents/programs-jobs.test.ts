// Scheduled jobs through deploys, edited schedules and downtime.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { QuorateProcess } from '../support/agents/fleet.ts';
import { Application, untilPrinted } from './application.ts';
import { incident } from './incident.ts';

/** Long enough for a program to start a run that it considers missed. */
const CATCH_UP_MS = 6000;

const SHORT_JOB = `
  cluster.schedule('mail', 5000, async ({ signal }) => {
    console.log('started');
    console.log(await sleep(2000, 'job finished', { signal }).catch(() => 'job aborted'));
  }, { graceMs: 60_000 });`;

incident(
  {
    situation: 'A deploy calls `close()` during a short job',
    sources: ['agenda/agenda#1405'],
    survives: 'The job finishes.',
  },
  async () => {
    const app = await Application.create();
    await app.startAgent();
    const program = app.startProgram(`${SHORT_JOB} process.on('SIGTERM', () => cluster.close());`);
    await untilPrinted(program, 'started');

    expect((await program.signalAndWait('SIGTERM')).stdout).toBe('started\njob finished\n');
  },
);

incident(
  {
    situation: 'The agent is stopped during a short job',
    sources: ['dkron-io/dkron#690'],
    survives: 'The job finishes.',
  },
  async () => {
    const app = await Application.create();
    const agent = await app.startAgent();
    const program = app.startProgram(SHORT_JOB);
    await untilPrinted(program, 'started');

    await agent.stop();
    await untilPrinted(program, 'job');
    expect(program.stdout).toBe('started\njob finished\n');
  },
);

incident(
  {
    situation: 'In the middle of the month, a monthly job is moved by an hour',
    sources: ['kubernetes/kubernetes#63371'],
    survives: "That month's run isn't repeated.",
  },
  async () => {
    const app = await afterMarchRun();
    app.setClock('2027-03-20T14:00Z');
    await expectNoRun(await deploy(app, '0 10 1 * *'));
  },
);

incident(
  {
    situation: 'A monthly job is given a time zone, two days after its run',
    sources: ['kubernetes/kubernetes#65457'],
    survives: "That month's run isn't repeated.",
  },
  async () => {
    const app = await afterMarchRun();
    app.setClock('2027-03-03T14:00Z');
    await expectNoRun(await deploy(app, '0 9 1 * *', { timeZone: 'America/New_York' }));
  },
);

incident(
  {
    situation: "A monthly job's program is down at the scheduled time",
    sources: ['kubernetes/kubernetes#45825'],
    survives: 'The job runs late.',
  },
  async () => {
    const app = await afterMarchRun();
    app.setClock('2027-04-03T14:00Z');
    await untilPrinted(await deploy(app, '0 9 1 * *'), 'ran for 2027-04-01T09:00');
  },
);

/** An application that ran its monthly job on March 1 at 09:00, and was then shut down. */
async function afterMarchRun(): Promise<Application> {
  const app = await Application.create();
  app.setClock('2027-03-01T08:00Z');
  await app.startAgent();
  const program = await deploy(app, '0 9 1 * *');
  app.setClock('2027-03-01T08:59:58Z');
  await untilPrinted(program, 'ran for 2027-03-01T09:00');
  await program.signalAndWait('SIGTERM');
  return app;
}

async function deploy(app: Application, cron: string, options = {}): Promise<QuorateProcess> {
  const program = app.startProgram(`
    const job = ({ tick }) => console.log('ran for', tick);
    cluster.schedule('invoices', '${cron}', job, ${JSON.stringify(options)});
    process.on('SIGTERM', () => cluster.close());
    console.log('ready');`);
  await untilPrinted(program, 'ready');
  return program;
}

async function expectNoRun(program: QuorateProcess): Promise<void> {
  await sleep(CATCH_UP_MS);
  expect(await program.signalAndWait('SIGTERM')).toMatchObject({ stdout: 'ready\n', stderr: '' });
}
