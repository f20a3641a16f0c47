// The result of parsing user input: either the value, or what is wrong with it and how to fix it.

import { nearest } from './nearest.ts';

export type Read<T> = { readonly kind: 'read'; readonly value: T } | Wrong;

export interface Wrong {
  readonly kind: 'wrong';
  readonly reason: string;
  readonly hint: string;
}

export function read<T>(value: T): Read<T> {
  return { kind: 'read', value };
}

export function wrong(reason: string, hint: string): Wrong {
  return { kind: 'wrong', reason, hint };
}

export function readChoice<T extends string>(given: unknown, choices: readonly T[]): Read<T> {
  const choice = choices.find((item) => item === given);
  if (choice !== undefined) return read(choice);
  const suggestion = nearest(String(given), choices);
  return wrong(
    `cannot be '${given}'`,
    `${suggestion === null ? '' : `did you mean '${suggestion}'? `}One of: ${choices.join(', ')}`,
  );
}
