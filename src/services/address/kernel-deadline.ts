// Runs a program that must either take effect before a deadline, or not at all (R4 in
// quorum/RULES.md).
//
// We use this for `ip`, which gives a service's address a lifetime that ends with the lease
// (address-hold.ts). The lifetime counts from the moment `ip` runs, so an `ip` that is starved of
// CPU may put the address back after another host has taken over. A timer in our own process would
// be starved too, so we have the kernel enforce the deadline. An interval timer survives `exec`,
// and its SIGALRM ends the program before it can make another system call. Node can't set such a
// timer for a child, but Perl can, and services need Perl anyway.

import { type PerlInvocation, perlInvocation } from '../../base/perl.ts';

/** The system call numbers of `setitimer` and `clock_gettime` (asm/unistd.h). */
const SYSCALLS: Partial<Record<NodeJS.Architecture, string[]>> = {
  x64: ['38', '228'],
  arm64: ['103', '113'],
};

/** Whether `perlWithDeadline` works on this processor architecture. */
export const SUPPORTS_DEADLINES = process.arch in SYSCALLS;

/**
 * Sets the timer and executes the command. The timer takes a duration, so it would fire late if the
 * script were paused between computing the duration and setting the timer. The script therefore
 * aims 100 ms early, and gives up if a pause used up that margin.
 */
const SCRIPT = `
  my ($setitimer, $clock_gettime, $deadline, @command) = @ARGV;
  my $CLOCK_MONOTONIC = 1;
  sub time_left {
    my $now = pack 'q2', 0, 0;
    syscall($clock_gettime + 0, $CLOCK_MONOTONIC, $now) == 0 or die "clock_gettime: $!\\n";
    my ($s, $ns) = unpack 'q2', $now;
    return $deadline - $s - $ns / 1e9;
  }
  my $seconds = time_left() - 0.1;
  die "this host is too busy\\n" if $seconds < 0.01;
  my $timer = pack 'q4', 0, 0, int $seconds, 1e6 * ($seconds - int $seconds);
  syscall($setitimer + 0, 0, $timer, 0) == 0 or die "setitimer: $!\\n";
  die "this host is too busy\\n" if time_left() < $seconds + 0.01;
  exec @command or die "$command[0]: $!\\n";
`;

/**
 * Returns the arguments and environment for a `perl` that runs `command` and ends it by
 * `deadlineS`. The deadline is in seconds, on the clock of `sharedClockMs`.
 */
export function perlWithDeadline(deadlineS: number, command: readonly string[]): PerlInvocation {
  const args = [...SYSCALLS[process.arch]!, String(deadlineS), ...command];
  return perlInvocation('quorate-timer', SCRIPT, args);
}
