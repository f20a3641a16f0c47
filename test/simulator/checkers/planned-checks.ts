// Keeps track of the checks that a scene has planned, so that a run can't pass without making them.
// A scene plans a check when it states an expectation, announces a period without faults, or waits
// for a condition. If the run ends first, the check would otherwise go missing without a word.

/** A check that a scene has planned. Whoever carries it out sets `outcome`. */
export interface PlannedCheck {
  /** What is checked and when, for the message about a check that wasn't made. */
  readonly description: string;
  /**
   * A check is `excused` if the run's random faults have made it impossible, for example by
   * wiping most of the voters' disks. That may happen in some seeds, but not in most (../suite.ts).
   */
  outcome: 'pending' | 'made' | 'excused';
}

export class PlannedChecks {
  readonly #checks: PlannedCheck[] = [];

  add(description: string): PlannedCheck {
    const check: PlannedCheck = { description, outcome: 'pending' };
    this.#checks.push(check);
    return check;
  }

  /** Returns the descriptions of the checks that have this outcome. */
  describe(outcome: PlannedCheck['outcome']): string[] {
    return this.#checks
      .filter((check) => check.outcome === outcome)
      .map(({ description }) => description);
  }
}
