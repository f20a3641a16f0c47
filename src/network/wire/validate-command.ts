// Checks that other agents could decode the messages that result from a *command*, which is a local
// request to the protocol (quorum/input.ts).
//
// Suppose voter A is asked to make a change that contains the invalid name "a b". A never decodes
// its own proposal, so it accepts the change and writes it to disk. Voters B and C can't read the
// proposal, and drop it. Because A has accepted the change, Paxos obliges A to propose that same
// change again and again. Nothing else is ever decided, and failover stops. One bad API request
// would be enough to cause this.
//
// We could check such requests in the API, but a second list of rules would drift away from the
// decoder's rules. So we encode and decode the command's data, and check that it comes back
// unchanged.

import type { Refusal } from '../../base/pure/refusal.ts';
import {
  assertNever,
  type ChangeRequest,
  type Command,
  clusterId,
  LOCK_PATTERN,
  type Message,
} from '../../quorum/index.ts';
import { decode, encode } from './codec.ts';

const DUMMY_HEADER = {
  clusterHash: 0,
  sender: { lo: 0, hi: 0 },
  counter: 0,
  load: 0,
  stateVersion: 0,
};
/**
 * A lock request's number is sent with a random offset of up to this much
 * (quorum/locks/own-locks.ts). We test the smallest and the largest offset.
 */
const REQUEST_OFFSET_MAX = 2 ** 32;

/** Returns why other agents would reject this command's messages, or null if they wouldn't. */
export function validateCommand(command: Command): Refusal {
  const message = testMessageFor(command);
  if (message === null) return null;
  const [received] = decode(encode([{ ...DUMMY_HEADER, message }])).envelopes;
  if (isSameData(received?.message, message)) return null;
  const name = lockOrEntryNameOf(command);
  if (name !== null && !LOCK_PATTERN.test(name)) {
    return `${JSON.stringify(name.slice(0, 80))} is not a valid name: use up to 64 letters, digits, dots, colons, hyphens and underscores`;
  }
  return 'other agents would refuse this request, because a text is too long or malformed, or a number is out of range';
}

function lockOrEntryNameOf(command: Command): string | null {
  if (command.kind === 'entry') return command.entry.name;
  return command.kind === 'request-lock' ? command.lock : null;
}

/**
 * Builds a test message that contains whichever of the command's data could reach other hosts. The
 * message is never sent. Returns null if there is nothing to test.
 */
function testMessageFor(command: Command): Message | null {
  switch (command.kind) {
    case 'entry': {
      const { namespace, name, value, by, token = 0, sinceS = 0, untilS = 0 } = command.entry;
      const entry = { namespace, name, value, by, token, sinceS, untilS };
      return requestMessage({ kind: 'entry', entry, seenVersion: command.seenVersion ?? 0 });
    }
    case 'failover-delay':
      return requestMessage({
        kind: 'failover-delay',
        ms: command.ms,
        revertToMs: command.ms,
        untilS: 0,
        seenVersion: 0,
      });
    case 'profile':
      return requestMessage({ kind: 'profile', profile: command.profile });
    case 'use-key':
      return requestMessage({ kind: 'use-key', keyId: command.keyId });
    case 'request-lock': {
      const { number, lock, slots, priority } = command;
      const requested = [number, number + REQUEST_OFFSET_MAX].map((sentNumber) => {
        return { number: sentNumber, lock, slots, priority, passedOver: 0, waitedMs: 0 };
      });
      return { kind: 'lock-requests', requested, withdrawn: [], released: [] };
    }
    case 'set-address':
      return {
        kind: 'welcome',
        clusterId: clusterId('0'.repeat(32)),
        clusterState: null,
        voters: [command.address],
        hasBaseLease: false,
        ageMs: 0,
      };
    // These commands need no test. Their data is already known to the agent, stays on this host, or
    // is validated by the membership layer.
    case 'leave':
    case 'stop':
    case 'forget':
    case 'voters':
    case 'release-lock':
    case 'yield':
    case 'recover':
    case 'set-keys':
    case 'set-disk-trouble':
    case 'set-values':
    case 'set-load':
      return null;
    default:
      return assertNever(command);
  }
}

/**
 * Compares plain data deeply. We can't use `node:util` for that, because the simulator runs this
 * file in a browser.
 */
function isSameData(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) {
    return Object.is(a, b);
  }
  const fields = Object.entries(a);
  return (
    fields.length === Object.keys(b).length &&
    fields.every(([key, value]) => isSameData(value, Reflect.get(b, key)))
  );
}

function requestMessage(change: ChangeRequest): Message {
  return { kind: 'request', change };
}
