// A fake cluster for testing agent components that talk to other hosts. No protocol runs: the test
// sets the member list, and messages and gossiped values arrive instantly.
//
// To run a component on a host, build its dependencies with `viewOf`, `commandOf` and `messagesOf`.

import type { AgentContext } from '../../../src/agent/context.ts';
import { PeerMessages } from '../../../src/agent/peers/peer-messages.ts';
import { validateValues } from '../../../src/membership/index.ts';
import type { OnRequest } from '../../../src/network/transport/index.ts';
import type { MemberView, NodeView } from '../../../src/quorum/index.ts';
import { fakeAgent } from './fake-agent.ts';
import { memberView } from './fake-view.ts';
import { ManualTime } from './manual-time.ts';

const DEFAULT_VIEW = fakeAgent().view;

export class FakePeers {
  readonly time = new ManualTime();
  /** The member list, which all hosts share. */
  members: readonly MemberView[];
  /** The names of the unreachable hosts. Requests from and to them time out at once. */
  readonly unreachable = new Set<string>();
  /** The names of the hosts whose views report that they aren't quorate. */
  readonly fenced = new Set<string>();
  /** The recipient's name for each request so far, including failed ones. */
  readonly requestRecipients: string[] = [];
  /** The request handlers, keyed by host name and channel, such as `n1 keys`. */
  readonly #requestHandlers = new Map<string, OnRequest>();

  constructor(...names: readonly string[]) {
    this.members = names.map((name) => memberView(name));
  }

  member(name: string): MemberView {
    return this.members.find((member) => member.name === name)!;
  }

  /**
   * Changes fields of a member. If `change` has a `state`, we also set `isReachable`, `hasSession`
   * and `isOverdue` to match, unless `change` gives them values.
   */
  fields(name: string, change: Partial<MemberView>): void {
    const { isReachable, hasSession, isOverdue } = memberView(name, change);
    const flags = change.state === undefined ? {} : { isReachable, hasSession, isOverdue };
    this.members = this.members.map((member) =>
      member.name === name ? { ...member, ...flags, ...change } : member,
    );
  }

  /**
   * Returns a fake of `AgentContext.command` for this host. It supports only `set-values`, which
   * updates the host's gossiped values. It throws for any other command, and if the new values
   * exceed the limits.
   */
  commandOf(name: string): AgentContext['command'] {
    return (command, done) => {
      if (command.kind !== 'set-values') throw new Error(`unexpected command ${command.kind}`);
      const before = this.member(name).values;
      const values = before.with(command.changes, this.time.nowMs());
      const problem = validateValues(values);
      if (problem !== null) throw new Error(problem);
      this.fields(name, { values });
      done({ kind: 'done' });
    };
  }

  /**
   * Returns this host's view of the cluster, in which every member is a voter. `counts()` counts
   * every member as alive, whatever its state.
   */
  viewOf(name: string, overrides: Partial<NodeView> = {}): NodeView {
    const { id, sessionNumber, address } = this.member(name);
    const voters = this.members.map(({ id, name }) => ({ id, name, ackAgeMs: 0 }));
    return {
      ...DEFAULT_VIEW,
      name,
      id,
      sessionNumber,
      address,
      ...(this.member(name).isGossipOnly && { state: 'gossip-only' }),
      isQuorate: () => !this.fenced.has(name),
      members: (_now, _bootMs, matches = () => true) => this.membersSeenBy(name).filter(matches),
      counts: () => ({
        alive: this.members.length,
        suspect: 0,
        fenced: 0,
        failed: 0,
        left: 0,
        stopped: 0,
      }),
      member: (other) => this.membersSeenBy(name).find((member) => member.name === other) ?? null,
      clusterState: { version: 9, epoch: 1, maxVoters: 7, keyId: 0, voters },
      ...overrides,
    };
  }

  /** Returns the member list with this host marked as `isSelf`. */
  membersSeenBy(name: string): MemberView[] {
    return this.members.map((member) => ({ ...member, isSelf: member.name === name }));
  }

  /**
   * Creates a new `PeerMessages` for this host. A real agent only logs a warning about an
   * unreadable message, but our logger throws, so that the test fails.
   */
  messagesOf(name: string): PeerMessages {
    return new PeerMessages({
      transport: {
        respond: (channel, onRequest) =>
          void this.#requestHandlers.set(`${name} ${channel}`, onRequest),
        request: (channel, address, packet, _timeoutMs, done) => {
          const recipient = this.members.find((member) => member.address === address)!.name;
          this.requestRecipients.push(recipient);
          if (this.unreachable.has(name) || this.unreachable.has(recipient)) {
            return done({ kind: 'failed', reason: 'timeout' });
          }
          this.#requestHandlers.get(`${recipient} ${channel}`)?.(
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
