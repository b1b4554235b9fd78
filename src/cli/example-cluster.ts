/**
 * The example cluster: alice, bob, charlie and dave on this machine. Only the ceremony, which throws its key away, gets certificates
 * without asking for them, and only for this cluster.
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
/** A clone has this script, and a package has not. */
const ALONE = join(ROOT, 'scripts', 'alone.js');

/** Whether `cluster` is the cluster.json of the clone that runs, and nobody has made a real cluster of that file. */
const isExampleOfClone = ({ path, parties }: ClusterConfig): boolean =>
  path === join(ROOT, 'cluster.json') &&
  exists(ALONE) &&
  parties.every(
    ({ name, host, fingerprint }) => NAMES.includes(name) && host === HOST && fingerprint === undefined,
  );

/**
 * Makes the certificates of a clone's example cluster, if it has no CA yet, and says so on standard error. Several terminals may start at
 * once: they take turns as `make run-alice` does. After a failure, loading the identity names the file that is missing.
 */
export async function certifyExample(cluster: ClusterConfig, signal: AbortSignal): Promise<void> {
  // The CA alone proves nothing: another terminal may be writing the rest.
  const files = [cluster.caCertPath, ...cluster.parties.map(({ certPath }) => certPath)];
  if (!isExampleOfClone(cluster) || files.every(exists)) return;
  const certs = [join(ROOT, 'dist', 'cli', 'main.js'), 'certs', '--if-none'];
  const child = spawn(process.execPath, [ALONE, process.execPath, ...certs], {
    cwd: ROOT,
    stdio: ['ignore', 2, 2],
    signal,
  });
  await once(child, 'close');
}

/** Writes an example cluster with certificates into a folder that goes when the process ends. Returns the path of the cluster file. */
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
