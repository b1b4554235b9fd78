/**
 * Creates all TLS certificates of a cluster on one machine: a CA and one certificate per party, all with
 * P-256. Valid files are left as they are, and missing certificates are issued by the existing CA. An invalid
 * file is reported but never replaced, because there may be no other copy of it.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { dirname } from 'node:path';
import { MpcError } from '../../core/errors.js';
import type { ClusterConfig, ClusterParty } from '../config/cluster.js';
import { displayPath, exists, makeFolder, PUBLIC, SECRET, writeNewFile } from '../storage/files/files.js';
import {
  caKeyPath,
  certificateError,
  checkAuthority,
  checkKeyMatches,
  checkPartyCertificate,
  invocation,
  readCertificate,
  readPrivateKey,
} from './files.js';
import { isP256, issueAuthority, issueParty } from './issue.js';

/**
 * The state of one certificate file or key file after {@link makeCertificates} has run. The outcome `absent`
 * means that the file is a private key that is kept on another machine.
 */
export interface CertificateFile {
  readonly path: string;
  readonly outcome: 'made' | 'kept' | 'absent';
  readonly validTo?: Date | undefined;
}

/** A certificate and its key. Each is undefined if its file is not on this machine. */
interface CertificateAndKey {
  readonly certPath: string;
  readonly keyPath: string;
  readonly certificate: X509Certificate | undefined;
  readonly key: KeyObject | undefined;
}

/**
 * Calls `action` and returns its result. An implementation may catch a `CERTIFICATE` error and save it for
 * later. It then returns undefined.
 */
type ErrorCollector = <T>(action: () => T) => T | undefined;

/**
 * Creates the missing certificates and keys of `cluster`. A second run changes nothing. If a certificate
 * exists but its key does not, no key is created. The key is then assumed to be on its owner's machine.
 *
 * Writes nothing and throws `CERTIFICATE` in these cases:
 *
 * - An existing file is expired, unreadable, or does not match the other files.
 * - A party's certificate is missing, and the existing CA's key is not on this machine.
 *
 * Throws `FILE` if a file cannot be written.
 */
export async function makeCertificates(
  cluster: ClusterConfig,
  now = new Date(),
): Promise<readonly CertificateFile[]> {
  const found = inspect(cluster, now);
  const missing = found.parties.find(({ pair }) => pair.certificate === undefined);
  if (missing !== undefined) checkAbleToSign(cluster, found.authority, missing.pair.certPath);
  const authority = await complete(found.authority, (key) => issueAuthority(key, now));
  const files = describe(found.authority, authority);
  for (const { party, pair } of found.parties) {
    const issue = (key: KeyObject): Promise<string> =>
      issueParty(party, key, { certificate: authority.certificate!, key: authority.key! }, { now });
    files.push(...describe(pair, await complete(pair, issue)));
  }
  return files;
}

/**
 * Creates only the CA of `cluster`, unless the CA already exists. Throws like {@link makeCertificates}. Also
 * throws if the CA is missing but party certificates exist, because those certificates would not be valid
 * under a new CA.
 */
export async function makeAuthorityAlone(
  cluster: ClusterConfig,
  now = new Date(),
): Promise<readonly CertificateFile[]> {
  const found = inspectAuthority(cluster, now, (action) => action());
  const issued = cluster.parties.find(({ certPath }) => exists(certPath));
  if (found.certificate === undefined && issued !== undefined) throw missingCaError(cluster, issued);
  return describe(found, await complete(found, (key) => issueAuthority(key, now)));
}

/** Throws `CERTIFICATE` if the CA exists but cannot issue the certificate that is missing at `path`. */
function checkAbleToSign(cluster: ClusterConfig, authority: CertificateAndKey, path: string): void {
  if (authority.certificate === undefined) return;
  const keyPath = displayPath(authority.keyPath);
  if (authority.key === undefined)
    throw certificateError(
      `${displayPath(path)} is missing, and so is the CA's key ${keyPath}`,
      `run ${invocation(cluster, 'certs')} on the machine that holds the CA's key; a party needs only the CA's certificate and its own certificate and key`,
    );
  if (!isP256(authority.key))
    throw certificateError(
      `${displayPath(path)} is missing, and ${keyPath} is not a P-256 key`,
      'create the certificate with the tools that created the CA: ecdsa-mpc signs with P-256 only',
    );
}

/**
 * Returns one entry for the certificate and one for its key. Each entry says whether the file was created,
 * was kept, or is absent.
 */
function describe(before: CertificateAndKey, after: CertificateAndKey): CertificateFile[] {
  const outcome = (old: unknown, present: unknown) =>
    old !== undefined ? 'kept' : present !== undefined ? 'made' : 'absent';
  const { certificate } = after;
  return [
    {
      path: after.certPath,
      outcome: outcome(before.certificate, certificate),
      validTo: certificate && new Date(certificate.validTo),
    },
    { path: after.keyPath, outcome: outcome(before.key, after.key) },
  ];
}

/** Checks all files that already exist. Throws one `CERTIFICATE` error that names all invalid files. */
function inspect(
  cluster: ClusterConfig,
  now: Date,
): { authority: CertificateAndKey; parties: { party: ClusterParty; pair: CertificateAndKey }[] } {
  const problems: MpcError[] = [];
  const attempt: ErrorCollector = (action) => {
    try {
      return action();
    } catch (error) {
      if (!(error instanceof MpcError) || error.code !== 'CERTIFICATE') throw error;
      problems.push(error);
      return undefined;
    }
  };
  const authority = inspectAuthority(cluster, now, attempt);
  // Stop here if the CA is invalid, because all party certificates would then appear invalid too.
  if (problems.length > 0) throw allProblems(problems);
  const parties = cluster.parties.map((party) => ({
    party,
    pair: inspectPair(
      cluster,
      party,
      (certificate) => {
        if (authority.certificate === undefined) throw missingCaError(cluster, party);
        checkPartyCertificate(cluster, party, certificate, authority.certificate, now);
      },
      attempt,
    ),
  }));
  if (problems.length > 0) throw allProblems(problems);
  return { authority, parties };
}

/** Reads and checks the CA's certificate and key, if they exist. */
const inspectAuthority = (cluster: ClusterConfig, now: Date, attempt: ErrorCollector): CertificateAndKey =>
  inspectPair(
    cluster,
    { certPath: cluster.caCertPath, keyPath: caKeyPath(cluster) },
    (certificate) => checkAuthority(cluster, certificate, now),
    attempt,
  );

/** Reads and checks the certificate and key at these paths, if they exist. */
function inspectPair(
  cluster: ClusterConfig,
  { certPath, keyPath }: Pick<CertificateAndKey, 'certPath' | 'keyPath'>,
  check: (certificate: X509Certificate) => void,
  attempt: ErrorCollector,
): CertificateAndKey {
  const certificate = attempt(() => {
    if (!exists(certPath)) return undefined;
    const read = readCertificate(cluster, certPath);
    check(read);
    return read;
  });
  const key = attempt(() => {
    if (!exists(keyPath)) return undefined;
    const read = readPrivateKey(cluster, keyPath);
    if (certificate !== undefined) checkKeyMatches(certificate, certPath, read, keyPath);
    else if (!isP256(read))
      throw certificateError(
        `${displayPath(keyPath)} is not a P-256 key`,
        `move the key away and run ${invocation(cluster, 'certs')}, or put its certificate beside it`,
      );
    return read;
  });
  return { certPath, keyPath, certificate, key };
}

const missingCaError = (cluster: ClusterConfig, party: ClusterParty): MpcError =>
  certificateError(
    `${displayPath(party.certPath)} exists, but ${displayPath(cluster.caCertPath)}, whose CA issued it, does not`,
    `put the CA's certificate back, or delete the parties' certificates too and run ${invocation(cluster, 'certs')}`,
  );

function allProblems(problems: readonly MpcError[]): MpcError {
  if (problems.length === 1) return problems[0]!;
  return certificateError(
    problems.map((problem) => problem.message).join('; '),
    [...new Set(problems.map((problem) => problem.hint))].join('; '),
  );
}

/**
 * Creates the certificate of `pair` if it is missing. The key is then created too, unless it exists already,
 * for example from an interrupted run.
 */
async function complete(
  pair: CertificateAndKey,
  issue: (key: KeyObject) => Promise<string>,
): Promise<CertificateAndKey> {
  if (pair.certificate !== undefined) return pair;
  const key = pair.key ?? newKey(pair.keyPath);
  const pem = await issue(key);
  makeFolder(dirname(pair.certPath));
  writeNewFile(pair.certPath, pem, PUBLIC);
  return { ...pair, key, certificate: new X509Certificate(pem) };
}

/** Creates a P-256 key and writes it to `path` (PKCS#8, readable only by its owner). */
export function newKey(path: string): KeyObject {
  const { privateKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
  makeFolder(dirname(path));
  writeNewFile(path, privateKey, SECRET);
  return createPrivateKey(privateKey);
}
