/** The server of an SSH login, named by its key or by its certificate. */
import { printable, visible } from '../../core/untrusted.js';
import type { Context, Field } from '../kind.js';
import { type Certificate, issuedCertificate, validityText } from './certificate-fields.js';
import { isSignatureOf } from './verify.js';
import { Fields, fingerprintOf } from './wire.js';

type Hosts = NonNullable<Context['hosts']>;

export interface Server {
  /** What rules judge: the name, or else the fingerprint. */
  readonly host: string;
  /** For summaries. */
  readonly words: string;
  readonly fields: readonly Field[];
}

/** `title` is what the fields call the server. */
export function serverOf(hostKey: Uint8Array, title: string, hosts: Hosts = new Map()): Server {
  const certificate = issuedCertificate(hostKey);
  const key = certificate?.holder.blob ?? hostKey;
  const fingerprint = fingerprintOf(key);
  const certified = certificate && certifiedName(certificate, hosts);
  const known = hosts.has(`@revoked ${fingerprint}`) ? undefined : (hosts.get(fingerprint) ?? certified);
  return {
    host: known ?? fingerprint,
    words: known === undefined ? `an unknown server, ${fingerprint}` : printable(known),
    fields: [
      { name: title, value: known === undefined ? 'not among the known hosts' : visible(known) },
      { name: 'server key', value: `${visible(new Fields(key).text())} ${fingerprint}` },
      ...(certificate === undefined ? [] : [certificateField(certificate, certified !== undefined)]),
    ],
  };
}

/** Anybody can write any name into a certificate, so only those of a known authority are shown. */
const certificateField = (certificate: Certificate, isCertified: boolean): Field => ({
  name: 'server certificate',
  value: isCertified
    ? `by ${fingerprintOf(certificate.authority)}, valid ${validityText(certificate)}`
    : 'by no known authority for its names',
});

/** The first principal for which an authority of the known hosts has signed, and may sign. */
function certifiedName(certificate: Certificate, hosts: Hosts): string | undefined {
  const { type, authority, content, signature, principals, criticalOptions } = certificate;
  const fingerprint = fingerprintOf(authority);
  const lists = hosts.get(`@cert-authority ${fingerprint}`)?.split(' ');
  if (lists === undefined || hosts.has(`@revoked ${fingerprint}`)) return undefined;
  if (type !== 'host' || criticalOptions.length > 0 || signature === undefined) return undefined;
  if (!isSignatureOf(authority, content, signature)) return undefined;
  // OpenSSH takes no certificate that is signed with SHA-1.
  if (new Fields(signature).text() === 'ssh-rsa') return undefined;
  // A name that looked like a fingerprint would meet the rules for another server.
  const isHostName = (name: string): boolean => /^(?:[\w.-]{1,253}|[\da-f:]{2,39})$/.test(name);
  return principals.find((name) => isHostName(name) && lists.some((list) => fitsList(name, list)));
}

/** Whether a name fits a list of patterns such as `*.example.com,!lab.example.com` (ssh_config(5), PATTERNS). */
function fitsList(name: string, list: string): boolean {
  const fitting = list.split(',').filter((pattern) => {
    const escaped = pattern.replace(/^!/, '').replace(/[^\w*?]/g, '\\$&');
    return new RegExp(`^${escaped.replaceAll('?', '.').replace(/\*+/g, '.*')}$`, 'i').test(name);
  });
  return fitting.length > 0 && !fitting.some((pattern) => pattern.startsWith('!'));
}
