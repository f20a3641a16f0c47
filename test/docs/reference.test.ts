// Keeps the manual's reference complete. Where the program has no table of its own, because a name
// is only a type or an argument, we find the names in its source.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { MEMBER_STATES } from '../../src/api-types.ts';
import { EXIT } from '../../src/cli/failure.ts';
import { manualPages } from '../../src/cli/manual.ts';
import { EVENT_TYPES } from '../../src/event-types.ts';
import { STATS } from '../../src/membership/index.ts';
import { UNOPENED_REASONS } from '../../src/network/encryption/index.ts';
import { TRANSPORT_ERROR_REASONS } from '../../src/network/transport/index.ts';
import { UNREADABLE_REASONS } from '../../src/network/wire/index.ts';
import { lookUp } from '../../src/program/help/look-up.ts';
import { sectionsOf } from '../../src/program/help/sections.ts';
import { DROP_REASONS } from '../../src/quorum/index.ts';
import { SERVICE_STATES } from '../../src/services/service-types.ts';
import { closedSchemas } from '../support/closed-schemas.ts';
import { run } from '../support/fakes/cli.ts';
import { parsePage } from '../support/markdown.ts';
import { root } from '../support/root.ts';
import { commandReference } from './command-reference.ts';

const src = join(root, 'src');
const read = (file: string): string => readFileSync(join(src, file), 'utf8');
const reference = parsePage(read('manual/reference.md'));
const schemas = closedSchemas(JSON.parse(read('api/openapi.json')).components.schemas);
const sources = readdirSync(src, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map(read);

/** A placeholder in comments, and a private message from the launcher. */
const UNLISTED = ['QUORATE_X', 'QUORATE_NODE_OPTIONS'];

/** The first group of each match. */
function find(pattern: RegExp, texts: readonly string[] = sources): string[] {
  const found = texts.flatMap((text) => [...text.matchAll(pattern)].map((match) => match[1]!));
  if (found.length === 0) throw new Error(`the source no longer has ${pattern}`);
  return found;
}

const stringsIn = (texts: readonly string[]): string[] => find(/'([^']+)'/g, texts);
const fieldsOf = (type: string): string[] => Object.keys(schemas[type].properties);
/** `header` is a pattern for the first cell of the tables. */
const listed = (header: string): string[] =>
  reference.column(`(?:${header})`).flatMap((cell) => cell.split(', '));

/** The lists of upper-case titles in the files that match. */
function tableHeaders(file: RegExp): string[][] {
  const lists = /\[([^[\]]*'[A-Z][A-Z ]+',?\s*)\]/g;
  const files = sources.filter((text) => file.test(text));
  return find(lists, files).map((list) => stringsIn([list]));
}

describe('the reference', () => {
  test.each(
    Object.entries({
      Problem: stringsIn(find(/interface ProblemCodesByLayer \{([^}]+)\}/g)),
      Event: EVENT_TYPES,
      Metric: [
        ...STATS.map(([name]) => `quorate_${name}_total`),
        ...find(/\b(?:gauge|counter|histogram)\(\s*'(\w+)',/g),
      ],
      'Transport error': TRANSPORT_ERROR_REASONS,
      'Unreadable|Unsent': [
        ...UNOPENED_REASONS,
        ...UNREADABLE_REASONS,
        ...find(/'([a-z-]+)'[,\]]/g, [read('monitor/metrics/agent-metrics.ts')]),
      ],
      Ignored: DROP_REASONS,
      'Variable|Warning': find(/\b(QUORATE_[A-Z_]+)/g).filter((name) => !UNLISTED.includes(name)),
      Condition: find(/'one of: (.+)'/g, [read('commands/wait.ts')])[0]!.split(', '),
      'Exit code': Object.values(EXIT).map(String),
      'Member state': MEMBER_STATES,
      'Agent state': schemas.AgentStateJson.enum,
      'Service state': [...SERVICE_STATES, ...schemas.ClusterServiceJson.properties.state.enum],
      'Job state': [...schemas.JobJson.properties.state.enum, 'done'],
      'Connection error': stringsIn(find(/type UnreachableCode =([^;]+);/g)),
      'Ineligible reason': schemas.IneligibleReasonJson.enum,
      'Member field': [...fieldsOf('MemberJson'), 'drainedAt'],
      'List field': fieldsOf('MembersJson'),
    }),
  )('has exactly the names that the program has: %s', (header, names) => {
    expect(listed(header).sort()).toEqual([...new Set(names)].sort());
  });

  const types = 'Status Quorum Lease ClusterState Fence HostProblem Host Work Job Lock LockHolder';
  const events: { properties: object }[] = schemas.ClusterEventJson.anyOf;
  test.each(
    Object.entries({
      '\\w+ field': [
        ...types.split(' ').flatMap((type) => fieldsOf(`${type}Json`)),
        ...events.flatMap(({ properties }) => Object.keys(properties)),
      ],
      Column: tableHeaders(/cli\/layout\.ts|: Table\b/).flat(),
      Error: [
        ...find(/new HttpError\(\s*\d+,\s*'([a-z-]+)'/g),
        ...stringsIn(find(/(?:type RefusedCommandCode|const CONFLICT_CODES)([^;]+);/g)),
      ],
    }),
  )('has at least the names that we can find: %s', (header, names) => {
    const known = listed(header);
    expect(names.filter((name) => !known.includes(name))).toEqual([]);
  });

  test('has no log message or HTTP error that is gone from the source', () => {
    const isInSource = (name: string) => sources.some((text) => text.includes(`'${name}'`));
    expect(listed('Log message|Error').filter((name) => !isInSource(name))).toEqual([]);
  });

  test('has the columns of every piped table, in order', () => {
    const documented = reference.rows('Piped command').map(([, columns]) => columns);
    const printed = tableHeaders(/\bformatTable\(\s*io,/).map((header) => header.join(', '));
    expect(documented.sort()).toEqual(printed.sort());
  });

  test('has a meaning and a remedy for each problem', () => {
    for (const row of reference.rows('Problem')) expect(row.filter(Boolean)).toHaveLength(3);
  });

  test('has every command and option (to regenerate them, pass --update)', async () => {
    await expect(commandReference()).toMatchFileSnapshot(join(src, 'manual/commands.md'));
  });

  test('has nothing that `quorate help` does not find', { tags: 'slow' }, () => {
    const sections = sectionsOf(manualPages()).filter(({ page }) => page === 'reference');
    // Capacities are descriptions rather than names.
    for (const name of listed('(?!Capacity)[A-Z][a-z ]+')) {
      expect(lookUp(name, sections), name).toContain('(reference:');
    }
  });
});

test('`quorate help` explains every message that the agent logs', { tags: 'slow' }, async () => {
  const messages = [
    ...find(/logger\.\w+\([^;]*?'([^']+)',?\s*\)/g),
    // These reach the logger in a variable.
    ...find(/'(peer-message-[a-z-]+)'/g),
    ...EVENT_TYPES,
  ];
  for (const message of new Set(messages)) {
    const { out } = await run(['help', message]);
    expect(out.replace(/\s+/g, ' '), message).toMatch(
      /\(reference: (Other log messages|Event types|Problem codes)\)/,
    );
  }
});

test('no entry points above or below itself, because `quorate help` prints it alone', () => {
  const entries = sectionsOf(manualPages()).flatMap((section) => section.definitions);
  const texts = entries.flatMap(({ details }) => details);
  expect(texts.filter((text) => /\b(above|below)([.,)]|$)/.test(text))).toEqual([]);
});

test('`quorate help` finds every field of the HTTP API', { tags: ['slow'] }, () => {
  const sections = sectionsOf(manualPages());
  const objects = Object.keys(schemas).filter((type) => 'properties' in schemas[type]);
  const fields = new Set(objects.flatMap(fieldsOf));
  expect([...fields].filter((field) => lookUp(field, sections) === null)).toEqual([]);
});
