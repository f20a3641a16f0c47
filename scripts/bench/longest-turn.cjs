// Loaded into an agent with --require. Each SIGURG prints the CPU time of the longest turn of its
// event loop since the last one. Unlike wall time, that hardly depends on what else is running.

const { openSync, readSync } = require('node:fs');

const SAMPLE_MS = 5;
const schedstat = openSync('/proc/thread-self/schedstat', 'r');
const buffer = Buffer.alloc(64);
let longestMs = 0;
let lastMs = 0;

function cpuMs() {
  const length = readSync(schedstat, buffer, 0, buffer.length, 0);
  return Number.parseInt(buffer.toString('latin1', 0, length), 10) / 1e6;
}

setInterval(() => {
  const nowMs = cpuMs();
  longestMs = Math.max(longestMs, nowMs - lastMs);
  lastMs = nowMs;
}, SAMPLE_MS).unref();

process.on('SIGURG', () => {
  process.stderr.write(`longest turn: ${longestMs}\n`);
  longestMs = 0;
});
