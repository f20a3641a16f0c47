// Reads the text of an alert as the operator would, who never sees its other fields.

import { parseDurationMs } from '../../../src/base/time.ts';
import { EPOCH_MS } from './cluster.ts';

/** What the words of a line mean, as a problem's code. */
const MEANINGS: Readonly<Record<string, RegExp>> = {
  'agents-down': /agent .* was down/,
  'disk-full': /the disk is full/,
  failover: /was interrupted when/,
  'hook-failed': /the hook for alert .* failed/,
  'host-missing': /n\d is down|and came back/,
  'job-failed': /backup failed/,
  'job-overdue': /backup is overdue/,
  'no-majority': /no majority/,
  'service-degraded': /web has recovered, but/,
  'service-failing': /web (is not running|failed on)/,
  'service-file': /has its file, so/,
  'service-invalid': /web cannot run here/,
  'service-unhealthy': /its check fails/,
};

const TIME = /(?<day>\d{4}-\d\d-\d\d)? ?(?<time>\d\d:\d\d) UTC: /.source;
const OPEN = new RegExp(
  `^- (Since|(?<gaps>On and off) since) ${TIME}(?<words>.*)\\. Next: .`,
  'gm',
);
const EARLIER = new RegExp(
  `Earlier, (at|(?<gaps>on and off )?for (up to )?(?<duration>[\\dhms ]+) from) ${TIME}(?<words>.*)`,
  'g',
);

export interface Line {
  /** Words that we don't know stand for themselves. */
  readonly code: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly hasGaps: boolean;
}

export function read(text: string) {
  const [subject = ''] = text.split('\n');
  const [, today, now] = /Seen from \S+ at (\S+) (\S+) UTC$/.exec(text)!;
  const writtenAtMs = Date.parse(`${today}T${now}Z`) - EPOCH_MS;
  const linesOf = (pattern: RegExp): Line[] =>
    [...text.matchAll(pattern)].map(({ groups }) => {
      const { day = today, time, duration = '0', gaps, words = '' } = groups!;
      const fromMs = Date.parse(`${day}T${time}Z`) - EPOCH_MS;
      const forMs = duration.split(' ').reduce((ms, part) => ms + parseDurationMs(part)!, 0);
      const toMs = pattern === OPEN ? writtenAtMs : fromMs + forMs;
      const code = Object.keys(MEANINGS).find((code) => MEANINGS[code]!.test(words)) ?? words;
      return { code, fromMs, toMs, hasGaps: gaps !== undefined };
    });
  return {
    subject,
    writtenAtMs,
    saysAllIsWell: subject.startsWith('All is well'),
    isShortened: /^- and \d+ more$/m.test(text),
    open: linesOf(OPEN),
    earlier: linesOf(EARLIER),
  };
}
