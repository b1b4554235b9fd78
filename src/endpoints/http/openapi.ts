/** The description of the HTTPS endpoint for programs (OpenAPI 3.1), made from the schemas of its commands. */

import { z } from 'zod';
import { REQUEST_STATES } from '../../daemon/requests/states.js';
import { keyField } from '../../party/operations/fields.js';
import { itemOrder } from '../../party/operations/sign.js';
import { operationOf } from '../../party/operations/table.js';
import { clientBackupField, clientBackupOrder } from '../../service/clients/backups.js';
import { askingSchema, idempotencyKeyField } from '../../service/lasting-schemas.js';
import { operationResult } from '../../service/operation-result.js';
import { COMMANDS, type CommandName } from '../../service/schemas.js';
import { transactionField } from '../../storage/audit/fields.js';
import { MAX_BATCH } from './ethereum/calls.js';
import { OWN_METHODS, READING_METHODS } from './ethereum/methods.js';

/** `POST /v1/NAME`. Operations wait for approval and may be answered with 202. Their names are their operation ids. */
const OPERATIONS = {
  sign: 'Sign up to 64 messages with one key',
  keygen: 'Make a key',
  refresh: 'Give all parties new shares of a key',
} as const;

/** Generated clients name their methods by the operation ids, so an id never changes. */
const POSTED = {
  backup: ['createBackup', 'Back up the share of this party into the folder of its settings'],
  status: ['getStatus', 'The state of the daemon, and of the keys of this client'],
  keys: ['queryKeys', 'The keys of this client, or one of them'],
  'public-key': ['queryPublicKey', 'The same as getPublicKey, with its parameters in the body'],
  requests: ['listOpenRequests', 'The open requests for the keys of this client'],
  'lasting-requests': ['queryRequests', 'The same as listRequests, with its parameters in the body'],
  'request-state': ['getRequestState', 'The state of a durable request, with its result or error'],
  cancel: ['cancelRequestWithReason', 'Withdraw a request of this client, and give a reason'],
  approve: ['approveRequest', 'Have this party take part in a request'],
  reject: ['rejectRequest', 'Have this party take no part in a request'],
} as const satisfies Partial<Record<CommandName, readonly [operationId: string, summary: string]>>;

/** Orders in which a client chooses less than the user of the daemon does. */
const ORDERS: Readonly<Record<string, z.ZodType>> = {
  backup: clientBackupOrder,
  refresh: z.strictObject({ key: keyField, backup: clientBackupField }),
};

/** What `POST /v1/messages` takes. */
export const announcement = itemOrder.extend({ key: z.string().max(80).optional() });

const jwks = z.strictObject({
  keys: z.array(
    z.strictObject({
      kty: z.enum(['EC', 'OKP']),
      crv: z.string(),
      x: z.string(),
      y: z.string().optional().describe('only with the kty EC'),
      kid: z.string().describe('the thumbprint of RFC 7638, with SHA-256'),
      alg: z.string(),
      use: z.literal('sig'),
    }),
  ),
});

const schemaOf = (schema: z.ZodType, io: 'input' | 'output' = 'output'): object => {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io, unrepresentable: 'any' });
  return rest;
};

const json = (schema: object) => ({ content: { 'application/json': { schema } } });
/** Also an order without fields has a body: `{}`. */
const body = (schema: object) => ({ required: true, ...json(schema) });
const answer = (schema: object) => ({ description: 'the result', ...json(schema) });
const parameter = (
  name: string,
  at: 'path' | 'query' | 'header',
  description: string,
  schema: object = { type: 'string' },
) => ({
  name,
  in: at,
  description,
  required: at === 'path',
  schema,
});

const state = { type: 'string', enum: REQUEST_STATES };
const requestId = parameter('id', 'path', 'id of the request, from the first answer');
const idempotencyKey = parameter(
  'Idempotency-Key',
  'header',
  'the same key with the same content is the same request; with other content the status is 409',
  schemaOf(idempotencyKeyField),
);

const text = { type: 'string' };
const ACCEPTED = { type: 'object', properties: { request: text, state }, required: ['request'] };
const culprits = { type: 'array', items: text };
const FAILURE = {
  type: 'object',
  properties: {
    code: text,
    message: text,
    hint: text,
    culprits,
    request: text,
    state,
    transaction: schemaOf(transactionField),
  },
  required: ['code', 'message'],
};

const named = (name: string): object => ({ $ref: `#/components/schemas/${name}` });
const waiting = {
  description: 'the request is open or detached, and lasts: get its result at /v1/requests/ID',
  ...json(named('Accepted')),
};
const failed = {
  description:
    'an error; `request` and `state` tell that it has ended that request, or that it is too late to cancel it; with UNDECIDED and no `state`, the request may go on',
  ...json(named('Failure')),
};

const oneOrBatch = (schema: object) => ({
  oneOf: [schema, { type: 'array', items: schema, maxItems: MAX_BATCH }],
});
const rpcCall = {
  type: 'object',
  properties: {
    jsonrpc: { const: '2.0' },
    id: {},
    method: { type: 'string', enum: [...OWN_METHODS, ...READING_METHODS] },
    params: { type: 'array', items: {} },
  },
  required: ['jsonrpc', 'method'],
};
const rpcAnswer = {
  type: 'object',
  properties: {
    jsonrpc: { const: '2.0' },
    id: {},
    result: {},
    error: {
      type: 'object',
      properties: { code: { type: 'integer' }, message: { type: 'string' }, data: {} },
    },
  },
  required: ['jsonrpc', 'id'],
};

const ethereum = {
  operationId: 'callEthereum',
  summary: 'JSON-RPC for the tools of Ethereum: one call, or a batch',
  security: [{ bearer: [] }, { basic: [] }],
  parameters: [
    parameter('chain', 'path', 'id of the chain; 1 is Ethereum', { type: 'integer', minimum: 1 }),
    parameter('key', 'query', 'only the keys of these names or ids, with commas between them'),
    parameter(
      'path',
      'query',
      'the derived keys at these paths, such as 0/5 or 7/*, with commas between them',
    ),
    parameter(
      'wait',
      'query',
      'how long a call waits for people before it gets the error -32005, such as 30s',
    ),
    parameter('signed', 'query', 'the result of eth_signTransaction: hex, or the object {raw, tx}', {
      type: 'string',
      enum: ['hex', 'object'],
    }),
  ],
  requestBody: body(oneOrBatch(rpcCall)),
  responses: {
    200: { description: 'the result or the error of each call', ...json(oneOrBatch(rpcAnswer)) },
    204: { description: 'no call has an id, and none was carried out' },
    default: failed,
  },
};

export function openApi(version: string): object {
  const result = named('Result');
  const operations = Object.entries(OPERATIONS).map(([name, summary]) => {
    const own = (ORDERS[name] ?? operationOf(name as keyof typeof OPERATIONS).order) as z.ZodObject;
    const requestBody = body(schemaOf(own.extend(askingSchema.shape), 'input'));
    const responses = { 200: answer(result), 202: waiting, default: failed };
    const post = { operationId: name, summary, parameters: [idempotencyKey], requestBody, responses };
    return [`/v1/${name}`, { post }];
  });
  const commands = Object.entries(POSTED).map(([name, [operationId, summary]]): [string, object] => {
    const command = COMMANDS[name as keyof typeof POSTED];
    const requestBody = body(schemaOf(ORDERS[name] ?? command.order, 'input'));
    const responses = { 200: answer(schemaOf(command.result)), default: failed };
    return [`/v1/${name}`, { post: { operationId, summary, requestBody, responses } }];
  });
  const posted = Object.fromEntries(commands);
  return {
    openapi: '3.1.0',
    info: { title: 'ecdsa-mpc', version },
    security: [{ bearer: [] }],
    paths: {
      ...Object.fromEntries(operations),
      ...posted,
      '/v1/requests/{id}': {
        get: {
          operationId: 'getRequest',
          summary: 'The result of a lasting request',
          parameters: [
            requestId,
            parameter('wait', 'query', 'how long to wait, up to a minute: 30, 30s, 500ms or 1m'),
          ],
          responses: { 200: answer(result), 202: waiting, default: failed },
        },
        delete: {
          operationId: 'cancelRequest',
          summary: 'Withdraw a request; the status is 409 when that is too late',
          parameters: [requestId],
          responses: { 200: answer(schemaOf(COMMANDS.cancel.result)), default: failed },
        },
      },
      '/v1/keys': {
        ...posted['/v1/keys'],
        get: {
          operationId: 'listKeys',
          summary: 'The keys of this client, at most 100 in one answer',
          parameters: [parameter('after', 'query', 'id of the last key of the answer before')],
          responses: { 200: answer(schemaOf(COMMANDS.keys.result)), default: failed },
        },
      },
      '/v1/keys/{key}': {
        get: {
          operationId: 'getPublicKey',
          summary: 'A public key, in the formats that other programs read',
          parameters: [
            parameter('key', 'path', 'name or id of the key'),
            parameter('path', 'query', 'path of a derived key, such as 0/5'),
          ],
          responses: { 200: answer(schemaOf(COMMANDS['public-key'].result)), default: failed },
        },
      },
      '/v1/keys/{key}/jwks': {
        get: {
          operationId: 'getJwks',
          summary: 'A public key as a JSON Web Key Set; anybody may fetch those that `api.publicJwks` names',
          security: [{}, { bearer: [] }],
          parameters: [
            parameter('key', 'path', 'name or id of the key'),
            parameter('path', 'query', 'path of a derived key, such as 0/5'),
          ],
          responses: { 200: answer(schemaOf(jwks)), default: failed },
        },
      },
      '/v1/messages': {
        post: {
          operationId: 'announceMessage',
          summary: 'Announce the message whose digest an AWS client will ask to have signed',
          requestBody: body(schemaOf(announcement, 'input')),
          responses: {
            200: answer({
              type: 'object',
              properties: { digests: { type: 'array', items: { type: 'string' } } },
            }),
            default: failed,
          },
        },
      },
      '/v1/ethereum/{chain}': { post: ethereum },
      '/v1/openapi.json': {
        get: {
          operationId: 'getOpenApi',
          summary: 'This description',
          security: [],
          responses: { 200: answer({ type: 'object' }), default: failed },
        },
      },
      '/v1/requests': {
        ...posted['/v1/requests'],
        get: {
          operationId: 'listRequests',
          summary: 'The lasting requests of this client, the oldest first, at most 100 in one answer',
          parameters: [
            parameter('state', 'query', 'only requests in this state', state),
            parameter('key', 'query', 'only requests for the key of this name or id'),
            parameter('after', 'query', 'id of the last request of the answer before'),
          ],
          responses: { 200: answer(schemaOf(COMMANDS['lasting-requests'].result)), default: failed },
        },
      },
    },
    components: {
      schemas: {
        Result: schemaOf(operationResult.extend({ transaction: transactionField.optional() })),
        Accepted: ACCEPTED,
        Failure: FAILURE,
      },
      securitySchemes: {
        bearer: { type: 'http', scheme: 'bearer', description: 'ACCESS_KEY_ID.SECRET_ACCESS_KEY' },
        basic: {
          type: 'http',
          scheme: 'basic',
          description: 'any user, and the secret access key as password',
        },
      },
    },
  };
}
