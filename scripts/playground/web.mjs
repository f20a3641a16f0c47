// The service of `npm start`: a web server that says on which host it runs. All hosts use the same port, so a second copy could not start.

import { createServer } from 'node:http';

const { QUORATE_NODE: host, QUORATE_TOKEN: token } = process.env;

createServer((_request, response) =>
  response.end(`Hello from ${host}, with fencing token ${token}\n`),
).listen(Number(process.argv[2]), '127.0.0.1', () => console.log(`started ${process.pid}`));
process.on('SIGTERM', () => process.stdout.write('stopped\n', () => process.exit()));
