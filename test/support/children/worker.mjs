// The workload of tests: appends a line to a shared file every few milliseconds, and reports its start to the observer, who
// notices its end by the closed connection.
// node worker.mjs --report SOCKET --name NAME --file FILE [--stubborn]     (--stubborn: ignores TERM)

import { appendFileSync } from 'node:fs';
import { connect } from 'node:net';
import { parseArgs } from 'node:util';

const EVERY_MS = 10;
const { values } = parseArgs({
  options: {
    report: { type: 'string' },
    name: { type: 'string' },
    file: { type: 'string' },
    stubborn: { type: 'boolean', default: false },
  },
});
const nowMs = () => Number(process.hrtime.bigint()) / 1e6;
const token = process.env.QUORATE_TOKEN ?? null;
/** The start of the process, which is earlier than its first line of code. */
const startedAtMs = nowMs() - performance.now();

if (values.stubborn) process.on('SIGTERM', () => {});
const watcher = connect(values.report);
watcher.on('error', () => process.exit(1));
// The observer has ended, so the test is over.
watcher.on('close', () => process.exit(1));
watcher.write(`${JSON.stringify({ name: values.name, pid: process.pid, token, startedAtMs })}\n`);

setInterval(() => appendFileSync(values.file, `${nowMs()} ${values.name} ${process.pid}\n`), EVERY_MS);
