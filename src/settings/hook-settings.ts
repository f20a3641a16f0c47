// Reads hooks: `--on EVENT[,EVENT]=CMD`, and `[[hook]]` tables. Commands are split into words like in a shell, but no shell runs them, unless a
// table sets `shell = true`.

import { nearest } from '../base/nearest.ts';
import { type Read, wrong } from '../base/read.ts';
import { readDurationMs } from '../base/time.ts';
import { EVENT_TYPES } from '../event-types.ts';
import { HOOK_TIMEOUT_MS_MAX, type HookOptions } from './agent-options.ts';
import { formatValue } from './values.ts';

const TIMEOUT_DEFAULT_MS = 30_000;
const COMMAND_EXAMPLE = 'for example: /usr/local/bin/notify';
const KEYS = ['event', 'command', 'shell', 'timeout'] as const;
const HOOK_EVENTS = EVENT_TYPES.filter((type) => type !== 'lost');

/** Accepts EVENT=CMD, and a table of the settings file. */
export function readHook(given: unknown): Read<HookOptions> {
  if (typeof given === 'string') return readOn(given);
  if (given instanceof Map) return readHookTable(given);
  return wrong(
    `${formatValue(given)} is neither a text nor a table`,
    'for example: problem=/usr/local/bin/notify',
  );
}

export function hookText({ events, command, timeoutMs }: HookOptions): string {
  const line = command.kind === 'shell' ? `shell: ${command.text}` : command.words.join(' ');
  return `${events.join(',')}=${line} (${timeoutMs} ms)`;
}

function readOn(text: string): Read<HookOptions> {
  const equals = text.indexOf('=');
  if (equals < 1)
    return wrong(`'${text}' is not EVENT=CMD`, 'for example: problem=/usr/local/bin/notify');
  const events = readEvents(text.slice(0, equals).split(','));
  if (events.kind === 'wrong') return events;
  const words = splitWords(text.slice(equals + 1));
  if (words.kind === 'wrong') return words;
  return {
    kind: 'read',
    value: {
      events: events.value,
      command: { kind: 'program', words: words.value },
      timeoutMs: TIMEOUT_DEFAULT_MS,
    },
  };
}

function readHookTable(table: ReadonlyMap<unknown, unknown>): Read<HookOptions> {
  const keys = readKeys(table, KEYS);
  if (keys.kind === 'wrong') return keys;
  const { event, shell, timeout } = keys.value;
  const events = readEvents(typeof event === 'string' ? [event] : event);
  if (events.kind === 'wrong') return events;
  const command = readCommand(keys.value.command, shell);
  if (command.kind === 'wrong') return command;
  const timeoutMs = readTimeout(timeout);
  if (timeoutMs.kind === 'wrong') return timeoutMs;
  return {
    kind: 'read',
    value: { events: events.value, command: command.value, timeoutMs: timeoutMs.value },
  };
}

function readKeys<K extends string>(
  table: ReadonlyMap<unknown, unknown>,
  keys: readonly K[],
): Read<Readonly<Partial<Record<K, unknown>>>> {
  for (const key of table.keys()) {
    if (keys.some((known) => known === key)) continue;
    const near = nearest(String(key), keys);
    return wrong(
      `has no key '${key}'`,
      near === null ? `one of: ${keys.join(', ')}` : `did you mean '${near}'?`,
    );
  }
  return { kind: 'read', value: Object.fromEntries(table) as Partial<Record<K, unknown>> };
}

function readEvents(names: unknown): Read<HookOptions['events']> {
  if (!Array.isArray(names) || names.length === 0)
    return wrong('names no event', `one of: ${HOOK_EVENTS.join(', ')}`);
  const events: HookOptions['events'][number][] = [];
  for (const name of names.map(String)) {
    const known = HOOK_EVENTS.find((type) => type === name);
    if (known !== undefined) events.push(known);
    else {
      const near = nearest(name, HOOK_EVENTS);
      return wrong(
        `there is no event '${name}'`,
        near === null ? `one of: ${HOOK_EVENTS.join(', ')}` : `did you mean '${near}'?`,
      );
    }
  }
  return { kind: 'read', value: events };
}

function readCommand(command: unknown, shell: unknown): Read<HookOptions['command']> {
  if (shell !== undefined && typeof shell !== 'boolean')
    return wrong("'shell' is true or false", 'write it without quotes');
  if (typeof command === 'string') {
    if (shell === true)
      return command.trim() === ''
        ? wrong('its command is empty', COMMAND_EXAMPLE)
        : { kind: 'read', value: { kind: 'shell', text: command } };
    const words = splitWords(command);
    return words.kind === 'wrong'
      ? words
      : { kind: 'read', value: { kind: 'program', words: words.value } };
  }
  if (
    !Array.isArray(command) ||
    command.length === 0 ||
    !command.every((word) => typeof word === 'string') ||
    command[0] === ''
  )
    return wrong(
      'its command must be a text, or a list of texts: program and arguments',
      COMMAND_EXAMPLE,
    );
  if (shell === true)
    return wrong('a shell takes its command as one text', 'write it as one, or leave shell out');
  return { kind: 'read', value: { kind: 'program', words: command } };
}

function readTimeout(timeout: unknown): Read<number> {
  if (timeout === undefined) return { kind: 'read', value: TIMEOUT_DEFAULT_MS };
  const ms = typeof timeout === 'string' ? readDurationMs(timeout) : null;
  if (ms === null || ms < 1 || ms > HOOK_TIMEOUT_MS_MAX)
    return wrong("'timeout' is not a time", 'such as "5s", at most "1h"');
  return { kind: 'read', value: ms };
}

/** Splits a command at spaces. Quotes and backslashes work as in a shell, but variables are not expanded. */
function splitWords(text: string): Read<readonly string[]> {
  const words: string[] = [];
  let word: string | null = null;
  let quote = '';
  for (let i = 0; i < text.length; i++) {
    const sign = text[i] as string;
    if (quote === "'" ? sign === quote : quote === '"' && sign === quote) quote = '';
    else if (sign === '\\' && quote !== "'" && i + 1 < text.length) {
      i += 1;
      word = (word ?? '') + text[i];
    } else if (quote === '' && (sign === '"' || sign === "'")) {
      quote = sign;
      word ??= '';
    } else if (quote === '' && /\s/.test(sign)) {
      if (word !== null) words.push(word);
      word = null;
    } else word = (word ?? '') + sign;
  }
  if (quote !== '')
    return wrong(`a quote is not closed in: ${text}`, 'close it, or put a backslash before it');
  if (word !== null) words.push(word);
  return words.length === 0 || words[0] === ''
    ? wrong('there is no command', COMMAND_EXAMPLE)
    : { kind: 'read', value: words };
}
