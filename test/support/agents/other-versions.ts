// Fakes other versions of quorate by editing the source of this one.

import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { onTestFinished } from 'vitest';
import { FEATURE_LEVEL } from '../../../src/quorum/index.ts';
import { root } from '../root.ts';
import { applyEdit, type Edit } from '../source-copy.ts';

export const OTHER_VERSION = '99.0.0';

/**
 * Returns the edits that turn this source into an imaginary next version. They add fields and a
 * message (see "How to add a field" in CONTRIBUTING.md).
 *
 * They also add a *feature level*, the number that says which features a cluster may use (R10 in
 * quorum/RULES.md). Voters normally wait an hour before they raise the level, but the new version
 * only waits `raiseAfterMs`.
 */
export function nextVersionEdits(raiseAfterMs: number): Edit[] {
  const messagesFile = 'src/network/wire/messages.ts';
  return [
    // Gossip each member's operating system, and show it in the API.
    insertAfter(
      'src/agent/start-agent.ts',
      'core.driver.start();',
      "core.driver.command({ kind: 'set-values', changes: { os: 'plan9' } }, () => {});",
    ),
    insertAfter(
      'src/quorum/operator/member-views.ts',
      'version: meta.software,',
      "os: values.get('os') ?? null,",
    ),
    insertAfter('src/api/responses/views.ts', 'version: row.version,', 'os: row.os,'),
    // Add a flag to `heartbeat`, the message that asks a voter to renew a lease. An `optional`
    // field wouldn't do: it can only be sent along with all earlier optional fields, and the real
    // code may leave one of those fields out.
    { file: messagesFile, find: '}),\n  ack:', replace: 'isAdded: flag }), ack:' },
    insertAfter('src/quorum/lease/heartbeats.ts', "kind: 'heartbeat',", 'isAdded: true,'),
    // Add a kind of message.
    insertAfter(messagesFile, '...forwardable,', "'added-kind': kind(200, {}),"),
    insertAfter(
      'src/quorum/lease/heartbeats.ts',
      'step.send(addresses, heartbeat);',
      "step.send(addresses, { kind: 'added-kind' });",
    ),
    insertAfter('src/quorum/dispatch.ts', 'switch (message.kind) {', "case 'added-kind': return;"),
    // Add a field to the state file.
    {
      file: 'src/agent/state/state-file.ts',
      find: '{ ...state, bootId }',
      replace: "{ ...state, bootId, added: 'new' }",
    },
    // Add a feature level.
    {
      file: 'src/quorum/cluster-state-types.ts',
      find: `FEATURE_LEVEL = ${FEATURE_LEVEL}`,
      replace: `FEATURE_LEVEL = ${FEATURE_LEVEL + 1}`,
    },
    {
      file: 'src/quorum/consensus/housekeeping.ts',
      find: 'RAISE_FEATURE_LEVEL_AFTER_MS = 3_600_000',
      replace: `RAISE_FEATURE_LEVEL_AFTER_MS = ${raiseAfterMs}`,
    },
  ];
}

function insertAfter(file: string, find: string, added: string): Edit {
  return { file, find, replace: `${find} ${added}` };
}

/**
 * Bundles the program with these edits, and returns the bundle's path. The bundle is removed when
 * the test ends.
 */
export async function buildOtherVersion(edits: readonly Edit[]): Promise<string> {
  // Build inside the repository, so that the program finds node_modules.
  mkdirSync(join(root, '.cache'), { recursive: true });
  const directory = mkdtempSync(join(root, '.cache', 'version-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));

  const unappliedEdits = new Set(edits);
  const editSource: Plugin = {
    name: 'edit-source',
    setup: (bundler) =>
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        let text = readFileSync(path, 'utf8');
        for (const edit of edits.filter(({ file }) => file === relative(root, path))) {
          text = applyEdit(text, edit);
          unappliedEdits.delete(edit);
        }
        // Unlike the real build, this one doesn't embed files such as the manual. Give each module
        // its original URL, so that it finds those files in the source tree.
        const url = JSON.stringify(pathToFileURL(path).href);
        return { contents: text.replaceAll('import.meta.url', url), loader: 'ts' };
      }),
  };
  const outfile = join(directory, 'quorate.mjs');
  await build({
    entryPoints: [join(root, 'src/main.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    define: { PACKAGE_VERSION: JSON.stringify(OTHER_VERSION) },
    plugins: [editSource],
  });
  const [unappliedEdit] = unappliedEdits;
  if (unappliedEdit !== undefined) {
    throw new Error(
      `${unappliedEdit.file} is no longer part of the program. Update the test's edit.`,
    );
  }
  return outfile;
}
