// Writes log lines to standard output, for test/agent/log/log.test.ts.
//
// Usage: chatter flood REPORT_FILE, or chatter die
//
// `flood` logs more than a pipe can hold, and then counts timer ticks to show that the event loop
// isn't blocked. It writes that count and the number of dropped lines to REPORT_FILE.
//
// `die` logs two lines and kills itself at once, so that the test can check that they were written.

import { writeFileSync } from 'node:fs';
import { openLog } from '../../../src/agent/log/log.ts';

const [mode, reportPath = ''] = process.argv.slice(2);
const log = await openLog('info');
if (mode === 'die') {
  log.logger.warn({ reason: 'no majority answered' }, 'fenced');
  log.logger.error({ reason: 'what ran here does not end' }, 'fence-failed');
  process.kill(process.pid, 'SIGKILL');
}
// Log about four times what the log can buffer. Long lines do that with little CPU time.
const logged = 2000;
for (let i = 0; i < logged; i++) log.logger.info({ i }, 'x'.repeat(2000));
let turns = 0;
const timer = setInterval(() => {
  turns += 1;
  log.logger.info({ turns }, 'still here');
  if (turns < 20) return;
  clearInterval(timer);
  writeFileSync(reportPath, JSON.stringify({ turns, dropped: log.droppedCount, logged }));
}, 10);
