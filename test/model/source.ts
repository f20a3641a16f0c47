// Reads the models in this folder, and edits their constants. Nothing here needs Rumur.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../support/root.ts';

/** New values for some of a model's constants, such as `{ HOSTS: 3, NO_WAIT: true }`. */
export type Constants = Readonly<Record<string, number | boolean>>;

const FOLDER = join(root, 'test', 'model');

/** The file names of all models, such as `failover.m`. */
export const MODEL_FILES = readdirSync(FOLDER).filter((file) => file.endsWith('.m'));

export function readModel(file: string): string {
  return readFileSync(join(FOLDER, file), 'utf8');
}

/** Returns the constants that a search may change: those whose value is a number or a boolean. */
export function constantsOf(source: string): string[] {
  return [...source.matchAll(/^ {2}([A-Z_]+): (?:\d+|true|false);/gm)].map(([, name]) => name!);
}

/** Returns the *switches*: the constants that are declared as false. Each removes one rule. */
export function switchesOf(source: string): string[] {
  return [...source.matchAll(/^ {2}([A-Z_]+): false;/gm)].map(([, name]) => name!);
}

/** Returns the names of the `cover` properties, which describe states that a search must reach. */
export function coversOf(source: string): string[] {
  return [...source.matchAll(/^\s*cover "([^"]+)"/gm)].map(([, name]) => name!);
}

/** Returns the model with other values for these constants. Throws if it lacks one of them. */
export function withConstants(source: string, constants: Constants): string {
  let edited = source;
  for (const [name, value] of Object.entries(constants)) {
    const declaration = new RegExp(`^ {2}${name}: (\\d+|true|false);`, 'm');
    if (!declaration.test(edited)) throw new RangeError(`the model has no constant ${name}`);
    edited = edited.replace(declaration, `  ${name}: ${value};`);
  }
  return edited;
}

/** Returns the arguments with which `npm run model` repeats a search. */
export function asArguments(file: string, constants: Constants): string {
  const settings = Object.entries(constants).map(([name, value]) => `${name}=${value}`);
  return [file, ...settings].join(' ');
}
