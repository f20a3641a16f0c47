// The handlers for /v1/tags. agent/tags decides whether a change is allowed, and we convert its
// refusals to HTTP errors.

import type { TagRefusal } from '../agent/index.ts';
import type { TagsJson } from '../api-types.ts';
import type { RouteContext } from './handler.ts';
import { HttpError } from './http-error.ts';
import type { TagRemoval, TagWrite } from './validate.ts';

const STATUS_BY_REFUSAL: Readonly<Record<TagRefusal['code'], number>> = {
  'invalid-tag': 400,
  'needs-ttl': 403,
  'no-such-tag': 404,
  'tag-taken': 409,
  'too-many-tags': 409,
  'too-many-changes': 429,
};

export function tagsJson({ agent }: RouteContext): TagsJson {
  return { tags: agent.tags.list() };
}

export async function setTags(
  { values, ttlMs, owner }: TagWrite,
  { agent, isLocksSocket }: RouteContext,
): Promise<void> {
  throwIfRefused(await agent.tags.set(values, ttlMs, { isAdmin: !isLocksSocket, owner }));
}

export async function removeTag(
  { name, owner }: TagRemoval,
  { agent, isLocksSocket }: RouteContext,
): Promise<void> {
  throwIfRefused(await agent.tags.remove(name, { isAdmin: !isLocksSocket, owner }));
}

function throwIfRefused(refusal: TagRefusal | null): void {
  if (refusal !== null) {
    throw new HttpError(
      STATUS_BY_REFUSAL[refusal.code],
      refusal.code,
      refusal.message,
      refusal.hint,
    );
  }
}
