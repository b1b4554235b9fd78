/**
 * The monitoring endpoint, for tools such as Prometheus. It serves only `GET /healthz` and `GET /metrics`.
 *
 * If a bearer token is configured, the endpoint uses TLS and every request must include the token (RFC 6750).
 *
 * Without a token, the endpoint listens on a loopback address, where every user of the machine can read it.
 * It then also checks the Host header. Otherwise a web page could make its own domain resolve to 127.0.0.1
 * (DNS rebinding), and read the endpoint through a browser on this machine.
 */
import type { HttpBindings } from '@hono/node-server';
import { Hono } from 'hono';
import type { MonitorAddress } from '../../../signer/config/settings.js';
import { connectionName, UnauthenticatedConnections } from '../../../signer/network/unauthenticated.js';
import { HttpServer, type TlsIdentity } from './http-server.js';
import { hasToken, type TokenHash } from './token.js';

/**
 * The maximum number of connections that have no authorised request in progress. When the limit is reached, a
 * new connection causes an older one to be closed: see `signer/network/unauthenticated.ts`.
 */
const MAX_UNAUTHENTICATED = 64;
const UNAUTHENTICATED_MILLIS = 30_000;

/**
 * The Host headers that are accepted without a token. Any port is allowed, because a client that connects
 * through a tunnel names the tunnel's port.
 */
const LOOPBACK_HOST = /^(localhost|127\.0\.0\.1|\[::1\])(:\d{1,5})?$/i;

export interface MonitorPage {
  readonly status: 200 | 503;
  readonly contentType: string;
  readonly body: string;
}

export interface MonitorOptions {
  readonly address: MonitorAddress;
  /** The TLS certificate and key. They are set only if a token is configured. */
  readonly identity?: TlsIdentity | undefined;
  /**
   * Returns the hash of the current token, which requests must include. Returns undefined if no token is
   * configured.
   */
  readonly token: () => TokenHash | undefined;
  readonly pages: Readonly<Record<string, () => MonitorPage | Promise<MonitorPage>>>;
  /** Called with an internal error (a bug). */
  readonly failed: (error: Error) => void;
}

/** Throws `PORT` when the address cannot be listened on. */
export function serveMonitor(options: MonitorOptions): Promise<HttpServer> {
  const unauthenticated = new UnauthenticatedConnections({
    most: MAX_UNAUTHENTICATED,
    millis: UNAUTHENTICATED_MILLIS,
  });
  return HttpServer.listen({
    ...options,
    app: appOf(options, unauthenticated),
    setting: 'monitor',
    unauthenticated,
  });
}

function appOf({ token, pages, failed }: MonitorOptions, unauthenticated: UnauthenticatedConnections) {
  const app = new Hono<{ Bindings: HttpBindings }>();
  app.use(async (call, next) => {
    call.header('Cache-Control', 'no-store');
    call.header('X-Content-Type-Options', 'nosniff');
    const { headers, socket } = call.env.incoming;
    const needed = token();
    if (needed === undefined && !LOOPBACK_HOST.test(headers.host ?? ''))
      return call.text('ask for localhost\n', 403);
    if (needed !== undefined && !hasToken(headers, needed))
      return call.text('show the token of the monitor\n', 401, { 'WWW-Authenticate': 'Bearer' });
    unauthenticated.identified(connectionName(socket));
    try {
      return await next();
    } finally {
      unauthenticated.add(socket);
    }
  });
  for (const [path, page] of Object.entries(pages))
    app.get(path, async (call) => {
      const { status, contentType, body } = await page();
      return call.body(body, status, { 'Content-Type': contentType });
    });
  app.notFound((call) => call.text(`this server has only ${Object.keys(pages).join(' and ')}\n`, 404));
  app.onError((error, call) => {
    failed(error);
    return call.text('the monitor has failed; the log of the daemon says more\n', 500);
  });
  return app;
}
