// A fake cluster for testing agent components that talk to their counterparts on other hosts. No
// protocol runs: the test sets the member list, and messages and gossiped values arrive instantly.

import type { AgentContext } from '../../../src/agent/context.ts';
import { PeerMessages } from '../../../src/agent/peers/peer-messages.ts';
import { validateValues } from '../../../src/membership/index.ts';
import type { OnRequest } from '../../../src/network/transport/index.ts';
import type { MemberView, NodeView } from '../../../src/quorum/index.ts';
import { fakeAgent } from './fake-agent.ts';
import { memberView } from './fake-view.ts';
import { ManualTime } from './manual-time.ts';

const PLAIN_VIEW = fakeAgent().view;

export class FakePeers {
  readonly time = new ManualTime();
  members: readonly MemberView[];
  /** Requests from and to these hosts fail. */
  readonly unreachable = new Set<string>();
  readonly fenced = new Set<string>();
  /** The recipient of each request so far. */
  readonly asked: string[] = [];
  readonly #responders = new Map<string, OnRequest>();

  constructor(...names: readonly string[]) {
    this.members = names.map((name) => memberView(name));
  }

  member(name: string): MemberView {
    return this.members.find((member) => member.name === name)!;
  }

  /** Changing the state also sets the flags that normally go with it, unless overridden. */
  change(name: string, change: Partial<MemberView>): void {
    const { isReachable, hasSession, isOverdue } = memberView(name, change);
    const flags = change.state === undefined ? {} : { isReachable, hasSession, isOverdue };
    this.members = this.members.map((member) =>
      member.name === name ? { ...member, ...flags, ...change } : member,
    );
  }

  /** Lets this host set its gossiped values. Exceeding the limits fails the test. */
  commandOf(name: string): AgentContext['command'] {
    return (command, done) => {
      if (command.kind !== 'set-values') throw new Error(`unexpected command ${command.kind}`);
      const before = this.member(name).values;
      const values = before.with(command.changes, this.time.nowMs());
      const problem = validateValues(values);
      if (problem !== null) throw new Error(problem);
      this.change(name, { values });
      done({ kind: 'done' });
    };
  }

  /** This host's current view. Every member counts as a voter. */
  viewOf(name: string, change: Partial<NodeView> = {}): NodeView {
    const { id, sessionNumber, address } = this.member(name);
    const voters = this.members.map(({ id, name }) => ({ id, name, ackAgeMs: 0 }));
    return {
      ...PLAIN_VIEW,
      name,
      id,
      sessionNumber,
      address,
      ...(this.member(name).isGossipOnly && { state: 'gossip-only' }),
      isQuorate: () => !this.fenced.has(name),
      members: (_now, _bootMs, matches = () => true) => this.seenBy(name).filter(matches),
      counts: () => ({
        alive: this.members.length,
        suspect: 0,
        fenced: 0,
        failed: 0,
        left: 0,
        stopped: 0,
      }),
      member: (other) => this.seenBy(name).find((member) => member.name === other) ?? null,
      clusterState: { version: 9, epoch: 1, maxVoters: 7, keyId: 0, voters },
      ...change,
    };
  }

  seenBy(name: string): MemberView[] {
    return this.members.map((member) => ({ ...member, isSelf: member.name === name }));
  }

  /** Peer messaging for a new agent on this host. An unreadable message fails the test. */
  messagesOf(name: string): PeerMessages {
    return new PeerMessages({
      transport: {
        respond: (channel, onRequest) => void this.#responders.set(`${name} ${channel}`, onRequest),
        request: (channel, address, packet, _timeoutMs, done) => {
          const to = this.members.find((member) => member.address === address)!.name;
          this.asked.push(to);
          if (this.unreachable.has(name) || this.unreachable.has(to)) {
            return done({ kind: 'failed', reason: 'timeout' });
          }
          this.#responders.get(`${to} ${channel}`)?.(
            packet,
            (bytes) => done({ kind: 'answer', bytes }),
            0,
            this.member(name).address,
          );
        },
      },
      clock: this.time,
      logger: {
        warn: (fields) => {
          throw new Error(`a message between agents was dropped: ${JSON.stringify(fields)}`);
        },
      },
    });
  }
}
