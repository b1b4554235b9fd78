/**
 * The door for applications: HTTPS with commands in JSON, the protocol of AWS's Key Management Service at `/` (kms.ts), and
 * Ethereum's JSON-RPC (ethereum.ts).
 * Every client proves who it is (authenticate.ts), and does what it was given the right to do (service/clients).
 */

import { isUtf8 } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import { type Context, Hono } from 'hono';
import { HTTPException } from 'hono/http-exception';
import type { ApiAddress } from '../../config/settings.js';
import { CollectedBytes } from '../../core/collected-bytes.js';
import { asMpcError, type ErrorCode, MpcError } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { TOO_LARGE_HINT } from '../../core/large-files.js';
import { optionMeantBy } from '../../core/misspelling.js';
import { asciiJson, quoted } from '../../core/untrusted.js';
import { type EndState, isEnd } from '../../daemon/requests/states.js';
import { connectionName, Strangers } from '../../network/strangers.js';
import { isOperation } from '../../party/operations/table.js';
import { INTERNAL } from '../../service/clients/client-errors.js';
import { type Order, orderSchema } from '../../service/clients/clients.js';
import type { ClientRequest } from '../../service/clients/requests.js';
import { isForClients, MAX_WAIT_MILLIS } from '../../service/clients/rights.js';
import { type Place, Room } from '../../service/clients/room.js';
import { ClientSession, type ClientsContext } from '../../service/clients/session.js';
import { parse } from '../../service/parse.js';
import {
  AuthenticationError,
  checkSignature,
  clientBySecret,
  clientOf,
  IDEMPOTENCY_HEADER,
  isBearer,
  type Signed,
} from './authenticate.js';
import { EthereumDoor } from './ethereum.js';
import { HttpServer, type TlsIdentity } from './http-server.js';
import { jwksOf, publishedJwks } from './jwks.js';
import { answerKms, attemptOf, describeKmsError, TARGET_HEADER } from './kms.js';
import { openApi } from './openapi.js';
import { ReplayGuard } from './replay.js';

/** A message of 1 MiB in base64, and what stands around it. */
const MAX_BODY_BYTES = 1_500_000;
/** The limit of a body whose signature proves who sends it: all of it must be read first. AWS's service takes 4 KiB. */
const MAX_SIGNED_BYTES = 128 * 1024;
/** Most fields and list entries of an order, and most levels. With more, it would keep the daemon busy for seconds. */
const MAX_MARKS = 2_000;

/**
 * How long a connection stays open for a further request. A load balancer must be the one that closes it, or it may send a
 * request at that very moment. Those of AWS keep a connection for 60 seconds, of Azure for 240, and of Google for 600.
 */
const KEEP_ALIVE_MILLIS = 620_000;
/** Clients are told {@link KEEP_ALIVE_MILLIS}; a request that they send at the last moment still has time to arrive. */
const IDLE_MILLIS = KEEP_ALIVE_MILLIS + 10_000;

const JWKS = '/v1/keys/:key/jwks';
const ETHEREUM = '/v1/ethereum/';

/** Commands that change nothing. A repeated request does no harm. */
const REPEATABLE: readonly string[] = [
  'status',
  'requests',
  'public-key',
  'request-state',
  'lasting-requests',
];

export interface ApiLimits {
  /**
   * Connections that are new, or whose last request was of no client. Further ones push out older ones: see
   * network/strangers.ts. As many idle connections of clients are kept apart, where strangers cannot push them out.
   */
  readonly strangers: number;
  /** How long a new connection may take until its first request is answered, or known to be a client's. */
  readonly strangerMillis: number;
  /** Requests of one client that are answered at a time, so that it keeps nobody else waiting. */
  readonly ofClient: number;
  /** Requests of all clients that are read or answered at a time, and the bytes of their bodies: see clients/room.ts. */
  readonly count: number;
  readonly bytes: number;
  /** Open transactions of JSON-RPC that one client may have for one account. */
  readonly transactions: number;
}

const DEFAULT_LIMITS: ApiLimits = {
  strangers: 512,
  strangerMillis: 30_000,
  ofClient: 256,
  count: 8_192,
  bytes: 64 * 1024 * 1024,
  transactions: 1_000,
};

/** One answered request, for the log: nothing of its content. */
export interface Access {
  readonly client: string | undefined;
  readonly method: string;
  readonly path: string;
  readonly status: number;
  readonly millis: number;
}

export interface ApiOptions {
  readonly address: ApiAddress;
  /** Unless the settings turn TLS off. */
  readonly identity?: TlsIdentity | undefined;
  readonly context: ClientsContext;
  /** The version of this program. */
  readonly version: string;
  readonly log: (access: Access) => void;
  /** Called with an error of this program. */
  readonly failed: (error: Error) => void;
  /** Called when a transaction of JSON-RPC has trouble with its node. */
  readonly warn?: (error: MpcError) => void;
  readonly limits?: Partial<ApiLimits>;
}

/** Throws `PORT` when the address cannot be listened on. */
export function serveApplications(options: ApiOptions): Promise<HttpServer> {
  const limits = { ...DEFAULT_LIMITS, ...options.limits };
  const strangers = new Strangers({ most: limits.strangers, millis: limits.strangerMillis });
  const { context, address, failed, warn = () => {} } = options;
  const ethereum = new EthereumDoor({
    context,
    nodes: address.nodes ?? [],
    most: limits.transactions,
    failed,
    warn,
  });
  return HttpServer.listen({
    ...options,
    app: appOf(options, limits, strangers, ethereum),
    setting: 'api',
    strangers,
    keepAliveMillis: KEEP_ALIVE_MILLIS,
  });
}

/** What hono keeps of a request: the server's own view of it, and its client. */
interface Env {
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
interface Ended {
  readonly request: string;
  readonly state: EndState;
}
type Call = Context<Env>;

function appOf(
  { address, context, identity, version, log, failed }: ApiOptions,
  limits: ApiLimits,
  strangers: Strangers,
  ethereum: EthereumDoor,
): Hono<Env> {
  const { clients } = context.service;
  const { clock, store } = context.service.context;
  const replays = new ReplayGuard(context.service.context);
  const answered = new Room(limits);
  const idle = new Strangers({ most: limits.strangers, millis: IDLE_MILLIS });
  const app = new Hono<Env>();

  app.use(async (call, next) => {
    const start = clock.millis();
    const { socket } = call.env.incoming;
    call.env.outgoing.once('close', () => {
      const [from, to] = call.get('session') === undefined ? [idle, strangers] : [strangers, idle];
      from.identified(connectionName(socket));
      to.add(socket, IDLE_MILLIS);
    });
    await next();
    if (call.res.status === 401) call.header('WWW-Authenticate', challenge(call, identity !== undefined));
    if (isKms(call)) call.header('x-amzn-RequestId', randomUUID());
    call.header('Cache-Control', 'no-store');
    call.header('X-Content-Type-Options', 'nosniff');
    log({
      client: call.get('session')?.client.name,
      method: call.req.method,
      path: call.req.path,
      status: call.res.status,
      millis: Math.round(clock.millis() - start),
    });
  });
  app.get('/v1/openapi.json', (call) => call.json(openApi(version)));
  app.all('/v1/openapi.json', only(READS));
  app.get(JWKS, (call, next) => {
    // Derived keys are for clients only.
    const published = call.req.query('path') === undefined ? (address.publicJwks ?? []) : [];
    const jwks = publishedJwks(store, published, call.req.param('key'));
    return jwks === undefined ? next() : call.json(jwks);
  });
  app.use(async (call, next) => {
    const { incoming } = call.env;
    const { url = '', headers } = incoming;
    // Before the body is read: strangers cannot fill the memory.
    const isEthereum = call.req.path.startsWith(ETHEREUM);
    const client = (isEthereum ? clientBySecret : clientOf)(headers, clients, identity !== undefined);
    // Anybody could name a client: a signed request takes none of the client's room before it is checked.
    const isProved = isEthereum || isBearer(headers);
    using proved = isProved ? answered.take(client.accessKeyId, 0) : undefined;
    const body = await bodyOf(incoming, isProved ? MAX_BODY_BYTES : MAX_SIGNED_BYTES, proved);
    const sent = { method: call.req.method, url, headers, body };
    const signed = isProved ? undefined : await checkSignature(client, sent, clock.now());
    using _checked = isProved ? undefined : answered.take(client.accessKeyId, body.length);
    for (const each of [strangers, idle]) each.identified(connectionName(incoming.socket));
    call.set('session', new ClientSession(context, client));
    call.set('body', body);
    call.set('signed', signed);
    await next();
  });

  app.post('/', async (call) => {
    const target = call.req.header(TARGET_HEADER) ?? '';
    const session = call.get('session');
    const attempt = attemptOf(call.env.incoming, clock, replays.of(session, call.get('signed')));
    const input = call.get('body').length === 0 ? {} : orderIn(call);
    return call.body(asciiJson(await answerKms(session, target, input, attempt)), 200, KMS_TYPE);
  });
  app.get('/v1/keys', async (call) =>
    call.json(await call.get('session').run('keys', { after: call.req.query('after') })),
  );
  const publicKeyFor = (call: Call) =>
    call.get('session').run('public-key', { key: call.req.param('key'), path: call.req.query('path') });
  app.get('/v1/keys/:key', async (call) => call.json(await publicKeyFor(call)));
  app.get(JWKS, async (call) => call.json(jwksOf(await publicKeyFor(call))));
  app.get('/v1/requests', async (call) => {
    const [state, key, after] = queryOf(call, ['state', 'key', 'after']);
    return call.json(await call.get('session').run('lasting-requests', { state, key, after }));
  });
  app.get('/v1/requests/:id', async (call) => {
    const seconds = Number.parseInt(call.req.query('wait') ?? '0', 10) || 0;
    const request = requestOf(call, call.req.param('id'));
    return await answer(call, request, Math.min(Math.max(0, 1000 * seconds), MAX_WAIT_MILLIS));
  });
  app.delete('/v1/requests/:id', (call) => {
    queryOf(call, []);
    return cancel(call, requestOf(call, call.req.param('id')));
  });
  app.post('/v1/messages', async (call) =>
    call.json({ digests: await call.get('session').announce(orderIn(call)) }),
  );
  // Some tools end every URL with a slash.
  const ethereumPaths = [`${ETHEREUM}:chain`, `${ETHEREUM}:chain/`];
  app.on('POST', ethereumPaths, async (call) => {
    const [session, body] = [call.get('session'), call.get('body')];
    const [chain, query] = [call.req.param('chain') ?? '', call.req.queries()];
    const answer = await ethereum.answer({ ...call.env, session, chain, query, body });
    return answer === '' ? call.body(null, 204) : call.body(answer, 200, JSON_TYPE);
  });
  app.post('/v1/:command', async (call) => {
    const session = call.get('session');
    const command = call.req.param('command');
    const order = orderIn(call);
    checkNoOptionInQuery(call);
    const guard = replays.of(session, call.get('signed'));
    if (command !== 'sign' && !REPEATABLE.includes(command)) guard.use();
    if (!isOperation(command)) return call.json(await session.run(command, order));
    const asked = withIdempotencyKey(order, call.req.header(IDEMPOTENCY_HEADER));
    const ask = () => session.ask(command, asked);
    const request = await (command === 'sign' ? guard.once(ask) : ask());
    return order.detach === true ? accepted(call, request) : await answer(call, request);
  });

  for (const path of ['/', '/v1/messages', ...ethereumPaths]) app.all(path, only('POST'));
  for (const path of ['/v1/keys/:key', JWKS]) app.all(path, only(READS));
  app.all('/v1/requests/:id', only(`${READS}, DELETE`));
  for (const path of ['/v1/keys', '/v1/requests']) app.all(path, only(`${READS}, POST`));
  app.all('/v1/:command', (call) =>
    isForClients(call.req.param('command')) ? only('POST')(call) : call.notFound(),
  );

  app.notFound(() => fail(404, 'there is nothing at this path'));
  app.onError((error, call) => {
    const isRefusal = error instanceof HTTPException;
    if (!isRefusal && asMpcError(error).code === 'BUG' && !('type' in error)) failed(error);
    if (isRefusal && !isKms(call))
      return call.json({ code: 'USAGE', message: error.message, hint: hintOf(error) }, error.status);
    const { status, body } = isKms(call)
      ? describeKmsError(error)
      : describeHttpError(error, call.get('ended'));
    return call.body(asciiJson(body), status as 400, isKms(call) ? KMS_TYPE : JSON_TYPE);
  });
  return app;
}

/** Whether a request is one for AWS's service, also a faulty one. */
const isKms = ({ req }: Call): boolean =>
  req.header(TARGET_HEADER) !== undefined || (req.method === 'POST' && req.path === '/');

const JSON_TYPE = { 'Content-Type': 'application/json' };
const KMS_TYPE = { 'Content-Type': 'application/x-amz-json-1.1' };

const fail = (status: 400 | 404 | 405 | 413, message: string): never => {
  throw new HTTPException(status, { message });
};

const hintOf = ({ status }: HTTPException): string | undefined =>
  status === 413 ? TOO_LARGE_HINT : undefined;

const READS = 'GET, HEAD';

/** Refuses a request to a path that takes these methods only (RFC 9110 §15.5.6). */
const only =
  (methods: string) =>
  (call: Call): never => {
    call.header('Allow', methods);
    return fail(405, `this path takes ${methods}, not ${call.req.method}`);
  };

/** How a client can prove who it is (RFC 9110 §11.6.1, RFC 6750 §3). Without TLS, no client is asked for its secret. */
function challenge(call: Call, isSecure: boolean): string {
  if (!isSecure) return 'AWS4-HMAC-SHA256 realm="ecdsa-mpc"';
  return `Bearer realm="ecdsa-mpc"${isBearer(call.env.incoming.headers) ? ', error="invalid_token"' : ''}`;
}

/** `[`, `{`, `:` and `,` stand before each entry, level and field of JSON. Messages are base64, which has none of them. */
const MARKS = new Set([0x5b, 0x7b, 0x3a, 0x2c]);

/** Throws an `HTTPException` for a body that is too long or does not come, and `UNREACHABLE` when `place` cannot hold it. */
async function bodyOf(incoming: IncomingMessage, max: number, place?: Place): Promise<Uint8Array> {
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

function orderIn(call: Call): Order {
  const body = call.get('body');
  let marks = 0;
  for (let i = 0; i < body.length; i += 1) if (MARKS.has(body[i]!)) marks += 1;
  if (marks > MAX_MARKS) fail(400, 'the request has too many parts');
  const value = isUtf8(body) ? jsonOf(decoder.decode(body), 'the body', 'USAGE') : undefined;
  if (value === undefined) throw new MpcError('USAGE', 'the body is not JSON', { hint: 'see docs/api.md' });
  // The path names the command, also where the body is a line of the control socket.
  const { do: _, ...order } = parse(orderSchema, value);
  return order;
}

/** The values of the query's fields `names`. Refuses any other field, and a second value: neither would have an effect. */
function queryOf(call: Call, names: readonly string[]): (string | undefined)[] {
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

/** The query of a command is passed over. An option there would let the client believe that a second try is safe. */
function checkNoOptionInQuery(call: Call): void {
  for (const name of Object.keys(call.req.query())) {
    const meant = optionMeantBy(name);
    if (meant !== undefined)
      fail(400, `the query cannot have ${quoted(name, 40)}: give ${meant} in the body`);
  }
}

/** The order with the key of the header, which may stand in quotes, as the IETF's draft has it. */
function withIdempotencyKey(order: Order, header: string | undefined): Order {
  if (header === undefined) return order;
  const idempotencyKey = /^"([^"\\]*)"$/.exec(header)?.[1] ?? header;
  if (order.idempotencyKey !== undefined && order.idempotencyKey !== idempotencyKey)
    fail(400, 'the header Idempotency-Key and the field idempotencyKey differ');
  return { ...order, idempotencyKey };
}

const requestOf = (call: Call, id: string): ClientRequest =>
  call.get('session').request(id) ?? fail(404, 'no open or recent request of this client has that id');

/** 200 with the result, 202 while the request is open, or the error that has ended it. */
async function answer(call: Call, request: ClientRequest, millis?: number): Promise<Response> {
  try {
    const result = await call.get('session').answerOrKeep(request, millis);
    return result === undefined ? accepted(call, request) : call.json(result);
  } catch (error) {
    const { state } = request;
    // Any other error tells nothing of the request.
    if (state !== undefined && isEnd(state) && state !== 'done')
      call.set('ended', { request: request.id, state });
    throw error;
  }
}

/** 202 with the id by which the client can ask again. */
const accepted = (call: Call, { id, state }: ClientRequest): Response =>
  call.json({ request: id, state }, 202);

async function cancel(call: Call, request: ClientRequest): Promise<Response> {
  try {
    return call.json(await call.get('session').run('cancel', { id: request.id }));
  } catch (error) {
    if (asMpcError(error).code !== 'USAGE') throw error;
    const { id, state } = call.get('session').latest(request);
    const message = `it is too late to cancel the request: its state is ${state}`;
    const hint = `get its result: GET /v1/requests/${id}?wait=30`;
    return call.json({ code: 'USAGE', message, hint, culprits: [], request: id, state }, 409);
  }
}

const STATUSES: Partial<Readonly<Record<ErrorCode, number>>> = {
  USAGE: 400,
  CONTENT: 400,
  FORBIDDEN: 403,
  REJECTED: 403,
  DISAGREEMENT: 409,
  UNREACHABLE: 503,
  TIMEOUT: 503,
  PEER_LEFT: 503,
  INTERRUPTED: 503,
};

function describeHttpError(
  cause: unknown,
  ended?: Ended,
): { readonly status: number; readonly body: object } {
  const error = asMpcError(cause);
  const { code, message, hint, culprits } = error;
  if (code === 'BUG') return { status: 500, body: { code, message: INTERNAL, ...ended } };
  // Status 503 would tell the client to ask again for what it has withdrawn.
  const isWithdrawn = ended?.state === 'cancelled' && code === 'INTERRUPTED';
  const status = error instanceof AuthenticationError ? 401 : isWithdrawn ? 409 : (STATUSES[code] ?? 500);
  return { status, body: { code, message, hint, culprits, ...ended } };
}
