/** Runs one operation that deals new shares, and cuts it off at one exact message or write. */
import assert from 'node:assert/strict';
import { runDrill } from '#src/signer/party/recovery/drill.js';
import { DiskFault, halfOf, interceptChanges } from '../../support/storage/faulty-disk.js';
import { withoutBackupProofs } from '../stand-ins.js';
import { ask, type Call, newMessage } from './callers.js';
import { Cluster } from './cluster.js';
import { PAYEES } from './fixtures.js';
import { snapshotOf } from './history.js';
import { violationsOf } from './model/guarantees.js';
import { holdersOf, quorumOf, sharingOf } from './model/state.js';
import { MINUTE, type Plan, SECOND } from './plan.js';
import { confirmAttributes, recover } from './procedures.js';
import type { Site } from './site.js';

/**
 * The machine stops before one of its messages, before a write to its state folder, or during a write to its
 * backup folder. Or that write only fails.
 */
export const CUT_KINDS = ['message', 'write', 'backup', 'failing backup'] as const;

export interface Cut {
  readonly party: string;
  readonly kind: (typeof CUT_KINDS)[number];
  /** How many such messages or writes succeed first. */
  readonly after: number;
}

export interface Trial {
  readonly plan: Plan;
  readonly call: Omit<Call, 'party'>;
  readonly cut: Cut;
  /** The party that then loses its machine together with its backup folder. */
  readonly victim: string;
  /** Whether the operation is repeated, and the drill is run, before that loss. */
  readonly retries: boolean;
}

/** Prepares the cut. `struck` is called when it happens. Returns a function that ends it. */
function arm({ wires }: Cluster, { machine, backupFolder }: Site, cut: Cut, struck: () => void): () => void {
  let left = cut.after;
  const isDue = (): boolean => {
    if (left-- !== 0) return false;
    struck();
    if (cut.kind !== 'failing backup') machine.kill();
    return true;
  };
  if (cut.kind === 'message') wires.sending = (from) => void (from === cut.party && isDue());
  if (cut.kind === 'write') machine.crash = { writes: cut.after, isAfter: false, ended: struck };
  const restore = interceptChanges(({ name, args, path }, perform) => {
    // Nothing is synced in this simulation.
    if (!path.startsWith(backupFolder) || name === 'fsyncSync') return perform(...args);
    if (machine.life === undefined) throw new DiskFault('the machine has stopped');
    if (!cut.kind.endsWith('backup') || !isDue()) return perform(...args);
    if (name === 'writeFileSync') perform(args[0], halfOf(Buffer.from(args[1] as string)));
    throw new DiskFault('the write was cut off');
  });
  return () => {
    restore();
    wires.sending = machine.crash = undefined;
  };
}

/** Throws if a backup was missing or a key is lost. Returns false if the operation has ended before the cut. */
export async function runTrial(trial: Trial): Promise<boolean> {
  using cluster = new Cluster(trial.plan, await snapshotOf(trial.plan));
  return await cluster.run(play(cluster, trial));
}

async function play(cluster: Cluster, { call, cut, victim, retries }: Trial): Promise<boolean> {
  const { world, sites, trace } = cluster;
  for (const site of sites) {
    site.installPolicy(cluster.agreedPolicy);
    site.start();
  }
  await world.sleep(SECOND);
  let hasStruck = false;
  const disarm = arm(cluster, cluster.at(cut.party), cut, () => {
    hasStruck = true;
  });
  const fields = { ...call.fields, timeout: 30 * SECOND };
  const first = await ask(cluster, { ...call, fields, party: 'alice' });
  await world.sleep(SECOND);
  disarm();
  if (!hasStruck) {
    assert.equal(first.end, 'done', first.reason);
    return false;
  }
  if (retries) {
    cluster.at(cut.party).start();
    await world.sleep(MINUTE);
    if (first.end !== 'done') await assertDone(cluster, { ...call, party: 'alice' });
    await world.sleep(10 * SECOND);
    const folders = sites.map(({ backupFolder }) => backupFolder);
    const { error, damaged } = await runDrill(folders, { compute: withoutBackupProofs(world.dice.bytes) });
    assert.deepEqual([error?.message, damaged], [undefined, []]);
  }
  cluster.at(victim).lose(false, true);
  for (const site of sites) site.start();
  await world.sleep(MINUTE);
  await recover(cluster, cluster.at(victim), { usesCopies: true });
  await world.sleep(10 * SECOND);
  await confirmAttributes(cluster, cluster.at(victim));
  for (const key of new Set(['treasury', ...trace.all('confirmed').map((each) => each.key)]))
    await assertSigns(cluster, key, victim);
  assert.deepEqual(
    violationsOf(trace).map(({ check, text }) => `${check}: ${text}`),
    [],
  );
  return true;
}

async function assertDone(cluster: Cluster, call: Call): Promise<void> {
  const { end, reason } = await ask(cluster, { ...call, fields: { ...call.fields, timeout: 3 * MINUTE } });
  assert.equal(end, 'done', `${call.operation}: ${reason}`);
}

async function assertSigns(cluster: Cluster, key: string, party: string): Promise<void> {
  const { policy } = sharingOf(cluster.trace, key) ?? cluster.trace.last('confirmed', { key })!;
  // If a peer has missed the confirmation of a new key, only a refresh completes it.
  if (
    holdersOf(policy).some((each) => cluster.trace.last('key', { party: each, key })?.share === 'pending')
  ) {
    await assertDone(cluster, { party, operation: 'refresh', key });
    await cluster.world.sleep(10 * SECOND);
  }
  const message = newMessage(
    cluster,
    key === 'treasury' ? { kind: 'ethereum', amount: 1, payee: PAYEES[0] } : { kind: 'text', amount: 0 },
  );
  const fields = { quorum: quorumOf(policy, [party], holdersOf(policy)) };
  await assertDone(cluster, { party, operation: 'sign', key, message, fields });
}
