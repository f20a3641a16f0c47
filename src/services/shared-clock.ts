// The clock in which we express the deadlines that we pass to our Perl helper processes.
//
// We can't use /proc/uptime for that. In some containers, the daemon lxcfs provides that file, and
// while lxcfs restarts, the file shows the host's uptime instead of the container's. Two processes
// could then disagree by days, and a lease wouldn't end.

/** Returns the time on CLOCK_MONOTONIC, which every process gets straight from the kernel. */
export function sharedClockMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
