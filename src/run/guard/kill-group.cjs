// Kills a command's group from a guard that runs in Node. A fork bomb may keep a shell from
// starting, so we first kill the cgroup and the process group, and then run kill-group.sh.

const { cgroup, session, killScript = '' } = process.env;
try {
  if (cgroup) require('node:fs').writeFileSync(`${cgroup}/cgroup.kill`, '1');
} catch {}
try {
  process.kill(-Number(session), 'SIGKILL');
} catch {}
require('node:child_process').spawnSync('/bin/sh', ['-c', killScript], { stdio: 'ignore' });
