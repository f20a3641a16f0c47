// The message for a bug in quorate itself: a few lines with the source locations of the stack trace.

import { readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { escapeText } from './output.ts';

const PLACES_MAX = 5;

export function internalError(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  const lines = [
    `quorate: internal error: ${message}`,
    ...placesOf(error),
    '  → this is a bug in quorate; please report it with the command that you ran',
  ];
  return `${lines.map(escapeText).join('\n')}\n`;
}

/** The executable is one bundled file. If its source map exists, these are locations in the original files. */
export function placesOf(error: unknown): string[] {
  const stack = error instanceof Error ? (error.stack ?? '') : '';
  const maps = new Map<string, SourceMap | null>();
  const frames = stack.split('\n').filter((line) => /^ +at /.test(line) && !line.includes('node:'));
  return frames.slice(0, PLACES_MAX).map((frame) =>
    frame.replace(/(\/[^()]+):(\d+):(\d+)/, (place, file: string, line: string, column: string) => {
      if (!maps.has(file)) maps.set(file, sourceMap(file));
      const origin = maps.get(file)?.findOrigin(Number(line), Number(column));
      return origin !== undefined && 'fileName' in origin
        ? `${origin.fileName.replace(/^(\.\.\/)+/, '')}:${origin.lineNumber}`
        : place;
    }),
  );
}

function sourceMap(file: string): SourceMap | null {
  try {
    return new SourceMap(JSON.parse(readFileSync(`${file}.map`, 'utf8')));
  } catch {
    return null;
  }
}
