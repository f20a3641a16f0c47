// A program with a job that never ends. Arguments: the socket of the agent.

import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../../src/client/index.ts';

const cluster = connect({ socketPath: process.argv[2]! });
const job = (): Promise<void> => {
  console.log('runs');
  return pause(1e9);
};
cluster.schedule('backup', 6000, job, { onError: ({ message }) => console.log(message) });
