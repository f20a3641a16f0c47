// Vitest runs this before each test file. A hook in temporary.ts would only apply to the first
// file, because modules are loaded just once.

import { afterAll } from 'vitest';
import { removeScratch } from '../temporary.ts';

afterAll(removeScratch);
