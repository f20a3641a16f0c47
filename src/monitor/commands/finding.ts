/** One check of `quorate doctor`. */
export interface Finding {
  readonly host: string;
  readonly subject: string;
  readonly text: string;
  /** What to do next. Empty if the check passed. */
  readonly next: string;
}

export function hasFailed({ next }: Finding): boolean {
  return next !== '';
}
