// Declares an incident: something that went wrong for the users of another project, replayed
// against quorate. Each one is a test, and a row of the table in src/manual/incidents.md.
//
//   incident(
//     {
//       situation: 'A firewall only allows TCP',
//       sources: ['hashicorp/consul#5195'],
//       fails: '`status` says',
//       message: 'UDP is blocked',
//     },
//     async ({ untilSaid }) => {
//       … set up any kind of hosts, and break them …
//       await untilSaid(() => m1.run('quorate status || true'));
//     },
//   );
//
// test/docs/incidents.test.ts reads the first argument from the source, so use only literals in it.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { until } from '../support/until.ts';

/** Some problems are only reported once they have lasted for a minute. */
const MESSAGE_WAIT_MS = 120_000;
const LASTING_MS = 20_000;

export type Incident = {
  readonly situation: string;
  /** Issues or pull requests on GitHub. */
  readonly sources: readonly `${string}/${string}#${number}`[];
  /** What quorate says, with … for any text. The table quotes it right after the outcome. */
  readonly message?: string;
} & (
  | { /** A sentence about how, if there is more to say. */ readonly survives: true | string }
  | { /** What goes wrong, leading up to the message. */ readonly fails: string }
);

interface Checks {
  /** Polls until the text has the incident's message. A story with a message has to call this. */
  untilSaid(read: () => string | Promise<string>): Promise<void>;
  /** Calls `untilSaid` twice, with a pause, since a healthy agent may say the same while it joins. */
  keepsSaying(read: () => string | Promise<string>): Promise<void>;
}

export function incident(
  { situation, message }: Incident,
  story: (checks: Checks) => Promise<void>,
): void {
  test(situation, async () => {
    let seen: string | undefined;
    const untilSaid: Checks['untilSaid'] = async (read) => {
      if (message === undefined) throw new Error('this incident declares no message');
      let text = '';
      await until(
        async () => {
          text = await read();
          // Commands wrap their output.
          return patternOf(message).test(text.replace(/\s+/g, ' '));
        },
        () => `quorate says "${message}". It says:\n${text}`,
        MESSAGE_WAIT_MS,
      );
      seen = message;
    };
    await story({
      untilSaid,
      async keepsSaying(read) {
        await untilSaid(read);
        await sleep(LASTING_MS);
        await untilSaid(read);
      },
    });
    expect(seen, 'the story has to check its message with untilSaid').toBe(message);
  });
}

function patternOf(message: string): RegExp {
  return new RegExp(message.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/ ?… ?/g, '.*'));
}
