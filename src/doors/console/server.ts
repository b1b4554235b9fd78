/**
 * The console: a web page on which people see what their daemon does and is asked for, and decide with their passkeys.
 *
 * The page and its scripts hold nothing of the daemon. What it shows needs a session (sessions.ts), whose secret the page
 * sends in a header: there is no cookie, which servers at other ports of the same host would get, too. Another web page can
 * neither send that header nor read an answer. Host and Origin are checked nevertheless, as a page can give its own name
 * the address of this daemon (DNS rebinding).
 */

import { fileURLToPath } from 'node:url';
import type { HttpBindings } from '@hono/node-server';
import { type Context, Hono } from 'hono';
import { bodyLimit } from 'hono/body-limit';
import { secureHeaders } from 'hono/secure-headers';
import { z } from 'zod';
import type { ConsoleAddress } from '../../config/settings.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { asciiJson } from '../../core/untrusted.js';
import { connectionName, Strangers } from '../../network/strangers.js';
import { parse } from '../../service/parse.js';
import type { User } from '../../service/parts.js';
import type { Service } from '../../service/service.js';
import { listFolder, readText } from '../../storage/files/files.js';
import { HttpServer, type TlsIdentity } from '../http/http-server.js';
import { challengeFor, freezeChallengeFor } from './challenge.js';
import { DOCUMENT, ICON } from './document.js';
import { News } from './news.js';
import { SECTIONS } from './sections/all.js';
import type { Sessions } from './sessions.js';
import { STYLE } from './style.js';

const MAX_BODY_BYTES = 16 * 1024;
/** Connections that answer nothing to a session. Further ones push out older ones: see network/strangers.ts. */
const MAX_STRANGERS = 256;
const STRANGER_MILLIS = 30_000;

const querySchema = z.strictObject({
  seen: z.string().optional(),
  page: z.coerce.number().int().min(1).default(1),
  find: z.string().max(100).default(''),
});

/** The commands of the page. A person proves each with a passkey. */
const DECISIONS = ['give-approval', 'give-freeze', 'enrol'] as const;

export interface ConsoleOptions {
  readonly address: ConsoleAddress;
  readonly identity?: TlsIdentity | undefined;
  readonly sessions: Sessions;
  readonly service: Service;
  /** Called with an error of this program. */
  readonly failed: (error: Error) => void;
}

/** Throws `PORT` when the address cannot be listened on. */
export function serveConsole(options: ConsoleOptions): Promise<HttpServer> {
  const strangers = new Strangers({ most: MAX_STRANGERS, millis: STRANGER_MILLIS });
  return HttpServer.listen({ ...options, app: appOf(options, strangers), setting: 'console', strangers });
}

type Call = Context<{ Bindings: HttpBindings }>;

function appOf({ address: { origin }, sessions, service, failed }: ConsoleOptions, strangers: Strangers) {
  const app = new Hono<{ Bindings: HttpBindings }>();
  const news = new News(service);

  app.use(
    secureHeaders({
      contentSecurityPolicy: {
        defaultSrc: ["'none'"],
        scriptSrc: ["'self'"],
        styleSrc: ["'self'"],
        imgSrc: ["'self'"],
        connectSrc: ["'self'"],
        baseUri: ["'none'"],
        formAction: ["'none'"],
        frameAncestors: ["'none'"],
        requireTrustedTypesFor: ["'script'"],
        trustedTypes: ["'none'"],
      },
      xFrameOptions: 'DENY',
      // The header would hold for all ports of the host.
      strictTransportSecurity: false,
    }),
  );
  app.use(async (call, next) => {
    call.header('Cache-Control', 'no-store');
    const { host, origin: asker = origin } = call.env.incoming.headers;
    if (host !== new URL(origin).host)
      throw new MpcError('FORBIDDEN', `the console is at ${origin}`, { hint: 'open that address' });
    if (asker !== origin)
      throw new MpcError('FORBIDDEN', 'another web page may not use the console', {
        hint: 'close that page',
      });
    await next();
  });
  for (const [path, { type, text }] of pages())
    app.get(path, (call) => call.body(text, 200, { 'Content-Type': `${type}; charset=utf-8` }));

  app.use(bodyLimit({ maxSize: MAX_BODY_BYTES, onError: () => refuse('the body is too long') }));
  app.post('/session', async (call) => {
    const { link } = await orderIn(call);
    return answer(call, { session: sessions.open(String(link)) });
  });
  const checkSession = (call: Call): void => {
    const [, secret = ''] = /^Bearer ([\w-]+)$/.exec(call.req.header('Authorization') ?? '') ?? [];
    if (!sessions.has(secret))
      throw new MpcError('FORBIDDEN', 'you are signed out', { hint: 'get a new link: ecdsa-mpc console' });
  };
  app.use(async (call, next) => {
    checkSession(call);
    const { socket } = call.env.incoming;
    strangers.identified(connectionName(socket));
    try {
      await next();
    } finally {
      strangers.add(socket);
    }
  });
  app.get('/state', async (call) => {
    const { seen, ...view } = parse(querySchema, { ...call.req.query() });
    const state = await news.after(Number(seen), view, call.req.raw.signal, () => checkSession(call));
    return call.body(state, 200, JSON_TYPE);
  });
  for (const [name, route] of SECTIONS.flatMap(({ routes }) => Object.entries(routes))) {
    const [method, path] = name.split(' ') as [string, string];
    app.on(method, path, async (call) => {
      const order = method === 'GET' ? { ...call.req.query() } : await orderIn(call);
      const params = call.req.param();
      return answer(call, await route({ service, order, params, person: undefined, user: userOf(call) }));
    });
  }
  app.post('/challenge', async (call) => answer(call, challengeFor(service.context, await orderIn(call))));
  app.post('/freeze-challenge', async (call) =>
    answer(call, freezeChallengeFor(service.context, await orderIn(call))),
  );
  app.post('/:command', async (call) => {
    const command = DECISIONS.find((name) => name === call.req.param('command'));
    if (command === undefined) return refuse('the console has no such command');
    return answer(call, await service.run(command, await orderIn(call), userOf(call)));
  });
  app.notFound(() => refuse('there is nothing at this path'));
  app.onError((error, call) => {
    const { code, message, hint } = asMpcError(error);
    // A page that is closed takes back what it has asked for.
    if (code === 'BUG' && !call.req.raw.signal.aborted) failed(error);
    const told = code === 'BUG' ? 'the console has failed; the log of the daemon says more' : message;
    return answer(
      call,
      { code, message: told, hint },
      code === 'FORBIDDEN' ? 403 : code === 'BUG' ? 500 : 400,
    );
  });
  return app;
}

const userOf = (call: Call): User => ({ emit: () => {}, signal: call.req.raw.signal });

const JSON_TYPE = { 'Content-Type': 'application/json' };

const answer = (call: Call, value: object, status: 200 | 400 | 403 | 500 = 200): Response =>
  call.body(asciiJson(value), status, JSON_TYPE);

const refuse = (message: string): never => {
  throw new MpcError('USAGE', message);
};

async function orderIn(call: Call): Promise<Readonly<Record<string, unknown>>> {
  const order = jsonOf(await call.req.text().catch(() => ''), 'the body', 'USAGE');
  if (typeof order !== 'object' || order === null) return refuse('the body is no JSON object');
  // The path names the command.
  const { do: _, ...fields }: Readonly<Record<string, unknown>> = { ...order };
  return fields;
}

/** What needs no session, by path. */
function* pages(): Iterable<readonly [path: string, page: { readonly type: string; readonly text: string }]> {
  yield ['/', { type: 'text/html', text: DOCUMENT }];
  yield ['/style.css', { type: 'text/css', text: STYLE + SECTIONS.map(({ style }) => style).join('') }];
  yield ['/icon.svg', { type: 'image/svg+xml', text: ICON }];
  const scripts = fileURLToPath(new URL('./page/', import.meta.url));
  for (const name of listFolder(scripts).filter((name) => name.endsWith('.js')))
    yield [`/page/${name}`, { type: 'text/javascript', text: readText(scripts + name) }];
}
