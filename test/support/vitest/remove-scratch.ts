// Removes the scratch directories after each test file. This is a setup file, which Vitest runs
// anew before each test file. A hook in temporary.ts would only apply to the first test file,
// because test files that share a process load that module just once.

import { afterAll } from 'vitest';
import { removeScratch } from '../temporary.ts';

afterAll(removeScratch);
