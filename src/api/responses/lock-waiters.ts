// Only voters know which hosts are waiting for a lock, so other hosts ask a voter for GET
// /v1/locks. `parseWaiters` validates that answer, and extracts each lock's waiting hosts.

import { list, object, orNull, text } from '../../base/schema.ts';
import { LIMITS } from '../../quorum/index.ts';

const hostName = text(LIMITS.nameLengthMax);

export const parseWaiters = object({
  locks: list(object({ name: hostName, waiting: orNull(list(hostName, 1024)) }), 8192),
});
