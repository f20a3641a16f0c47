// The equivalent of wait.sh in JavaScript.

for (const name of ['HUP', 'INT', 'QUIT', 'TERM', 'USR1', 'USR2', 'PIPE', 'TSTP']) {
  process.on(`SIG${name}`, () => {});
}
// Otherwise, `pkill -9 node` could kill both us and our parent, and leave the work running.
process.title = 'guard';
// If our parent is dead, nobody reads our output, but we still have to kill.
process.stdout.on('error', () => {});
/** @type {NodeJS.Timeout | undefined} */
let timer;
const expire = (note = '') => {
  console.log('killing');
  process.env.note = note;
  // @ts-expect-error: ../deadline-guard.ts appends the kill script as this function.
  kill();
  process.exit();
};
const wait = (line = '') => {
  const [seconds, ...words] = line.split(' ');
  clearTimeout(timer);
  if (seconds !== '') timer = setTimeout(expire, 1000 * Number(seconds), words.join(' '));
};
wait(`${process.env.seconds} ${process.env.note}`);
require('node:readline')
  .createInterface({ input: process.stdin })
  .on('line', wait)
  .on('close', () => (process.env.killsAtPipeEnd ? expire() : process.exit()));
console.log('ready');
