/** The OpenAPI 3.1 description of the REST API, generated from the schemas of its commands. */

import { z } from 'zod';
import { commonCallFieldsSchema, idempotencyKeyField } from '../../../signer/api/durable-schemas.js';
import { operationResult } from '../../../signer/api/operation-result.js';
import { ledgerFilterSchema, MAX_PAYMENTS, paymentSchema } from '../../../signer/api/payment-schemas.js';
import { COMMANDS } from '../../../signer/api/schemas.js';
import { statementPollSchema, statementQuerySchema } from '../../../signer/api/statement-schemas.js';
import { REQUEST_STATES } from '../../../signer/daemon/requests/states.js';
import { itemParams } from '../../../signer/party/operations/sign.js';
import { operationOf } from '../../../signer/party/operations/table.js';
import { keyField } from '../../../signer/party/request-fields.js';
import { PAYMENT_STATES } from '../../../signer/public-types/payment.js';
import { clientBackupField, clientBackupParams } from '../../../signer/service/clients/backups.js';
import { transactionField } from '../../../signer/storage/audit/fields.js';
import { MAX_BATCH } from './ethereum/calls.js';
import { FORWARDED_METHODS, OWN_METHODS } from './ethereum/methods.js';
import { onePaymentBody, paymentsBody, REPLACEMENTS } from './payments.js';

/**
 * The operations on keys at `POST /v1/NAME`, each with its OpenAPI summary. These operations wait for
 * approval, so they may respond with 202. Each name is also the OpenAPI `operationId`.
 */
const OPERATIONS = {
  sign: 'Sign up to 64 messages with one key',
  keygen: 'Generate a key',
  refresh: 'Rotate the shares of a key at all parties',
} as const;

/** The parameter schemas of the commands for which an API client has fewer options than the operator. */
const PARAMS: Readonly<Record<string, z.ZodType>> = {
  backup: clientBackupParams,
  refresh: z.strictObject({ key: keyField, backup: clientBackupField }),
};

/**
 * The schema of the body of `POST /v1/messages`. With that route, a client registers a message before it asks
 * for a signature of the message's digest.
 */
const announcement = itemParams.extend({ key: z.string().max(80).optional() });

const jwks = z.strictObject({
  keys: z.array(
    z.strictObject({
      kty: z.enum(['EC', 'OKP']),
      crv: z.string(),
      x: z.string(),
      y: z.string().optional().describe('present only if kty is EC'),
      kid: z.string().describe('SHA-256 thumbprint (RFC 7638)'),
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
/** A body is always required. A command without parameters takes `{}`. */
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
const requestId = parameter('id', 'path', 'request id, from the initial response');
const idempotencyKey = parameter(
  'Idempotency-Key',
  'header',
  'makes retries safe: the same key and content return the same request; different content returns 409',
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
  description: 'the request is durable, and still open or detached: get its result at /v1/requests/ID',
  ...json(named('Accepted')),
};
const failed = {
  description:
    'an error. If `request` and `state` are present, that request has failed or can no longer be cancelled. With UNDECIDED and no `state`, the request may still complete',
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
    method: { type: 'string', enum: [...OWN_METHODS, ...FORWARDED_METHODS] },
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
  summary: 'Ethereum JSON-RPC: one call, or a batch',
  security: [{ bearer: [] }, { basic: [] }],
  parameters: [
    parameter('chain', 'path', 'chain id; 1 is Ethereum', { type: 'integer', minimum: 1 }),
    parameter('key', 'query', 'use only these key names or ids, separated by commas'),
    parameter(
      'path',
      'query',
      'use the derived keys at these paths, such as 0/5 or 7/*, separated by commas',
    ),
    parameter(
      'wait',
      'query',
      'how long a call waits for approval before it returns error -32005, such as 30s',
    ),
    parameter('signed', 'query', 'result format of eth_signTransaction: hex, or the object {raw, tx}', {
      type: 'string',
      enum: ['hex', 'object'],
    }),
  ],
  requestBody: body(oneOrBatch(rpcCall)),
  responses: {
    200: { description: 'the result or the error of each call', ...json(oneOrBatch(rpcAnswer)) },
    204: { description: 'no call has an id, so none was executed' },
    default: failed,
  },
};

const account = [
  parameter('key', 'query', 'name or id of the key; optional if only one key signs Ethereum transactions'),
  parameter('path', 'query', 'path of a derived key, such as 0/5'),
];
const ledgerFilters = Object.entries(ledgerFilterSchema.shape).map(([name, { description = '' }]) =>
  parameter(
    name,
    'query',
    description,
    name === 'state' ? { type: 'string', enum: PAYMENT_STATES } : undefined,
  ),
);
const paymentId = parameter('id', 'path', 'your id of the payment, percent-encoded');
const waitForPayment = parameter(
  'wait',
  'query',
  'how long to wait for the end, up to a minute, such as 30s',
);
const final = parameter('final', 'query', 'treat a payment as open until its block is final', {
  type: 'boolean',
});
const payment = named('Payment');
const paymentList = {
  type: 'object',
  properties: { payments: { type: 'array', items: payment } },
  required: ['payments'],
};
const paymentResponses = { 200: answer(payment), default: failed };

const replacement = (action: keyof typeof REPLACEMENTS, operationId: string, summary: string) => ({
  post: {
    operationId,
    summary,
    parameters: [paymentId, ...account],
    requestBody: body(schemaOf(REPLACEMENTS[action][1], 'input')),
    responses: paymentResponses,
  },
});

function paymentPaths(): object {
  const error = { code: { enum: ['REJECTED', 'UNDECIDED'] }, message: text, hint: text };
  const unpaid = [paymentList, schemaOf(paymentSchema) as typeof paymentList].map((schema) => ({
    ...schema,
    properties: { ...error, ...schema.properties },
    required: ['code', 'message', ...schema.required],
  }));
  return {
    '/v1/payments': {
      post: {
        operationId: 'createPayment',
        summary: 'Make one payment or several; repeating the call never pays twice',
        parameters: [waitForPayment, final],
        requestBody: body({ anyOf: [onePaymentBody, paymentsBody].map((each) => schemaOf(each, 'input')) }),
        responses: {
          200: {
            description: 'all are paid; with `dryRun`, what would happen',
            ...json({ anyOf: [payment, paymentList, schemaOf(COMMANDS['pay-dry-run'].result)] }),
          },
          202: { description: 'a payment is still open', ...json({ anyOf: [payment, paymentList] }) },
          402: { description: 'a payment has failed or is undecided', ...json({ anyOf: unpaid }) },
          403: { ...failed, description: 'the rules deny the call, or the client may not make it' },
          409: { ...failed, description: 'an id or an invoice belongs to another batch' },
          default: failed,
        },
      },
      get: {
        operationId: 'listPayments',
        summary: 'List payments, the latest first; each attempt of an id is an entry',
        parameters: [
          ...ledgerFilters,
          parameter('after', 'query', '`next` of the previous page'),
          parameter('limit', 'query', 'payments per page; 100 by default', {
            type: 'integer',
            minimum: 1,
            maximum: MAX_PAYMENTS,
          }),
        ],
        responses: { 200: answer(schemaOf(COMMANDS.payments.result)), default: failed },
      },
    },
    '/v1/payments.csv': {
      get: {
        operationId: 'exportPayments',
        summary: 'Export the ledger, with one row for each payment',
        parameters: ledgerFilters,
        responses: {
          200: { description: 'the ledger', content: { 'text/csv': { schema: text } } },
          default: failed,
        },
      },
    },
    '/v1/payments/{id}': {
      get: {
        operationId: 'getPayment',
        summary: 'Get the latest attempt of a payment, in any state; returns 404 if the id is unknown',
        parameters: [
          paymentId,
          ...account,
          parameter('batch', 'query', COMMANDS.payment.params.shape.batch.description!),
          waitForPayment,
          final,
          parameter('while', 'query', 'wait only while the payment has this state', {
            type: 'string',
            enum: ['waiting', 'sent'],
          }),
        ],
        responses: paymentResponses,
      },
    },
    '/v1/payments/{id}/speed-up': replacement(
      'speed-up',
      'speedUpPayment',
      'Send a payment again with higher fees',
    ),
    '/v1/payments/{id}/cancel': replacement('cancel', 'cancelPayment', 'Try to cancel a payment'),
  };
}

function statementPaths(posted: object | undefined): object {
  const { job, after } = statementPollSchema.shape;
  const parameters = [
    ...account,
    ...Object.entries({ ...statementQuerySchema.shape, job }).map(([name, { description = '' }]) =>
      parameter(name, 'query', description, name === 'chain' ? { type: 'integer', minimum: 1 } : undefined),
    ),
    parameter('wait', 'query', 'how long to wait for the statement, up to a minute, such as 30s'),
  ];
  const result = schemaOf(COMMANDS.statement.result);
  const running = { description: 'the job is running: repeat the call with its `job`', ...json(result) };
  return {
    '/v1/statement': {
      ...posted,
      get: {
        operationId: 'getStatement',
        summary: "Get an account's balances and movements in a period, one page of rows at a time",
        parameters: [...parameters, parameter('after', 'query', after.description!, { type: 'integer' })],
        responses: { 200: answer(result), 202: running, default: failed },
      },
    },
    '/v1/statement.csv': {
      get: {
        operationId: 'exportStatement',
        summary: 'Export an account statement',
        parameters,
        responses: {
          200: { description: 'the statement', content: { 'text/csv': { schema: text } } },
          202: running,
          default: failed,
        },
      },
    },
  };
}

export function openApi(version: string): object {
  const result = named('Result');
  const operations = Object.entries(OPERATIONS).map(([name, summary]) => {
    const own = (PARAMS[name] ?? operationOf(name as keyof typeof OPERATIONS).params) as z.ZodObject;
    const requestBody = body(schemaOf(own.extend(commonCallFieldsSchema.shape), 'input'));
    const responses = { 200: answer(result), 202: waiting, default: failed };
    const post = { operationId: name, summary, parameters: [idempotencyKey], requestBody, responses };
    return [`/v1/${name}`, { post }];
  });
  const commands = Object.entries(COMMANDS).flatMap(([name, command]): [string, object][] => {
    if (typeof command.route === 'string') return [];
    const { operationId, summary } = command.route;
    const requestBody = body(schemaOf(PARAMS[name] ?? command.params, 'input'));
    const responses = { 200: answer(schemaOf(command.result)), default: failed };
    return [[`/v1/${name}`, { post: { operationId, summary, requestBody, responses } }]];
  });
  const posted = Object.fromEntries(commands);
  return {
    openapi: '3.1.0',
    info: { title: 'ecdsa-mpc', version },
    security: [{ bearer: [] }],
    paths: {
      ...Object.fromEntries(operations),
      ...posted,
      ...paymentPaths(),
      ...statementPaths(posted['/v1/statement']),
      '/v1/balances': {
        ...posted['/v1/balances'],
        get: {
          operationId: 'getBalances',
          summary: "Get an account's address, and its balances on each chain that has a node",
          parameters: account,
          responses: { 200: answer(schemaOf(COMMANDS.balances.result)), default: failed },
        },
      },
      '/v1/requests/{id}': {
        get: {
          operationId: 'getRequest',
          summary: 'Get the result of a durable request',
          parameters: [
            requestId,
            parameter('wait', 'query', 'how long to wait, up to a minute: 30, 30s, 500ms or 1m'),
          ],
          responses: { 200: answer(result), 202: waiting, default: failed },
        },
        delete: {
          operationId: 'cancelRequest',
          summary: 'Cancel a request; returns 409 if it is too late',
          parameters: [requestId],
          responses: { 200: answer(schemaOf(COMMANDS.cancel.result)), default: failed },
        },
      },
      '/v1/keys': {
        ...posted['/v1/keys'],
        get: {
          operationId: 'listKeys',
          summary: "List this client's keys, at most 100 per page",
          parameters: [parameter('after', 'query', 'id of the last key on the previous page')],
          responses: { 200: answer(schemaOf(COMMANDS.keys.result)), default: failed },
        },
      },
      '/v1/keys/{key}': {
        get: {
          operationId: 'getPublicKey',
          summary: 'Get a public key in standard formats',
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
          summary: 'Get a public key as a JSON Web Key Set; keys in `api.publicJwks` need no authentication',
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
          summary: 'Register a message before an AWS client requests a signature of its digest',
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
          summary: 'Get this OpenAPI document',
          security: [],
          responses: { 200: answer({ type: 'object' }), default: failed },
        },
      },
      '/v1/requests': {
        ...posted['/v1/requests'],
        get: {
          operationId: 'listRequests',
          summary: "List this client's durable requests, oldest first, at most 100 per page",
          parameters: [
            parameter('state', 'query', 'only requests in this state', state),
            parameter('key', 'query', 'only requests for this key name or id'),
            parameter('after', 'query', 'id of the last request on the previous page'),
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
        Payment: schemaOf(paymentSchema),
      },
      securitySchemes: {
        bearer: { type: 'http', scheme: 'bearer', description: 'ACCESS_KEY_ID.SECRET_ACCESS_KEY' },
        basic: {
          type: 'http',
          scheme: 'basic',
          description: 'any user name, with the secret access key as the password',
        },
      },
    },
  };
}
