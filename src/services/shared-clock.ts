// The clock on which we give deadlines to our Perl helpers.
//
// The uptime won't do. In a container, /proc/uptime comes from a daemon, and shows the host's
// uptime while that restarts. Two processes could then disagree by days, and a lease wouldn't end.

/** CLOCK_MONOTONIC, which every process gets straight from the kernel. */
export function sharedClockMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
