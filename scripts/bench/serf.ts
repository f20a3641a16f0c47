// Runs serf with its default timings, and speaks its RPC protocol.

import { randomBytes } from 'node:crypto';
import { on, once } from 'node:events';
import { createConnection } from 'node:net';
import { Packr, UnpackrStream } from 'msgpackr';
import { HOST_COUNT, type MemberListReader, type MemberListService } from './member-list.ts';
import { PeerProcesses } from './peer-processes.ts';

const GOSSIP_PORT = 17_946;
const RPC_PORT = 17_373;
// From the wire formats of memberlist and serf.
const PUSH_PULL = 6;
const TAGS_MAGIC = 255;
const PROTOCOL_VERSIONS = [1, 5, 2, 2, 5, 4];

/** Five agents, with encryption. */
export async function startSerf(): Promise<MemberListService> {
  const agents = new PeerProcesses();
  const hosts = Array.from({ length: HOST_COUNT }, () => agents.fleet.newAddress());
  const key = randomBytes(32).toString('base64');
  for (const [i, host] of hosts.entries()) {
    agents.start('serf', [
      'agent',
      `-node=n${i + 1}`,
      `-bind=${host}:${GOSSIP_PORT}`,
      `-rpc-addr=${host}:${RPC_PORT}`,
      `-encrypt=${key}`,
      `-retry-join=${hosts[0]}:${GOSSIP_PORT}`,
      '-retry-interval=1s',
    ]);
  }

  return await untilListing(agents, hosts[0]!, HOST_COUNT);
}

/**
 * One agent whose list has this many members. It learns of the others from one push-pull message.
 * They never answer, but serf goes on listing failed members, and a row costs it the same.
 */
export async function startSerfAmong(
  count: number,
  tagsOf: (index: number) => Readonly<Record<string, string>>,
): Promise<MemberListService> {
  const agents = new PeerProcesses();
  const host = agents.fleet.newAddress();
  const addresses = [`-bind=${host}:${GOSSIP_PORT}`, `-rpc-addr=${host}:${RPC_PORT}`];
  agents.start('serf', ['agent', '-node=n1', ...addresses]);
  const service = await untilListing(agents, host, 1);

  const packr = new Packr({ useRecords: false });
  const nodes = Array.from({ length: count - 1 }, (_, i) => ({
    Name: `peer-${i}`,
    Addr: Buffer.from([127, 5, 1 + Math.floor(i / 250), 1 + (i % 250)]),
    Port: GOSSIP_PORT,
    Incarnation: 1,
    State: 0,
    Meta: Buffer.concat([Buffer.of(TAGS_MAGIC), packr.pack(tagsOf(i))]),
    Vsn: Buffer.from(PROTOCOL_VERSIONS),
  }));
  const parts = [{ Nodes: nodes.length, UserStateLen: 0, Join: false }, ...nodes];
  const socket = createConnection({ host, port: GOSSIP_PORT }).resume();
  socket.end(Buffer.concat([Buffer.of(PUSH_PULL), ...parts.map((part) => packr.pack(part))]));
  await untilListing(agents, host, count);
  return service;
}

async function untilListing(
  agents: PeerProcesses,
  host: string,
  count: number,
): Promise<MemberListService> {
  const connect = (): Promise<MemberListReader> => connectTo(host);
  await agents.fleet.waitFor(`serf lists ${count} members`, async () => {
    const reader = await connect();
    const memberCount = await reader.read();
    reader.close();
    return memberCount === count;
  });
  return { name: 'serf', column: 'peer', pids: agents.pids, connect, close: () => agents.close() };
}

/** Requests and responses are a MessagePack header, followed by a body if the command has one. */
async function connectTo(host: string): Promise<MemberListReader> {
  const socket = createConnection({ host, port: RPC_PORT, noDelay: true });
  await once(socket, 'connect');
  const packr = new Packr({ useRecords: false });
  const incoming = on(socket.pipe(new UnpackrStream({ useRecords: false })), 'data');
  const receive = async <T>(): Promise<T> => (await incoming.next()).value[0];

  let sequence = 0;
  const send = async (command: string, ...body: readonly object[]): Promise<void> => {
    sequence += 1;
    const parts = [{ Command: command, Seq: sequence }, ...body];
    socket.write(Buffer.concat(parts.map((part) => packr.pack(part))));
    const header = await receive<{ Error: string }>();
    if (header.Error !== '') throw new Error(`serf refused ${command}: ${header.Error}`);
  };

  await send('handshake', { Version: 1 });
  return {
    async read() {
      await send('members');
      return (await receive<{ Members: unknown[] }>()).Members.length;
    },
    close: () => socket.destroy(),
  };
}
