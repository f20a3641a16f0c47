// Load this with `node --require` to shift an agent's wall clock. The variable CLOCK_FILE names a
// file with the number of hours, which a test can change at any time. The shift is in whole hours
// so that tests can undo it when they compare timestamps.

const { readFileSync } = require('node:fs');

const HOUR_MS = 3_600_000;
const POLL_INTERVAL_MS = 100;
const now = Date.now;
let offsetMs = 0;

function readOffset() {
  try {
    offsetMs = Number(readFileSync(process.env.CLOCK_FILE ?? '', 'utf8')) * HOUR_MS;
  } catch {
    // If the file is missing or we're out of file descriptors, keep the previous offset.
  }
}

readOffset();
setInterval(readOffset, POLL_INTERVAL_MS).unref();
Date.now = () => now() + offsetMs;
