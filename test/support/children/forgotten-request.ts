// Makes a request that fails, and does not wait for it.

import { connect } from '../../../src/client/index.ts';

connect().locks.request('leader', () => {});
