// Which scripts `quorate run` refuses before it asks for a lock.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findStartableProgram } from '../../src/cli/find-program.ts';
import { temporaryDir } from '../support/temporary.ts';

test.each([
  ['#!/bin/sh\r\n', 'not-executable'],
  ['#!/bin/bash -e\r\n', 'not-executable'],
  ['#!/usr/bin/env python3\r\n', 'not-executable'],
  ['#!/usr/bin/python3 -u\r\n', 'not-executable'],
  ['#!/bin/bash \r\n', 'not-executable'],
  ['#!/usr/bin/perl -w\r\n', 'found'],
  ['#!/usr/bin/env -S node\r\n', 'found'],
  ['#!/bin/sh\necho \r\n', 'found'],
])('a script that begins with %j is %s', (text, kind) => {
  const path = join(temporaryDir(), 'script');
  writeFileSync(path, text, { mode: 0o755 });
  expect(findStartableProgram(path, undefined).kind).toBe(kind);
});
