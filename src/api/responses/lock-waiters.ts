// Validates a voter's answer to GET /v1/locks, and extracts the hosts that are waiting for each
// lock. Only voters know who is waiting, so the other hosts have to ask one of them.

import { list, object, orNull, text } from '../../base/schema.ts';
import { LIMITS } from '../../quorum/index.ts';

const hostOrLockName = text(LIMITS.nameLengthMax);

export const parseWaiters = object({
  locks: list(object({ name: hostOrLockName, waiting: orNull(list(hostOrLockName, 1024)) }), 8192),
});
