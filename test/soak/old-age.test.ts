// Takes three machines across each age at which a counter could overflow, with a service, a
// `quorate run` and a library program at work. We skip to just before that age, which looks like a
// long pause of all hosts, and then live through it in real time.
//
// @module-tag gcc

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { describeMachines, sharedMachines } from '../support/machines/index.ts';
import { ServiceRuns } from '../support/machines/service-runs.ts';
import { bundleChild } from '../support/programs/child.ts';
import { until } from '../support/until.ts';

const COPY = { areCopies: true };
/** The time that the cluster gets to recover from a skip. */
const RECOVERY_S = 20;
/** Longer than a lease, so that a renewal that fails at the limit shows. */
const AFTERMATH_S = 8;

const START_WORK = `set -e
printf '%s\\n' 'run = "/mnt/share/record web"' 'address = "10.77.0.100/24@eth0"' 'grace = "1s"' >/etc/quorate/services/web.toml
systemd-run --unit=run quorate run --lock worker -- sh -c 'INVOCATION_ID=$$QUORATE_TOKEN exec /mnt/share/record worker'
systemd-run --unit=program -p StandardOutput=append:/mnt/share/ticks -p StandardError=journal /usr/lib/quorate/node /mnt/share/ticker.mjs`;

describeMachines(
  'old hosts',
  () => {
    const machines = sharedMachines(3, COPY);
    const onAll = (line: string) => Promise.all(machines.all.map((host) => host.run(line)));
    let runs: ServiceRuns;
    let time: SkippedTime;
    /** Every process had started by this uptime, so it reaches each age at most this much later. */
    let startupS: number;

    beforeAll(async () => {
      runs = new ServiceRuns(machines);
      await bundleChild('ticker', machines.share);
      time = new SkippedTime(machines.share);
      await onAll('echo /mnt/share/skip-time.so >/etc/ld.so.preload');
      await machines.createCluster();
      await onAll(START_WORK);
      await untilWorking(0);
      startupS = time.uptimeS;
    });

    async function untilWorking(startedAfterMs: number): Promise<void> {
      await runs.waitForStart('web', startedAfterMs);
      await runs.waitForStart('worker', startedAfterMs);
      await onAll('quorate wait members=3 && quorate wait can-lose=1');
    }

    const ticks = () => readFileSync(join(machines.share, 'ticks'), 'utf8').split('\n');
    const disturbances = async () => ({
      starts: [runs.of('web').length, runs.of('worker').length],
      holders: [runs.holderOf('web')?.name, runs.holderOf('worker')?.name],
      fences: await onAll(`grep --count '"type":"fenced"' /var/lib/quorate/events.ndjson`),
    });

    /** With these processes frozen, only the lease unit and the guard are left to stop the work. */
    async function failOver(): Promise<void> {
      const [webHost, workerHost] = [
        await runs.waitForStart('web'),
        await runs.waitForStart('worker'),
      ];
      const send = async (signal: string): Promise<void> => {
        await webHost.run(`systemctl kill --kill-whom=main -s ${signal} quorate-services quorate`);
        await workerHost.run(`systemctl kill --kill-whom=main -s ${signal} run`);
      };
      const frozenAtMs = Date.now();
      await send('STOP');
      await runs.waitForStart('web', frozenAtMs);
      await runs.waitForStart('worker', frozenAtMs);
      await send('CONT');
      await untilWorking(frozenAtMs);
    }

    test.each([
      ['2^31 ms', () => 2 ** 31 / 1000],
      ['2^32 ms', () => 2 ** 32 / 1000],
      ['2^53 ns', () => 2 ** 53 / 1e9],
      ['2^31 ticks of 10 ms', () => 2 ** 31 / 100],
      ['2^32 ticks of 10 ms', () => 2 ** 32 / 100],
      ['January 2038', () => time.uptimeAt(2 ** 31)],
    ])('work on undisturbed at %s, and then fail over', async (_, limitS) => {
      time.skipTo(limitS() - RECOVERY_S);
      await untilWorking(Date.now());
      const before = await disturbances();
      expect(time.uptimeS, 'the cluster has recovered before the limit').toBeLessThan(limitS());

      const endS = limitS() + startupS + AFTERMATH_S;
      await until(() => time.uptimeS > endS, 'every process is past the limit', 180_000);
      expect(await disturbances()).toEqual(before);
      const tickCount = ticks().length;
      await until(() => ticks().length > tickCount, 'the job runs again');

      await failOver();
      expect(runs.overlaps()).toEqual([]);
      expect(ticks()).toEqual([...new Set(ticks())]);
    });

    test('have got there without a restart, or a timer that was too long for Node', async () => {
      const restarts = 'systemctl show --value -p NRestarts quorate quorate-services | xargs';
      expect(await onAll(restarts)).toEqual(Array(3).fill('0 0\n'));
      await onAll('systemctl is-active run && systemctl is-active program');
      await onAll('! journalctl | grep -E "Timeout\\w+Warning"');
      for (const status of await onAll(
        'curl -s --unix-socket /run/quorate/quorate.sock q/v1/status',
      )) {
        expect(JSON.parse(status).uptimeMs / 1000).toBeGreaterThan(time.uptimeAt(2 ** 31));
      }
    });

    test('accept a young agent, and hand it the service', async () => {
      const young = machines.all.find((host) => host !== runs.holderOf('web'))!;
      await young.run('systemctl restart quorate && quorate wait can-lose=1');
      const movedAtMs = Date.now();
      await young.waitFor(`quorate move web ${young.name}`);
      expect((await runs.waitForStart('web', movedAtMs)).name).toBe(young.name);
    });
  },
  COPY,
);

/** Builds and controls skip-time.c. The uptime starts at zero. */
class SkippedTime {
  readonly #path: string;
  readonly #bootedAtS = process.hrtime()[0];
  #skippedS = 0;

  constructor(share: string) {
    const source = join(import.meta.dirname, '../support/machines/skip-time.c');
    execFileSync('gcc', ['-shared', '-fPIC', '-o', join(share, 'skip-time.so'), source]);
    this.#path = join(share, 'time');
    this.#write('w');
  }

  get uptimeS(): number {
    return process.hrtime()[0] - this.#bootedAtS + this.#skippedS;
  }

  uptimeAt(unixS: number): number {
    return this.uptimeS + unixS - (Date.now() / 1000 + this.#skippedS);
  }

  skipTo(uptimeS: number): void {
    this.#skippedS += Math.floor(uptimeS) - this.uptimeS;
    // Truncating the file would crash the processes that have mapped it.
    this.#write('r+');
  }

  #write(flag: string): void {
    writeFileSync(this.#path, BigInt64Array.from([this.#bootedAtS, this.#skippedS], BigInt), {
      flag,
    });
  }
}
