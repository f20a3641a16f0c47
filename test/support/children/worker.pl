# The workload for multi-host tests. It reports its start to worker-watch.ts, which detects its exit
# when the connection closes. It's written in Perl because many copies start at once, and Node would
# need 20 times the CPU for that.
#
# Usage: perl worker.pl SOCKET NAME [stubborn]

use strict;
use IO::Socket::UNIX;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);

my $started = clock_gettime(CLOCK_MONOTONIC) * 1000;
my ($path, $name, $stubborn) = @ARGV;
$SIG{TERM} = 'IGNORE' if $stubborn;
my $watcher = IO::Socket::UNIX->new($path) or exit 1;
my $token = defined $ENV{QUORATE_TOKEN} ? "\"$ENV{QUORATE_TOKEN}\"" : 'null';
$watcher->syswrite("{\"name\":\"$name\",\"pid\":$$,\"token\":$token,\"startedAtMs\":$started}\n");
# Block until the watcher closes the connection at the end of the test.
$watcher->sysread(my $nothing, 1);
