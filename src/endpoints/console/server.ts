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
import { connectionName, Strangers } from '../../network/strangers.js';
import { parse } from '../../service/parse.js';
import type { User } from '../../service/parts.js';
import type { Service } from '../../service/service.js';
import { listFolder, readText } from '../../storage/files/files.js';
import { HttpServer, type TlsIdentity } from '../http/http-server.js';
import { challengeFor, freezableKeys, freezeChallengeFor } from './challenge.js';
import { DOCUMENT, ICON } from './document.js';
import { shownJson } from './escapes.js';
import { enrolInSession, followInvitation } from './invitations.js';
import { News } from './news.js';
import { SECTIONS } from './sections/all.js';
import { Download } from './sections/section.js';
import type { Sessions } from './sessions.js';
import { SignIn } from './sign-in.js';
import { STYLE } from './style.js';

const MAX_BODY_BYTES = 16 * 1024;
/** A proposal may have the ABI of a contract. */
const MAX_PROPOSAL_BYTES = 1024 * 1024;
/** Connections that answer nothing to a session. Further ones push out older ones: see network/strangers.ts. */
const MAX_STRANGERS = 256;
const STRANGER_MILLIS = 30_000;

const querySchema = z.strictObject({
  page: z.coerce.number().int().min(1).default(1),
  find: z.string().max(100).default(''),
});

/** The commands of the page. A person proves each with a passkey. */
const DECISIONS = ['give-approval', 'give-freeze'] as const;

export interface ConsoleOptions {
  /** The field of the settings that has the address. */
  readonly setting: string;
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
  return HttpServer.listen({ ...options, app: appOf(options, strangers), strangers });
}

type Call = Context<{ Bindings: HttpBindings }>;

/** The sign-in, if the settings allow it. Its sessions end as soon as their people are suspended or removed. */
function signInOf({ address, sessions, service }: ConsoleOptions): SignIn | undefined {
  if (!address.signIn) return undefined;
  const { self, clock, random, policyApprovals, statements } = service.context;
  const signIn = new SignIn({
    self,
    origin: address.origin,
    clock,
    random,
    policy: () => policyApprovals.file.policy,
    isSuspended: (person) => statements.suspended.has(person),
  });
  for (const { watchers } of [policyApprovals, statements])
    watchers.add(() => sessions.keepOnly((holder) => signIn.mayStay(holder)));
  return signIn;
}

function appOf(options: ConsoleOptions, strangers: Strangers) {
  const {
    address: { origin },
    sessions,
    service,
    failed,
  } = options;
  const signIn = signInOf(options);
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

  app.post('/session', limit(MAX_BODY_BYTES), async (call) => {
    const { link } = await orderIn(call);
    return answer(call, { session: sessions.open(String(link)) });
  });
  app.post('/invitation', limit(MAX_BODY_BYTES), async (call) =>
    answer(call, followInvitation(service, sessions, await orderIn(call))),
  );
  app.get('/sign-in', (call) => {
    const named = service.context.policyApprovals.file.policy?.consoles.get(service.context.self);
    return answer(call, { signIn: signIn !== undefined, elsewhere: named === origin ? undefined : named });
  });
  const signingIn = (): SignIn => {
    if (signIn !== undefined) return signIn;
    throw new MpcError('FORBIDDEN', 'this console lets nobody sign in with a passkey', {
      hint: 'get a sign-in link: ecdsa-mpc console; or write "signIn": true under `console` in the settings',
    });
  };
  app.post('/sign-in-challenge', limit(MAX_BODY_BYTES), async (call) =>
    answer(call, signingIn().challenge(await orderIn(call))),
  );
  app.post('/sign-in', limit(MAX_BODY_BYTES), async (call) =>
    answer(call, { session: sessions.openFor(signingIn().check(await orderIn(call))) }),
  );
  // A suspended person gets no session, and must still be able to freeze.
  app.post('/sign-in/keys', limit(MAX_BODY_BYTES), async (call) => {
    signingIn().identify(await orderIn(call));
    return answer(call, freezableKeys(service.context));
  });
  app.post('/sign-in/freeze', limit(MAX_BODY_BYTES), async (call) => {
    const order = await orderIn(call);
    signingIn().checkFreeze(order);
    await service.run('give-freeze', order, userOf(call));
    return answer(call, {});
  });
  /** Returns who has signed in, if a person has. */
  const checkSession = (call: Call): string | undefined => {
    const session = sessions.find(secretOf(call));
    if (session !== undefined) return session.holder?.person;
    throw new MpcError('FORBIDDEN', 'you are signed out', {
      hint: signIn === undefined ? 'get a new sign-in link: ecdsa-mpc console' : 'sign in again',
    });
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
  app.use((call, next) =>
    limit(call.req.path.startsWith('/proposals') ? MAX_PROPOSAL_BYTES : MAX_BODY_BYTES)(call, next),
  );
  app.post('/sign-out', (call) => {
    sessions.end(secretOf(call));
    return answer(call, {});
  });
  app.get('/state', async (call) => {
    // Programs may send other parameters, such as one against caches.
    const { seen, page, find } = call.req.query();
    const asked = parse(querySchema, { page, find });
    const view = { ...asked, person: checkSession(call) };
    const state = await news.after(Number(seen), view, call.req.raw.signal, () => checkSession(call));
    return call.body(state, 200, JSON_TYPE);
  });
  for (const [name, route] of SECTIONS.flatMap(({ routes }) => Object.entries(routes))) {
    const [method, path] = name.split(' ') as [string, string];
    app.on(method, path, async (call) => {
      const order = method === 'GET' ? { ...call.req.query() } : await orderIn(call);
      const check = () => checkSession(call);
      const asked = { service, order, params: call.req.param(), person: check(), user: userOf(call), check };
      const result = await route(asked);
      if (!(result instanceof Download)) return answer(call, result);
      return call.body(result.stream(), 200, { 'Content-Type': result.type });
    });
  }
  app.post('/challenge', async (call) =>
    answer(call, challengeFor(service.context, await orderIn(call), checkSession(call))),
  );
  app.post('/enrol', async (call) =>
    answer(call, enrolInSession(service, await orderIn(call), checkSession(call))),
  );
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

const limit = (maxSize: number) => bodyLimit({ maxSize, onError: () => refuse('the body is too long') });

const secretOf = (call: Call): string =>
  /^Bearer ([\w-]+)$/.exec(call.req.header('Authorization') ?? '')?.[1] ?? '';

const userOf = (call: Call): User => ({ emit: () => {}, signal: call.req.raw.signal });

const JSON_TYPE = { 'Content-Type': 'application/json' };

const answer = (call: Call, value: object, status: 200 | 400 | 403 | 500 = 200): Response =>
  call.body(shownJson(value), status, JSON_TYPE);

const refuse = (message: string): never => {
  throw new MpcError('USAGE', message);
};

async function orderIn(call: Call): Promise<Readonly<Record<string, unknown>>> {
  const order = jsonOf(await call.req.text().catch(() => ''), 'the body', 'USAGE');
  if (typeof order !== 'object' || order === null) return refuse('the body is not a JSON object');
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
