/**
 * The example cluster, with alice, bob, charlie and dave on this machine. The commands `run` and `demo` use
 * it for the demo ceremony, which creates a key, signs with it and discards it. This file also creates the
 * certificates of the example cluster if they are missing.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ClusterConfig, loadCluster } from '../../signer/config/cluster.js';
import { freePorts } from '../../signer/network/free-ports.js';
import { exists, PUBLIC, withFile, writeNewFile } from '../../signer/storage/files/files.js';

const NAMES = ['alice', 'bob', 'charlie', 'dave'];
const HOST = '127.0.0.1';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/**
 * A script that runs a command while it holds a lock, so that two such commands cannot run at once. The
 * script exists in a clone of the repository, but not in an installed package.
 */
const LOCK_SCRIPT = join(ROOT, 'scripts', 'alone.js');

/**
 * Whether `cluster` is the example cluster. That requires all of the following:
 *
 * - This program runs from a clone of the repository.
 * - `cluster` is the cluster.json of that clone.
 * - Nobody has edited the file to describe a real cluster.
 */
const isExampleOfClone = ({ path, parties }: ClusterConfig): boolean =>
  path === join(ROOT, 'cluster.json') &&
  exists(LOCK_SCRIPT) &&
  parties.every(
    ({ name, host, fingerprint }) => NAMES.includes(name) && host === HOST && fingerprint === undefined,
  );

/**
 * Creates the certificates of the example cluster if it has no CA yet, and reports that on standard error.
 * Does nothing for any other cluster.
 *
 * Parties in several terminals may start at the same time. So the certificates are created under a lock,
 * which `make run-alice` also uses.
 *
 * This function does not throw if the certificates cannot be created. The party fails later, when it loads
 * its certificate, and that error names the missing file.
 */
export async function certifyExample(cluster: ClusterConfig, signal: AbortSignal): Promise<void> {
  // Check for all certificates, and not only the CA's. A party in another terminal may be halfway through
  // writing them. This party must then wait for the lock.
  const files = [cluster.caCertPath, ...cluster.parties.map(({ certPath }) => certPath)];
  if (!isExampleOfClone(cluster) || files.every(exists)) return;
  const certs = [join(ROOT, 'dist/apps/cli/main.js'), 'certs', '--if-none'];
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
  const { makeCertificates } = await import('../../signer/certificates/trial-ca.js');
  await makeCertificates(loadCluster(path));
  return path;
}
