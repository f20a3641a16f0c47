# The workload of tests with many hosts. It reports its start to worker-watch.ts, which notices its end by the closed connection. It is
# written in Perl, because many start at the same time, and Node needs 20 times the CPU for that.
#
#   perl worker.pl SOCKET NAME [stubborn]

use strict;
use IO::Socket::UNIX;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);

my $started = clock_gettime(CLOCK_MONOTONIC) * 1000;
my ($path, $name, $stubborn) = @ARGV;
$SIG{TERM} = 'IGNORE' if $stubborn;
my $watcher = IO::Socket::UNIX->new($path) or exit 1;
my $token = defined $ENV{QUORATE_TOKEN} ? "\"$ENV{QUORATE_TOKEN}\"" : 'null';
$watcher->syswrite("{\"name\":\"$name\",\"pid\":$$,\"token\":$token,\"startedAtMs\":$started}\n");
# The connection was closed, so the test is over.
$watcher->sysread(my $nothing, 1);
