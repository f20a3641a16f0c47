// The library in the same process as packages that patch node:http.

import { expect } from 'vitest';
import { Application } from './application.ts';
import { incident } from './incident.ts';

incident(
  {
    situation: "A program's tests block the network with nock",
    sources: ['nock/nock#2839'],
    survives: true,
  },
  async () => {
    await expectToWorkBeside('nock@14', "import nock from 'nock'; nock.disableNetConnect();");
  },
);

incident(
  {
    situation: "A program's tests intercept requests with msw",
    sources: ['mswjs/interceptors#722'],
    survives: true,
  },
  async () => {
    await expectToWorkBeside(
      'msw@2',
      `import { setupServer } from 'msw/node';
      setupServer().listen({ onUnhandledRequest: 'error' });`,
    );
  },
);

incident(
  {
    situation: "global-agent sends a program's requests to a proxy",
    sources: ['gajus/global-agent#59'],
    survives: true,
  },
  async () => {
    await expectToWorkBeside(
      'global-agent@3',
      `import globalAgent from 'global-agent';
      globalAgent.bootstrap();
      GLOBAL_AGENT.HTTP_PROXY = 'http://127.0.0.1:1';`,
    );
  },
);

incident(
  {
    situation: 'OpenTelemetry traces a program that holds a lock',
    sources: ['taskforcesh/bullmq#4731'],
    survives: 'Renewals create no spans.',
  },
  async () => {
    const app = await Application.create(
      '@opentelemetry/sdk-trace-node@2',
      '@opentelemetry/instrumentation-http@0.223',
    );

    await app.startAgent();
    const setup = `
      import { HttpInstrumentation } from '@opentelemetry/instrumentation-http';
      import * as sdk from '@opentelemetry/sdk-trace-node';
      const spans = new sdk.InMemorySpanExporter();
      new sdk.NodeTracerProvider({ spanProcessors: [new sdk.SimpleSpanProcessor(spans)] }).register();
      new HttpInstrumentation().enable();`;
    const code = `
      await cluster.locks.request('billing', () => sleep(4000));
      console.log(spans.getFinishedSpans().length, 'spans');`;
    expect(await app.startProgram(code, setup).ended).toMatchObject({ stdout: '0 spans\n' });
  },
);

/** Reads the member list, and holds a lock for longer than one lease. */
async function expectToWorkBeside(name: string, setup: string): Promise<void> {
  const app = await Application.create(name);
  await app.startAgent();
  const code = `
    await cluster.members();
    console.log(await cluster.locks.request('billing', () => sleep(4000, 'kept')));`;
  expect(await app.startProgram(code, setup).ended).toMatchObject({ stdout: 'kept\n', stderr: '' });
}
