// Finds out which peers run a version that we can't work with, and reports them by name.
//
// When a peer refuses our protocol version, or sends packets that decrypt but don't decode, we send
// it a version probe (network/encryption/version-probe.ts). Often only one side has noticed
// anything, so an agent that receives a probe from an incompatible peer probes it in return. It
// doesn't just believe the request, because anybody could have recorded one and played it back.
//
// All of this is diagnostics. Nothing in the protocol depends on it.

import { type Checked, flag, object, text, whole } from '../../base/schema.ts';
import { VERSION } from '../../base/version.ts';
import { PROTOCOL_VERSION } from '../../network/encryption/index.ts';
import type { EncryptedTransport } from '../../network/transport/index.ts';
import { isMemberAddress } from '../../network/wire/index.ts';
import type { Address } from '../../quorum/index.ts';
import type { AgentContext, Problem } from '../context.ts';
import type { Clock } from '../driver-interfaces.ts';
import type { ProblemCode } from '../problems/problem-codes.ts';

/**
 * The JSON in a probe and in its answer. It is frozen too: later versions may add fields, but can't
 * change these. That's why it doesn't share its limits with the wire format. The texts end up on
 * terminals and in alerts, so they may only contain harmless characters.
 */
const versionCard = object({
  name: text(64, /^[\w.-]+$/),
  address: text<Address>(64),
  software: text(32, /^[\w.+~-]+$/),
  protocol: whole(),
  uptimeMs: whole(),
  /** Whether the sender has recently failed to decode the receiver's packets. */
  cannotRead: flag,
});
type VersionCard = Checked<typeof versionCard>;

const PROBE_TIMEOUT_MS = 3000;
const PROBE_INTERVAL_MS = 5000;
/** Longer than the interval between two attempts to reach a silent host. */
const UNREADABLE_TTL_MS = 60_000;
/** A host with the wrong version may disagree with a thousand others. A few names make the point. */
const PEERS_MAX = 8;
const UNREADABLE_SENDERS_MAX = 64;

/** An incompatible peer causes these too, and their hints would send the operator the wrong way. */
const SYMPTOM_CODES: ReadonlySet<ProblemCode> = new Set([
  'other-version',
  'waiting-for-seeds',
  'alone',
]);

export interface IncompatiblePeersDependencies extends Pick<AgentContext, 'after' | 'view'> {
  readonly transport: Pick<EncryptedTransport, 'probeVersion' | 'answerVersionProbes'>;
  readonly clock: Pick<Clock, 'nowMs'>;
}

export class IncompatiblePeers {
  readonly #deps: IncompatiblePeersDependencies;
  readonly #startedAtMs: number;
  /** When each sender's latest undecodable packet arrived. */
  readonly #unreadableAtMs = new Map<Address, number>();
  /** The peers that we are probing or have just probed, and what we found. */
  readonly #probed = new Map<Address, Problem | null>();

  constructor(deps: IncompatiblePeersDependencies) {
    this.#deps = deps;
    this.#startedAtMs = deps.clock.nowMs();
    deps.transport.answerVersionProbes((packet) => this.#answer(packet));
  }

  get hasAny(): boolean {
    return this.problems().length > 0;
  }

  problems(): readonly Problem[] {
    return [...this.#probed.values()].filter((problem) => problem !== null);
  }

  withoutSymptoms(problems: readonly Problem[]): readonly Problem[] {
    return this.hasAny ? problems.filter(({ code }) => !SYMPTOM_CODES.has(code)) : problems;
  }

  recordUnreadable(from: Address): void {
    this.#unreadableAtMs.delete(from);
    this.#unreadableAtMs.set(from, this.#deps.clock.nowMs());
    if (this.#unreadableAtMs.size > UNREADABLE_SENDERS_MAX) {
      this.#unreadableAtMs.delete(this.#unreadableAtMs.keys().next().value!);
    }
    this.check(from);
  }

  /** Probes this peer, and keeps doing so for as long as it answers and is incompatible. */
  check(peer: Address): void {
    if (this.#probed.has(peer) || this.#probed.size >= PEERS_MAX) return;
    this.#probed.set(peer, null);
    this.#probe(peer);
  }

  #probe(peer: Address): void {
    const { transport, after } = this.#deps;
    const request = this.#ownCard(this.#cannotRead(peer));
    transport.probeVersion(peer, request, PROBE_TIMEOUT_MS, (answer) => {
      const card = answer === null ? undefined : decodeCard(answer);
      const problem = card === undefined ? null : this.#problemWith(peer, card);
      this.#probed.set(peer, problem);
      after(PROBE_INTERVAL_MS, () => {
        if (problem === null) this.#probed.delete(peer);
        else this.#probe(peer);
      });
    });
  }

  #answer(packet: Uint8Array): Uint8Array | null {
    const card = decodeCard(packet);
    if (card === undefined) return null;
    const { address, protocol, cannotRead, uptimeMs } = card;
    const isIncompatible = protocol !== PROTOCOL_VERSION || cannotRead;
    if (isIncompatible && isMemberAddress(address)) this.check(address);
    return this.#ownCard(this.#cannotRead(address, uptimeMs));
  }

  /** Packets from before the peer's latest start don't count, since it may have been rolled back. */
  #cannotRead(peer: Address, uptimeMs = Number.POSITIVE_INFINITY): boolean {
    const atMs = this.#unreadableAtMs.get(peer);
    if (atMs === undefined) return false;
    return this.#deps.clock.nowMs() - atMs < Math.min(UNREADABLE_TTL_MS, uptimeMs);
  }

  #ownCard(cannotRead: boolean): Uint8Array {
    const { view, clock } = this.#deps;
    const card: VersionCard = {
      name: view().name,
      address: view().address,
      software: VERSION,
      protocol: PROTOCOL_VERSION,
      uptimeMs: Math.floor(clock.nowMs() - this.#startedAtMs),
      cannotRead,
    };
    return Buffer.from(JSON.stringify(card));
  }

  #problemWith(peer: Address, card: VersionCard): Problem | null {
    const reason = this.#reasonFor(peer, card);
    if (reason === null) return null;
    return {
      code: 'incompatible-peer',
      subject: card.name,
      message:
        `${card.name} (${peer}) runs quorate ${card.software}, which is incompatible with ` +
        `${VERSION} on ${this.#deps.view().name}: ${reason}`,
      hint: 'put the host that was changed last back on its previous version: quorate help upgrades',
    };
  }

  #reasonFor(peer: Address, { name, protocol, uptimeMs, cannotRead }: VersionCard): string | null {
    if (protocol !== PROTOCOL_VERSION) {
      return `${name} speaks protocol version ${protocol} instead of ${PROTOCOL_VERSION}`;
    }
    if (this.#cannotRead(peer, uptimeMs)) return `the packets from ${name} cannot be decoded`;
    return cannotRead ? `${name} cannot decode the packets that it receives` : null;
  }
}

function decodeCard(packet: Uint8Array): VersionCard | undefined {
  try {
    return versionCard(JSON.parse(Buffer.from(packet).toString()));
  } catch {
    return undefined;
  }
}
