/**
 * The example cluster, with alice, bob, charlie and dave on this machine. Certificates are created
 * automatically only for this cluster, and only for the ceremony, which discards its key.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ClusterConfig, loadCluster } from '../config/cluster.js';
import { freePorts } from '../network/free-ports.js';
import { exists, PUBLIC, withFile, writeNewFile } from '../storage/files/files.js';

const NAMES = ['alice', 'bob', 'charlie', 'dave'];
const HOST = '127.0.0.1';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
/**
 * A script that runs a command under a lock. It exists in a clone of the repository, but not in an installed
 * package.
 */
const LOCK_SCRIPT = join(ROOT, 'scripts', 'alone.js');

/**
 * Whether `cluster` is the example cluster.json of the repository clone that is running, and has not been
 * edited into a real cluster.
 */
const isExampleOfClone = ({ path, parties }: ClusterConfig): boolean =>
  path === join(ROOT, 'cluster.json') &&
  exists(LOCK_SCRIPT) &&
  parties.every(
    ({ name, host, fingerprint }) => NAMES.includes(name) && host === HOST && fingerprint === undefined,
  );

/**
 * Creates the certificates of a clone's example cluster if it has no CA yet, and reports that on standard
 * error. Parties in several terminals may start at once, so they take turns under the same lock as `make
 * run-alice`. If the certificates cannot be created, this function does not throw: loading the party's
 * identity then names the missing file.
 */
export async function certifyExample(cluster: ClusterConfig, signal: AbortSignal): Promise<void> {
  // Check all certificates and not only the CA's, because a party in another terminal may still be writing
  // the others.
  const files = [cluster.caCertPath, ...cluster.parties.map(({ certPath }) => certPath)];
  if (!isExampleOfClone(cluster) || files.every(exists)) return;
  const certs = [join(ROOT, 'dist', 'cli', 'main.js'), 'certs', '--if-none'];
  const child = spawn(process.execPath, [LOCK_SCRIPT, process.execPath, ...certs], {
    cwd: ROOT,
    stdio: ['ignore', 2, 2],
    signal,
  });
  await once(child, 'close');
}

/**
 * Writes an example cluster with certificates into a temporary folder, which is deleted when the process
 * exits. Returns the path of the cluster file.
 */
export async function temporaryExample(): Promise<string> {
  const folder = withFile(tmpdir(), 'name a folder that you may write in TMPDIR', () =>
    mkdtempSync(join(tmpdir(), 'ecdsa-mpc-demo-')),
  );
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const ports = await freePorts(HOST, NAMES.length);
  const parties = NAMES.map((name, at) => ({
    name,
    address: `${HOST}:${ports[at]}`,
    cert: `${name}-cert.pem`,
    key: `${name}-key.pem`,
  }));
  const path = join(folder, 'cluster.json');
  writeNewFile(path, JSON.stringify({ ca_cert: 'rootCA.pem', parties }), PUBLIC);
  const { makeCertificates } = await import('../certificates/trial-ca.js');
  await makeCertificates(loadCluster(path));
  return path;
}
