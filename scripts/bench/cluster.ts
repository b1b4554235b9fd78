/** A cluster on this machine, in a temporary folder. */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { command } from '#test/support/processes/command.js';
import { ROOT } from './measure.js';

/** The launcher of the version in the folder `root`. */
export const launcherOf = (root: string): string => join(root, 'scripts/ecdsa-mpc.js');

/** A port that is free now. */
function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer().once('error', reject);
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      server.close(() => resolve(typeof address === 'object' && address ? address.port : 0));
    });
  });
}

/** A folder with the example cluster, or its first `count` parties, on free ports, and with the fields `changed`. */
export async function makeCluster(changed: Readonly<Record<string, unknown>>, count = 4): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-bench-'));
  const cluster = JSON.parse(readFileSync(join(ROOT, 'cluster.json'), 'utf8'));
  cluster.parties.splice(count);
  for (const party of cluster.parties) party.address = `127.0.0.1:${await freePort()}`;
  writeFileSync(join(cwd, 'cluster.json'), JSON.stringify({ ...cluster, ...changed }));
  const { status, stderr } = await command(['certs'], { cwd });
  if (status !== 0) throw new Error(`the certificates were not made: ${stderr}`);
  return cwd;
}
