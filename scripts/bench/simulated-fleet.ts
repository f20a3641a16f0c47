// How soon each of a thousand gossip-only hosts knows which side it is on.

import { GossipCluster } from '../../test/simulator/membership/cluster.ts';
import {
  cutOff,
  massFailure,
  observeUntil,
} from '../../test/simulator/membership/fleet-figures.ts';
import { say } from './say.ts';

const HOSTS = 1000;
const HUGE_HOSTS = 10_000;
const DEAD = 200;
const DATAGRAM_MS = 0.2;
const WARM_UP_MS = 5000;
const LOSS_MS = 30_000;

export function simulatedFleet(): void {
  for (const count of [1, 40, 333]) {
    const seen = cutOff(warmFleet(), count);
    const mistaken = [...seen.cutOff].filter(({ number }) => number >= count);
    say(`${count} of ${HOSTS} cut off: the last one knows`, seen.ms / 1000, 's');
    say('  in the majority, yet cut off', mistaken.length, 'hosts');
  }

  const lossy = warmFleet();
  lossy.network.lossOf = () => 0.3;
  const duringLoss = observeUntil(lossy, () => false, LOSS_MS);
  say(`${HOSTS} at 30 % loss: cut off`, duringLoss.cutOff.size, 'hosts');

  const failure = massFailure(warmFleet(), DEAD);
  say(`${DEAD} of ${HOSTS} die: every list is right`, failure.ms / 1000, 's');
  say('  peak at one host', failure.peakRate, 'datagrams/s');
  say('  cut off', failure.cutOff.size, 'hosts');

  for (const runningCount of [1, 200]) {
    const minority = new GossipCluster(HUGE_HOSTS, { runningCount });
    minority.network.datagramMs = DATAGRAM_MS;
    const { ms } = cutOff(minority, runningCount);
    say(
      `${runningCount} of ${HUGE_HOSTS} cut off (only they run): the last one knows`,
      ms / 1000,
      's',
    );
  }
}

function warmFleet(): GossipCluster {
  const cluster = new GossipCluster(HOSTS);
  cluster.network.datagramMs = DATAGRAM_MS;
  cluster.run(WARM_UP_MS);
  return cluster;
}
