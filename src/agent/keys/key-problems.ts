// The problems that `quorate status` shows when a key change goes wrong or is left unfinished. In a
// *rotation*, the agents offer the new key to each other. In a change *by hand*, an operator copies
// the key to each host (see key-rotation.ts).
//
// A host that lacks a key may have been forgotten, or may be an intruder that is being locked out.
// We can't tell which, so no hint suggests copying the key to that host.

import { shortListOf } from '../../base/pure/text.ts';
import { keyIdText } from '../../network/encryption/index.ts';
import type { Problem } from '../context.ts';
import type { ExpiringKey } from './member-keys.ts';

export function missingKeyProblem(id: number): Problem {
  return {
    code: 'key-missing',
    message: `the cluster encrypts with the key ${keyIdText(id)}, which this host does not have`,
    hint:
      'after a rotation, it fetches the key by itself. ' +
      'Otherwise it was left out, perhaps on purpose: quorate help security',
  };
}

/**
 * Reports that no running member has the key that the cluster has chosen. An intruder with a leaked
 * key may have made that choice.
 */
export function unusedKeyProblem(id: number, ownId: number): Problem {
  return {
    code: 'key-missing',
    message: `a member has told the cluster to use the key ${keyIdText(id)}, which no host uses`,
    hint: `choose this host's key again: quorate key use ${keyIdText(ownId)}`,
  };
}

/** Reports a key that was offered for a rotation, but that the cluster hasn't chosen since. */
export function unexpectedKeyProblem(id: number): Problem {
  return {
    code: 'key-unexpected',
    message:
      `a member offered the key ${keyIdText(id)}, which the cluster has not chosen. ` +
      'This agent accepts it for ten minutes',
    hint:
      'if nobody ran `quorate key rotate` on any host, somebody else knows your key: ' +
      `quorate key drop ${keyIdText(id)}; quorate help security`,
  };
}

/** Reports that `hosts` still accept a second key, because a change by hand isn't finished. */
export function extraKeyProblem(id: number, hosts: readonly string[]): Problem {
  return {
    code: 'key-change-unfinished',
    subject: keyIdText(id),
    message:
      `a key change isn't finished: ${shortListOf(hosts)} also ` +
      `${hosts.length === 1 ? 'accepts' : 'accept'} the key ${keyIdText(id)}`,
    hint:
      'go on with `quorate key use NEW`, and then `quorate key drop OLD` on each host. ' +
      'A gossip-only host needs the next key file instead: quorate help security',
  };
}

export function expiringKeyProblem({ id, host, users }: ExpiringKey): Problem {
  return {
    code: 'key-expiring',
    subject: keyIdText(id),
    message:
      `${shortListOf(users)} still ${users.length === 1 ? 'encrypts' : 'encrypt'} with the key ` +
      `${keyIdText(id)}, which ${host} will stop accepting within a day`,
    hint:
      'finish the key change before then: quorate help security. To cut off whoever has ' +
      `only that key, run this on each of your hosts: quorate key drop ${keyIdText(id)}`,
  };
}
