# Attaches an eBPF program to cgroups, which drops their packets after a deadline (kernel-fence.ts).
#
# Each input line is a deadline in nanoseconds of CLOCK_BOOTTIME, and the directory of a cgroup. The answer to the first one is
# `on DIRECTORY`, or `off DIRECTORY` and a line with the reason. 0 ends it: then nothing is sent until the next line. `lift DIRECTORY` removes
# the program. The layouts of the system call are in bpf(2) and linux/bpf.h.
use strict;
use warnings;
use Fcntl;
use POSIX ();

my %syscalls = (x86_64 => 321, aarch64 => 280);
chomp(my $machine = qx(uname -m));
my $syscall = $syscalls{$machine} or die "this is not supported on $machine\n";
my ($MAP_CREATE, $MAP_UPDATE, $PROG_LOAD, $PROG_ATTACH, $PROG_DETACH, $PROG_FD_BY_ID, $INFO_BY_FD, $PROG_QUERY) = (0, 2, 5, 8, 9, 13, 15, 16);
my ($ARRAY, $CGROUP_SKB, $EGRESS, $ALLOW_MULTI) = (2, 8, 1, 2);
sub address { unpack 'Q', pack 'P', $_[0] }
sub bpf {
  my ($command, $attributes) = @_;
  $attributes .= "\0" x (128 - length $attributes);
  my $result = syscall($syscall, $command, $attributes, 128);
  die "the kernel refuses it: $!\n" if $result < 0;
  return ($result, $attributes);
}
sub instruction { my ($code, $to, $from, $offset, $value) = (@_, (0) x 5); pack 'CCs<l<', $code, $to | $from << 4, $offset, $value }

my $zero = pack 'L', 0;
sub set { my ($map, $deadline) = @_; my $value = pack 'Q', $deadline; bpf($MAP_UPDATE, pack 'LLQQQ', $map, 0, address($zero), address($value), 0) }

# return now < deadline
sub program {
  my ($map) = @_;
  return join '',
    instruction(0x62, 10, 0, -4),        # key = 0
    instruction(0xbf, 2, 10),
    instruction(0x07, 2, 0, 0, -4),
    instruction(0x18, 1, 1, 0, $map), instruction(0),
    instruction(0x85, 0, 0, 0, 1),       # r0 = lookup(map, &key)
    instruction(0x15, 0, 0, 7),          # not found: drop
    instruction(0x79, 6, 0),             # r6 = deadline
    instruction(0x85, 0, 0, 0, 125),     # r0 = ktime_get_boot_ns()
    instruction(0xbf, 1, 0),
    instruction(0xb7, 0),                # 0: drop
    instruction(0x3d, 1, 6, 1),          # if now >= deadline
    instruction(0xb7, 0, 0, 0, 1),       # 1: send
    instruction(0x95), instruction(0x95);
}

# The programs that an earlier loader has attached: they know an older deadline.
sub attached {
  my ($directory) = @_;
  my $ids = "\0" x 256;
  my (undef, $found) = bpf($PROG_QUERY, pack 'LLLLQL', fileno $directory, $EGRESS, 0, 0, address($ids), 64);
  my $count = unpack 'x24 L', $found;
  return grep {
    my $info = "\0" x 80;
    bpf($INFO_BY_FD, pack 'LLQ', $_, 80, address($info));
    unpack('x64 Z16', $info) eq 'quorate' or !POSIX::close($_);
  } map { (bpf($PROG_FD_BY_ID, pack 'L', $_))[0] } (unpack 'L*', $ids)[0 .. $count - 1];
}

sub fence {
  my ($path, $deadline) = @_;
  my ($map) = bpf($MAP_CREATE, pack 'L5', $ARRAY, 4, 8, 1, 0);
  set($map, $deadline);
  my ($code, $license) = (program($map), "MIT\0");
  my ($program) = bpf($PROG_LOAD, pack 'LLQQLLQLLa16LL', $CGROUP_SKB, length($code) / 8, address($code), address($license), 0, 0, 0, 0, 0, 'quorate', 0, $EGRESS);
  sysopen my $directory, $path, O_RDONLY or die "$path: $!\n";
  my @earlier = attached($directory);
  bpf($PROG_ATTACH, pack 'LLLL', fileno $directory, $program, $EGRESS, $ALLOW_MULTI);
  bpf($PROG_DETACH, pack 'LLL', fileno $directory, $_, $EGRESS) for @earlier;
  POSIX::close($_) for $program, @earlier;
  return $map;
}

sub lift {
  sysopen my $directory, shift, O_RDONLY or return;
  for (attached($directory)) { bpf($PROG_DETACH, pack 'LLL', fileno $directory, $_, $EGRESS); POSIX::close($_) }
}

my %maps;
$| = 1;
while (<STDIN>) {
  if (/^lift (.*)$/) { eval { lift($1) }; POSIX::close(delete $maps{$1}) if $maps{$1}; next }
  my ($deadline, $path) = /^(\d+) (.*)$/ or next;
  if ($maps{$path}) { set($maps{$path}, $deadline) }
  elsif ($deadline) { print eval { $maps{$path} = fence($path, $deadline) } ? "on $path\n" : "off $path\n$@" }
  POSIX::close(delete $maps{$path}) if $maps{$path} && !$deadline;
}
