// The kinds of query parameter. Each parses the text from a URL, and describes the values that it
// accepts for the OpenAPI document.

import { didYouMean } from '../base/nearest.ts';
import type { JsonSchema, Schema } from '../base/schema.ts';
import { HttpError, quoteUntrusted } from './http-error.ts';

export interface Parameter<T> {
  /** Throws an HttpError if the text isn't valid. */
  readonly parse: (key: string, text: string) => T;
  readonly describe: () => JsonSchema;
  readonly mayRepeat?: true;
}

export type QueryParameters = Readonly<Record<string, Parameter<unknown>>>;
export type QueryValues<P extends QueryParameters> = {
  readonly [Key in keyof P]?: ReturnType<P[Key]['parse']>;
};

export function parseQuery<P extends QueryParameters>(query: string, known: P): QueryValues<P> {
  const given = new URLSearchParams(query);
  const values: Record<string, unknown> = {};
  for (const key of new Set(given.keys())) {
    if (!Object.hasOwn(known, key)) throw unknownParameter(key, Object.keys(known));
    const { parse, mayRepeat } = known[key]!;
    const texts = given.getAll(key);
    if (texts.length > 1 && !mayRepeat)
      throw invalidQuery(`the parameter ${key} occurs more than once`, 'use it once');
    values[key] = parse(key, texts.join(','));
  }
  return values as QueryValues<P>;
}

export const anyText: Parameter<string> = {
  parse: (_, text) => text,
  describe: () => ({ type: 'string' }),
};

export function textMatching(schema: Schema<string>, hint: string): Parameter<string> {
  return {
    parse: (key, text) => schema(text) ?? refuse(key, text, hint),
    describe: schema.describe,
  };
}

export function choice<const T extends string>(known: readonly T[]): Parameter<T> {
  return {
    parse: (key, text) =>
      known.find((item) => item === text) ?? refuse(key, text, didYouMean(text, known)),
    describe: () => ({ type: 'string', enum: known }),
  };
}

/** People write `state=alive,suspect`, while generated clients tend to repeat the parameter. */
export function choices<const T extends string>(known: readonly T[]): Parameter<readonly T[]> {
  const item = choice(known);
  return {
    parse: (key, text) => text.split(',').map((part) => item.parse(key, part)),
    describe: () => ({ type: 'array', items: item.describe(), minItems: 1 }),
    mayRepeat: true,
  };
}

const booleanText = choice(['true', 'false']);

export const trueOrFalse: Parameter<boolean> = {
  parse: (key, text) => booleanText.parse(key, text) === 'true',
  describe: () => ({ type: 'boolean' }),
};

export function wholeNumber(
  min: number,
  max: number,
  hint = `use a whole number from ${min} to ${max}`,
): Parameter<number> {
  return {
    parse: (key, text) => {
      const isValid = /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max;
      return isValid ? Number(text) : refuse(key, text, hint);
    },
    describe: () => ({ type: 'integer', minimum: min, maximum: max }),
  };
}

export function invalidQuery(detail: string, hint: string): HttpError {
  return new HttpError(400, 'invalid-query', detail, hint);
}

function refuse(key: string, text: string, hint: string): never {
  throw invalidQuery(`${key}=${quoteUntrusted(text)} is not valid`, hint);
}

function unknownParameter(key: string, known: readonly string[]): HttpError {
  return new HttpError(
    400,
    'unknown-parameter',
    `this path has no parameter ${quoteUntrusted(key)}`,
    known.length === 0
      ? 'remove the question mark and everything after it'
      : didYouMean(key, known),
  );
}
