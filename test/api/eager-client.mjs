// A worker thread that repeats one HTTP request on one connection, the instant that each answer
// ends. It has a thread of its own, so that it doesn't wait for the server's event loop. When it is
// done, or the connection closes, it posts the statuses of the answers.

import { createConnection } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';

const { path, exchange, count } = workerData;
/** @type {number[]} */
const statuses = [];
let received = '';

const socket = createConnection(path).setEncoding('latin1');
socket.on('error', () => {}).on('close', () => parentPort?.postMessage(statuses));
socket.on('data', (text) => {
  received += text;
  if (!isComplete(received)) return;
  const status = Number(received.split(' ', 2)[1]);
  received = '';
  if (status === 100) {
    socket.write(exchange.bodyAfterContinue);
    return;
  }
  statuses.push(status);
  if (statuses.length < count) socket.write(exchange.request);
  else socket.destroy();
});
socket.write(exchange.request);

/** @param {string} answer */
function isComplete(answer) {
  const headEnd = answer.indexOf('\r\n\r\n');
  if (headEnd === -1) return false;
  if (exchange.request.startsWith('HEAD')) return true;
  const head = answer.slice(0, headEnd);
  if (/^Transfer-Encoding: chunked/m.test(head)) return answer.endsWith('\r\n0\r\n\r\n');
  const bodyBytes = Number(/^Content-Length: (\d+)/m.exec(head)?.[1] ?? 0);
  return answer.length === headEnd + '\r\n\r\n'.length + bodyBytes;
}
