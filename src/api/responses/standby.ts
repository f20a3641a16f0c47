// GET /v1/standby/{name}: the shared state of a service that runs on every host. The supervisor
// (services/standby) reads it and passes it on to the service.

import type { AgentHandle } from '../../agent/index.ts';
import type { StandbyJson } from '../../api-types.ts';
import { HttpError } from '../http-error.ts';
import { isQuorate } from './views.ts';

export function standbyJson(agent: AgentHandle, name: string): StandbyJson {
  const { standby, view } = agent;
  // In a minority our values may be stale, and the service must not act on them.
  if (!isQuorate(agent))
    throw new HttpError(503, 'not-quorate', `${view.name} is not quorate`, 'see: quorate status');
  const found = standby.keys.read(name);
  if (found === null)
    throw new HttpError(
      503,
      'not-confirmed',
      'a change by this host is still undecided',
      'try again when a majority answers: quorate status',
    );
  return {
    version: found.version,
    host: view.name,
    leader: found.leader,
    keys: found.keys,
    members: standby.values.read(name),
  };
}
