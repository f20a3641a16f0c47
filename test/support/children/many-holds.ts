// Holds 20 locks for a moment, and ends. Arguments: the socket of the agent.

import { connect } from '../../../src/client/index.ts';

const { locks } = connect({ socketPath: process.argv[2]! });
for (let i = 0; i < 20; i += 1) void locks.hold(`tenant-${i}`, () => {});
