// Each packet has the tag of its own process, and the id in it is on disk (R5). Otherwise a crash could use a tag twice, or lose a voter.

import type { Effect, Input } from '../../../src/core/index.ts';
import type { Host } from '../world/host.ts';
import type { Checker } from './checker.ts';
import { EmittedTags, taggedEnvelope } from './emitted.ts';

export class DurableSession implements Checker {
  readonly rule = 'id-durable-before-said';
  readonly #tags = new EmittedTags();

  stepped(host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (let i = 0; i < effects.length; i++) {
      const envelope = taggedEnvelope(effects[i]!);
      if (envelope === null) continue;
      if (!this.#tags.isOwn(host, envelope)) return `a ${envelope.message.kind} is sent under a tag that is not of this run`;
      const { durable } = host.disk;
      if (durable?.id !== host.process?.node.id) return `a ${envelope.message.kind} is sent, and its id is not on the disk`;
    }
    return null;
  }
}
