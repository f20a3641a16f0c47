// Checks the arguments of lock requests and scheduled jobs.
//
// We are strict, because plain JavaScript can pass anything. If we ignored a typo such as `overun`
// for `overrun`, a program that outlives its lock wouldn't be killed, and two hosts could do the
// same work at once.

import { isDate } from 'node:util/types';
import { GRACE_MS } from '../../api-types.ts';
import type { LockOptions, ScheduleOptions } from '../cluster.ts';

export const HOLD_OPTIONS = ['signal', 'slots', 'priority', 'overrun', 'graceMs', 'onWait'];
export const REQUEST_OPTIONS = [...HOLD_OPTIONS, 'ifAvailable', 'tick'];
export const SCHEDULE_OPTIONS = ['overrun', 'graceMs', 'timeZone', 'catchUpMs', 'onError'];

const USAGE =
  'use schedule(name, when, job, options), locks.hold(name, work, options), ' +
  'locks.request(name, options, callback) or locks.acquire(name, options)';

/**
 * Checks the arguments of a method that takes a callback, and throws a TypeError if one is wrong.
 */
export function checkCallbackArguments(
  name: string,
  callback: unknown,
  options: unknown,
  allowedOptions: readonly string[],
  extraArguments: readonly unknown[],
): void {
  checkName(name);
  const usageError = (problem: string): TypeError =>
    new TypeError(`${problem} for the lock ${name}: ${USAGE}`);
  if (typeof callback !== 'function') throw usageError('there is no function');
  if (extraArguments.some((argument) => argument !== undefined)) {
    throw usageError('there is an argument after the function');
  }
  checkOptions(name, options, allowedOptions);
}

/**
 * Throws a TypeError unless `name` is a string. Users who come from Redlock may pass an array, and
 * `['billing']` would silently be converted to a string.
 */
export function checkName(name: unknown): void {
  if (typeof name !== 'string') throw new TypeError(`the lock name is not a string: ${USAGE}`);
}

/**
 * Throws a TypeError if an option isn't in `allowed`, or has an invalid value. Some values are
 * checked elsewhere, such as `slots` by the agent and `catchUpMs` by `Timetable`.
 */
export function checkOptions(name: string, options: unknown, allowed: readonly string[]): void {
  const optionError = (problem: string): TypeError =>
    new TypeError(`${problem} for the lock ${name}`);
  if (typeof options !== 'object' || options === null) {
    throw new TypeError(`the options for the lock ${name} are not an object: ${USAGE}`);
  }
  const unknownOption = Object.keys(options).find((option) => !allowed.includes(option));
  if (unknownOption !== undefined) {
    throw optionError(`there is no option '${unknownOption}' (only ${allowed.join(', ')})`);
  }

  const {
    overrun = 'report',
    graceMs = 0,
    tick,
    onWait,
    onError,
  } = options as LockOptions & ScheduleOptions;
  if (overrun !== 'kill' && overrun !== 'report') {
    throw optionError(`overrun can be 'kill' or 'report', not '${overrun}'`);
  }
  if (!Number.isInteger(graceMs) || graceMs < 0 || graceMs > GRACE_MS.max) {
    throw optionError(`graceMs must be a whole number from 0 to ${GRACE_MS.max}, not ${graceMs}`);
  }
  if (tick !== undefined && !(isDate(tick) && tick.getTime() >= 0)) {
    throw optionError('tick is not a valid Date');
  }
  for (const [option, value] of Object.entries({ onWait, onError })) {
    if (value !== undefined && typeof value !== 'function') {
      throw optionError(`${option} is not a function`);
    }
  }
}
