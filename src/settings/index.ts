// Creates the options of an agent from the settings of users. Each value is read with the table of settings. Then the rules
// between settings are checked.

import { OperationalError } from '../base/errors.ts';
import type { AgentOptions, AgentSettings, Start } from './agent-options.ts';
import { SETTINGS, type Setting } from './table.ts';

type Option = keyof AgentSettings;

export interface Source {
  readonly given: unknown;
  /** `flag`, `environment QUORATE_X`, or `file PATH:LINE`. */
  readonly from: string;
  /** The name in error messages, as the user wrote it. */
  readonly label: string;
}

/** Lists can have several sources. `start`: where `--dev` was given. */
export type Sources = ReadonlyMap<Option | 'start', readonly Source[]>;

/** Throws an OperationalError: `usage` for wrong flags, otherwise `config-invalid`. */
export function readOptions(start: Start, sources: Sources, configFile: string | null): AgentOptions {
  const isDev = start.kind === 'dev';
  const entries = Object.entries(SETTINGS) as [Option, Setting<unknown>][];
  const values = entries.map(([option, setting]) => [option, settingValue(setting, sources.get(option) ?? [], isDev)] as const);
  // The type of SETTINGS ensures that each reader returns the type of its option.
  const options = { ...(Object.fromEntries(values) as unknown as AgentSettings), start, configFile };
  checkTogether(options, sources);
  const fromOf = (option: Option | 'start'): string =>
    [...new Set(sources.get(option)?.map(({ from }) => from))].join(' and ') || 'default';
  const shown = entries.map(([option, { name, isOpposite, show = (value: unknown) => value }]) => {
    return [name, { value: isOpposite === true ? !options[option] : show(options[option]), from: fromOf(option) }];
  });
  const startFlag = (kind: Start['kind']) => ({ value: start.kind === kind, from: start.kind === kind ? fromOf('start') : 'default' });
  return { ...options, settings: { dev: startFlag('dev'), ...Object.fromEntries(shown) } };
}

function settingValue(setting: Setting<unknown>, sources: readonly Source[], isDev: boolean): unknown {
  if (sources.length === 0) return typeof setting.default === 'function' ? setting.default(isDev) : setting.default;
  const values = sources.map((source) => {
    const result = setting.read(source.given, isDev);
    if (result.kind === 'wrong') throw wrongSetting([source], `${source.label}: ${result.reason}`, result.hint);
    return result.value;
  });
  return setting.kind === 'list' ? values.flat() : values[0];
}

function checkTogether(options: AgentSettings & Pick<AgentOptions, 'start'>, sources: Sources): void {
  const { seeds, canVote, maxVoters, beatsKeyFile, http } = options;
  const sourceOf = (option: Option | 'start'): Source => sources.get(option)?.[0] ?? { given: null, from: 'default', label: option };
  const refuse = (option: Option, reason: string, hint: string): never => {
    throw wrongSetting([sourceOf(option)], `${sourceOf(option).label}: ${reason}`, hint);
  };
  const refuseBoth = (one: Option | 'start', other: Option | 'start', hint: string): never => {
    throw contradiction(sourceOf(one), sourceOf(other), hint);
  };
  if (maxVoters === 1 && seeds.length === 0 && !canVote) refuseBoth('maxVoters', 'canVote', 'the only host of a cluster is its voter');
  if (beatsKeyFile !== null && http === null) refuse('beatsKeyFile', 'needs --http, where jobs and devices report', 'add --http :7947');
}

function contradiction(one: Source, other: Source, hint: string): OperationalError {
  return wrongSetting([one, other], `${one.label} and ${other.label} cannot be used together`, hint);
}

function wrongSetting(sources: readonly Source[], message: string, hint: string): OperationalError {
  const isTyped = sources.some(({ from }) => from === 'flag');
  return new OperationalError(isTyped ? 'usage' : 'config-invalid', message, hint);
}
