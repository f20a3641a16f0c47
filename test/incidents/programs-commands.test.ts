// Commands under `quorate run` that consist of several processes.

import { expect } from 'vitest';
import { Application, untilPrinted } from './application.ts';
import { incident } from './incident.ts';

incident(
  {
    situation: '`run` gets SIGTERM, and `npm start` exits before its server has shut down',
    sources: ['npm/npm#4603', 'hashicorp/consul#2022'],
    survives: 'The server gets its `--grace`.',
  },
  async () => {
    const app = await Application.create();
    const agent = await app.startAgent();
    app.write('package.json', '{"scripts":{"start":"node server.cjs"}}');
    app.write(
      'server.cjs',
      `setInterval(() => {}, 1000);
      process.on('SIGTERM', () => setTimeout(() => { console.log('drained'); process.exit(); }, 2000));
      console.log('ready');`,
    );
    const npmStart = ['npm', '--no-update-notifier', '--prefix', app.directory, 'start'];
    const run = agent.startCommand('run', '--lock', 'web', '--grace', '30s', '--', ...npmStart);
    await untilPrinted(run, 'ready');

    expect((await run.signalAndWait('SIGTERM')).stdout).toContain('drained');
  },
);

incident(
  {
    situation: 'A cron job ends in `tee >(upload)`, and exits before the upload does',
    sources: ['aptible/supercronic#88'],
    survives: 'The upload gets its `--grace`.',
  },
  async () => {
    const app = await Application.create();
    const agent = await app.startAgent();
    const backup = `echo data | tee >(sleep 2; cat >"${app.write('offsite', '')}")`;
    await agent.run('run', '--lock', 'backup', '--every', '24h', '--', 'bash', '-c', backup);

    expect(app.read('offsite')).toBe('data\n');
  },
);

incident(
  {
    situation: '`run` gets SIGHUP to reload a server that has worker processes',
    sources: ['hashicorp/consul#2489'],
    survives: 'The workers keep running.',
  },
  async () => {
    const app = await Application.create();
    const agent = await app.startAgent();
    const server = app.write(
      'server.cjs',
      `const cluster = require('node:cluster');
      if (cluster.isPrimary) {
        const worker = cluster.fork().on('exit', (_, signal) => console.log('worker died of', signal));
        process.on('SIGHUP', () => worker.send('reload', () => {}));
      } else {
        process.on('message', () => console.log('worker reloaded'));
        console.log('ready');
      }`,
    );

    const run = agent.startCommand('run', '--lock', 'web', '--', process.execPath, server);
    await untilPrinted(run, 'ready');

    run.sendSignal('SIGHUP');
    await untilPrinted(run, 'worker');
    expect(run.stdout).toBe('ready\nworker reloaded\n');
  },
);
