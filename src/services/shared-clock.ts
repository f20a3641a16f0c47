// The clock for the deadlines that we pass to our Perl helper processes.
//
// We can't use /proc/uptime. In some containers, the daemon lxcfs provides that file. While lxcfs
// restarts, the file shows the host's uptime instead of the container's. Two processes could then
// disagree by days, and a service could outlive its lease.

/** Returns the time on CLOCK_MONOTONIC, which every process gets straight from the kernel. */
export function sharedClockMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
