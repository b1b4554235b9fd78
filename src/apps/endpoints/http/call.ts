/**
 * Defines the state that the web framework Hono keeps for one HTTP call from an application. Also parses the
 * call's body, query and headers.
 */

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { Context } from 'hono';
import { HTTPException } from 'hono/http-exception';
import { CollectedBytes } from '../../../core/collected-bytes.js';
import { parsePeriod } from '../../../core/duration.js';
import { MpcError } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { quoted } from '../../../core/untrusted.js';
import type { EndState } from '../../../signer/daemon/requests/states.js';
import { type CallParams, paramsSchema } from '../../../signer/service/clients/clients.js';
import type { QuotaSlot } from '../../../signer/service/clients/quota.js';
import type { ClientSession } from '../../../signer/service/clients/session.js';
import { parse } from '../../../signer/service/parse.js';
import type { RequestSignature } from './authenticate.js';

/**
 * The maximum total number of the characters `[`, `{`, `:` and `,` in a JSON body. This limits the number of
 * fields, array entries and nesting levels. A body with many more could keep the daemon busy for seconds.
 */
const MAX_JSON_STRUCTURE_BYTES = 2_000;

/**
 * The Hono environment of a call: the Node.js request and response objects, and the variables that handlers
 * set.
 */
export interface ApiEnv {
  Bindings: HttpBindings;
  /**
   * The variables include:
   *
   * - `session`, which executes commands for the authenticated client.
   * - `signed`, the AWS signature that authenticates the HTTP call, if there is one.
   * - `ended`, which is set if the HTTP response is about a failed request, such as a failed signing request.
   */
  Variables: {
    session: ClientSession;
    body: Uint8Array;
    signed: RequestSignature | undefined;
    ended: EndedRequest | undefined;
  };
}

/** The id and final state of a request that has ended with an error. The error response includes both. */
export interface EndedRequest {
  readonly request: string;
  readonly state: EndState;
}

export type ApiCall = Context<ApiEnv>;

export const fail = (status: 400 | 404 | 405 | 413, message: string): never => {
  throw new HTTPException(status, { message });
};

/**
 * The bytes `[`, `{`, `:` and `,`. In JSON, one of them precedes each array entry, nesting level and field.
 * Messages to sign do not add to the count, because they are in base64, which has none of these characters.
 */
const JSON_STRUCTURE_BYTES = new Set([0x5b, 0x7b, 0x3a, 0x2c]);

/**
 * Reads an HTTP body of at most `max` bytes. The bytes count towards the memory quota of all clients, through
 * this call's `quotaSlot`. Throws an `HTTPException` if the body is too long or incomplete, and `UNREACHABLE`
 * if the quota is exceeded.
 */
export async function bodyOf(
  incoming: IncomingMessage,
  max: number,
  quotaSlot?: QuotaSlot,
): Promise<Uint8Array> {
  const body = new CollectedBytes();
  try {
    // Do not destroy the connection if the loop exits early, because the error response still has to be sent.
    for await (const chunk of incoming.iterator({ destroyOnReturn: false })) {
      if (body.length + chunk.length > max) fail(413, `the body has more than ${max} bytes`);
      quotaSlot?.grow(chunk.length);
      body.add(chunk);
    }
  } catch (error) {
    if (error instanceof HTTPException || error instanceof MpcError) throw error;
    return fail(400, 'the body has no end');
  }
  return body.take();
}

const decoder = new TextDecoder();

export function parseBodyParams(call: ApiCall, maxStructureBytes = MAX_JSON_STRUCTURE_BYTES): CallParams {
  const body = call.get('body');
  let marks = 0;
  for (let i = 0; i < body.length; i += 1) if (JSON_STRUCTURE_BYTES.has(body[i]!)) marks += 1;
  if (marks > maxStructureBytes) fail(400, 'the request has too many parts');
  const value = isUtf8(body) ? jsonOf(decoder.decode(body), 'the body', 'USAGE') : undefined;
  if (value === undefined)
    throw new MpcError('USAGE', 'the body is not JSON', { hint: 'see docs/develop/rest-api.md' });
  return parse(paramsSchema, value);
}

/**
 * Returns the values of the query parameters `names`. Rejects unknown and repeated parameters, because they
 * would otherwise be silently ignored.
 */
export function queryOf(call: ApiCall, names: readonly string[]): (string | undefined)[] {
  const query = call.req.queries();
  for (const [name, values = []] of Object.entries(query)) {
    if (!names.includes(name))
      fail(
        400,
        `the query cannot have ${quoted(name, 40)}: this route takes ${names.join(', ') || 'no field'}`,
      );
    if (values.length > 1) fail(400, `the query has ${name} twice`);
  }
  // Treat an empty value as missing, because forms send empty values for fields that are not filled in.
  return names.map((name) => query[name]?.[0] || undefined);
}

/** Parses the `wait` query parameter, a number of seconds or a duration, and returns milliseconds. */
export function waitOf(text = '0'): number {
  if (/^\d*\.?\d+s?$/.test(text)) return Math.round(1000 * Number.parseFloat(text));
  // A period cannot be zero, but a wait can.
  if (/^0(?:ms|m|h)$/.test(text)) return 0;
  return parsePeriod(text) ?? fail(400, `wait cannot be ${quoted(text, 40)}: write 30, 30s, 500ms or 1m`);
}

/**
 * Adds the value of the `Idempotency-Key` header to the call's parameters. The value may be in double quotes,
 * as the IETF draft for this header specifies.
 */
export function withIdempotencyKey(params: CallParams, header: string | undefined): CallParams {
  if (header === undefined) return params;
  const idempotencyKey = /^"([^"\\]*)"$/.exec(header)?.[1] ?? header;
  if (params.idempotencyKey !== undefined && params.idempotencyKey !== idempotencyKey)
    fail(400, 'the header Idempotency-Key and the field idempotencyKey differ');
  return { ...params, idempotencyKey };
}
