// Only voters know which hosts are waiting for a lock. This validates a voter's answer.

import { list, object, orNull, text } from '../../base/schema.ts';
import { LIMITS } from '../../quorum/index.ts';

const hostName = text(LIMITS.nameLengthMax);

export const parseWaiters = object({
  locks: list(object({ name: hostName, waiting: orNull(list(hostName, 1024)) }), 8192),
});
