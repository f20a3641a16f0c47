// The result of parsing user input: either the value, or what is wrong with it and how to fix it.

import { nearest } from './nearest.ts';

export type ParseResult<T> = { readonly kind: 'ok'; readonly value: T } | ParseError;

export interface ParseError {
  readonly kind: 'invalid';
  readonly reason: string;
  readonly hint: string;
}

export function ok<T>(value: T): ParseResult<T> {
  return { kind: 'ok', value };
}

export function invalid(reason: string, hint: string): ParseError {
  return { kind: 'invalid', reason, hint };
}

export function parseChoice<T extends string>(
  given: unknown,
  choices: readonly T[],
): ParseResult<T> {
  const choice = choices.find((item) => item === given);
  if (choice !== undefined) return ok(choice);
  const suggestion = nearest(String(given), choices);
  return invalid(
    `cannot be '${given}'`,
    `${suggestion === null ? '' : `did you mean '${suggestion}'? `}One of: ${choices.join(', ')}`,
  );
}
