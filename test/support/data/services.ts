// Builds the report that a host's supervisor (src/services/supervise.ts) gives about one service.
// By default, the service is named `web` and has been running for a minute without trouble.

import type { ServiceJson } from '../../../src/services/service-types.ts';

export function serviceJson(overrides: Partial<ServiceJson> = {}): ServiceJson {
  return {
    name: 'web',
    state: 'running',
    forMs: 60_000,
    reason: '',
    unit: 'nginx.service',
    addresses: ['10.0.0.100/24@eth0'],
    prefer: [],
    graceMs: 10_000,
    fileHash: 'a1b2c3'.repeat(4),
    warning: '',
    checkFailure: '',
    failures: 0,
    lastFailure: null,
    retryInMs: null,
    ...overrides,
  };
}
