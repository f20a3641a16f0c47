// Lists every *channel*: a kind of JSON request between agents, with its answer (see
// src/agent/peers/channels.ts). If one is missing here, the type check fails.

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
