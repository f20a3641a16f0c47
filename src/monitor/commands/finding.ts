/** The result of one check by `quorate doctor`. `--json` prints these fields as they are. */
export interface Finding {
  readonly host: string;
  /** What was checked, such as `TCP`, `disk` or `clock`. */
  readonly subject: string;
  readonly text: string;
  /** What the operator should do about a failed check. Empty if the check passed. */
  readonly next: string;
}

export function hasFailed({ next }: Finding): boolean {
  return next !== '';
}
