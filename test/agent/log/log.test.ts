// The log in both formats, and when nobody reads it.
//
// @module-tag slow

import { execFileSync, type StdioOptions, spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { escapedJsonLine, readableLine } from '../../../src/agent/log/format.ts';
import { escapeText } from '../../../src/base/escape.ts';
import {
  bundleChild,
  startChild,
  startProgram,
  waitForExit,
} from '../../support/programs/child.ts';
import { scratchDirectory, temporaryDir } from '../../support/temporary.ts';
import { until } from '../../support/until.ts';

describe('the log on standard output', () => {
  let chatter: string;
  beforeAll(async () => {
    chatter = await bundleChild('chatter', scratchDirectory());
  });

  test.each([
    ['a file', '>"$2"'],
    ['a pipe', '| cat >"$2"'],
  ])(
    'has one JSON object per line in %s, is complete after kill -9, and does not mix with other lines',
    (_place, redirection) => {
      const path = join(temporaryDir(), 'log');
      spawnSync('sh', [
        '-c',
        `{ "$0" "$1" die; echo bye; } ${redirection}`,
        process.execPath,
        chatter,
        path,
      ]);
      const lines = readFileSync(path, 'utf8').trimEnd().split('\n');

      expect(lines.pop()).toBe('bye');
      expect(lines.map((line) => JSON.parse(line))).toEqual([
        {
          level: 'warn',
          time: expect.stringMatching(/^\d{4}-.*Z$/),
          reason: 'no majority answered',
          msg: 'fenced',
        },
        {
          level: 'error',
          time: expect.any(String),
          reason: 'what ran here does not end',
          msg: 'fence-failed',
        },
      ]);
    },
  );

  // Both Node and systemd give a child a socket where you would expect a pipe, so a real pipe takes
  // a FIFO. A terminal stops reading when someone presses Ctrl-S.
  test.each(['socket', 'pipe', 'terminal'])(
    'never blocks the event loop or the exit if nobody reads it: %s',
    async (kind) => {
      const reportPath = join(temporaryDir(), 'report');
      const words = [chatter, 'flood', reportPath];
      const stdio: StdioOptions = ['ignore', kind === 'socket' ? 'pipe' : unreadPipe(), 'inherit'];
      // `script` runs its command in a terminal, and only reads as much from it as it can write.
      const inTerminal = ['-qec', [process.execPath, ...words].join(' '), '/dev/null'];
      const child =
        kind === 'terminal'
          ? startProgram('script', inTerminal, { stdio })
          : startChild(words[0]!, words.slice(1), { stdio });

      child.stdout?.pause();
      if (kind === 'terminal') {
        await until(
          () => existsSync(reportPath) && readFileSync(reportPath, 'utf8') !== '',
          'it has ended its work',
          50_000,
        );
      } else {
        expect(await waitForExit(child)).toBe(0);
      }

      const { turns, dropped, logged } = JSON.parse(readFileSync(reportPath, 'utf8'));
      expect(turns).toBe(20);
      expect(dropped).toBeGreaterThan(0);
      expect(dropped).toBeLessThan(logged);
    },
  );

  test('counts lines that a full disk rejects, and continues', async () => {
    const reportPath = join(temporaryDir(), 'report');
    const child = startChild(chatter, ['flood', reportPath], {
      stdio: ['ignore', openFor('/dev/full', 'w'), 'inherit'],
    });
    expect(await waitForExit(child)).toBe(0);
    const { turns, dropped, logged } = JSON.parse(readFileSync(reportPath, 'utf8'));
    expect(turns).toBe(20);
    expect(dropped).toBeGreaterThan(logged / 2);
  });
});

/** Opens a FIFO for both reading and writing, so that it has a reader that never reads. */
function unreadPipe(): number {
  const path = join(temporaryDir(), 'pipe');
  execFileSync('mkfifo', [path]);
  return openFor(path, 'r+');
}

function openFor(path: string, flags: string): number {
  const fd = openSync(path, flags);
  onTestFinished(() => closeSync(fd));
  return fd;
}

describe('a line on a terminal', () => {
  test('has the time, the level, the event and the fields', () => {
    const json =
      '{"level":"info","time":"2026-11-20T12:03:04.567Z","member":"n2","ageMs":12,"reason":"no news","hint":"","tags":{"a":"b"},"msg":"member-joined"}\n';
    expect(readableLine(json, false)).toBe(
      '12:03:04.567 INFO  member-joined member=n2 ageMs=12 reason="no news" tags={"a":"b"}\n',
    );
  });

  test('is only colored on request', () => {
    const json = '{"level":"error","time":"2026-11-20T12:03:04.567Z","msg":"x"}\n';
    expect(readableLine(json, false)).not.toContain('\u001b');
  });

  test('never contains control characters', () => {
    const isControl = (code: number): boolean =>
      code < 0x20 ||
      (code >= 0x7f && code <= 0x9f) ||
      (code >= 0x202a && code <= 0x202e) ||
      (code >= 0x2066 && code <= 0x2069);

    fc.assert(
      fc.property(
        fc.dictionary(fc.string({ unit: 'binary' }), fc.anything()),
        fc.string({ unit: 'binary' }),
        (fields, msg) => {
          const line = readableLine(JSON.stringify({ ...fields, msg }), false);
          expect(line.at(-1)).toBe('\n');
          expect(
            [...line.slice(0, -1)].filter((character) => isControl(character.charCodeAt(0))),
          ).toEqual([]);
        },
      ),
    );
  });

  test('is valid JSON in a file, with escaped C1 control characters', () => {
    const line = `${JSON.stringify({ reason: 'drain \u009b31mred', name: 'ä' })}\n`;
    expect(escapedJsonLine(line)).toBe('{"reason":"drain \\u009b31mred","name":"ä"}\n');
  });

  test('shows escaped characters', () => {
    expect(escapeText('a\r\n\t\u001b[31mb\u202ec\u009b')).toBe(
      'a\\r\\n\\t\\u001b[31mb\\u202ec\\u009b',
    );
    expect(escapeText('ä 漢 🙂')).toBe('ä 漢 🙂');
  });
});
