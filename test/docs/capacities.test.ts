// Checks the reference's table of capacities against the constants in the source.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { TAG_TTL_MS } from '../../src/api-types.ts';
import { nameOfReportLock } from '../../src/library/locks/lock-source.ts';
import { TAG_LIMITS } from '../../src/membership/values/tags.ts';
import { ALERT_HOOKS_MAX } from '../../src/monitor/hooks/hook-settings.ts';
import { NAMESPACES } from '../../src/quorum/cluster-state-types.ts';
import { LIMITS } from '../../src/quorum/message.ts';
import { SERVICE_LIMITS } from '../../src/services/service-types.ts';
import { parsePage } from '../support/markdown.ts';
import { root } from '../support/root.ts';

test('the table of capacities agrees with the source', () => {
  const rows = parsePage(source('manual/reference.md')).rows('Capacity');
  const documented = Object.fromEntries(rows.map(([name, maximum]) => [name, numbersIn(maximum!)]));
  const tagBudget = (name: string): number => constant('agent/tags/change-budget.ts', name);

  expect(documented).toEqual({
    'Services per host': [SERVICE_LIMITS.count],
    'Services that stay listed while their hosts are down': [NAMESPACES.service.countMax],
    'Characters of settings in a fetched service': [
      constant('services/manage/fetch.ts', 'DEFINITION_LENGTH_MAX'),
    ],
    'Locks held in a cluster, before requests wait': [LIMITS.heldLocksMax, LIMITS.heldLocksMax / 2],
    // A program may only take as many as it leaves free.
    'Locks and requests per library program': [
      constant('agent/leases/registry.ts', 'NON_REPORTING_CLIENTS_MAX') / 2,
    ],
    'Locks whose last holders are remembered': [
      constant('agent/events/lock-history.ts', 'LOCKS_MAX'),
    ],
    "Jobs, before a new one can't run": [
      NAMESPACES.period.countMax,
      constant('jobs/job-routes.ts', 'UNPRIVILEGED_JOBS_MAX'),
    ],
    "Characters in a library job's name": [
      LIMITS.nameLengthMax - nameOfReportLock('', 'missed').length,
    ],
    'Tags per host, published or not': [TAG_LIMITS.countMax, TAG_LIMITS.totalBytesMax],
    'Bytes in a tag': [TAG_LIMITS.nameLengthMax, TAG_LIMITS.valueBytesMax],
    "Hours in a tag's TTL": [TAG_TTL_MS.max / 3_600_000],
    'Tag changes per second, except renewals and removals': [
      tagBudget('CHANGES_PER_SECOND'),
      tagBudget('TOKENS_MAX'),
      tagBudget('TOKENS_MAX') - tagBudget('TOKENS_RESERVED_FOR_ADMINS'),
    ],
    'Alert hooks per host': [ALERT_HOOKS_MAX],
    'Hosts on the status screen': [constant('monitor/commands/status/screen.ts', 'HOSTS_MAX')],
    "Items in an agent's metrics": [
      'SUSPECTS_MAX',
      'PROBLEMS_MAX',
      'LOCKS_MAX',
      'SERVICES_MAX',
    ].map((name) => constant('monitor/metrics/metrics-page.ts', name)),
  });
});

function source(file: string): string {
  return readFileSync(join(root, 'src', file), 'utf8');
}

/** Evaluates a constant's declaration, so that it needn't be exported just for this test. */
function constant(file: string, name: string): number {
  const expression = new RegExp(`const ${name} = (.*);`).exec(source(file))?.[1];
  if (expression === undefined) throw new Error(`src/${file} no longer declares ${name}`);
  return runInNewContext(expression, { NAMESPACES });
}

function numbersIn(text: string): number[] {
  return (text.replaceAll(',', '').match(/\d+/g) ?? []).map(Number);
}
