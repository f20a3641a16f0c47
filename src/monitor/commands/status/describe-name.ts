// `quorate status NAME`: works out what the name refers to, and prints its description. Hosts,
// services and locks are each described in a file of their own.

import { nearest } from '../../../base/nearest.ts';
import { EXIT, Failure } from '../../../cli/failure.ts';
import { withAgent } from '../../../cli/find-agent.ts';
import { type Io, jsonLine } from '../../../cli/output.ts';
import type { CommandLine } from '../../../cli/parse.ts';
import { socketNote } from '../../../cli/socket-note.ts';
import { LEADER_LOCK } from '../../../quorum/cluster-state-types.ts';
import { readCluster, readReportsWithOutput } from '../../../services/manage/read-cluster.ts';
import {
  type AgentAnswers,
  absentVoters,
  hostDescription,
  matchesAddress,
} from './describe-host.ts';
import { lockDescription } from './describe-lock.ts';
import { serviceDescription } from './describe-service.ts';
import { type Description, descriptionText } from './description.ts';

/** Prints the description of whatever is called `name`. Throws a Failure if nothing is. */
export async function describe(
  args: CommandLine,
  io: Io,
  name: string,
  isJson: boolean,
): Promise<number> {
  const answers = await withAgent(args, io, async (agent) => ({
    socketPath: agent.socketPath,
    status: await agent.status(),
    members: (await agent.members()).members,
    locks: (await agent.requestJson('GET', '/v1/locks')).locks,
  }));

  const descriptions: Description[] = [];
  const hostMatch = hostDescription(name, answers);
  if (hostMatch !== null) descriptions.push(hostMatch);
  // A lock or service may have the same name as a host. In that case, we describe both.
  const isLock = name !== LEADER_LOCK && answers.locks.some((lock) => lock.name === name);
  if (hostMatch === null || isLock) {
    descriptions.push(await serviceOrLockDescription(args, io, name, answers));
  }

  if (isJson) {
    // We merge the descriptions into one object. If both have a field, the host's value wins.
    const documents = descriptions.map(({ title, facts, next, data }) => ({
      title,
      facts,
      next,
      ...data,
    }));
    io.out.write(jsonLine(Object.assign({}, ...documents.toReversed())));
  } else {
    const text = descriptions.map((description) => descriptionText(io, description)).join('\n');
    io.out.write(text);
    if (args.socket !== undefined) io.err.write(socketNote(io, text));
  }
  return EXIT.done;
}

/**
 * Describes the service or lock that `query` names. A service can also be given by its address.
 * Throws a Failure if nothing matches.
 */
async function serviceOrLockDescription(
  args: CommandLine,
  io: Io,
  query: string,
  answers: AgentAnswers,
): Promise<Description> {
  const { socketPath, status, members, locks } = answers;
  const cluster = await readCluster(args, io);
  const service = cluster.services.find(
    ({ name, addresses }) =>
      name === query || addresses.some((address) => matchesAddress(address, query)),
  );
  const lock = locks.find(({ name }) => name === query);
  const name = service?.name ?? query;
  const history = await withAgent(
    args,
    io,
    (agent) => agent.requestJson('GET', `/v1/locks/${encodeURIComponent(name)}`),
    { only: socketPath },
  );
  if (service !== undefined) {
    return serviceDescription(
      cluster,
      service,
      await readReportsWithOutput(args, io, cluster, service),
      history,
    );
  }
  if (lock !== undefined) return lockDescription(lock, history, status);
  // The cluster forgets a lock that nobody holds or wants. If this agent still remembers past
  // holders, we describe it as a free lock. Otherwise, the name is unknown.
  if (history.turns.length === 0) {
    throw notFoundFailure(query, answers, [...cluster.services, ...locks, ...members]);
  }
  return lockDescription(
    { name, slots: 1, holders: [], lastPeriodAt: null, stopped: null, waiting: [] },
    history,
    status,
  );
}

/** Builds the error for an unknown name, and suggests a similar name if there is one. */
function notFoundFailure(
  query: string,
  { status, members }: AgentAnswers,
  candidates: readonly { readonly name: string }[],
): Failure {
  const message = `no host, service, lock or address is named '${query}'`;
  const names = [...candidates.map(({ name }) => name), ...absentVoters(status, members)];
  const suggestion = nearest(query, names);
  if (suggestion !== null) {
    return new Failure(EXIT.failure, message, `did you mean: quorate status ${suggestion}`);
  }

  const hint =
    status.state === 'quorate'
      ? 'list them: quorate status'
      : `${status.name} is ${status.state}, so it may not know about it: try again on a quorate host`;
  return new Failure(EXIT.failure, message, hint);
}
