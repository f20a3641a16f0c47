// The result of parsing user input: either the value, or what is wrong with it and how to fix it.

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
