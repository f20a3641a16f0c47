// The README's example, for the incidents of services: nginx with an address and a check on three
// machines, and a fourth as its client. Every story starts with a healthy service, and fails if two
// hosts are ever seen with the address or the unit.

import { afterEach, beforeAll, beforeEach, expect, onTestFinished } from 'vitest';
import { readText } from '../../src/base/text-file.ts';
import type { ClusterJson, ClusterServiceJson } from '../../src/services/service-types.ts';
import { type Machine, sharedMachines } from '../support/machines/index.ts';
import { until } from '../support/until.ts';

export const WEB_IP = '10.77.0.100';
/** Longer than it takes to declare a host failed, so that a late failover can't escape us. */
const STEADY_MS = 5000;
const SAMPLE_EVERY_MS = 50;
const SLICE_EVENTS = 'root/sys/fs/cgroup/quorate.slice/quorate-web.slice/cgroup.events';

interface Options {
  readonly packages?: readonly string[];
  /** Runs on every machine before the cluster is created. */
  readonly prepare?: string;
}

/** Create this in a `describeMachines`, whose stories then share the machines. */
export class WebCluster {
  readonly hosts: readonly Machine[];
  readonly client: Machine;
  #ip = WEB_IP;

  constructor({ packages = [], prepare = '' }: Options = {}) {
    const machines = sharedMachines(4, { packages: ['nginx', ...packages] });
    this.hosts = machines.all.slice(0, 3);
    this.client = machines.all[3]!;
    beforeAll(async () => {
      const script = `systemctl stop nginx; hostname >/var/www/html/index.html\n${prepare}`;
      await this.onAll(script, machines.all);
      await machines.createCluster(this.hosts);
    });

    let timer: NodeJS.Timeout;
    let holdersMax = 0;
    beforeEach(async () => {
      await this.configure();
      holdersMax = 0;
      timer = setInterval(() => {
        // The second look keeps a handover between two reads from counting.
        const holders = this.hosts.filter(this.#hasService).filter(this.#hasService);
        holdersMax = Math.max(holdersMax, holders.length);
      }, SAMPLE_EVERY_MS);
    });
    afterEach(() => {
      clearInterval(timer);
      expect(holdersMax, 'the most hosts that had the service at once').toBe(1);
    });
  }

  readonly #hasService = (host: Machine): boolean =>
    host.isOn &&
    (readText(`/proc/${host.pid}/net/fib_trie`).includes(` ${this.#ip}\n`) ||
      readText(`/proc/${host.pid}/${SLICE_EVENTS}`).includes('populated 1'));

  /** Starts the service afresh, without any failures on its record. */
  async configure({ ip = WEB_IP, device = 'eth0', grace = '10s' } = {}): Promise<void> {
    await this.onAll('systemctl stop quorate-services.path quorate-services');
    this.#ip = ip;
    const file = `unit = "nginx.service"
      address = "${ip}/${ip.includes(':') ? 64 : 24}@${device}"
      check = "${this.#url}"
      grace = "${grace}"`;
    await this.onAll(`echo '${file}' >/etc/quorate/services/web.toml
      quorate wait can-lose=1
      systemctl start quorate-services.path`);
    await this.untilReady();
  }

  get #url(): string {
    return this.#ip.includes(':') ? `http://[${this.#ip}]/` : `http://${this.#ip}/`;
  }

  /** Runs a script on all hosts at the same time. Every line of it must succeed. */
  onAll(script: string, hosts = this.hosts): Promise<string[]> {
    return Promise.all(hosts.map((host) => host.run(`set -e\n${script}`)));
  }

  /** Undoes a story's changes when it ends, even if it fails. */
  afterwards(script: string, hosts = this.hosts): void {
    onTestFinished(async () => void (await this.onAll(script, hosts)));
  }

  async report(): Promise<ClusterServiceJson | undefined> {
    const json = await this.hosts[0]!.waitFor(
      'curl --silent --fail --unix-socket /run/quorate/quorate.sock http://q/v1/cluster',
    );
    return (JSON.parse(json) as ClusterJson).services[0];
  }

  /** Waits until one host serves the client, and both others could. Returns the holder first. */
  async untilReady(): Promise<[Machine, Machine, Machine]> {
    await expect
      .poll(() => this.report(), { timeout: 60_000, interval: 200 })
      .toMatchObject({ state: 'running', canRunOn: [expect.anything(), expect.anything()] });
    const holder = await this.untilServed(0);
    return [holder, ...(this.hosts.filter((host) => host !== holder) as [Machine, Machine])];
  }

  /** The host that answers the client now, if any. */
  async ask(): Promise<Machine | undefined> {
    const page = await this.client.run(`curl --silent --max-time 1 '${this.#url}' || true`);
    return this.hosts.find(({ name }) => name === page.trim());
  }

  /** Waits until the same host has answered every request for this long, and returns it. */
  async untilServed(steadyMs = STEADY_MS): Promise<Machine> {
    let last: Machine | undefined;
    let sinceMs = 0;
    await until(async () => {
      const host = await this.ask();
      if (host !== last) [last, sinceMs] = [host, performance.now()];
      return host !== undefined && performance.now() - sinceMs >= steadyMs;
    }, 'the client gets its page');
    return last!;
  }

  /** Checks that the holder keeps its lock throughout, and serves the client afterwards. */
  async expectToStay(disturb: (holder: Machine) => Promise<unknown>): Promise<void> {
    const holder = await this.untilServed(0);
    const token = (): Promise<string> => holder.run('grep TOKEN /run/quorate-services/web/env');
    const before = await token();
    await disturb(holder);
    expect((await this.untilServed()).name).toBe(holder.name);
    expect(await token()).toBe(before);
  }

  async expectToMove(to: Machine): Promise<void> {
    await to.run(`quorate move web ${to.name}`);
    expect((await this.untilServed()).name).toBe(to.name);
  }
}
