// Requests many locks at once, keeps those that it gets, and prints why it gets no more.

import { connect } from '../../../src/client/index.ts';

const [socketPath = '', count = ''] = process.argv.slice(2);
const { locks } = connect({ socketPath });
const requests = Array.from({ length: Number(count) }, (_, i) => locks.request(`order-${i}`, () => new Promise(() => {})));
await Promise.race(requests).catch(({ message }) => process.stdout.write(message));
for (const request of requests) request.catch(() => {});
