/**
 * The endpoint for applications: HTTPS with commands in JSON, the protocol of AWS's Key Management Service at `/` (kms.ts), and
 * Ethereum's JSON-RPC (ethereum.ts).
 * Every client proves who it is (authenticate.ts), and does what it was given the right to do (service/clients).
 */

import { randomUUID } from 'node:crypto';
import { Hono } from 'hono';
import { HTTPException } from 'hono/http-exception';
import type { ApiAddress } from '../../config/settings.js';
import { asMpcError, type MpcError } from '../../core/errors.js';
import { TOO_LARGE_HINT } from '../../core/large-files.js';
import { asciiJson } from '../../core/untrusted.js';
import { connectionName, Strangers } from '../../network/strangers.js';
import { isOperation } from '../../party/operations/table.js';
import { Quota } from '../../service/clients/quota.js';
import { isForClients, MAX_WAIT_MILLIS } from '../../service/clients/rights.js';
import { ClientSession, type ClientsContext } from '../../service/clients/session.js';
import { accepted, answer, cancel, describeHttpError, requestOf } from './answers.js';
import { checkSignature, clientBySecret, clientOf, IDEMPOTENCY_HEADER, isBearer } from './authenticate.js';
import {
  bodyOf,
  type Call,
  checkNoOptionInQuery,
  type Env,
  fail,
  orderIn,
  queryOf,
  queryValue,
  waitOf,
  withIdempotencyKey,
} from './call.js';
import { EthereumEndpoint } from './ethereum.js';
import { HttpServer, type TlsIdentity } from './http-server.js';
import { jwksOf, publishedJwks } from './jwks.js';
import { answerKms, attemptOf, describeKmsError, TARGET_HEADER } from './kms.js';
import { openApi } from './openapi.js';
import { ReplayGuard } from './replay.js';

/** A message of 1 MiB in base64, and what stands around it. */
const MAX_BODY_BYTES = 1_500_000;
/** The limit of a body whose signature proves who sends it: all of it must be read first. AWS's service takes 4 KiB. */
const MAX_SIGNED_BYTES = 128 * 1024;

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
  /** Requests of all clients that are read or answered at a time, and the bytes of their bodies: see clients/quota.ts. */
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
  const ethereum = new EthereumEndpoint({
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

function appOf(
  { address, context, identity, version, log, failed }: ApiOptions,
  limits: ApiLimits,
  strangers: Strangers,
  ethereum: EthereumEndpoint,
): Hono<Env> {
  const isSecure = identity !== undefined || address.insecureSecrets === true;
  const { clients } = context.service;
  const { clock, store } = context.service.context;
  const replays = new ReplayGuard(context.service.context);
  const answered = new Quota(limits);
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
    if (call.res.status === 401) call.header('WWW-Authenticate', challenge(call, isSecure));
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
    const published = queryValue(call, 'path') === undefined ? (address.publicJwks ?? []) : [];
    const jwks = publishedJwks(store, published, call.req.param('key'));
    return jwks === undefined ? next() : call.json(jwks);
  });
  app.use(async (call, next) => {
    const { incoming } = call.env;
    const { url = '', headers } = incoming;
    // Before the body is read: strangers cannot fill the memory.
    const isEthereum = call.req.path.startsWith(ETHEREUM);
    const client = (isEthereum ? clientBySecret : clientOf)(headers, clients, isSecure);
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
    call.json(await call.get('session').run('keys', { after: queryValue(call, 'after') })),
  );
  const publicKeyFor = (call: Call) =>
    call.get('session').run('public-key', { key: call.req.param('key'), path: queryValue(call, 'path') });
  app.get('/v1/keys/:key', async (call) => call.json(await publicKeyFor(call)));
  app.get(JWKS, async (call) => call.json(jwksOf(await publicKeyFor(call))));
  app.get('/v1/requests', async (call) => {
    const [state, key, after] = queryOf(call, ['state', 'key', 'after']);
    return call.json(await call.get('session').run('lasting-requests', { state, key, after }));
  });
  app.get('/v1/requests/:id', async (call) => {
    const request = requestOf(call, call.req.param('id'));
    return await answer(call, request, Math.min(waitOf(call), MAX_WAIT_MILLIS));
  });
  app.delete('/v1/requests/:id', (call) => {
    queryOf(call, []);
    return cancel(call, requestOf(call, call.req.param('id')));
  });
  app.post('/v1/messages', async (call) => {
    checkNoOptionInQuery(call);
    return call.json({ digests: await call.get('session').announce(orderIn(call)) });
  });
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
