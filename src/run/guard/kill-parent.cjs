// The equivalent of kill-parent.sh in JavaScript.

const { program, killed, note, hint } = process.env;
if (process.ppid === Number(program)) process.kill(process.ppid, 'SIGKILL');
console.error(`${killed}: ${note}\n  → ${hint}`);
