// A Vitest reporter that prints nothing. It passes each file's results to test.mjs, which shows the
// progress and adds up the summary.

/** @import { SerializedError, TestError, UserConsoleLog } from 'vitest' */
/** @import { Reporter, TestCase, TestModule, TestSpecification } from 'vitest/node' */

/** @typedef {{ title: string, error: string }} Failure */
/** @typedef {{ isSlow: boolean, needs: string | null }} SkippedTest */
/**
 * @typedef {{ kind: 'start', fileCount: number }
 *   | { kind: 'file', passed: number, skipped: SkippedTest[], failures: Failure[] }
 *   | { kind: 'end', failures: Failure[] }} Report
 */

/** @implements {Reporter} */
export default class TestReporter {
  /**
   * What each test has printed, by its id. We only show that if it fails.
   * @type {Map<string | undefined, string>}
   */
  #output = new Map();
  /** @type {Set<string>} */
  #unfinished = new Set();

  /** @param {UserConsoleLog} log */
  onUserConsoleLog({ taskId, content }) {
    this.#output.set(taskId, (this.#output.get(taskId) ?? '') + content);
  }

  /** @param {readonly TestSpecification[]} files */
  onTestRunStart(files) {
    this.#unfinished = new Set(files.map(({ moduleId }) => moduleId));
    send({ kind: 'start', fileCount: files.length });
  }

  /** @param {TestModule} file */
  onTestModuleEnd(file) {
    this.#unfinished.delete(file.moduleId);
    const suites = [file, ...file.children.allSuites()];
    const tests = [...file.children.allTests()];
    // A suite has errors of its own if the file could not be loaded, or one of its hooks threw.
    const failures = [
      ...suites.map((suite) => ({
        id: suite.id,
        name: suite.type === 'suite' ? suite.fullName : '',
        errors: suite.errors(),
      })),
      ...tests.map((test) => ({
        id: test.id,
        name: test.fullName,
        errors: test.result().errors ?? [],
      })),
    ].filter(({ errors }) => errors.length > 0);

    send({
      kind: 'file',
      passed: tests.filter((test) => test.result().state === 'passed').length,
      skipped: tests.filter((test) => test.result().state === 'skipped').map(whySkipped),
      failures: failures.map(({ id, name, errors }) => ({
        title: [file.relativeModuleId, ...(name ? [name] : [])].join(' > '),
        error: [...errors.map(describeError), this.#output.get(id) ?? ''].join('\n').trimEnd(),
      })),
    });
  }

  /**
   * An unhandled rejection or a crashed worker fails the run without failing any test.
   * @param {readonly TestModule[]} _files
   * @param {readonly SerializedError[]} errors
   */
  onTestRunEnd(_files, errors) {
    if (errors.length === 0) return;
    const unfinished = [...this.#unfinished].map((path) => `did not finish: ${path}`);
    const error = [...unfinished, ...errors.map(describeError)].join('\n');
    const failures = [{ title: 'an error outside of any test', error }];
    send({ kind: 'end', failures });
  }
}

/** @param {Report} report */
function send(report) {
  process.send?.(report);
}

/**
 * `needs` is what this machine lacks for the test (test/support/vitest/requirements.ts).
 * @param {TestCase} test
 */
function whySkipped(test) {
  const { tags, project } = test;
  const unmet = project.config.tags.find(({ name, skip }) => skip && tags.includes(name));
  const result = test.result();
  const note = result.state === 'skipped' ? result.note : null;
  return { isSlow: tags.includes('slow'), needs: unmet?.description ?? note ?? null };
}

/** @param {TestError} error */
function describeError({ stack, message, diff, cause }) {
  // The stack of a timeout has a placeholder where the message would be.
  const lines = [stack?.replace('STACK_TRACE_ERROR', () => message) ?? message, diff];
  if (stack && !lines[0]?.includes(message)) lines.unshift(message);
  if (cause?.message && !message?.includes(cause.message)) lines.push(`Cause: ${cause.message}`);
  return lines.filter(Boolean).join('\n');
}
