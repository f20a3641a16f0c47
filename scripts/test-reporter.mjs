// A Vitest reporter that prints nothing. It passes each file's results to test.mjs, which shows the
// progress and adds up the summary.

export default class TestReporter {
  onTestRunStart(files) {
    process.send({ kind: 'start', fileCount: files.length });
  }

  onTestModuleEnd(file) {
    const suites = [file, ...file.children.allSuites()];
    const tests = [...file.children.allTests()];
    // A suite has errors of its own if the file could not be loaded, or one of its hooks threw.
    const failures = [
      ...suites.map((suite) => ({ name: suite.fullName, errors: suite.errors() })),
      ...tests.map((test) => ({ name: test.fullName, errors: test.result().errors ?? [] })),
    ].filter(({ errors }) => errors.length > 0);

    process.send({
      kind: 'file',
      passed: tests.filter((test) => test.result().state === 'passed').length,
      skipped: tests.filter((test) => test.result().state === 'skipped').map(whySkipped),
      failures: failures.map(({ name, errors }) => ({
        title: [file.relativeModuleId, ...(name ? [name] : [])].join(' > '),
        error: errors.map(describeError).join('\n'),
      })),
    });
  }
}

/** `needs` is what this machine lacks for the test (test/support/requirements.ts). */
function whySkipped(test) {
  const { tags, project } = test;
  const unmet = project.config.tags.find(({ name, skip }) => skip && tags.includes(name));
  return { isSlow: tags.includes('slow'), needs: unmet?.description ?? test.result().note ?? null };
}

function describeError({ stack, message, diff }) {
  return [stack ?? message, diff].filter(Boolean).join('\n');
}
