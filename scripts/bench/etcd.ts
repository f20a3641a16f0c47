// Three etcd servers with their default settings, and a client for their lock service.
//
// We speak gRPC, as etcd's own clients do, because its JSON gateway would slow it down. The three
// messages that we need are simple enough to encode by hand.

import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2';
import { type LockCycle, type LockService, SERVER_COUNT } from './lock-service.ts';
import { PeerProcesses } from './peer-processes.ts';

const CLIENT_PORT = 12_379;
const PEER_PORT = 12_380;
/** Longer than the benchmark, so that no lease needs renewing. */
const LEASE_TTL_S = 3600;
/** A gRPC message starts with a compression flag and a 32-bit length. */
const FRAME_HEADER_BYTES = 5;

/** `via` is a command prefix for the servers. */
export async function startEtcd(via: readonly string[] = []): Promise<LockService> {
  const servers = new PeerProcesses();
  const { fleet } = servers;
  const hosts = Array.from({ length: SERVER_COUNT }, () => fleet.newAddress());
  const clientUrls = hosts.map((host) => `http://${host}:${CLIENT_PORT}`);
  const peerUrls = hosts.map((host) => `http://${host}:${PEER_PORT}`);
  const [program, ...words] = [...via, 'etcd'];
  for (const i of hosts.keys()) {
    servers.start(program, [
      ...words,
      `--name=e${i}`,
      `--data-dir=${fleet.newPath('etcd')}`,
      `--initial-cluster=${peerUrls.map((url, j) => `e${j}=${url}`).join(',')}`,
      `--listen-peer-urls=${peerUrls[i]}`,
      `--initial-advertise-peer-urls=${peerUrls[i]}`,
      `--listen-client-urls=${clientUrls[i]}`,
      `--advertise-client-urls=${clientUrls[i]}`,
    ]);
  }
  for (const url of clientUrls) await fleet.waitFor(`${url} is healthy`, () => isHealthy(url));

  const sessions = clientUrls.map((url) => connect(url));
  let leaseCount = 0;
  return {
    name: 'etcd',
    column: 'peer',
    pids: servers.pids,
    client(server) {
      leaseCount += 1;
      return lockClient(sessions[server]!, leaseCount);
    },
    close() {
      for (const session of sessions) session.destroy();
      return servers.close();
    },
  };
}

async function isHealthy(url: string): Promise<boolean> {
  const response = await fetch(`${url}/health`).catch(() => null);
  return response !== null && (await response.text()).includes('"true"');
}

async function lockClient(session: ClientHttp2Session, leaseId: number): Promise<LockCycle> {
  const grant = [...numberField(1, LEASE_TTL_S), ...numberField(2, leaseId)];
  await call(session, '/etcdserverpb.Lease/LeaseGrant', grant);
  return async (lock, onHeld) => {
    const request = [...bytesField(1, Buffer.from(lock)), ...numberField(2, leaseId)];
    const response = await call(session, '/v3lockpb.Lock/Lock', request);
    onHeld();
    // The response has two fields, a header and the key. Each starts with a tag and a length, which
    // take one byte each at this size.
    const key = response.subarray(2 + response[1]! + 2);
    await call(session, '/v3lockpb.Lock/Unlock', bytesField(1, key));
  };
}

function call(session: ClientHttp2Session, path: string, message: number[]): Promise<Buffer> {
  const frame = Buffer.alloc(FRAME_HEADER_BYTES + message.length);
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, FRAME_HEADER_BYTES);

  return new Promise((resolve, reject) => {
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const chunks: Buffer[] = [];
    // The status is in the trailers, or in the headers of a response without a body.
    let outcome: IncomingHttpHeaders = {};
    const remember = (headers: IncomingHttpHeaders): void => {
      outcome = headers;
    };
    stream.on('response', remember).on('trailers', remember).on('error', reject);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('end', () => {
      if (outcome['grpc-status'] === '0') {
        resolve(Buffer.concat(chunks).subarray(FRAME_HEADER_BYTES));
      } else {
        reject(new Error(`etcd refused ${path}: ${outcome['grpc-message']}`));
      }
    });
    stream.end(frame);
  });
}

// Protocol buffers: a field starts with its number and its wire type, 0 or 2.

function numberField(field: number, value: number): number[] {
  return [field << 3, ...varint(value)];
}

function bytesField(field: number, bytes: Uint8Array): number[] {
  return [(field << 3) | 2, ...varint(bytes.length), ...bytes];
}

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >> 7)];
}
