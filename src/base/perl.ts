// Builds the command line for our Perl scripts. We pass the source in the environment and give the
// process a name. With a plain `perl -e`, `ps` would show the whole source.

export interface PerlInvocation {
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/**
 * Returns the arguments and environment that make `perl` run `source` as a process called `name`.
 */
export function perlInvocation(
  name: string,
  source: string,
  args: readonly string[] = [],
): PerlInvocation {
  return {
    args: ['-e', 'eval delete $ENV{SCRIPT}; die $@ if $@', '--', ...args],
    env: { ...process.env, SCRIPT: `$0 = '${name}'; ${source}` },
  };
}
