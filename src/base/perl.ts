// Builds the command line for our Perl scripts. With a plain `perl -e`, `ps` and `systemctl status`
// would show the whole source, so we pass it in the environment, and give the process a name.

export interface PerlInvocation {
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/** The arguments and the environment with which `perl` runs `source` under this name. */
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
