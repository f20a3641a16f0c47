// `npm start` runs a cluster of three agents on this computer, also in a new clone: see playground/.
// `npm start -- agent --join …` runs a command of quorate in this process, so that it gets all signals, and sets the exit code.

import { pathToFileURL } from 'node:url';
import { executable, setUp } from './setup.mjs';

setUp();
if (process.argv.length === 2) {
  await import('./playground/main.mjs');
} else {
  process.argv[1] = executable;
  await import(pathToFileURL(executable).href);
}
