// Sends an agent requests drawn from its own OpenAPI document, and checks the responses against it.
//
// Purely random names would only ever get a 404. So most strings are drawn from things that exist
// in the cluster, including the ids that earlier responses returned. Some requests then have one
// value replaced with a hostile one.

import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { Ajv2020, type ValidateFunction } from 'ajv/dist/2020.js';
import { Random } from '../../src/base/pure/random.ts';
import { closedSchemas } from '../support/closed-schemas.ts';

/** The keywords that we draw values from. The validator also applies all the others. */
interface Schema {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

type Content = Readonly<Record<string, { readonly schema: Schema }>>;

interface Operation {
  readonly method: string;
  readonly path: string;
  readonly parameters?: readonly { name: string; in: string; required: boolean; schema: Schema }[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: {
    readonly schemas: object;
    readonly responses: { readonly Problem: { readonly content: Content } };
  };
}

interface DrawnRequest {
  readonly operation: Operation;
  readonly target: string;
  readonly body: unknown;
  /** Whether the document forbids this request. */
  readonly isMalformed: boolean;
}

const HOSTS = ['n1', 'n2', 'n3'];
const LOCKS = ['web', 'web', 'web', 'db', 'leader'];
/** Anything else would go to the resolver, and tests must stay on loopback. */
const CONNECTION_TARGETS = [...HOSTS, '127.0.0.1:1', '127.0.0.1:0', '127.0.0.1:99999', '[::1]:1'];
const ODD_STRINGS = ['', ' ', 'a b', '__proto__', 'constructor', '..', '%', '\n', '\0', '\ud800'];
const ODD_VALUES = [null, -1, 1.5, 2 ** 53, 1e300, 'x'.repeat(5000), [], [[]], [null], {}, true];
/** Some requests take seconds, so the next one waits no longer than this. */
const OVERLAP_AFTER_MS = 100;
const STREAMS_KEPT = 4;
const RESPONSE_TIMEOUT_MS = 60_000;

export class ApiFuzzer {
  /** Each kind of misbehavior, with the first request that showed it. */
  readonly findings = new Map<string, string>();
  readonly #operations: readonly Operation[];
  readonly #succeeded = new Set<Operation>();
  readonly #problem: Content;
  readonly #random: Random;
  readonly #ajv = new Ajv2020({ strict: false, validateFormats: false, inlineRefs: false });
  readonly #validators = new Map<Schema, ValidateFunction>();
  /** Streams stay open for a while, so that other requests can renew and end their leases. */
  readonly #streams: ClientRequest[] = [];
  readonly #sent: Promise<void>[] = [];
  #clientId = 'unknown';
  #keyIds = ['unknown'];

  constructor(api: OpenApi, seed: number) {
    this.#random = new Random(seed);
    this.#problem = api.components.responses.Problem.content;
    this.#operations = Object.entries(api.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) => ({
        ...operation,
        path,
        method: method.toUpperCase(),
      })),
    );
    // Clients must tolerate fields and values that aren't described, but this agent must send none.
    const schemas = JSON.parse(JSON.stringify(closedSchemas(api.components.schemas)), (_, value) =>
      value?.type === 'object' && value.properties
        ? { ...value, additionalProperties: false }
        : value,
    );
    this.#ajv.addSchema({ components: { schemas } }, 'api');
    // Compiling blocks this process, so doing it between connecting and sending would earn a 408.
    for (const { responses } of this.#operations) {
      for (const { content = this.#problem } of Object.values(responses)) {
        for (const { schema } of Object.values(content)) this.#validatorOf(schema);
      }
    }
  }

  /** The share of the operations that have succeeded at least once. */
  get successRate(): number {
    return this.#succeeded.size / this.#operations.length;
  }

  /** Sends a request for each selected operation. The slow ones may still be open afterwards. */
  async round(socketPath: string, isSelected: (path: string) => boolean): Promise<void> {
    const selected = this.#operations.filter(({ path }) => isSelected(path));
    for (const operation of this.#random.sample(selected, selected.length)) {
      const drawn = this.#draw(operation);
      if (locksOut(drawn)) continue;
      const sent = this.#send(socketPath, drawn).catch((error) => this.#report(drawn, `${error}`));
      this.#sent.push(sent);
      await Promise.race([sent, setTimeout(OVERLAP_AFTER_MS)]);
    }
    while (this.#streams.length > STREAMS_KEPT) this.#streams.shift()!.destroy();
  }

  /** Waits for the remaining responses, and closes all streams. */
  async finish(): Promise<void> {
    await Promise.all(this.#sent.splice(0));
    for (const stream of this.#streams.splice(0)) stream.destroy();
  }

  #draw(operation: Operation): DrawnRequest {
    const random = this.#random;
    const query = new URLSearchParams();
    let isMalformed = false;
    for (const { name, in: place, required, schema } of operation.parameters ?? []) {
      const isWanted =
        required || (name === 'name' ? query.get('for') === 'lock' : random.chance(0.3));
      if (place !== 'query' || !isWanted) continue;
      // In a URL everything is text, so a hostile value may well be a valid string.
      const item = schema.items ?? schema;
      const isHostile = (item.type !== 'string' || 'enum' in item) && random.chance(0.05);
      const value = isHostile ? this.#pick(ODD_VALUES) : this.#value(schema, name, operation);
      if (isHostile && this.#violation(schema, value) !== null) isMalformed = true;
      query.set(name, String(value));
    }

    const schema = operation.requestBody?.content['application/json']?.schema;
    const body = schema && this.#value(schema, '', operation);
    if (schema && random.chance(0.25)) this.#corrupt(body as object);
    if (schema && this.#violation(schema, body) !== null) isMalformed = true;

    const name = Buffer.from(this.#string({}, 'name', operation)).toString();
    const path = operation.path.replace('{name}', encodeURIComponent(name || ' '));
    const isForwarded = operation.method === 'GET' && random.chance(0.2);
    const prefix = isForwarded ? `/at/${this.#pick(HOSTS)}` : '';
    const target = `${prefix}${path}${query.size > 0 ? `?${query}` : ''}`;
    return { operation, target, body, isMalformed };
  }

  #value(schema: Schema, field: string, operation: Operation): unknown {
    const random = this.#random;
    if (schema.enum) return this.#pick(schema.enum);
    if (schema.anyOf) return this.#value(this.#pick(schema.anyOf), field, operation);
    switch (schema.type) {
      case 'null':
        return null;
      case 'boolean':
        return random.chance(0.5);
      case 'string':
        return this.#string(schema, field, operation);
      case 'integer':
      case 'number': {
        const { minimum = 0, maximum = Number.MAX_VALUE } = schema;
        return this.#pick([minimum, minimum, minimum + 1, maximum]);
      }
      case 'array':
        return Array.from({ length: random.below(3) }, () =>
          this.#value(schema.items!, field, operation),
        );
      case 'object': {
        const { properties, required = [] } = schema;
        if (properties === undefined) {
          return { [this.#string({}, 'name', operation)]: this.#string({}, 'value', operation) };
        }
        const fields = Object.entries(properties)
          .filter(([key]) => required.includes(key) || random.chance(0.5))
          .map(([key, property]) => [key, this.#value(property, key, operation)]);
        return Object.fromEntries(fields);
      }
      default:
        throw new Error(`can't draw a value for ${JSON.stringify(schema)}`);
    }
  }

  #string({ maxLength = 64 }: Schema, field: string, { path }: Operation): string {
    if (path === '/v1/connection/{name}') return this.#pick(CONNECTION_TARGETS);
    if (this.#random.chance(0.15)) {
      return this.#pick([...ODD_STRINGS, 'x'.repeat(maxLength), 'ä'.repeat(maxLength)]);
    }
    if (field.startsWith('client')) return this.#clientId;
    if (field === 'id') return this.#pick(this.#keyIds);
    if (path === '/v1/keys/add') return Buffer.from(this.#random.hexId()).toString('base64');
    const isHost = field === 'to' || /members|drain|forget|voters|recover|partition/.test(path);
    return this.#pick(isHost ? HOSTS : LOCKS);
  }

  /** Replaces, adds or removes one field, at any depth. */
  #corrupt(object: object): void {
    const fields = object as Record<string, unknown>;
    const key = this.#pick([...Object.keys(fields), Array.isArray(object) ? '0' : 'other']);
    const value = fields[key];
    if (typeof value === 'object' && value !== null && this.#random.chance(0.7)) {
      this.#corrupt(value);
    } else if (!Array.isArray(object) && this.#random.chance(0.2)) {
      delete fields[key];
    } else {
      fields[key] = structuredClone(this.#pick(ODD_VALUES));
    }
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }

  async #send(socketPath: string, drawn: DrawnRequest): Promise<void> {
    const { operation, target: path, body } = drawn;
    const { method } = operation;
    const outgoing = request({
      socketPath,
      method,
      path,
      agent: false,
      timeout: RESPONSE_TIMEOUT_MS,
    });
    outgoing.once('timeout', () => outgoing.destroy(new Error('no response')));
    const [response] = (await once(outgoing.end(JSON.stringify(body)), 'response')) as [
      IncomingMessage,
    ];
    const status = response.statusCode!;
    const type = response.headers['content-type']?.split(';')[0] ?? '';
    if (status < 300) this.#succeeded.add(operation);
    if (status < 300 && drawn.isMalformed) this.#report(drawn, 'accepted a malformed request');

    const described = status < 400 ? operation.responses[status] : { content: this.#problem };
    const schema = described?.content?.[type]?.schema;
    if (type === 'application/x-ndjson' && schema !== undefined) {
      this.#streams.push(outgoing.on('error', () => {}));
      createInterface({ input: response })
        .on('line', (line) => this.#checkDocument(drawn, schema, line))
        .on('error', () => {});
      return;
    }
    const content = await text(response);
    if (status === 500) this.#report(drawn, 'status 500', content);
    if (described === undefined || (schema === undefined && content !== '')) {
      this.#report(drawn, `${status} ${type} is not described`);
    } else if (schema !== undefined && type.endsWith('json')) {
      this.#checkDocument(drawn, schema, content);
    }
    if (status >= 400) this.#checkRefusal(drawn, JSON.parse(content).code, content);
  }

  /** The document and the agent must agree on which bodies are well-formed. */
  #checkRefusal(drawn: DrawnRequest, code: string, content: string): void {
    // On a busy machine, the agent may give up on a request before it has seen the body.
    if (drawn.body === undefined || code === 'request-timeout') return;
    // JSON Schema can neither count bytes nor rule out control characters portably.
    const isPlainText = /^[ -[\]-~]*$/.test(JSON.stringify(drawn.body));
    const isRefusedAsMalformed = code === 'invalid-body' || code === 'unknown-key';
    if (isPlainText && isRefusedAsMalformed !== drawn.isMalformed) {
      this.#report(
        drawn,
        `${drawn.isMalformed ? 'missed a malformed' : 'refused a valid'} body`,
        content,
      );
    }
  }

  #checkDocument(drawn: DrawnRequest, schema: Schema, json: string): void {
    const document = JSON.parse(json);
    const violation = this.#violation(schema, document);
    if (violation !== null) this.#report(drawn, violation, json);
    if (document.type === 'grant' || document.type === 'wait') this.#clientId = document.client;
    if (drawn.operation.path === '/v1/keys' && document.keys?.length > 0) {
      this.#keyIds = document.keys.map(({ id }: { id: string }) => id);
    }
  }

  #violation(schema: Schema, value: unknown): string | null {
    const validate = this.#validatorOf(schema);
    return validate(value) ? null : this.#ajv.errorsText(validate.errors).replace(/\/\d+/g, '/N');
  }

  #validatorOf(schema: Schema): ValidateFunction {
    const validate =
      this.#validators.get(schema) ??
      this.#ajv.compile(JSON.parse(JSON.stringify(schema).replaceAll('"#/', '"api#/')));
    this.#validators.set(schema, validate);
    return validate;
  }

  #report({ operation, target, body }: DrawnRequest, what: string, response = ''): void {
    const key = `${nameOf(operation)}: ${what}`;
    const example = `${target} ${JSON.stringify(body) ?? ''}`.slice(0, 400);
    if (!this.findings.has(key)) this.findings.set(key, `${example} -> ${response.slice(0, 400)}`);
  }
}

/** The purpose of a forced key change is to shut the other hosts out for good. */
function locksOut({ operation, body, isMalformed }: DrawnRequest): boolean {
  return (
    operation.path === '/v1/keys/use' &&
    !isMalformed &&
    (body as { force?: boolean }).force === true
  );
}

function nameOf({ method, path }: Operation): string {
  return `${method} ${path}`;
}
