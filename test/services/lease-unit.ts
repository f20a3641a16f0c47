// Runs the real `lease` program without its systemd unit, for tests that fake systemctl.

import { join } from 'node:path';
import { shellWord } from '../../src/base/shell-word.ts';

const LEASE = join(import.meta.dirname, '../../src/services/host/usr/lib/quorate/lease');

const START = `use Socket;
my ($lease, $run, $cgroup) = @ARGV;
my $path = "$run/notify";
unlink $path;
socket my $systemd, PF_UNIX, SOCK_DGRAM, 0;
bind $systemd, sockaddr_un($path) or exit 1;
my $pid = fork;
if (!$pid) {
  open STDOUT, ">", "/dev/null"; open STDERR, ">", "/dev/null";
  $ENV{NOTIFY_SOCKET} = $path;
  exec "perl", $lease, $run, $cgroup;
}
$SIG{CHLD} = sub { exit 1 };
recv $systemd, my $ready, 99, 0;`;

/**
 * A shell command that starts `lease` and exits once it has received its first deadline. `run` and
 * `cgroup` are shell words.
 */
export function startingLease(run: string, cgroup: string): string {
  return `perl -e '${START}' ${shellWord(LEASE)} ${run} ${cgroup}`;
}
