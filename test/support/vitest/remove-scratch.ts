// Removes the directories from `scratchDirectory` (../temporary.ts) after each test file.
//
// The hook can't be in temporary.ts. When test files share a process, that module is loaded only
// once, so the hook would only cover the first test file. This is a Vitest setup file, which runs
// again for each test file.

import { afterAll } from 'vitest';
import { removeScratch } from '../temporary.ts';

afterAll(removeScratch);
