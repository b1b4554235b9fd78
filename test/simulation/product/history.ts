/**
 * Runs one plan against the product, and checks the observed trace against the model. The same plan always
 * gives the same result.
 */
import { setMaxListeners } from 'node:events';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join, sep } from 'node:path';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bytesToBigint } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { VERIFIERS } from '#src/mpc/crypto/curve/ecdsa.js';
import { addressesOf } from '#src/policy/content/addresses.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { signingKeyOf } from '#src/policy/content/signing-key.js';
import { displayPath } from '#src/signer/storage/files/files.js';
import { replaceGroup } from '../stand-ins.js';
import { Actions } from './actions.js';
import { aftermath } from './aftermath.js';
import { backupsIn } from './backup-watch.js';
import { ask } from './callers.js';
import { closeChats } from './chat.js';
import { Cluster, type Snapshot } from './cluster.js';
import { bytesOf, FIRST_KEYS, PAYEES, START_MILLIS, startOf } from './fixtures.js';
import { type Violation, violationsOf } from './model/guarantees.js';
import { pressuresOf } from './model/limit-guarantees.js';
import { situationsOf } from './model/situations.js';
import type { Trace } from './model/trace.js';
import { overlapsOf } from './overlaps.js';
import { KEYS, PARTIES, type Plan, SECOND, SHAPES } from './plan.js';
import { Disconnected } from './site.js';

const curve = replaceGroup(curveByName('secp256k1'));
const { G } = curve;
// A fee bump carries the signature (r, s) of its original. In the simulated group, the nonce point is ±r and
// the public key is the private key x, so the signature is valid if s·r = ±(digest + r·x).
VERIFIERS.secp256k1 = {
  verify: (signature, digest, key) => {
    const [r, s] = [bytesToBigint(signature.subarray(0, 32)), bytesToBigint(signature.subarray(32))];
    const expected = curve.mod(bytesToBigint(digest) + r * curve.point(key)!.x);
    return curve.mod(s * r) === expected || curve.mod(-s * r) === expected;
  },
};
// Decode one message now, because decoders load their libraries on first use. Loading takes real time, which
// must not pass during a simulated run.
await addressesOf(G);
await decodeMessage('ethereum', bytesOf({ number: 0, kind: 'ethereum', amount: 1, payee: PAYEES[0] }), {
  tokens: [],
  key: signingKeyOf(G, undefined),
  path: [],
});
// Skip real `fsync` calls, because the real files never have to survive a power cut.
Object.assign(fs, { fsyncSync: () => {} });
syncBuiltinESMExports();
setMaxListeners(0);

export interface History {
  readonly plan: Plan;
  readonly trace: Trace;
  readonly violations: readonly Violation[];
  readonly overlaps: readonly string[];
  /** The ways in which the run has reached a limit. */
  readonly pressures: readonly string[];
  /** The ways in which the run has put a decision about a payment to the test. */
  readonly situations: readonly string[];
  /** All records, messages and observations. The list is empty unless logging was requested. */
  readonly log: readonly string[];
}

export async function simulate(plan: Plan, { told = false } = {}): Promise<History> {
  using cluster = new Cluster(plan, await snapshotOf(plan), told);
  const { world, sites, trace, folder } = cluster;
  const actions = new Actions(cluster);
  world.time = startOf(plan) - START_MILLIS;
  for (const site of sites) {
    site.installPolicy(cluster.agreedPolicy);
    site.start();
  }
  await cluster.run(world.sleep(START_MILLIS));
  for (const site of sites) site.copyOffSite();
  await cluster.run(actions.play());
  await cluster.run(aftermath(cluster).then(() => closeChats(cluster))).catch((error: unknown) => {
    if (!(error instanceof Disconnected && trace.last('broke'))) throw error;
  });
  const plain = (text: string): string =>
    text
      .replaceAll(`${folder}/`, '')
      .replaceAll(`${displayPath(folder)}/`, '')
      .replace(/\b(?:0x)?([0-9a-f]{8})[0-9a-f]{24,}/g, '$1');
  return {
    plan,
    trace,
    violations: violationsOf(trace).map((each) => ({ ...each, text: plain(each.text) })),
    overlaps: overlapsOf(actions.spans()),
    pressures: pressuresOf(trace),
    situations: situationsOf(trace),
    log: world.history?.map(plain) ?? [],
  };
}

const snapshots = new Map<Plan['shape'], Snapshot>();

export async function snapshotOf(plan: Plan): Promise<Snapshot> {
  const { shape } = plan;
  const parties = PARTIES.slice(0, SHAPES[shape].holders);
  for (let seed = -1; !snapshots.has(shape); seed -= 1) {
    using cluster = new Cluster({
      ...plan,
      seed,
      parties,
      newcomer: undefined,
      backupSettings: undefined,
      dishonest: [],
      approval: 'auto',
      presignatures: 0,
      hasRealSessions: false,
      latency: 5,
    });
    const snapshot = await cluster.run(createKeys(cluster));
    if (snapshot !== undefined) snapshots.set(shape, snapshot);
  }
  return snapshots.get(shape)!;
}

/**
 * Creates the initial keys, and returns a snapshot. Returns undefined if the treasury's simulated public key
 * is not also a valid point on the real curve, because the Ethereum library could not derive an address from
 * it.
 */
async function createKeys(cluster: Cluster): Promise<Snapshot | undefined> {
  const { sites, world } = cluster;
  for (const site of sites) site.start();
  for (const name of KEYS) {
    const { end, reason } = await ask(cluster, {
      party: 'alice',
      operation: 'keygen',
      fields: { name, ...FIRST_KEYS[name] },
    });
    if (end !== 'done') throw new Error(reason);
    await world.sleep(SECOND);
  }
  const keys = sites[0]!.running!.context.store.keys();
  const { publicKey } = keys.find(({ terms: attributes }) => attributes.name === 'treasury')!.sharings[0]!
    .sharing;
  if (!secp256k1.utils.isValidPublicKey(publicKey.toBytes())) return undefined;
  for (const site of sites) {
    await site.command('add-client', { name: 'shop', keys: ['treasury'], may: ['sign', 'read'] });
  }
  // A daemon writes its own backups again, but cannot get those of its peers.
  const copies = backupsIn(cluster.folder).filter((path) => path.split(sep).length > 2);
  return {
    copies: new Map(copies.map((path) => [path, fs.readFileSync(join(cluster.folder, path), 'utf8')])),
    keyIds: new Map(
      keys.map(({ keyId, terms: attributes }) => [attributes.name!, Buffer.from(keyId).toString('hex')]),
    ),
    disks: new Map(
      sites.map(({ name, machine }) => [name, { files: machine.disk.files, log: [], journal: new Map() }]),
    ),
  };
}
