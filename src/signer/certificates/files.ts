/**
 * Reads and checks the certificates and keys that a cluster file names. Each error names the file, and tells
 * the user what to do.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { dirname, join, parse, resolve } from 'node:path';
import { MpcError, type PartyName } from '../../core/errors.js';
import { validatedKey } from '../../core/validated-key.js';
import type { ClusterConfig, ClusterParty } from '../config/cluster.js';
import { evaluateCertificate, fingerprintOf, isWeak, keyFingerprint } from '../network/certificate.js';
import { displayPath, exists, listFolder, readPem } from '../storage/files/files.js';
import { isOpenToOthers, permissionsHint } from '../storage/files/private.js';

export const certificateError = (message: string, hint: string, cause?: unknown): MpcError =>
  new MpcError('CERTIFICATE', message, { hint, cause });

/** The details of a party's certificate that are shown to users for comparison. */
export interface CertificateDetails {
  readonly party: PartyName;
  /** The path of the certificate's file. */
  readonly certificate: string;
  readonly validTo: Date;
  readonly fingerprint: string;
  readonly caFingerprint: string;
}

export const certificateDetails = (
  party: PartyName,
  path: string,
  certificate: X509Certificate,
  authority: X509Certificate,
): CertificateDetails => ({
  party,
  certificate: path,
  validTo: new Date(certificate.validTo),
  fingerprint: fingerprintOf(certificate),
  caFingerprint: fingerprintOf(authority),
});

/**
 * Formats an ecdsa-mpc command for this cluster as the user would type it, with `--config` if that is needed.
 */
export const invocation = (cluster: ClusterConfig, command: string): string =>
  `\`ecdsa-mpc ${command}${cluster.path === resolve('cluster.json') ? '' : ` --config ${displayPath(cluster.path)}`}\``;

/**
 * Returns the path of the CA's key, such as `rootCA-key.pem` next to `rootCA.pem`. Anyone who has this key
 * can admit parties to the cluster.
 */
export const caKeyPath = (cluster: ClusterConfig): string =>
  `${cluster.caCertPath.replace(/\.(pem|crt|cer)$/, '')}-key.pem`;

/**
 * Returns the path at which the new key of `party` is kept until its certificate arrives. `certs install`
 * then installs the key and the certificate together.
 */
export const nextKeyPath = (party: ClusterParty): string => `${party.keyPath}.new`;

/**
 * Returns the path to which a replaced file is moved: `path` with a timestamp before its extension. A number
 * is added if that name is already taken.
 */
export function asidePath(path: string, now: Date): string {
  const time = now.toISOString().replace(/[-:]|\.\d+/g, '');
  for (let count = 1; ; count++) {
    const aside = path.replace(/(\.[^./\\]+)?$/, `-until-${time}${count === 1 ? '' : `-${count}`}$1`);
    if (!exists(aside)) return aside;
  }
}

/** Returns the files that were moved from `path` to an {@link asidePath}, the newest first. */
export function asideFiles(path: string): string[] {
  const folder = dirname(path);
  const start = `${parse(path).name}-until-`;
  return (exists(folder) ? listFolder(folder) : [])
    .filter((name) => name.startsWith(start))
    .toSorted()
    .toReversed()
    .map((name) => join(folder, name));
}

/** Whether `path` is one of the files that the cluster file names, or the CA's key. */
const belongsTo = (cluster: ClusterConfig, path: string): boolean =>
  [
    cluster.caCertPath,
    caKeyPath(cluster),
    ...cluster.parties.flatMap(({ certPath, keyPath }) => [certPath, keyPath]),
  ].includes(path);

/** Returns a hint that tells the user how to replace the invalid file at `path`. */
const replaceHint = (cluster: ClusterConfig, path: string): string =>
  belongsTo(cluster, path)
    ? `delete ${displayPath(path)} and run ${invocation(cluster, 'certs')} on the machine that holds the CA's key`
    : `have ${invocation(cluster, 'certs sign')} issue another on the machine that holds the CA's key`;

export const renewHint = (cluster: ClusterConfig, name: PartyName): string =>
  `renew the certificate: ${invocation(cluster, `certs request --self ${name}`)} here, \`certs sign\` on the machine that holds the CA's key, \`certs install\` here`;

/** Formats a certificate's date as `2027-03-01`. */
export const certificateDate = (text: string): string => new Date(text).toISOString().slice(0, 10);

/** Reads the PEM file at `path`, which must contain exactly one certificate. Throws `CERTIFICATE`. */
export function readCertificate(cluster: ClusterConfig, path: string): X509Certificate {
  const pem = readPem(path, {
    code: 'CERTIFICATE',
    hint: `run ${invocation(cluster, 'certs')}, or copy the certificate here from the machine that created it`,
  });
  return certificateIn(pem, displayPath(path), replaceHint(cluster, path));
}

/** Returns the fingerprint of the key in the party's certificate, if that is on this machine and readable. */
export function certifiedKey({ certPath }: ClusterParty): string | undefined {
  try {
    return keyFingerprint(new X509Certificate(readPem(certPath)).publicKey);
  } catch {
    return undefined;
  }
}

/**
 * Parses `pem`, which must contain exactly one certificate. Otherwise throws `CERTIFICATE`. `shown` says
 * where `pem` came from, for the error message.
 */
export function certificateIn(pem: string, shown: string, hint: string): X509Certificate {
  const count = pem.split('-----BEGIN CERTIFICATE-----').length - 1;
  if (count !== 1) throw certificateError(`${shown} holds ${count} certificates, not one`, hint);
  try {
    return decoded(new X509Certificate(pem));
  } catch (error) {
    throw certificateError(`${shown} is not a readable certificate`, hint, error);
  }
}

/**
 * Reads the fields of `certificate` that OpenSSL decodes lazily, and returns `certificate`. This makes a
 * malformed field throw here, and not at some later use.
 */
function decoded(certificate: X509Certificate): X509Certificate {
  const { publicKey, validFrom, validTo } = certificate;
  for (const date of [validFrom, validTo]) certificateDate(date);
  validatedKey(publicKey);
  return certificate;
}

/** Throws `CERTIFICATE` unless `now` is within the certificate's validity period. */
function checkDates(path: string, certificate: X509Certificate, now: Date, expiredHint: string): void {
  const { validFrom, validTo } = certificate;
  if (now.getTime() > Date.parse(validTo))
    throw certificateError(`${displayPath(path)} expired on ${certificateDate(validTo)}`, expiredHint);
  if (now.getTime() < Date.parse(validFrom))
    throw certificateError(
      `${displayPath(path)} is not valid before ${certificateDate(validFrom)}`,
      `set this machine's clock, which says ${now.toISOString()}`,
    );
}

const weakKeyError = (path: string, hint: string): MpcError =>
  certificateError(`${displayPath(path)} has an RSA key of less than 2048 bits`, hint);

/** Throws `CERTIFICATE` unless `authority` is a root CA certificate that is valid at `now`. */
export function checkAuthority(cluster: ClusterConfig, authority: X509Certificate, now: Date): void {
  const path = cluster.caCertPath;
  const hint = replaceHint(cluster, path);
  if (!authority.ca || !authority.verify(authority.publicKey))
    throw certificateError(
      `${displayPath(path)} is not a root CA certificate`,
      "name the certificate of the CA that issued the parties' certificates as ca_cert",
    );
  checkDates(path, authority, now, hint);
  if (isWeak(authority.publicKey)) throw weakKeyError(path, hint);
}

/**
 * Throws `CERTIFICATE` unless peers will accept `certificate` as the certificate of `party` at the time
 * `now`.
 */
export function checkPartyCertificate(
  cluster: ClusterConfig,
  party: ClusterParty,
  certificate: X509Certificate,
  authority: X509Certificate,
  now: Date,
): void {
  const path = party.certPath;
  const shown = displayPath(path);
  const hint = replaceHint(cluster, path);
  const { names, fault: problem } = evaluateCertificate(certificate, [authority], cluster.parties, now);
  const [name] = names;
  switch (problem) {
    case 'other-authority':
      throw certificateError(`${shown} was not issued by the CA of ${displayPath(cluster.caCertPath)}`, hint);
    case 'expired':
    case 'not-yet-valid':
      checkDates(path, certificate, now, `${hint}; or ${renewHint(cluster, party.name)}`);
      break;
    case 'purpose':
      throw certificateError(`${shown} does not allow both roles of TLS, server and client`, hint);
    case 'weak-key':
      throw weakKeyError(path, hint);
    case 'several-names':
      throw certificateError(`${shown} names ${names.join(' and ')}, not ${party.name} alone`, hint);
  }
  if (name !== party.name) {
    const whose = name === undefined ? 'names no party of this cluster' : `is ${name}'s`;
    throw certificateError(`${shown} ${whose}, not ${party.name}'s: its DNS names decide`, hint);
  }
  if (problem === undefined) return;
  const file = displayPath(cluster.path);
  throw party.publicKey === undefined
    ? certificateError(
        `${shown} does not have the fingerprint that ${file} gives for ${party.name}`,
        `install the bundles from \`certs sign\`, this party's last; or correct the fingerprint (the file has ${fingerprintOf(certificate)}), or put the pinned certificate back`,
      )
    : certificateError(
        `${shown} is not for the public key that ${file} pins for ${party.name}`,
        `for a new key, install the bundles from \`certs sign\`: at one peer, then here, then at the rest; or correct public_key (the file has ${keyFingerprint(certificate.publicKey)})`,
      );
}

/**
 * Reads the private key in the PEM file at `path`. Throws `CERTIFICATE` if the key is invalid or other users
 * can access the file.
 */
export function readPrivateKey(
  cluster: ClusterConfig,
  path: string,
  hint = `put a usable copy of the key there; if there is none, move the file and its certificate away, and run ${invocation(cluster, 'certs')} on the CA's machine`,
): KeyObject {
  const pem = readPem(path, {
    code: 'CERTIFICATE',
    hint: `run ${invocation(cluster, 'certs')}, or copy the key here from the machine that created it`,
  });
  const shown = displayPath(path);
  if (isOpenToOthers(path)) throw certificateError(`${shown} is open to other users`, permissionsHint(path));
  try {
    return validatedKey(createPrivateKey(pem));
  } catch (error) {
    throw certificateError(`${shown} is not a PEM private key without passphrase`, hint, error);
  }
}

/** Throws `CERTIFICATE` unless `key` is the private key of `certificate`. */
export function checkKeyMatches(
  certificate: X509Certificate,
  certPath: string,
  key: KeyObject,
  keyPath: string,
): void {
  if (certificate.checkPrivateKey(key)) return;
  throw certificateError(
    `${displayPath(keyPath)} is not the key of ${displayPath(certPath)}`,
    'restore the matching files, or move both away and create new ones',
  );
}
