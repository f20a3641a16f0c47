// Ways to break the alerts, which show that their tests can fail. With PAGER_MUTANT=NAME, vitest
// loads the source with that edit. test/soak/pager-mutants.test.ts tries them all.

import type { Plugin } from 'vitest/config';

type Edit = readonly [file: string, find: string, replace: string];

export const MUTANTS: Readonly<Record<string, Edit>> = {
  'all-clear ignores problems': [
    'alert-sender',
    'problems.length > 0 || !hasMajority',
    '!hasMajority',
  ],
  'all-clear ignores silent hosts': ['alert-sender', ' || silentHosts.length > 0', ''],
  'all-clear after 1 s': ['alert-sender', 'AFTER_MS = 60_000', 'AFTER_MS = 1000'],
  'no reminder': ['alert-reasons', '>= REMINDER_AFTER_MS', '>= Infinity'],
  'a failed command counts as sent': ['alert-sender', 'if (failure !== null) return;', ''],
  'all hosts send at once': ['alert-sender', 'hostsAhead * STAGGER_MS', '0'],
  'retry without a pause': ['retries', 'first: 30_000', 'first: 0'],
  'a corrected hook forgets': ['alerts', 'new Episodes(inheritedEpisodes)', 'new Episodes([])'],
  'the end of a problem is no news': [
    'alert-reasons',
    'stillOpen.size < last.open.length',
    'false',
  ],
  'the subject always says All is well': [
    'alert-text',
    'if (first !== undefined)',
    'return allClearText(setAside); if (false)',
  ],
  'Recovering reads All is well': ['alert-text', 'if (isAllClear) return', 'return'],
  'the text has no list': ['alert-text', 'open.map(', '[].map('],
  'retries never slow down': ['retries', 'this.#failureCount + 1', '1'],
  'every host retries as often': ['retries', ' * 2 ** hostsAhead', ''],
  'news waits for the next retry': ['alert-sender', 'hostsAhead === 0 &&', 'false &&'],
  'voters never test a hook': ['alert-reasons', 'situation.isVoter && !doesHookWork', 'false'],
  'a restart tests the hook again': [
    'alert-sender',
    'restored?.state',
    "(restored?.state.kind === 'working' ? null : restored?.state)",
  ],
  'a restart forgets a failure': [
    'alert-sender',
    'restored?.state',
    "(restored?.state.kind === 'failing' ? null : restored?.state)",
  ],
  'a mail outage is blamed on hosts': [
    'alert-sender',
    'PEER_RETRY_GRACE_MS = 3 * 60_000',
    'PEER_RETRY_GRACE_MS = 0',
  ],
  'a restart forgets when it began': ['episodes', 'stillOpen.get(key) ?? nowMs', 'nowMs'],
  'two outages read like one': ['episodes', 'isRecurring: true', 'isRecurring: false'],
  'a new agent goes first': ['receipts', ' || startedAtMs(a) - startedAtMs(b)', ''],
  'a restart passes for a repair': [
    'unconfirmed-repairs',
    'if (this.#byKey.size === 0) return;',
    'return;',
  ],
  'a new agent believes every repair': [
    'unconfirmed-repairs',
    'new Set([ANY_PROBLEM])',
    'new Set()',
  ],
  'an unconfirmed repair waits for every later restart': [
    'unconfirmed-repairs',
    '(hasJustVanished && ms < COINCIDENCE_MS)',
    'true',
  ],
  'an unconfirmed repair never expires': [
    'unconfirmed-repairs',
    ' || ageMs >= UNCONFIRMED_MS_MAX',
    '',
  ],
  'an unconfirmed repair ends its problem': [
    'alert-sender',
    '[...unconfirmed, ...stillOpen]',
    'stillOpen',
  ],
  'an unsure host sends': ['alert-sender', 'this.#lastUnconfirmedAtMs + 1', '0'],
  'all-clear hides what is stopped': ['alert-text', 'allClearText(setAside)', "'All is well'"],
};

export const pathOf = ([file]: Edit): string => `src/monitor/hooks/${file}.ts`;

export function pagerMutant(name = process.env.PAGER_MUTANT ?? ''): Plugin {
  const edit = MUTANTS[name];
  return {
    name: 'pager-mutant',
    enforce: 'pre',
    transform: (code, path) =>
      edit !== undefined && path.endsWith(pathOf(edit)) ? code.replace(edit[1], edit[2]) : null,
  };
}
