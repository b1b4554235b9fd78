/** One call of an application over HTTPS: what hono keeps of it, and how its body, query and headers are read. */

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { Context } from 'hono';
import { HTTPException } from 'hono/http-exception';
import { CollectedBytes } from '../../core/collected-bytes.js';
import { parsePeriod } from '../../core/duration.js';
import { MpcError } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { optionMeantBy } from '../../core/misspelling.js';
import { similarNames } from '../../core/similar.js';
import { quoted } from '../../core/untrusted.js';
import type { EndState } from '../../daemon/requests/states.js';
import { type Order, orderSchema } from '../../service/clients/clients.js';
import type { Place } from '../../service/clients/quota.js';
import type { ClientSession } from '../../service/clients/session.js';
import { parse } from '../../service/parse.js';
import type { Signed } from './authenticate.js';

/** Most fields and list entries of an order, and most levels. With more, it would keep the daemon busy for seconds. */
const MAX_MARKS = 2_000;

/** What hono keeps of a request: the server's own view of it, and its client. */
export interface Env {
  Bindings: HttpBindings;
  /** What the client of a request can have done, what it has sent, and its signature, if it has signed that. */
  Variables: {
    session: ClientSession;
    body: Uint8Array;
    signed: Signed | undefined;
    ended: Ended | undefined;
  };
}

/** The request that the error of an answer has ended. */
export interface Ended {
  readonly request: string;
  readonly state: EndState;
}

export type Call = Context<Env>;

export const fail = (status: 400 | 404 | 405 | 413, message: string): never => {
  throw new HTTPException(status, { message });
};

/** `[`, `{`, `:` and `,` stand before each entry, level and field of JSON. Messages are base64, which has none of them. */
const MARKS = new Set([0x5b, 0x7b, 0x3a, 0x2c]);

/** Throws an `HTTPException` for a body that is too long or does not come, and `UNREACHABLE` when `place` cannot hold it. */
export async function bodyOf(incoming: IncomingMessage, max: number, place?: Place): Promise<Uint8Array> {
  const body = new CollectedBytes();
  try {
    // The connection stays open, for the answer.
    for await (const chunk of incoming.iterator({ destroyOnReturn: false })) {
      if (body.length + chunk.length > max) fail(413, `the body has more than ${max} bytes`);
      place?.grow(chunk.length);
      body.add(chunk);
    }
  } catch (error) {
    if (error instanceof HTTPException || error instanceof MpcError) throw error;
    return fail(400, 'the body has no end');
  }
  return body.take();
}

const decoder = new TextDecoder();

export function orderIn(call: Call): Order {
  const body = call.get('body');
  let marks = 0;
  for (let i = 0; i < body.length; i += 1) if (MARKS.has(body[i]!)) marks += 1;
  if (marks > MAX_MARKS) fail(400, 'the request has too many parts');
  const value = isUtf8(body) ? jsonOf(decoder.decode(body), 'the body', 'USAGE') : undefined;
  if (value === undefined)
    throw new MpcError('USAGE', 'the body is not JSON', { hint: 'see docs/develop/rest-api.md' });
  // The path names the command, also where the body is a line of the control socket.
  const { do: _, ...order } = parse(orderSchema, value);
  return order;
}

/** The values of the query's fields `names`. Refuses any other field, and a second value: neither would have an effect. */
export function queryOf(call: Call, names: readonly string[]): (string | undefined)[] {
  const query = call.req.queries();
  for (const [name, values] of Object.entries(query)) {
    if (!names.includes(name))
      fail(
        400,
        `the query cannot have ${quoted(name, 40)}: this route takes ${names.join(', ') || 'no field'}`,
      );
    if (values.length > 1) fail(400, `the query has ${name} twice`);
  }
  // A form sends an empty value for a field that is not filled in.
  return names.map((name) => query[name]?.[0] || undefined);
}

/** The one field of a route that ignores others, such as cache busters. Refuses a misspelling of it, and two different values. */
export function queryValue(call: Call, name: string): string | undefined {
  const { [name]: values = [], ...others } = call.req.queries();
  const misspelt = Object.keys(others).find((other) => similarNames(other, [name]).length > 0);
  if (misspelt !== undefined) fail(400, `the query cannot have ${quoted(misspelt, 40)}: write ${name}`);
  if (new Set(values).size > 1) fail(400, `the query has ${name} twice`);
  return values[0];
}

/** The milliseconds of `?wait=`: seconds, or a duration. */
export function waitOf(call: Call): number {
  const text = queryValue(call, 'wait')?.trim() ?? '';
  // Released programs may poll with `undefined` or a negative time, and could take an error for the end of their request.
  if (text.startsWith('-') || !/[1-9]/.test(text)) return 0;
  if (/^\d*\.?\d+ ?(?:s|secs?|seconds?)?$/i.test(text)) return Math.round(1000 * Number.parseFloat(text));
  return parsePeriod(text) ?? fail(400, `wait cannot be ${quoted(text, 40)}: write 30, 30s, 500ms or 1m`);
}

/** The query of a command is ignored. An option there would let the client rely on a safe retry, or on a derived key. */
export function checkNoOptionInQuery(call: Call): void {
  for (const name of Object.keys(call.req.query())) {
    const meant = name === 'path' ? name : optionMeantBy(name);
    if (meant !== undefined)
      fail(400, `the query cannot have ${quoted(name, 40)}: give ${meant} in the body`);
  }
}

/** The order with the key of the header, which may stand in quotes, as the IETF's draft has it. */
export function withIdempotencyKey(order: Order, header: string | undefined): Order {
  if (header === undefined) return order;
  const idempotencyKey = /^"([^"\\]*)"$/.exec(header)?.[1] ?? header;
  if (order.idempotencyKey !== undefined && order.idempotencyKey !== idempotencyKey)
    fail(400, 'the header Idempotency-Key and the field idempotencyKey differ');
  return { ...order, idempotencyKey };
}
