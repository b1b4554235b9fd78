/** A cluster on this machine, in a temporary folder. */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '#src/signer/network/free-ports.js';
import { TcpProxy } from '#test/support/network/proxy.js';
import { command } from '#test/support/processes/command.js';
import { ROOT } from './measure.js';

/** The launcher of the version in the folder `root`. */
export const launcherOf = (root: string): string => join(root, 'scripts/ecdsa-mpc.js');

/**
 * Creates a folder with the first `count` parties of the example cluster, on free ports. `changed` overrides
 * fields of the cluster file.
 */
export async function makeCluster(changed: Readonly<Record<string, unknown>>, count = 4): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-bench-'));
  const cluster = JSON.parse(readFileSync(join(ROOT, 'cluster.json'), 'utf8'));
  cluster.parties.splice(count);
  const ports = await freePorts('127.0.0.1', count);
  for (const [i, party] of cluster.parties.entries()) party.address = `127.0.0.1:${ports[i]}`;
  writeFileSync(join(cwd, 'cluster.json'), JSON.stringify({ ...cluster, ...changed }));
  const { status, stderr } = await command(['certs'], { cwd });
  if (status !== 0) throw new Error(`the certificates were not made: ${stderr}`);
  return cwd;
}

/** The cluster file of one party, which {@link delayLinks} writes. */
export const clusterFileOf = (party: string): string => `cluster-${party}.json`;

/**
 * Gives each party in `cwd` its own cluster file, which routes its peer connections through delaying proxies.
 * A round trip to a peer then takes `delay` milliseconds.
 */
export async function delayLinks(cwd: string, delay: number): Promise<AsyncDisposable> {
  const cluster = JSON.parse(readFileSync(join(cwd, 'cluster.json'), 'utf8'));
  const parties: readonly { readonly name: string; readonly address: string }[] = cluster.parties;
  const proxies = await Promise.all(
    (delay === 0 ? [] : parties).map(({ address }) => TcpProxy.start(Number(address.split(':')[1]))),
  );
  for (const proxy of proxies) proxy.delayMillis = delay / 2;
  for (const self of parties) {
    const seen = parties.map((party, i) =>
      party === self || delay === 0 ? party : { ...party, address: `127.0.0.1:${proxies[i]!.port}` },
    );
    writeFileSync(join(cwd, clusterFileOf(self.name)), JSON.stringify({ ...cluster, parties: seen }));
  }
  return {
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all(proxies.map((proxy) => proxy.close()));
    },
  };
}
