// Removes the scratch directories after each test file. The hook is in a setup file because Vitest
// reruns those for each test file. temporary.ts is loaded only once per process, so a hook there
// would only cover the first test file.

import { afterAll } from 'vitest';
import { removeScratch } from '../temporary.ts';

afterAll(removeScratch);
