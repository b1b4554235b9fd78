/**
 * The HTTPS endpoint for applications. It serves the REST API, the AWS KMS protocol at `/` (`kms.ts`), and
 * Ethereum JSON-RPC (`ethereum.ts`). Every client is authenticated (`authenticate.ts`) and limited to its
 * permissions (`signer/service/clients`).
 *
 * This folder contains that endpoint and the monitoring endpoint.
 */

import { randomUUID } from 'node:crypto';
import { Hono } from 'hono';
import { HTTPException } from 'hono/http-exception';
import { asMpcError } from '../../../core/errors.js';
import { asciiJson } from '../../../core/untrusted.js';
import { TOO_LARGE_HINT } from '../../../policy/content/large-files.js';
import { restRouteOf } from '../../../signer/api/schemas.js';
import type { ApiAddress } from '../../../signer/config/settings.js';
import type { CurrentProxy } from '../../../signer/network/http-proxy.js';
import { connectionName, UnauthenticatedConnections } from '../../../signer/network/unauthenticated.js';
import { isOperation } from '../../../signer/party/operations/table.js';
import { isForClients, MAX_WAIT_MILLIS } from '../../../signer/service/clients/permissions.js';
import { Quota } from '../../../signer/service/clients/quota.js';
import { ClientSession, type ClientsContext } from '../../../signer/service/clients/session.js';
import { accepted, answer, cancel, describeHttpError, requestOf } from './answers.js';
import {
  checkExpiry,
  checkSignature,
  clientBySecret,
  clientOf,
  IDEMPOTENCY_HEADER,
  isBearer,
} from './authenticate.js';
import {
  type ApiCall,
  type ApiEnv,
  bodyOf,
  fail,
  parseBodyParams,
  queryOf,
  waitOf,
  withIdempotencyKey,
} from './call.js';
import { EthereumEndpoint, type EthereumOptions } from './ethereum.js';
import { HttpServer, type TlsIdentity } from './http-server.js';
import { jwksOf, publishedJwks } from './jwks.js';
import { describeKmsError } from './kms/errors.js';
import { attemptOf } from './kms/retries.js';
import { answerKms, TARGET_HEADER } from './kms.js';
import { isOidcToken, OidcTokens } from './oidc-tokens.js';
import { openApi } from './openapi.js';
import { addPaymentRoutes, PAYMENT_PATHS } from './payments.js';
import { ReplayGuard } from './replay.js';
import { bearerToken } from './token.js';

/** The maximum body size. It is enough for a 1 MiB message in base64, plus the other fields. */
const MAX_BODY_BYTES = 1_500_000;
/**
 * The maximum body size of a request that authenticates with an AWS signature. It is lower than
 * `MAX_BODY_BYTES`, because the whole body must be read before the sender can be authenticated. For
 * comparison, AWS KMS accepts messages of 4 KiB.
 */
const MAX_SIGNED_BYTES = 128 * 1024;

/**
 * How long an idle connection stays open for another request. This must exceed the idle timeout of load
 * balancers. Otherwise a load balancer could send a request just as the daemon closes the connection. The
 * load balancers' timeouts are 60 seconds at AWS, 240 at Azure and 600 at Google.
 */
const KEEP_ALIVE_MILLIS = 620_000;
/**
 * How long a connection may really be idle. Clients are told the shorter time {@link KEEP_ALIVE_MILLIS}, so
 * that a request sent at the last moment still arrives in time.
 */
const IDLE_MILLIS = KEEP_ALIVE_MILLIS + 10_000;

const JWKS = '/v1/keys/:key/jwks';
const ETHEREUM = '/v1/ethereum/';

export interface ApiLimits {
  /**
   * The maximum number of connections that are new, or whose last request was not authenticated. At the
   * limit, each new connection closes an older one (`signer/network/unauthenticated.ts`).
   *
   * The same limit applies separately to the idle connections of authenticated clients. So a flood of
   * unauthenticated connections cannot push out those clients.
   */
  readonly unauthenticated: number;
  /** How long a new connection may stay open before its first request is answered or authenticated. */
  readonly unauthenticatedMillis: number;
  /**
   * The maximum number of concurrent requests per client, so that one client cannot keep the others waiting.
   */
  readonly ofClient: number;
  /**
   * `count` is the maximum number of concurrent HTTP requests of all clients together. `bytes` limits the
   * total size of their bodies. See `signer/service/clients/quota.ts`.
   */
  readonly count: number;
  readonly bytes: number;
}

const DEFAULT_LIMITS: ApiLimits = {
  unauthenticated: 512,
  unauthenticatedMillis: 30_000,
  ofClient: 256,
  count: 8_192,
  bytes: 64 * 1024 * 1024,
};

/** An access log entry for one HTTP request. It contains nothing from the body. */
export interface AccessLogEntry {
  readonly client: string | undefined;
  readonly method: string;
  readonly path: string;
  readonly status: number;
  readonly millis: number;
}

export interface ApiOptions {
  readonly address: ApiAddress;
  /** The TLS certificate and key. Undefined if the settings turn TLS off. */
  readonly identity?: TlsIdentity | undefined;
  readonly context: ClientsContext;
  readonly version: string;
  readonly log: (access: AccessLogEntry) => void;
  /** Called with an internal error (a bug). */
  readonly failed: (error: Error) => void;
  /** What JSON-RPC needs. Without it, that route does not exist. */
  readonly ethereum?: Pick<EthereumOptions, 'nodes' | 'transactions'>;
  /** The proxy through which the keys of OIDC issuers are fetched. */
  readonly proxy?: CurrentProxy;
  readonly limits?: Partial<ApiLimits>;
}

/** Throws `PORT` when the address cannot be listened on. */
export function serveApplications(options: ApiOptions): Promise<HttpServer> {
  const limits = { ...DEFAULT_LIMITS, ...options.limits };
  const unauthenticated = new UnauthenticatedConnections({
    most: limits.unauthenticated,
    millis: limits.unauthenticatedMillis,
  });
  const { context, failed } = options;
  const ethereum = options.ethereum && new EthereumEndpoint({ ...options.ethereum, context, failed });
  return HttpServer.listen({
    ...options,
    app: appOf(options, limits, unauthenticated, ethereum),
    setting: 'api',
    unauthenticated,
    keepAliveMillis: KEEP_ALIVE_MILLIS,
    // A token that is too long should get an error that says so.
    maxHeaderBytes: MAX_SIGNED_BYTES,
  });
}

function appOf(
  { address, context, identity, version, log, failed, proxy = () => undefined }: ApiOptions,
  limits: ApiLimits,
  unauthenticated: UnauthenticatedConnections,
  ethereum: EthereumEndpoint | undefined,
): Hono<ApiEnv> {
  const isSecure = identity !== undefined || address.insecureSecrets === true;
  const { clients } = context.service;
  const { clock, store, signal } = context.service.context;
  const tokens = new OidcTokens(clients, { clock, signal, proxy });
  const replays = new ReplayGuard(context.service.context);
  const requestQuota = new Quota(limits);
  const idle = new UnauthenticatedConnections({ most: limits.unauthenticated, millis: IDLE_MILLIS });
  const app = new Hono<ApiEnv>();

  app.use(async (call, next) => {
    const start = clock.millis();
    const { socket } = call.env.incoming;
    call.env.outgoing.once('close', () => {
      // After the response, move the connection to the pool `idle` if the request was authenticated, and
      // otherwise to the pool `unauthenticated`. `identified` takes a connection out of a pool.
      const [from, to] =
        call.get('session') === undefined ? [idle, unauthenticated] : [unauthenticated, idle];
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
  app.all('/v1/openapi.json', methodNotAllowed(READS));
  app.get(JWKS, (call, next) => {
    // The keys in the setting `publicJwks` are served without authentication, but keys derived from them are
    // not. So a request with a derivation `path` continues to the authenticated route below.
    const published = pathOf(call) === undefined ? context.service.context.settings.api : undefined;
    const jwks = publishedJwks(store, published?.publicJwks, call.req.param('key'));
    return jwks === undefined ? next() : call.json(jwks);
  });
  app.use(async (call, next) => {
    const { incoming } = call.env;
    const { url = '', headers } = incoming;
    // Identify the client before reading the body, so that unknown senders cannot fill the memory.
    const isEthereum = call.req.path.startsWith(ETHEREUM);
    const bearer = bearerToken(headers) ?? '';
    const byToken = isSecure && isOidcToken(bearer) ? await tokens.clientOf(bearer) : undefined;
    const client =
      byToken?.client ?? (isEthereum ? clientBySecret : clientOf)(headers, clients, isSecure, clock.now());
    // Count a request against the client's quota only after it is authenticated. Otherwise anyone could use
    // up the quota just by naming the client. A secret was already verified above, but an AWS signature can
    // be verified only after the body is read.
    const isAuthenticatedBySecret = isEthereum || isBearer(headers);
    using quotaSlot = isAuthenticatedBySecret ? requestQuota.take(client.accessKeyId, 0) : undefined;
    const body = await bodyOf(
      incoming,
      isAuthenticatedBySecret ? MAX_BODY_BYTES : MAX_SIGNED_BYTES,
      quotaSlot,
    );
    const sent = { method: call.req.method, url, headers, body };
    const signed = isAuthenticatedBySecret ? undefined : await checkSignature(client, sent, clock.now());
    checkExpiry(client, clock.now());
    using _checked = isAuthenticatedBySecret ? undefined : requestQuota.take(client.accessKeyId, body.length);
    for (const each of [unauthenticated, idle]) each.identified(connectionName(incoming.socket));
    const session = new ClientSession(context, client, byToken?.claims);
    session.checkServed();
    call.set('session', session);
    call.set('body', body);
    call.set('signed', signed);
    await next();
  });

  app.post('/', async (call) => {
    const target = call.req.header(TARGET_HEADER) ?? '';
    const session = call.get('session');
    const attempt = attemptOf(call.env.incoming, clock, replays.of(session, call.get('signed')));
    const input = call.get('body').length === 0 ? {} : parseBodyParams(call);
    return call.body(asciiJson(await answerKms(session, target, input, attempt)), 200, KMS_TYPE);
  });
  app.get('/v1/keys', async (call) => {
    const [after] = queryOf(call, ['after']);
    return call.json(await call.get('session').run('keys', { after }));
  });
  const publicKeyFor = (call: ApiCall) =>
    call.get('session').run('public-key', { key: call.req.param('key'), path: pathOf(call) });
  app.get('/v1/keys/:key', async (call) => call.json(await publicKeyFor(call)));
  app.get(JWKS, async (call) => call.json(jwksOf(await publicKeyFor(call))));
  app.get('/v1/requests', async (call) => {
    const [state, key, after] = queryOf(call, ['state', 'key', 'after']);
    return call.json(await call.get('session').run('lasting-requests', { state, key, after }));
  });
  app.get('/v1/requests/:id', async (call) => {
    const request = requestOf(call, call.req.param('id'));
    const [wait] = queryOf(call, ['wait']);
    return await answer(call, request, Math.min(waitOf(wait), MAX_WAIT_MILLIS));
  });
  app.delete('/v1/requests/:id', (call) => {
    queryOf(call, []);
    return cancel(call, requestOf(call, call.req.param('id')));
  });
  app.post('/v1/messages', async (call) => {
    queryOf(call, []);
    return call.json({ digests: await call.get('session').announce(parseBodyParams(call)) });
  });
  // Some tools end every URL with a slash.
  const ethereumPaths = [`${ETHEREUM}:chain`, `${ETHEREUM}:chain/`];
  app.on('POST', ethereumPaths, async (call) => {
    if (ethereum === undefined) return call.notFound();
    const session = call.get('session');
    const body = call.get('body');
    const chain = call.req.param('chain') ?? '';
    const query = call.req.queries();
    const answer = await ethereum.answer({ ...call.env, session, chain, query, body });
    return answer === '' ? call.body(null, 204) : call.body(answer, 200, JSON_TYPE);
  });
  addPaymentRoutes(app, replays);
  app.post('/v1/:command', async (call) => {
    const session = call.get('session');
    const command = call.req.param('command');
    const params = parseBodyParams(call);
    queryOf(call, []);
    const guard = replays.of(session, call.get('signed'));
    // `guard.use` rejects a replayed HTTP request. For `sign`, `guard.once` below handles a replay instead:
    // it returns the signing request that already exists.
    if (command !== 'sign' && !restRouteOf(command)?.isRepeatable) guard.use();
    if (!isOperation(command)) return call.json(await session.run(command, params));
    const asked = withIdempotencyKey(params, call.req.header(IDEMPOTENCY_HEADER));
    const ask = () => session.ask(command, asked);
    const request = await (command === 'sign' ? guard.once(ask) : ask());
    return params.detach === true ? accepted(call, request) : await answer(call, request);
  });

  for (const path of ['/', '/v1/messages', ...ethereumPaths]) app.all(path, methodNotAllowed('POST'));
  for (const path of ['/v1/keys/:key', JWKS]) app.all(path, methodNotAllowed(READS));
  app.all('/v1/requests/:id', methodNotAllowed(`${READS}, DELETE`));
  for (const path of ['/v1/keys', '/v1/requests']) app.all(path, methodNotAllowed(`${READS}, POST`));
  for (const [path, methods] of Object.entries(PAYMENT_PATHS)) app.all(path, methodNotAllowed(methods));
  app.all('/v1/:command', (call) =>
    isForClients(call.req.param('command')) ? methodNotAllowed('POST')(call) : call.notFound(),
  );

  app.notFound(() => fail(404, NO_PATH));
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

/** An empty `path` does not count as missing, or a caller's mistake would get the root key's address. */
function pathOf(call: ApiCall): string | undefined {
  queryOf(call, ['path']);
  return call.req.query('path');
}

/** Whether a request is meant for the KMS protocol, even if it is invalid. */
const isKms = ({ req }: ApiCall): boolean =>
  req.header(TARGET_HEADER) !== undefined || (req.method === 'POST' && req.path === '/');

const JSON_TYPE = { 'Content-Type': 'application/json' };
const KMS_TYPE = { 'Content-Type': 'application/x-amz-json-1.1' };

const NO_PATH = 'there is nothing at this path';
const PATHS_HINT = 'GET /v1/openapi.json lists the paths and their methods';

const hintOf = ({ status, message }: HTTPException): string | undefined =>
  status === 413 ? TOO_LARGE_HINT : status === 405 || message === NO_PATH ? PATHS_HINT : undefined;

const READS = 'GET, HEAD';

/**
 * Creates a handler that responds with 405 and lists the `methods` that the path allows (RFC 9110 §15.5.6).
 */
const methodNotAllowed =
  (methods: string) =>
  (call: ApiCall): never => {
    call.header('Allow', methods);
    return fail(405, `this path takes ${methods}, not ${call.req.method}`);
  };

/**
 * Returns the `WWW-Authenticate` header, which says how to authenticate (RFC 9110 §11.6.1, RFC 6750 §3).
 * Without TLS, the header asks for an AWS signature, so that clients do not send their secret in plain text.
 */
function challenge(call: ApiCall, isSecure: boolean): string {
  if (!isSecure) return 'AWS4-HMAC-SHA256 realm="ecdsa-mpc"';
  return `Bearer realm="ecdsa-mpc"${isBearer(call.env.incoming.headers) ? ', error="invalid_token"' : ''}`;
}
