// The JSON channels of all layers. This doesn't compile if one is missing.

import {
  KEYS_CHANNEL,
  type PeerChannel,
  READS_CHANNEL,
} from '../../../src/agent/peers/channels.ts';
import { CLOCK_CHANNEL } from '../../../src/jobs/clock-comparison.ts';
import { CONNECTION_TESTS_CHANNEL } from '../../../src/monitor/problems/connection-tests.ts';

export type JsonChannelName = PeerChannel['name'];

export const CHANNELS: Readonly<Record<JsonChannelName, PeerChannel>> = {
  keys: KEYS_CHANNEL,
  reads: READS_CHANNEL,
  probes: CONNECTION_TESTS_CHANNEL,
  clock: CLOCK_CHANNEL,
};
