/** When certificates other than those of the parties expire, for the metrics. Times are milliseconds since 1970. */
import { X509Certificate } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';
import { TLSSocket } from 'node:tls';
import type { Settings } from '../config/settings.js';
import { issuedCertificate } from '../content/ssh/certificate-fields.js';
import type { Client } from '../service/clients/clients-file.js';
import type { Receiver } from './notifications/receiver.js';
import { readCertificates } from './pkcs11/certificates.js';
import { CertificateFiles } from './ssh/certificates.js';

/** By the label of the metric. An infinite time stands for none. */
export type Expiries = Record<string, number>;

const RESPONSES = 'http.client.response.finish';
/** A server that was not seen for so long may have renewed its certificate. */
const SEEN_MILLIS = 86_400_000;

/** The ends of all certificates in a PEM text. */
export const endsIn = (pem: string): number[] =>
  (pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []).flatMap((block) =>
    orNone(() => [Date.parse(new X509Certificate(block).validTo)]),
  );

function orNone<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

/** Of the files of the ssh-agent and the PKCS#11 token. Only the newest certificate of a subject counts. */
export function offeredExpiries({ sshAgent, pkcs11 }: Pick<Settings, 'sshAgent' | 'pkcs11'>): Expiries {
  const expiries: Expiries = {};
  for (const file of sshAgent?.certificates ?? [])
    for (const blob of new CertificateFiles([file], () => {}).read())
      expiries[`ssh:${file}`] = 1000 * Number(issuedCertificate(blob)?.ends ?? Infinity);
  for (const { der } of orNone(() => readCertificates(pkcs11?.certificates ?? [], () => {}))) {
    const { subject = '', validTo } = new X509Certificate(der);
    expiries[`pkcs11:${subject.replaceAll('\n', ',')}`] ??= Date.parse(validTo);
  }
  return expiries;
}

/** Notes the certificate chains that webhook receivers and Ethereum nodes show to this process. */
export class ServerCertificates implements Disposable {
  readonly #hosts = new Map<unknown, { readonly end: number; readonly seenAt: number }>();
  readonly #sockets = new WeakSet<TLSSocket>();

  constructor() {
    subscribe(RESPONSES, this.#answered);
  }

  readonly #answered = (message: unknown): void => {
    const { request } = message as { request: ClientRequest };
    const [socket, host] = [request.socket, request.getHeader('host')];
    if (!(socket instanceof TLSSocket)) return;
    const chain = new Set<{ readonly valid_to: string }>();
    // A resumed session shows no certificate, and a root is its own issuer.
    let next = this.#sockets.has(socket) ? undefined : socket.getPeerCertificate(true);
    for (; next?.valid_to && !chain.has(next); next = next.issuerCertificate) chain.add(next);
    this.#sockets.add(socket);
    // The connection has worked, so it does not depend on an expired certificate.
    const ends = [...chain].map(({ valid_to }) => Date.parse(valid_to)).filter((end) => end > Date.now());
    const end = ends.length > 0 ? Math.min(...ends) : this.#hosts.get(host)?.end;
    if (end !== undefined) this.#hosts.set(host, { end, seenAt: performance.now() });
  };

  /** The labels name no host: the URL of a node may be secret. */
  expiries({ api }: Pick<Settings, 'api'>, clients: readonly Client[], chat?: Receiver): Expiries {
    const endAt = (url: string): number => {
      const seen = this.#hosts.get(new URL(url).host);
      return seen && performance.now() - seen.seenAt < SEEN_MILLIS ? seen.end : Infinity;
    };
    const expiries: Expiries = {};
    for (const { chain, url } of api?.nodes ?? []) expiries[`node:${chain}`] = endAt(url);
    for (const { name, webhook } of clients) {
      if (webhook) expiries[`webhook:${name}`] = endAt(webhook.url);
      if (webhook?.ca) expiries[`webhook-ca:${name}`] = Math.max(...endsIn(webhook.ca));
    }
    if (chat) expiries['notifications:server'] = endAt(new TextDecoder().decode(chat.url.bytes));
    if (chat?.ca) expiries['notifications:ca'] = Math.max(...endsIn(chat.ca));
    return expiries;
  }

  [Symbol.dispose](): void {
    unsubscribe(RESPONSES, this.#answered);
  }
}
