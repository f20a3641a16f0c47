/** The result of one check of `quorate doctor`, in the form in which `--json` prints it. */
export interface Finding {
  readonly host: string;
  readonly subject: string;
  readonly text: string;
  /** What to do next. It is empty if the check passed, which `hasFailed` tests. */
  readonly next: string;
}

export function hasFailed({ next }: Finding): boolean {
  return next !== '';
}
