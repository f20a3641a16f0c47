// A simulated fleet of 10,000 takes gigabytes and many minutes, so its scenes say what they cost.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { rounded } from './say.ts';

/** Frees the previous fleet first, because two wouldn't fit. */
export function measureAlone(scene: () => void): void {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
  scene();
  sayCost();
}

export function sayCost(): void {
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
  const cpuS = rounded((userCPUTime + systemCPUTime) / 1e6);
  const peakGb = rounded((1024 * maxRSS) / 1e9);
  process.stdout.write(`  (the simulator so far: ${cpuS} s of CPU, at most ${peakGb} GB)\n`);
}
