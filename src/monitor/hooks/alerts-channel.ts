// The schemas of incidents, as agents hand them to each other and store them.

import { memberId, type PeerChannel } from '../../agent/peers/channels.ts';
import type { EventJson } from '../../api-types.ts';
import { LOCK_NAME } from '../../api-types.ts';
import {
  type Checked,
  finite,
  flag,
  integer,
  list,
  object,
  oneOf,
  orNull,
  type Schema,
  text,
} from '../../base/schema.ts';
import { EVENT_TYPES } from '../../event-types.ts';
import { name, sentence } from '../problems/problem-schemas.ts';

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;

/** `lost`, with its `count`, is only ever sent to API clients. */
const HOOK_EVENTS = EVENT_TYPES.filter((type) => type !== 'lost');
const event = object(
  {
    id: integer(),
    occurredAt: text(24, TIME),
    type: oneOf(HOOK_EVENTS),
    member: name,
    reason: sentence,
  },
  {
    address: text(64),
    hint: sentence,
    subject: sentence,
    code: text(40),
    isSelf: flag,
    isGossipOnly: flag,
    leader: orNull(name),
    lock: text(64, LOCK_NAME),
    previousHolder: name,
    host: orNull(name),
    unheldMs: finite,
    exitCode: integer(),
    sessionNumber: integer(),
    token: orNull(integer()),
    slot: integer(),
    version: integer(),
    epoch: integer(),
  } satisfies OptionalEventSchemas,
);

/** A field without a schema would silently be missing when a hook runs on another host. */
type OptionalEventSchemas = {
  readonly [Field in Exclude<
    keyof EventJson,
    'id' | 'occurredAt' | 'type' | 'member' | 'reason' | 'count'
  >]: Schema<Required<EventJson>[Field]>;
};

/**
 * One incident for one hook to report. `subject` is what the event is about, such as a member or a
 * lock, and `change` is what happened to it.
 */
const task = object({ hook: text(16), subject: text(800), change: text(200), event });
export type HookTask = Checked<typeof task>;

export const INCIDENTS_MAX = 4000;
/** Incidents that no hook has reported yet. */
export const keptTasks = list(task, INCIDENTS_MAX);

export const ALERTS_CHANNEL = {
  name: 'alerts',
  request: object({ by: memberId, isDone: flag, task }),
  answer: object({ state: oneOf(['done', 'busy', 'failed']) }),
} satisfies PeerChannel;
