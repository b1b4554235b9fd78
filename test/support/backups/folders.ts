/** Backup folders that a test composes file by file, with real and with forged sharings of one key. */

import { createPublicKey } from 'node:crypto';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, type TestContext } from 'node:test';
import { concatBytes, randomBytes, Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { createBackup } from '#src/mpc/backup/backup.js';
import { backupToText } from '#src/mpc/backup/backup-file.js';
import type { Recipient, RecipientPrivateKey } from '#src/mpc/backup/recipient.js';
import { leaves, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { publicShares, share } from '#src/mpc/crypto/access/sharing.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { proofContext } from '#src/mpc/crypto/zk/context.js';
import { prove } from '#src/mpc/crypto/zk/dlog.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import {
  type Confirmation,
  type KeyShare,
  makeKeyShare,
  makeSharing,
  type Sharing,
  type SharingHistory,
} from '#src/mpc/protocol/key-share.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '#src/policy/key-attributes.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import { type BackupManifest, manifestText } from '#src/signer/party/backups/manifest-file.js';
import { readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { recoverInto } from '#src/signer/party/recovery/shares.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { withoutBackupProofs } from '../../simulation/stand-ins.js';
import type { RecoveryKey } from '../protocol/backups.js';
import { testHistory } from '../protocol/history.js';
import { temporaryFolder } from '../storage/stored-keys.js';

export const PARTIES = ['alice', 'bob', 'charlie'];
export const REAL: KeyAttributes = {
  ...DEFAULT_ATTRIBUTES,
  name: 'treasury',
  kinds: ['bytes', 'text'],
  number: 1,
};
export const FORGED: KeyAttributes = { ...DEFAULT_ATTRIBUTES, name: 'petty-cash', number: 99 };

const curve = curveByName('P-256');
/**
 * The real signing policy. It lists bob and charlie first, so that the forged policies can give them the same
 * positions.
 */
const POLICY = parsePolicy({ threshold: 2, of: ['bob', 'charlie', 'alice'] }, PARTIES);

/** A sharing, with the shares that the author of a backup file knows. */
export interface Known {
  readonly sharing: Sharing;
  readonly shares: ReadonlyMap<PartyName, bigint>;
  readonly confirmation: Confirmation | null;
}

export const shareOf = ({ sharing, shares }: Known, party: PartyName = 'alice'): KeyShare =>
  makeKeyShare(sharing, party, Secret.fromBigint(shares.get(party)!, 32));

/**
 * Adds a confirmation to a sharing. It creates proofs for the known shares, and copies the other proofs from
 * `published`.
 */
function confirmed(sharing: Sharing, shares: Known['shares'], published?: Known): Known {
  const sid = published?.confirmation?.sid ?? randomBytes(32);
  const proofs = sharing.parties.map((party) => {
    const x = shares.get(party);
    if (x === undefined) return published!.confirmation!.proofs[published!.sharing.parties.indexOf(party)]!;
    const context = proofContext({ sid }, { step: 'holding', curve }, party, '*', sharing.shid);
    const { A, z } = prove(context, { X: sharing.publicShares.get(party)! }, { x }, randomBytes);
    return concatBytes(A.toBytes(), curve.scalarBytes(z));
  });
  return { sharing, shares, confirmation: { sid, proofs } };
}

/**
 * Creates a key, and returns a function that creates confirmed sharings of that key. If `history` is `null`,
 * the sharing has the format of version 0.1.0. Any two of the `holders` can sign.
 */
export function newKey(): (
  epoch: number,
  history?: Partial<SharingHistory> | null,
  holders?: readonly PartyName[],
) => Known {
  const secret = curve.randomScalar(randomBytes);
  const first = testHistory();
  return (epoch, history = {}, holders) => {
    const policy = holders ? parsePolicy({ threshold: 2, of: holders }, holders) : POLICY;
    const { shares, commitments } = share(curve, policy, secret, randomBytes);
    const parts = { curve, policy, epoch, publicKey: curve.multiplyBase(secret) };
    const sharing = makeSharing(
      { ...parts, publicShares: publicShares(curve, policy, commitments) },
      { ...first, sid: randomBytes(32), ...history },
    );
    return confirmed(history === null ? { ...sharing, history: undefined } : sharing, shares);
  };
}

function madeUp(real: Known, tree: object, shares: Known['shares'], epoch: number): Known {
  const policy = parsePolicy(tree, [...new Set([...PARTIES, ...shares.keys()])]);
  const parties = leaves(policy);
  const pointOf = (party: PartyName) =>
    shares.has(party) ? curve.multiplyBase(shares.get(party)!) : real.sharing.publicShares.get(party)!;
  const points = new Map(parties.map((party) => [party, pointOf(party)]));
  const sharing = { ...real.sharing, policy, parties, publicShares: points, epoch, history: undefined };
  return confirmed(sharing, shares, real);
}

/**
 * Forges a sharing without knowing any real share. The record has no history, and the published proofs of
 * `real` are valid for it.
 *
 * An AND gate with three children has the value 3a − 3b + c. The two invented shares are equal and cancel
 * out, so the public key stays the same.
 */
export const withoutSecret = (real: Known, epoch: number): Known =>
  madeUp(
    real,
    { and: ['alice', 'nobody', { threshold: 2, of: ['bob', 'charlie'] }] },
    new Map([
      ['alice', 7n],
      ['nobody', 7n],
    ]),
    epoch,
  );

/**
 * Like {@link withoutSecret}, but the forger knows charlie's share x, and the policy lists only parties of
 * the cluster. An AND gate with two children has the value 2a − b, so the invented shares x + 1 and x + 2
 * combine to x.
 */
export function withShareOfCharlie(real: Known, epoch: number): Known {
  const x = real.shares.get('charlie')!;
  const shares = new Map([
    ['alice', curve.mod(x + 1n)],
    ['charlie', curve.mod(x + 2n)],
  ]);
  return madeUp(real, { threshold: 2, of: ['bob', { and: ['alice', 'charlie'] }] }, shares, epoch);
}

/**
 * Adds the real history to a forged sharing. Its sharing id (`shid`) can then be recomputed, so none of the
 * published proofs is valid for it.
 */
export const withHistory = ({ sharing, shares }: Known, { sharing: real }: Known): Known => ({
  sharing: makeSharing(sharing, real.history!),
  shares,
  confirmation: null,
});

export const manifestOf = (
  { sharing, confirmation }: Known,
  fields: Partial<BackupManifest> = {},
): BackupManifest => ({
  ...{ party: 'alice', written: '2026-01-01T00:00:00.000Z', sharing, confirmation },
  ...{ attributes: REAL, pending: null, siblings: [], ...fields },
});

export const manifestFile = (known: Known, fields: Partial<BackupManifest> = {}): string =>
  manifestText(manifestOf(known, fields), shareOf(known, fields.party));

export interface BackupOptions {
  readonly party?: PartyName;
  /** The date in the backup's label, in seconds after a fixed time in the past. */
  readonly second?: number;
  /**
   * Whether the backup has a proof. The default is false, because proofs are slow to compute, and a backup
   * can be decrypted without one.
   */
  readonly hasProof?: boolean;
}

export async function backupFile(
  known: Known,
  recipient: Recipient,
  { party = 'alice', second = 0, hasProof = false }: BackupOptions = {},
): Promise<string> {
  const subject = { ...known.sharing, party, label: `backup-${party}-${1_700_000_000 + second}` };
  const compute = (hasProof ? inlineCompute : withoutBackupProofs)(randomBytes);
  return backupToText(await createBackup(compute, subject, shareOf(known, party).x, recipient));
}

/**
 * Returns a function that creates a folder with the given files. All these folders are removed after the last
 * test of the file.
 */
export function backupFolders(): (files?: Readonly<Record<string, string>>) => string {
  const { folder: root, remove } = temporaryFolder();
  after(remove);
  return (files = {}) => {
    const folder = mkdtempSync(join(root, 'folder-'));
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text, { mode: 0o600 });
    }
    return folder;
  };
}

/** Does what `backup recover FOLDER` does, with a keystore that is already open. */
export const recoverFolder = (
  store: Keystore,
  cluster: ClusterConfig,
  folder: string,
  key: RecipientPrivateKey,
): ReturnType<typeof recoverInto> =>
  recoverInto(store, cluster, {
    ...{ found: readBackupFolder(folder, store.party), key },
    ...{ signal: new AbortController().signal, tell() {} },
  });

/** Collects what commands print in this process, until the test ends. */
export function captureOutput(t: TestContext): () => string {
  let printed = '';
  for (const stream of [process.stdout, process.stderr]) {
    const write = stream.write.bind(stream);
    // Commands write strings, whereas the test runner writes its report as bytes. So capture only strings.
    t.mock.method(stream, 'write', (...args: Parameters<typeof write>) => {
      if (typeof args[0] !== 'string') return write(...args);
      printed += args[0];
      return true;
    });
  }
  return () => {
    const text = printed.replace(/\s+/g, ' ');
    printed = '';
    return text;
  };
}

export const publicPemOf = ({ recipient }: RecoveryKey): string =>
  createPublicKey({ key: Buffer.from(recipient.encoded), format: 'der', type: 'spki' })
    .export({ type: 'spki', format: 'pem' })
    .toString();
