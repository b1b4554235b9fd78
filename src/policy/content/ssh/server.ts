/** Identifies the server of an SSH login by its host key or host certificate. */
import { printable, visible } from '../../../core/untrusted.js';
import type { DecodedFields, DisplayField } from '../message-type.js';
import { issuedCertificate, type SshCertificate, validityText } from './certificate-fields.js';
import {
  clonesOf,
  isHashed,
  isHostPattern,
  type KnownHosts,
  matchesPatternList,
  type ServerNames,
  serversOf,
  serversOfKey,
  withoutPorts,
} from './host-names.js';
import { isSignatureOf } from './verify.js';
import { fingerprintOf, SshCursor } from './wire.js';

export interface SshServer extends Pick<DecodedFields, 'servers'> {
  /**
   * The server's names from `known_hosts`, or the fingerprint of its host key. Approval rules are matched
   * against this value.
   */
  readonly host: string;
  /** The description of the server for a summary. */
  readonly words: string;
  readonly fields: readonly DisplayField[];
}

/**
 * Looks up the server that has `hostKey` in `hosts`, which is the content of the `known_hosts` file. `title`
 * is the label under which approvers see the server.
 */
export function serverOf(hostKey: Uint8Array, title: string, hosts: KnownHosts = new Map()): SshServer {
  const certificate = issuedCertificate(hostKey);
  const key = certificate?.holder.blob ?? hostKey;
  const fingerprint = fingerprintOf(key);
  const certified = certificate === undefined ? [] : certifiedNames(certificate, hosts);
  const lines = hosts.get(fingerprint)?.split(' ') ?? [];
  const others = [...clonesOf(hosts, lines), ...(certified.length === 0 ? [] : [certified.join()])];
  const entries = [...lines, ...others];
  const known =
    lines.length > 0 && others.length === 0 ? serversOfKey(hosts, fingerprint) : serversOf(entries);
  const servers = hosts.has(`@revoked ${fingerprint}`) ? [] : known;
  const texts = servers.map((names) => (names.every(isHashed) ? HASHED : names.join()));
  const keyFields: readonly DisplayField[] = [
    { name: 'server key', value: `${visible(new SshCursor(key).text())} ${fingerprint}` },
    ...(certificate === undefined ? [] : [certificateField(certificate, certified.length > 0)]),
  ];
  if (servers.length === 0)
    return {
      host: fingerprint,
      words: `an unknown server, ${fingerprint}`,
      fields: [{ name: title, value: 'not among the known hosts' }, ...keyFields],
    };
  // An approval rule may name a server by the fingerprint of its host key, but only if no other server has
  // that key. Otherwise a rule that is meant for one server would also allow logins at the others.
  const fingerprintAlias = servers.length === 1 && !servers[0]!.some(isHostPattern) ? [fingerprint] : [];
  const first = lines.find((line) => !isHashed(line)) ?? certified[0];
  const isShared = servers.length > 1 && new Set(entries).size > 1;
  return {
    host: first === undefined ? fingerprint : isShared ? servers.join(' ') : first,
    servers: servers.map((names) =>
      [...names, ...withoutPorts(names, fingerprint, hosts, certified), ...fingerprintAlias].join(),
    ),
    words: first === undefined ? `${wordsOf(texts)}, ${fingerprint}` : wordsOf(texts),
    fields: [
      ...texts.map((text, at) => ({ name: at === 0 ? title : `or ${title}`, value: visible(text) })),
      ...keyFields,
    ],
  };
}

const HASHED = 'a server with a hashed name';

/** The maximum number of servers that the one-line summary names. Approvers see all servers in `fields`. */
const MAX_NAMED = 3;

function wordsOf(texts: readonly string[]): string {
  const named = texts.slice(0, MAX_NAMED).map((text) => printable(text));
  if (texts.length === 1) return named[0]!;
  const more = texts.length > MAX_NAMED ? ` or ${texts.length - MAX_NAMED} more` : '';
  return `ANY of ${texts.length} servers that share a host key: ${named.join(' or ')}${more}`;
}

/**
 * Describes a host certificate for approvers. Anybody can create a certificate with any content. So the
 * details are shown only if a CA from `known_hosts` has signed the certificate.
 */
const certificateField = (certificate: SshCertificate, isCertified: boolean): DisplayField => ({
  name: 'server certificate',
  value: isCertified
    ? `by ${fingerprintOf(certificate.authority)}, valid ${validityText(certificate)}`
    : 'by no known authority for its names',
});

/**
 * Returns the trusted host names (principals) in a host certificate. A CA from `known_hosts` must have signed
 * the certificate. Each name must also match the patterns for which `known_hosts` trusts that CA.
 */
function certifiedNames(certificate: SshCertificate, hosts: KnownHosts): ServerNames {
  const { type, authority, content, signature, principals, criticalOptions } = certificate;
  const fingerprint = fingerprintOf(authority);
  const lists = hosts.get(`@cert-authority ${fingerprint}`)?.split(' ');
  if (lists === undefined || hosts.has(`@revoked ${fingerprint}`)) return [];
  if (type !== 'host' || criticalOptions.length > 0 || signature === undefined) return [];
  if (!isSignatureOf(authority, content, signature)) return [];
  // OpenSSH rejects certificates that are signed with SHA-1.
  if (new SshCursor(signature).text() === 'ssh-rsa') return [];
  // Accept only host names and IP addresses. Approval rules can also name a server by its fingerprint. A
  // principal that looked like a fingerprint could therefore match the rules for another server.
  const isHostName = (name: string): boolean => /^(?:[\w.-]{1,253}|[\da-f:]{2,39})$/.test(name);
  return principals.filter(
    (name) => isHostName(name) && lists.some((list) => matchesPatternList(name, list)),
  );
}
