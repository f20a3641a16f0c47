// Writes a run's results to the file named by RESULTS_FILE, for the final summary of
// scripts/test.mjs. Vitest's JSON reporter only gives each error's stack, which lacks the diff of a
// failed assertion and the message of a timeout.

import { writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import type { SerializedError, TestError } from 'vitest';
import type { Reporter, TestCase, TestModule, TestSuite } from 'vitest/node';
import { shellWord } from '../../../src/base/shell-word.ts';

export interface Failure {
  readonly title: string;
  readonly error: string;
  /** The command that reruns only the failed test, suite or file. */
  readonly command?: string;
}

export interface Results {
  readonly passedCount: number;
  readonly failures: readonly Failure[];
}

type Task = TestModule | TestSuite | TestCase;

export default class ResultsReporter implements Reporter {
  onTestRunEnd(files: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const tasks = files.flatMap((file) => [
      file,
      ...file.children.allSuites(),
      ...file.children.allTests(),
    ]);
    const results: Results = {
      passedCount: files.flatMap((file) => [...file.children.allTests('passed')]).length,
      failures: [
        ...tasks.filter((task) => errorsOf(task).length > 0).map(failureOf),
        ...unhandled.map((error) => ({
          title: 'an error outside of any test',
          error: describeError(error),
        })),
      ],
    };
    writeFileSync(process.env.RESULTS_FILE!, JSON.stringify(results));
  }
}

/**
 * Returns the task's own errors, without those of its children. A file or a suite has errors of its
 * own if it failed to load or a hook threw.
 */
function errorsOf(task: Task): readonly TestError[] {
  return task.type === 'test' ? (task.result().errors ?? []) : task.errors();
}

function failureOf(task: Task): Failure {
  const path = task.type === 'module' ? task.moduleId : task.module.moduleId;
  const file = relative(process.cwd(), path);
  const errors = errorsOf(task);
  const line = errors[0]?.stacks?.find((frame) => frame.file === path)?.line;
  const names = namesOf(task);
  return {
    title: [line === undefined ? file : `${file}:${line}`, ...names].join(' > '),
    error: errors.map(describeError).join('\n'),
    command: task.type === 'module' ? `npm test -- ${file}` : commandFor(file, task),
  };
}

/** Returns the names of the suites around a task, followed by its own. */
function namesOf(task: Task): string[] {
  return task.type === 'module' ? [] : [...namesOf(task.parent), task.name];
}

/**
 * Returns the command that reruns only this test or suite. Vitest matches `-t` against a test's
 * full name: the suite names and the test name, joined by spaces.
 */
function commandFor(file: string, task: TestSuite | TestCase): string {
  const escaped = namesOf(task)
    .join(' ')
    .replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  const pattern = task.type === 'test' ? `^${escaped}$` : `^${escaped} `;
  return `npm test -- ${file} -t ${shellWord(pattern)}`;
}

/**
 * Returns the error's message, its location in our code, and any diff. It also describes the
 * error's `cause`, where a property test keeps the failed assertion.
 */
function describeError({ name = 'Error', message, diff, stacks = [], cause }: TestError): string {
  const frame = stacks.find(({ file }) => !/node_modules|^node:/.test(file));
  const location = frame && `  at ${relative(process.cwd(), frame.file)}:${frame.line}`;
  const causeText = cause?.message && describeError(cause);
  return [`${name}: ${message}`, location, diff, causeText].filter(Boolean).join('\n');
}
