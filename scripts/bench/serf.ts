// Five serf agents with their default timings and encryption, and a client for their RPC protocol.

import { randomBytes } from 'node:crypto';
import { on, once } from 'node:events';
import { createConnection } from 'node:net';
import { Packr, UnpackrStream } from 'msgpackr';
import { HOST_COUNT, type MemberListReader, type MemberListService } from './member-list.ts';
import { PeerProcesses } from './peer-processes.ts';

const GOSSIP_PORT = 17_946;
const RPC_PORT = 17_373;

export async function startSerf(): Promise<MemberListService> {
  const agents = new PeerProcesses();
  const hosts = Array.from({ length: HOST_COUNT }, () => agents.fleet.address());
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

  const connect = (): Promise<MemberListReader> => connectTo(hosts[0]!);
  await agents.fleet.waitFor('serf lists all of its agents', async () => {
    const reader = await connect();
    const memberCount = await reader.read();
    reader.close();
    return memberCount === HOST_COUNT;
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
