/** Operators who lock a party's TLS key with `certs lock`, and lift the lock later. */
import { succeeds } from './approvers.js';
import type { Cluster } from './cluster.js';
import type { Step } from './plan.js';
import type { Site } from './site.js';

/** Returns false if nobody could lock the key. `wait` resolves when the locks are to be lifted. */
export async function lockKey(
  cluster: Cluster,
  { party: peer, by }: Step<'lock-key'>,
  wait: () => Promise<void>,
): Promise<false | undefined> {
  const lock = async (site: Site): Promise<void> => {
    const { locks } = await site.command('lock-key', { peer, on: true });
    cluster.note({
      type: 'key-lock',
      party: site.name,
      peer,
      publicKey: locks[0]!.publicKey,
      isLocked: true,
    });
    if (cluster.wires.isUp(site.name, peer)) noteAdmissions(cluster, site.name, peer);
  };
  const sites = cluster.sites.filter(({ name }) => name !== peer && (by ?? name) === name);
  const locked = await Promise.all(sites.map((site) => succeeds(cluster, site.name, lock(site))));
  if (!locked.includes(true)) return false;
  await wait();
  await unlockAll(cluster);
  return undefined;
}

/** Lifts the locks of all running daemons. The end of the run repeats this for those that were down. */
export async function unlockAll(cluster: Cluster): Promise<void> {
  for (const site of cluster.sites)
    for (const { peer } of site.running?.context.peerKeys.locks ?? []) {
      cluster.note({ type: 'key-lock', party: site.name, peer, publicKey: undefined, isLocked: false });
      await succeeds(cluster, site.name, site.command('lock-key', { peer, on: false }));
    }
}

/** Notes the keys of a connection, at each side that has ever locked the other. */
export function noteAdmissions(cluster: Cluster, one: string, other: string): void {
  for (const [party, peer] of [
    [one, other],
    [other, one],
  ] as const)
    if (cluster.trace.last('key-lock', { party, peer }))
      cluster.note({ type: 'admitted', party, peer, publicKey: cluster.wires.bundleOf(peer)?.own.publicKey });
}
