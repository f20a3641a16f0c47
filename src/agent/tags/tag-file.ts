// Saves the tags that were set without a TTL to a file in the state directory, and loads them.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describeErrno, errnoOf, OperationalError } from '../../base/errors.ts';
import { list, object, text } from '../../base/schema.ts';
import { TAG_LIMITS, validateTagList } from '../../membership/index.ts';
import type { Logger } from '../log/log.ts';
import { replaceDurably, SYSTEM_FILE_CALLS } from '../state/store.ts';
import type { RankedTag } from './precedence.ts';

const schema = list(
  object({ name: text(TAG_LIMITS.nameLengthMax), value: text(TAG_LIMITS.valueBytesMax) }),
  TAG_LIMITS.countMax,
);

export class TagFile {
  readonly #path: string | null;

  /** If `stateDir` is null, nothing is saved, and the tags only last until the agent exits. */
  constructor(stateDir: string | null) {
    this.#path = stateDir === null ? null : join(stateDir, 'tags.json');
  }

  /**
   * Returns the stored tags. If the file is damaged or unreadable, we log a warning and return an
   * empty list, so that the agent can still start.
   */
  load(logger: Pick<Logger, 'warn'>): readonly RankedTag[] {
    if (this.#path === null) return [];
    try {
      const tags = schema(JSON.parse(readFileSync(this.#path, 'utf8')));
      if (tags === undefined) throw new Error('it is not a list of tags');
      const problem = validateTagList(tags.map(({ name, value }) => [name, value]));
      if (problem !== null) throw new Error(problem);
      return tags.map((tag) => ({ ...tag, rank: 'stored' }));
    } catch (thrown) {
      if (errnoOf(thrown) !== 'ENOENT') {
        logger.warn({ path: this.#path, reason: describeErrno(thrown) }, 'tags-unreadable');
      }
      return [];
    }
  }

  /** Replaces the stored tags. Throws an OperationalError if the file can't be written. */
  async save(tags: readonly RankedTag[]): Promise<void> {
    if (this.#path === null) return;
    const json = `${JSON.stringify(tags.map(({ name, value }) => ({ name, value })))}\n`;
    try {
      // If the disk is full, this fails. store.ts keeps spare space, but only for the state file.
      await replaceDurably(SYSTEM_FILE_CALLS, this.#path, json);
    } catch (thrown) {
      const message = `the tags cannot be saved in ${this.#path}: ${describeErrno(thrown)}`;
      throw new OperationalError(
        'state-unwritable',
        message,
        'free some space or repair the disk, then try again',
        { cause: thrown },
      );
    }
  }
}
