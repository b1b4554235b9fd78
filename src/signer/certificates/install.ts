/** Installs a party's own certificate and key, and checks how long the certificate remains valid. */
import { X509Certificate } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { DAY_MILLIS } from '../../core/duration.js';
import type { PartyName } from '../../core/errors.js';
import { type ClusterConfig, type ClusterParty, clusterParty } from '../config/cluster.js';
import { displayPath, exists, makeFolder } from '../storage/files/files.js';
import { changeTogether, type FileChange } from '../storage/files/together.js';
import {
  asidePath,
  type CertificateDetails,
  certificateDate,
  certificateDetails,
  certificateError,
  checkAuthority,
  checkPartyCertificate,
  invocation,
  nextKeyPath,
  readCertificate,
  readPrivateKey,
  renewHint,
} from './files.js';
import { loadIdentity } from './identity.js';

export interface InstalledCertificate extends CertificateDetails {
  readonly key: string;
  /** The paths to which the replaced certificate and key were moved. */
  readonly kept: readonly string[];
}

/**
 * Installs the certificate in `file` for the party `self`. If `certs request --new-key` has created a new
 * key, installs that key too. Replaced files are kept with a timestamp in their names. It is safe to run this
 * again after an interruption.
 *
 * If the party could not run with this certificate, changes nothing and throws `CERTIFICATE`. If a file
 * cannot be written, changes nothing and throws `FILE`.
 */
export function installCertificate(
  cluster: ClusterConfig,
  self: PartyName,
  file: string,
  now = new Date(),
): InstalledCertificate {
  const path = resolve(file);
  const authority = readCertificate(cluster, cluster.caCertPath);
  return install(cluster, self, { path, certificate: readCertificate(cluster, path), authority }, now);
}

/**
 * A certificate that was read from the file `path`, together with the certificate of the CA that issued it.
 */
interface CertificateWithIssuer {
  readonly path: string;
  readonly certificate: X509Certificate;
  readonly authority: X509Certificate;
  /**
   * Whether the certificate may be for the key in use although a new key is waiting. A bundle must not be
   * held up by that, because it may lock out a peer's stolen key.
   */
  readonly mayKeepKey?: boolean;
}

/**
 * Installs a certificate that has already been read. Also installs the CA's certificate if the party has none
 * yet. The `further` changes are made last, and either all files change or none.
 */
export function install(
  cluster: ClusterConfig,
  self: PartyName,
  { path, certificate, authority, mayKeepKey = false }: CertificateWithIssuer,
  now: Date,
  further: readonly FileChange[] = [],
): InstalledCertificate {
  const party = clusterParty(cluster, self);
  const isFirst = !exists(cluster.caCertPath);
  if (!isFirst && !readCertificate(cluster, cluster.caCertPath).raw.equals(authority.raw))
    throw certificateError(
      `${displayPath(cluster.caCertPath)} is from a different CA than ${displayPath(path)}`,
      "if all parties change to a new CA, move the old CA's certificate away first",
    );
  checkAuthority(cluster, authority, now);
  checkPartyCertificate(cluster, { ...party, certPath: path }, certificate, authority, now);
  const keyPath = keyOf(cluster, party, certificate, path, mayKeepKey);
  const changes: FileChange[] = [];
  makeFolder(dirname(party.certPath));
  if (isFirst) {
    makeFolder(dirname(cluster.caCertPath));
    changes.push({ path: cluster.caCertPath, publicText: authority.toString() });
  }
  if (!certificateAt(cluster, party.certPath)?.raw.equals(certificate.raw))
    changes.push({
      path: party.certPath,
      publicText: certificate.toString(),
      preservedPath: asidePath(party.certPath, now),
    });
  if (keyPath !== party.keyPath)
    changes.push({ path: party.keyPath, from: keyPath, preservedPath: asidePath(party.keyPath, now) });
  const kept = changeTogether([...changes, ...further]);
  return { ...certificateDetails(self, party.certPath, certificate, authority), key: party.keyPath, kept };
}

/**
 * Returns the path of the private key for `certificate`. That is the key from `certs request --new-key` if
 * there is one, and otherwise the key in use. With `mayKeepKey` it is either. Throws `CERTIFICATE` if the
 * certificate is for another key.
 */
function keyOf(
  cluster: ClusterConfig,
  party: ClusterParty,
  certificate: X509Certificate,
  certPath: string,
  mayKeepKey: boolean,
): string {
  const request = invocation(cluster, `certs request --self ${party.name}`);
  const next = nextKeyPath(party);
  const paths = [next, party.keyPath].filter(exists);
  const [path] = paths;
  if (path === undefined)
    throw certificateError(
      `${displayPath(party.keyPath)} is not here`,
      `install the certificate where ${request} created its key`,
    );
  const hint = `create a new key: ${request.replace(/`$/, ' --new-key`')}`;
  for (const each of mayKeepKey ? paths : [path])
    if (certificate.checkPrivateKey(readPrivateKey(cluster, each, hint))) return each;
  throw certificateError(
    `${displayPath(certPath)} is not for the key ${displayPath(path)}`,
    path === next
      ? `install the certificate that was issued for this new key, or delete the key to continue with the old one`
      : `run ${request} here, and have its CSR signed`,
  );
}

/** Returns the certificate at `path`, or undefined if the file is missing or invalid. */
export function certificateAt(cluster: ClusterConfig, path: string): X509Certificate | undefined {
  try {
    return readCertificate(cluster, path);
  } catch {
    return undefined;
  }
}

export interface OwnCertificate extends CertificateDetails {
  /** The number of whole days until the certificate expires. */
  readonly days: number;
}

/**
 * Checks the certificate of the party `self`, and returns its details. Throws `CERTIFICATE` in these cases:
 *
 * - The party's certificate or the CA's certificate expires within `withinDays` days.
 * - A problem with the TLS files would keep the party from starting.
 */
export function checkOwnCertificate(
  cluster: ClusterConfig,
  self: PartyName,
  withinDays = 0,
  now = new Date(),
): OwnCertificate {
  const identity = loadIdentity(cluster, self, now);
  const { certPath } = identity;
  const certificate = new X509Certificate(identity.cert);
  const authority = new X509Certificate(identity.ca);
  const daysLeft = ({ validTo }: X509Certificate): number =>
    Math.floor((Date.parse(validTo) - now.getTime()) / DAY_MILLIS);
  const checkLeft = (path: string, of: X509Certificate, hint: string): void => {
    if (daysLeft(of) < withinDays)
      throw certificateError(`${displayPath(path)} expires on ${certificateDate(of.validTo)}`, hint);
  };
  // Check the CA first. A certificate cannot outlast its CA, so if the CA expires soon, renewing the party's
  // certificate does not help.
  checkLeft(
    cluster.caCertPath,
    authority,
    'create a new CA, issue new certificates for all parties, and install them while the parties are stopped',
  );
  checkLeft(certPath, certificate, renewHint(cluster, self));
  return { ...certificateDetails(self, certPath, certificate, authority), days: daysLeft(certificate) };
}
