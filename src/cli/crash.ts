// Reports a bug in quorate itself: the error message, and the top few frames of its stack trace.

import { readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { escapeText } from './output.ts';

const FRAMES_MAX = 5;

/** Returns the text to print for an unexpected error, including a request to report the bug. */
export function internalErrorText(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  const lines = [
    `quorate: internal error: ${message}`,
    ...topFramesOf(error),
    '  → this is a bug in quorate; please report it with the command that you ran',
  ];
  return `${lines.map(escapeText).join('\n')}\n`;
}

/**
 * Returns the top frames of the error's stack trace, except those inside Node. If the bundled
 * executable has a source map, the frames name the original files.
 */
export function topFramesOf(error: unknown): string[] {
  const stack = error instanceof Error ? (error.stack ?? '') : '';
  const sourceMaps = new Map<string, SourceMap | null>();
  const frames = stack.split('\n').filter((line) => /^ +at /.test(line) && !line.includes('node:'));
  return frames.slice(0, FRAMES_MAX).map((frame) =>
    frame.replace(
      /(\/[^()]+):(\d+):(\d+)/,
      (location, file: string, line: string, column: string) => {
        if (!sourceMaps.has(file)) sourceMaps.set(file, readSourceMap(file));
        const origin = sourceMaps.get(file)?.findOrigin(Number(line), Number(column));
        return origin !== undefined && 'fileName' in origin
          ? `${origin.fileName.replace(/^(\.\.\/)+/, '')}:${origin.lineNumber}`
          : location;
      },
    ),
  );
}

function readSourceMap(file: string): SourceMap | null {
  try {
    return new SourceMap(JSON.parse(readFileSync(`${file}.map`, 'utf8')));
  } catch {
    return null;
  }
}
