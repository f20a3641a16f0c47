// Plays a newer agent, as a proxy in front of today's. Every object gains a field, every stream
// gains lines of a new type, and the fields that the test names have a value that is new.

import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { onTestFinished } from 'vitest';
import { readOnlyPath } from '../../src/client/sockets.ts';
import { temporaryDir } from '../support/temporary.ts';

export const NEW_WORD = 'brand-new';
const NEW_LINE = { type: NEW_WORD, id: 1, occurredAt: '2030-01-01T00:00:00.000Z' };
/** These objects are keyed by names or states, so another key wouldn't be a field. */
const MAPS = /\.(tags|hosts|settings|members|memberCounts)$/;

export class NewerAgent {
  readonly socketPath = join(temporaryDir(), 'newer.sock');
  /** Matches the paths of the fields that are `NEW_WORD`, such as `.members.0.state`. */
  changed: RegExp | null = null;

  static async before({ socketPath }: { readonly socketPath: string }): Promise<NewerAgent> {
    const newer = new NewerAgent();
    const server = createServer((incoming, response) => {
      const { method, url: path, headers } = incoming;
      const outgoing = request({ socketPath, method, path, headers, agent: false }, (answer) =>
        newer.#relay(answer, response).catch(() => response.destroy()),
      );
      incoming.pipe(outgoing).on('error', () => response.destroy());
      response.on('close', () => outgoing.destroy());
    });
    await once(server.listen(newer.socketPath), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    symlinkSync(newer.socketPath, readOnlyPath(newer.socketPath));
    return newer;
  }

  async #relay(answer: IncomingMessage, response: ServerResponse): Promise<void> {
    const { 'content-length': _, ...headers } = answer.headers;
    const type = headers['content-type'] ?? '';
    response.writeHead(answer.statusCode!, headers).flushHeaders();
    if (!type.includes('json')) return void answer.pipe(response);
    for await (const line of createInterface(answer)) {
      if (line === '') continue;
      response.write(`${JSON.stringify(this.#rewrite(JSON.parse(line), ''))}\n`);
      if (type.includes('ndjson')) response.write(`${JSON.stringify(NEW_LINE)}\n`);
    }
    response.end();
  }

  #rewrite(value: unknown, path: string): unknown {
    if (this.changed?.test(path)) return NEW_WORD;
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map((item, i) => this.#rewrite(item, `${path}.${i}`));
    const fields = Object.entries(value).map(([key, field]) => [
      key,
      this.#rewrite(field, `${path}.${key}`),
    ]);
    return { ...Object.fromEntries(fields), ...(!MAPS.test(path) && { added: { count: 1 } }) };
  }
}
