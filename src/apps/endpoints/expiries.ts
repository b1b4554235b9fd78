/**
 * Collects the expiry times of certificates for the metrics. The TLS certificates of the parties themselves
 * are not included. Times are in milliseconds since 1970.
 */
import { X509Certificate } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';
import { TLSSocket } from 'node:tls';
import { issuedCertificate } from '../../policy/content/ssh/certificate-fields.js';
import { type NodeSettings, nodesOf } from '../../signer/config/node-list.js';
import type { Settings } from '../../signer/config/settings.js';
import type { Client } from '../../signer/service/clients/clients-file.js';
import type { ChatWebhook } from './notifications/receiver.js';
import { readCertificates } from './pkcs11/certificates.js';
import { CertificateFiles } from './ssh/certificates.js';

/** Expiry times by metric label. An infinite value means that there is no known expiry time. */
export type Expiries = Record<string, number>;

const RESPONSES = 'http.client.response.finish';
/**
 * If a server has not responded for this long, the recorded expiry time of its certificate is ignored. The
 * server may have renewed the certificate in the meantime.
 */
const MAX_OBSERVATION_AGE_MILLIS = 86_400_000;

export const expiryTimesIn = (pem: string): number[] =>
  (pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []).flatMap((block) =>
    emptyOnError(() => [Date.parse(new X509Certificate(block).validTo)]),
  );

/** How long before its expiry a certificate is reported. The alert `CertificateExpires` does the same. */
const WARNING_MILLIS = 14 * 86_400_000;

/**
 * Returns a message for each web certificate of the console that has expired, or expires soon. `expiries` is
 * what the endpoints report.
 */
export const consoleCertificateProblems = (expiries: Expiries, now: number): string[] =>
  Object.entries(expiries).flatMap(([name, end]) => {
    const setting = /^(console|formerConsole):/.exec(name)?.[1];
    if (setting === undefined || end - now >= WARNING_MILLIS) return [];
    const date = new Date(end).toISOString().slice(0, 10);
    const state =
      end <= now ? `expired on ${date}, so nobody can approve or freeze there` : `expires on ${date}`;
    return `the console's web certificate ${state}: renew the file \`${setting}.cert\` of the settings, and run \`ecdsa-mpc reload\``;
  });

function emptyOnError<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

/**
 * Returns the expiry times of the certificates that the daemon offers to applications, through its ssh-agent
 * and through PKCS#11. If several PKCS#11 certificates have the same subject, only the newest counts.
 */
export function offeredExpiries({ sshAgent, pkcs11 }: Pick<Settings, 'sshAgent' | 'pkcs11'>): Expiries {
  const expiries: Expiries = {};
  for (const file of sshAgent?.certificates ?? [])
    for (const blob of new CertificateFiles([file], () => {}).read())
      expiries[`ssh:${file}`] = 1000 * Number(issuedCertificate(blob)?.ends ?? Infinity);
  for (const { der } of emptyOnError(() => readCertificates(pkcs11?.certificates ?? [], () => {}))) {
    const { subject = '', validTo } = new X509Certificate(der);
    expiries[`pkcs11:${subject.replaceAll('\n', ',')}`] ??= Date.parse(validTo);
  }
  return expiries;
}

/**
 * Watches the HTTPS requests that this process makes, for example to webhook receivers and Ethereum nodes.
 * For each server, it records when the server's certificate chain expires.
 */
export class ServerCertificates implements Disposable {
  readonly #hosts = new Map<unknown, { readonly end: number; readonly seenAt: number }>();
  readonly #sockets = new WeakSet<TLSSocket>();

  constructor() {
    subscribe(RESPONSES, this.#onResponse);
  }

  readonly #onResponse = (message: unknown): void => {
    const { request } = message as { request: ClientRequest };
    const socket = request.socket;
    const host = request.getHeader('host');
    if (!(socket instanceof TLSSocket)) return;
    const chain = new Set<{ readonly valid_to: string }>();
    // Walk up the certificate chain, once per socket. The chain is empty for a resumed TLS session. A root
    // certificate is its own issuer, so stop at the first repeated certificate.
    let next = this.#sockets.has(socket) ? undefined : socket.getPeerCertificate(true);
    for (; next?.valid_to && !chain.has(next); next = next.issuerCertificate) chain.add(next);
    this.#sockets.add(socket);
    // Ignore certificates that have already expired. The connection succeeded, so TLS did not need them.
    const ends = [...chain].map(({ valid_to }) => Date.parse(valid_to)).filter((end) => end > Date.now());
    const end = ends.length > 0 ? Math.min(...ends) : this.#hosts.get(host)?.end;
    if (end !== undefined) this.#hosts.set(host, { end, seenAt: performance.now() });
  };

  /**
   * Returns the expiry times by metric label. The labels contain no host names, because the URL of an
   * Ethereum node may be secret.
   */
  expiries(settings: NodeSettings, clients: readonly Client[], chat?: ChatWebhook): Expiries {
    const endAt = (url: string): number => {
      const seen = this.#hosts.get(new URL(url).host);
      return seen && performance.now() - seen.seenAt < MAX_OBSERVATION_AGE_MILLIS ? seen.end : Infinity;
    };
    const expiries: Expiries = {};
    for (const { chain, url } of nodesOf(settings))
      expiries[`node:${chain}`] = Math.min(expiries[`node:${chain}`] ?? Infinity, endAt(url));
    for (const { name, webhook } of clients) {
      if (webhook) expiries[`webhook:${name}`] = endAt(webhook.url);
      if (webhook?.ca) expiries[`webhook-ca:${name}`] = Math.max(...expiryTimesIn(webhook.ca));
    }
    if (chat) expiries['notifications:server'] = endAt(new TextDecoder().decode(chat.url.bytes));
    if (chat?.ca) expiries['notifications:ca'] = Math.max(...expiryTimesIn(chat.ca));
    return expiries;
  }

  [Symbol.dispose](): void {
    unsubscribe(RESPONSES, this.#onResponse);
  }
}
