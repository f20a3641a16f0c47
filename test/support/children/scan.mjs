// Acts like a security scanner: sends junk to each port for 20 seconds, and leaves hundreds of
// connections open or resets them. Fails if a port refuses a connection.
//
// Usage: node scan.mjs ADDRESS PORT…

import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const PAYLOADS = [
  '',
  'GET /../%00 HTTP/1.1\r\nHost: [\r\n\r\n',
  'CONNECT x:1 HTTP/1.1\r\n\r\n',
  'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n',
  // The start of a TLS handshake.
  Buffer.concat([Buffer.from('1603010200', 'hex'), randomBytes(512)]),
  Buffer.alloc(64, 0xff),
];

const [address, ...ports] = process.argv.slice(2);
const udp = createSocket('udp4');
for (let round = 0; round < 100; round++) {
  for (const port of ports.map(Number)) {
    for (const payload of PAYLOADS) {
      udp.send(payload, port, address);
      const socket = connect(port, address).on('error', () => {});
      await once(socket, 'connect');
      socket.write(payload);
      if (round % 2 === 1) socket.resetAndDestroy();
    }
  }
  await sleep(200);
}
process.exit();
