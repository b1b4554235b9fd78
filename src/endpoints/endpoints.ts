/** The endpoints of a daemon: one for each field of the settings that names a place to listen. */

import type { ConsoleAddress, MonitorAddress, Settings } from '../config/settings.js';
import { needsRestart } from '../daemon/host.js';
import { consoleIdentity } from '../network/console-identity.js';
import type { TransportLogger } from '../network/log.js';
import { Announcements, ClientRequests } from '../service/clients/requests.js';
import type { Status } from '../service/schemas.js';
import type { Service } from '../service/service.js';
import type { Sessions } from './console/sessions.js';
import { recordSocket } from './control/location.js';
import { handleOrder, isEmergency, mayWait } from './control/orders.js';
import { ControlServer, type Notice } from './control/server.js';
import { type Expiries, endsIn } from './expiries.js';
import type { TlsIdentity } from './http/http-server.js';
import type { Page } from './http/monitor.js';
import { readToken, type TokenHash } from './http/token.js';
import type { Metrics } from './metrics.js';
import { SshAgent } from './ssh-agent.js';

/** What the endpoints may use. */
export interface EndpointContext {
  readonly service: Service;
  readonly version: string;
  readonly logger: TransportLogger;
  /** Reads the party's certificate and key. */
  readonly identity: () => TlsIdentity;
  /** The sessions of the console. */
  readonly sessions: Sessions;
  /** Only with `monitor` in the settings. */
  readonly metrics: Metrics | undefined;
  readonly status: () => Status;
  readonly isStopping: () => boolean;
}

export interface Endpoint {
  /** Uses the party's new certificate. */
  renew?(): void;
  /** Reads the endpoint's own files again, and returns a function that puts them in force and cannot fail. Throws `FILE`. */
  reread?(): () => void;
  /** Of the endpoint's own certificates that are in use. */
  expiries?(): Expiries;
  close(): Promise<void>;
}

/** In the order in which they open. */
const NAMES = ['control', 'monitor', 'sshAgent', 'pkcs11', 'api', 'console', 'formerConsole'] as const;
type EndpointName = (typeof NAMES)[number];
type Places = { readonly [N in EndpointName]: NonNullable<Settings[N]> };

// The HTTP servers and the PKCS#11 token are loaded only by daemons that have one.
const LISTEN: {
  readonly [N in EndpointName]: (place: Places[N], context: EndpointContext) => Promise<Endpoint>;
} = {
  control: (path, { service, logger }) =>
    ControlServer.listen({
      path,
      party: service.context.self,
      notice: noticeTo(logger),
      handle: (line, connection) => handleOrder(service, line, connection),
      mayWait,
      isEmergency,
    }),

  async monitor(address, { service, identity, metrics, status, isStopping, logger }) {
    let token = tokenOf(address);
    const { serveMonitor } = await import('./http/monitor.js');
    const server = await serveMonitor({
      address,
      identity: address.token === undefined ? undefined : identity(),
      token: () => token,
      pages: {
        '/healthz': () =>
          health(status(), isStopping(), service.context.disks.isStalled(service.context.self)),
        '/metrics': async () => ({
          status: 200,
          contentType: metrics!.contentType,
          body: await metrics!.text(),
        }),
      },
      failed: failedAt('monitor', logger),
    });
    return {
      renew: () => server.renew(identity()),
      reread() {
        const next = tokenOf(address);
        return () => {
          token = next;
        };
      },
      close: () => server.close(),
    };
  },

  sshAgent: (place, { service, logger }) => SshAgent.listen(place, service, noticeTo(logger, 'ssh-agent')),

  async pkcs11(place, { service, logger }) {
    const { Pkcs11Server } = await import('./pkcs11/server.js');
    return await Pkcs11Server.listen(place, service, noticeTo(logger, 'pkcs11'));
  },

  async api(address, { service, identity, version, logger, metrics }) {
    const { serveApplications } = await import('./http/server.js');
    const { clock } = service.context;
    const server = await serveApplications({
      address,
      identity: address.tls ? identity() : undefined,
      context: { service, requests: new ClientRequests(clock), announcements: new Announcements(clock) },
      version,
      log: (access) => {
        metrics?.answered(access.status);
        logger.debug(access, 'api');
      },
      failed: failedAt('api', logger),
      warn: ({ message, hint }) => logger.warn({ reason: message, detail: hint }, 'api'),
    });
    return { renew: () => server.renew(identity()), close: () => server.close() };
  },

  console: (address, context) => listenConsole('console', address, context),
  formerConsole: (address, context) => listenConsole('formerConsole', address, context),
};

async function listenConsole(
  setting: EndpointName,
  address: ConsoleAddress,
  { service, sessions, logger }: EndpointContext,
): Promise<Endpoint> {
  const { serveConsole } = await import('./console/server.js');
  let identity = consoleIdentity(address);
  const failed = failedAt('console', logger);
  const server = await serveConsole({ setting, address, identity, sessions, service, failed });
  return {
    reread() {
      const next = consoleIdentity(address);
      return () => {
        identity = next;
        if (next) server.renew(next);
      };
    },
    expiries: () => ({ [`${setting}:${service.context.self}`]: Math.min(...endsIn(identity?.cert ?? '')) }),
    close: () => server.close(),
  };
}

/** Opens the endpoints that the settings name, one after the other. The caller closes each. Throws `PORT` or `FILE`. */
export async function* openEndpoints(settings: Settings, context: EndpointContext): AsyncGenerator<Endpoint> {
  const listen = <N extends EndpointName>(name: N, place: Places[N]): Promise<Endpoint> =>
    LISTEN[name](place, context);
  for (const name of NAMES) {
    const place = settings[name];
    if (place !== undefined) yield await listen(name, place);
  }
  recordSocket(context.service.context.store.folder, settings.control);
}

/** Throws `CONFIG` if `next` opens, closes or moves an endpoint. */
export function checkSameEndpoints(present: Settings, next: Settings): void {
  const changed = NAMES.find((name) => JSON.stringify(present[name]) !== JSON.stringify(next[name]));
  if (changed !== undefined) throw needsRestart(`\`${changed}\` of the settings has changed`);
}

const noticeTo =
  (logger: TransportLogger, endpoint?: string): Notice =>
  (reason, cause) =>
    logger.warn(
      { door: endpoint, reason, detail: cause instanceof Error ? cause.stack : undefined },
      'control',
    );

/** Logs an error of this program at one of its endpoints. */
const failedAt =
  (endpoint: EndpointName, logger: TransportLogger) =>
  ({ message, stack }: Error): void =>
    logger.error({ reason: message, detail: stack }, endpoint);

const tokenOf = ({ token }: MonitorAddress): TokenHash | undefined =>
  token === undefined ? undefined : readToken(token);

/**
 * A daemon that can serve is healthy. Missing peers are named, but are no fault of the daemon: whether enough peers are
 * there depends on the policy and the request.
 */
function health(
  { party, version, links, certificateExpires }: Status,
  isStopping: boolean,
  isStalled: boolean,
): Page {
  const isExpired = Date.parse(certificateExpires) <= Date.now();
  const state = isStopping
    ? 'stopping'
    : isStalled
      ? 'disk stalled'
      : isExpired
        ? 'certificate expired'
        : 'ok';
  const missing = links.filter(({ up }) => !up).map(({ peer }) => peer);
  return {
    status: state === 'ok' ? 200 : 503,
    contentType: 'application/json',
    body: `${JSON.stringify({ status: state, party, version, missing })}\n`,
  };
}
