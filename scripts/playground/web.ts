// The playground's service: a web server that says which host it is running on. All hosts share one
// port, so a second copy would fail to start.

import { createServer } from 'node:http';

const { QUORATE_NODE: host, QUORATE_TOKEN: token } = process.env;

createServer((_request, response) =>
  response.end(`Hello from ${host}, with fencing token ${token}\n`),
).listen(Number(process.argv[2]), '127.0.0.1', () => console.log('started'));
process.on('SIGTERM', () => process.stdout.write('stopped\n', () => process.exit()));
