// The .deb's settings for needrestart, which evaluates them as Perl.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const FILE = join(
  import.meta.dirname,
  '../../scripts/packaging/deb/etc/needrestart/conf.d/quorate.conf',
);
const PRINT_RESTARTED = `
  do shift;
  my %rules = %{$nrconf{override_rc}};
  for my $unit (@ARGV) { print "$unit\\n" unless grep { $unit =~ $_ && !$rules{$_} } keys %rules }`;

test('needrestart restarts the services, but not quorate itself', { tags: 'perl' }, () => {
  const own = ['quorate.service', 'quorate-services.service', 'quorate-lease@web.service'];
  const services = ['nginx.service', 'quorate-service@worker.service'];
  const output = execFileSync('perl', ['-e', PRINT_RESTARTED, FILE, ...own, ...services]);
  expect(String(output).trimEnd().split('\n')).toEqual(services);
});
