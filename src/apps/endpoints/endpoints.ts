/**
 * Opens the endpoints of a daemon: one for each address or socket path in the settings.
 *
 * This folder has the daemon's interfaces to operators, applications and monitoring.
 */

import type { Status } from '../../signer/api/schemas.js';
import type { ConsoleAddress, MonitorAddress, Settings } from '../../signer/config/settings.js';
import { restartNeededError } from '../../signer/daemon/host.js';
import { consoleIdentity } from '../../signer/network/console-identity.js';
import type { CurrentProxy } from '../../signer/network/http-proxy.js';
import type { TransportLogger } from '../../signer/network/log.js';
import type { ClientsContext } from '../../signer/service/clients/session.js';
import type { Service } from '../../signer/service/service.js';
import type { Nodes } from '../../treasury/nodes/nodes.js';
import type { Payments } from '../../treasury/payments/payments.js';
import type { ConsoleSessions } from './console/sessions.js';
import { handleCall, isEmergency, mayWait } from './control/calls.js';
import { recordSocket } from './control/location.js';
import { ControlServer, type ProblemReporter } from './control/server.js';
import { type Expiries, expiryTimesIn } from './expiries.js';
import type { TlsIdentity } from './http/http-server.js';
import type { MonitorPage } from './http/monitor.js';
import { readToken, type TokenHash } from './http/token.js';
import type { Metrics } from './metrics.js';
import { SshAgent } from './ssh-agent.js';

/** The parts of the daemon that endpoints can use. */
export interface EndpointContext {
  readonly service: Service;
  readonly clientsContext: ClientsContext;
  readonly nodes: Nodes;
  readonly payments: Payments;
  readonly proxy: CurrentProxy;
  readonly version: string;
  readonly logger: TransportLogger;
  /** Reads the party's certificate and key. */
  readonly identity: () => TlsIdentity;
  /** The sessions of the approvers who are signed in to the console. */
  readonly sessions: ConsoleSessions;
  /** Undefined unless the settings have a `monitor` field. */
  readonly metrics: Metrics | undefined;
  readonly status: () => Status;
  readonly isStopping: () => boolean;
}

export interface Endpoint {
  /** Switches to the party's new certificate. */
  renew?(): void;
  /**
   * Reads the endpoint's own files again, such as a token or a certificate. Throws `FILE` if a file cannot be
   * used. Otherwise returns a function that puts the new content into use. That function cannot fail.
   */
  reread?(): () => void;
  /**
   * Returns the expiry times of the certificates that this endpoint uses, apart from the party's certificate.
   */
  expiries?(): Expiries;
  close(): Promise<void>;
}

/** The endpoints, in the order in which they are opened. */
const NAMES = ['control', 'monitor', 'sshAgent', 'pkcs11', 'api', 'console', 'formerConsole'] as const;
type EndpointName = (typeof NAMES)[number];
type EndpointSettings = { readonly [N in EndpointName]: NonNullable<Settings[N]> };

// The HTTP servers and the PKCS#11 token are imported dynamically, so a daemon loads them only if they are
// configured.
const LISTEN: {
  readonly [N in EndpointName]: (
    endpointSettings: EndpointSettings[N],
    context: EndpointContext,
  ) => Promise<Endpoint>;
} = {
  control: (path, { service, logger }) =>
    ControlServer.listen({
      path,
      party: service.context.self,
      notice: problemReporterFor(logger),
      handle: (line, connection) => handleCall(service, line, connection),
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
      failed: errorLoggerFor('monitor', logger),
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

  sshAgent: (endpointSettings, { service, logger }) =>
    SshAgent.listen(endpointSettings, service, problemReporterFor(logger, 'ssh-agent')),

  async pkcs11(endpointSettings, { service, logger }) {
    const { Pkcs11Server } = await import('./pkcs11/server.js');
    return await Pkcs11Server.listen(endpointSettings, service, problemReporterFor(logger, 'pkcs11'));
  },

  async api(address, { clientsContext, nodes, payments, identity, proxy, version, logger, metrics }) {
    const { serveApplications } = await import('./http/server.js');
    const server = await serveApplications({
      address,
      identity: address.tls ? identity() : undefined,
      context: clientsContext,
      ethereum: { nodes, transactions: payments.transactions },
      proxy,
      version,
      log: (access) => {
        metrics?.answered(access.status);
        logger.debug(access, 'api');
      },
      failed: errorLoggerFor('api', logger),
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
  const failed = errorLoggerFor('console', logger);
  const server = await serveConsole({ setting, address, identity, sessions, service, failed });
  return {
    reread() {
      const next = consoleIdentity(address);
      return () => {
        identity = next;
        if (next) server.renew(next);
      };
    },
    expiries: () => ({
      [`${setting}:${service.context.self}`]: Math.min(...expiryTimesIn(identity?.cert ?? '')),
    }),
    close: () => server.close(),
  };
}

/**
 * Opens the endpoints that the settings configure, one at a time. The caller must close each endpoint. Throws
 * `PORT` or `FILE`.
 */
export async function* openEndpoints(settings: Settings, context: EndpointContext): AsyncGenerator<Endpoint> {
  const listen = <N extends EndpointName>(
    name: N,
    endpointSettings: EndpointSettings[N],
  ): Promise<Endpoint> => LISTEN[name](endpointSettings, context);
  for (const name of NAMES) {
    const endpointSettings = settings[name];
    if (endpointSettings !== undefined) yield await listen(name, endpointSettings);
  }
  recordSocket(context.service.context.store.folder, settings.control);
}

/**
 * Throws `CONFIG` if the `next` settings add, remove or change an endpoint, because that requires a restart.
 */
export function checkSameEndpoints(current: Settings, next: Settings): void {
  // `api.publicJwks` can change while the daemon runs.
  const textOf = (settings: Settings, name: EndpointName): string | undefined =>
    JSON.stringify(settings[name], (field, value) => (field === 'publicJwks' ? undefined : value));
  const changed = NAMES.find((name) => textOf(current, name) !== textOf(next, name));
  if (changed !== undefined) throw restartNeededError(`\`${changed}\` of the settings has changed`);
}

const problemReporterFor =
  (logger: TransportLogger, endpoint?: string): ProblemReporter =>
  (reason, cause) =>
    logger.warn(
      { door: endpoint, reason, detail: cause instanceof Error ? cause.stack : undefined },
      'control',
    );

/** Returns a function that logs an internal error of the given endpoint. */
const errorLoggerFor =
  (endpoint: EndpointName, logger: TransportLogger) =>
  ({ message, stack }: Error): void =>
    logger.error({ reason: message, detail: stack }, endpoint);

const tokenOf = ({ token }: MonitorAddress): TokenHash | undefined =>
  token === undefined ? undefined : readToken(token);

/**
 * Builds the `/healthz` response. A daemon is healthy if it can serve requests. The response lists
 * disconnected peers in `missing`, but they do not make the daemon unhealthy. Whether a peer is needed
 * depends on the signing policy and on the request.
 */
function health(
  { party, version, links, certificateExpires }: Status,
  isStopping: boolean,
  isStalled: boolean,
): MonitorPage {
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
