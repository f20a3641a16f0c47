// `npm start` runs a three-agent cluster on this computer, even in a fresh clone: see playground/.
//
// With arguments, as in `npm start -- agent --join …`, it runs that quorate command instead. The
// command runs in this very process, so it receives every signal and sets the exit code.

import { pathToFileURL } from 'node:url';
import { executable, playground, setUp } from './setup.mjs';

setUp();
if (process.argv.length === 2) {
  await import(pathToFileURL(playground).href);
} else {
  process.argv[1] = executable;
  await import(pathToFileURL(executable).href);
}
