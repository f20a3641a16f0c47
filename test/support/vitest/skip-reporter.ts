// Says why tests were skipped, which Vitest's own reporters don't.

import type { Reporter, TestCase, TestModule } from 'vitest/node';

export default class SkipReporter implements Reporter {
  onTestRunEnd(files: readonly TestModule[]): void {
    const skipped = files.flatMap((file) => [...file.children.allTests('skipped')]);
    const needs = skipped.map(unmetNeed).filter((need) => need !== undefined);
    for (const need of new Set(needs)) {
      const count = needs.filter((other) => other === need).length;
      console.log(`Skipped ${count} ${count === 1 ? 'test' : 'tests'}: needs ${need}`);
    }
  }
}

/**
 * Returns why a test was skipped: the description of an unmet tag (requirements.ts), or else the
 * note passed to `skip`. Returns undefined if there is neither.
 */
function unmetNeed(test: TestCase): string | undefined {
  const unmet = test.project.config.tags.find(({ name, skip }) => skip && test.tags.includes(name));
  const result = test.result();
  return unmet?.description ?? (result.state === 'skipped' ? result.note : undefined);
}
