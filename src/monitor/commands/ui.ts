// `quorate ui`: prints the URL of the cluster's web page. If the agent has a fixed `--http` port,
// the URL points there. Otherwise, or if we may not read the agent's settings, we proxy the page on
// loopback until Ctrl-C. Any local user can connect to the proxy, so its URL carries a secret (the
// `key` parameter), which the browser trades for a cookie.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  createServer,
  type IncomingMessage,
  request,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Argv } from 'yargs';
import { errorReply, HttpError } from '../../api/http-error.ts';
import { checkHostAndOrigin } from '../../api/servers/dns-rebinding.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import { type AgentClient, withAgent } from '../../cli/find-agent.ts';
import type { Io } from '../../cli/output.ts';
import type { Args } from '../../cli/parse.ts';
import { openSocket, readOnlyPath } from '../../client/sockets.ts';

export const command = 'ui';
export const describe = 'Show the cluster in a browser';

export const builder = (yargs: Argv) => yargs.example('quorate ui', '');

export async function handler(args: Args<typeof builder>): Promise<number> {
  const { io } = args;
  const { http, socket, address } = await withAgent(args, io, async (agent) => ({
    ...(await findEndpoints(agent)),
    address: (await agent.status()).address,
  }));
  const hostAndPort = pageAddress(http, address);
  if (hostAndPort !== null) {
    const url = `http://${hostAndPort}/`;
    io.out.write(`${url}\n`);
    openInBrowser(url, io);
    return EXIT.done;
  }

  const secret = randomBytes(16).toString('hex');
  const server = createServer();
  server.on('request', (incoming, response) => {
    if (authorize(incoming, response, secret, portOf(server))) forward(incoming, response, socket);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));

  // We don't launch a browser here, because any user could see the secret in the process list.
  io.out.write(`http://127.0.0.1:${portOf(server)}/?key=${secret}\n`);
  io.err.write(
    'Serving the page until you press Ctrl-C. To reach it from other hosts, start the agent with --http ADDR:PORT\n',
  );
  // This promise never settles, so we keep serving until the process is interrupted.
  return new Promise<never>(() => {});
}

/**
 * Returns true if the request may be forwarded. Otherwise, we have answered it here: a URL with the
 * secret gets the cookie and a redirect, and anything else gets an error.
 */
function authorize(
  { url, headers }: IncomingMessage,
  response: ServerResponse,
  secret: string,
  port: number,
): boolean {
  // The cookie's name includes our port, because browsers share cookies between a host's ports.
  // Otherwise, two instances of `quorate ui` would overwrite each other's cookie.
  const cookie = `quorate-${port}=${secret}`;
  try {
    // This guards against DNS rebinding, and against requests that other web sites make.
    checkHostAndOrigin(headers, []);
    if (url === `/?key=${secret}`) {
      const setCookie = `${cookie}; Path=/; HttpOnly; SameSite=Strict`;
      response.writeHead(303, { Location: '/', 'Set-Cookie': setCookie }).end();
      return false;
    }
    if (headers.cookie?.split('; ').includes(cookie)) return true;
    throw new HttpError(
      403,
      'no-key',
      'this address is incomplete',
      'open the whole address that `quorate ui` has printed',
    );
  } catch (error) {
    const reply = errorReply(error);
    response.writeHead(reply.status, reply.headers).end(reply.body);
    return false;
  }
}

/** Proxies a browser's request to the agent's Unix socket, and streams the reply back. */
function forward(incoming: IncomingMessage, response: ServerResponse, socketPath: string): void {
  const { method, url, headers } = incoming;
  const upstream = request(
    { createConnection: () => openSocket(socketPath), method, path: url, headers },
    (reply) => {
      response.writeHead(reply.statusCode ?? 502, reply.headers);
      reply.pipe(response);
    },
  );
  upstream.on('error', () => response.destroy());
  response.on('close', () => upstream.destroy());
  incoming.pipe(upstream);
}

function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}

/**
 * Returns the agent's `--http` setting and the path of its read-only socket. `http` is empty if
 * this user isn't allowed to read the settings.
 */
async function findEndpoints(
  agent: AgentClient,
): Promise<{ readonly http: string; readonly socket: string }> {
  try {
    const { settings } = await agent.requestJson('GET', '/v1/config');
    return { http: String(settings.http?.value), socket: readOnlyPath(agent.socketPath) };
  } catch (error) {
    // This user may not open the admin socket, so `agent` is already using the read-only one.
    if (error instanceof Failure && error.exitCode === EXIT.permission) {
      return { http: '', socket: agent.socketPath };
    }
    throw error;
  }
}

/**
 * Returns the HOST:PORT at which a browser can reach the agent's page. Returns null if
 * `httpSetting` names no fixed port.
 */
function pageAddress(httpSetting: string, advertisedAddress: string): string | null {
  const [, host = '', port = '0'] = /^(.*):(\d+)$/.exec(httpSetting) ?? [];
  if (port === '0') return null;
  // A browser on another host can't use a wildcard address, so we substitute the advertised IP.
  const isWildcard = ['', '0.0.0.0', '[::]'].includes(host);
  return `${isWildcard ? advertisedAddress.replace(/:\d+$/, '') : host}:${port}`;
}

/** Opens the URL in a browser if we are running in a terminal on a desktop. */
function openInBrowser(url: string, io: Io): void {
  const hasDesktop = io.out.isTerminal && Boolean(io.env.DISPLAY || io.env.WAYLAND_DISPLAY);
  if (hasDesktop) {
    spawn('xdg-open', [url], { stdio: 'ignore', detached: true })
      .on('error', () => {})
      .unref();
  }
}
