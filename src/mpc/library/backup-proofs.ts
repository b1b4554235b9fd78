/** The proof that a backup has for each sharing (docs/security/protocol.md §10, the library). */
import { z } from 'zod';
import { bytesToBigint, type Random, type Secret } from '../../core/bytes.js';
import { byteString, bytesField } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { HPKE_BYTES } from '../backup/hpke-recipient.js';
import {
  type Ciphertext,
  cover,
  cutOf,
  decrypt,
  encrypt,
  SALT_BYTES,
  SEED_BYTES,
  type Statement,
  verify,
} from '../backup/pve.js';
import type { RecipientPrivateKey } from '../backup/recipient.js';
import { SCALAR_BYTES } from '../crypto/curve/curve.js';
import type { ClaimedSharing } from '../protocol/key-share.js';
import { recordOf } from '../protocol/stored-sharing.js';
import type { NamedKeys } from './named-keys.js';
import { recipientOf } from './recovery-key.js';

/** More than the largest encrypted share. */
export const MAX_PROOF_BYTES = 8 * 1024;

const { closed: CLOSED } = cutOf('hpke-p256');
const isAscending = (closed: Uint8Array): boolean => closed.every((j, k) => k === 0 || j > closed[k - 1]!);

export const proofField = z
  .strictObject({
    salt: bytesField(SALT_BYTES),
    closed: bytesField(CLOSED).refine(isAscending, 'not ascending'),
    seeds: byteString,
    rows: z.array(z.strictObject({ c: bytesField(HPKE_BYTES), z: bytesField(SCALAR_BYTES) })).length(CLOSED),
  })
  .refine(
    ({ closed, seeds }) => seeds.length === SEED_BYTES * cover([...closed]).length,
    'too few or too many seeds',
  );

/** One encrypted share, with the proof that its recovery key opens it. */
export type Proof = z.output<typeof proofField>;

/** Whose share of which sharing a proof is about. `holder` must hold one, and `recoveryKey` be on P-256. */
export interface Claim {
  readonly sharing: ClaimedSharing;
  readonly holder: PartyName;
  readonly recoveryKey: Uint8Array;
  /**
   * What the sharing records for all holders, since wrong ones would keep a recovered share from refreshing.
   * Undefined in a backup of version 1.
   */
  readonly recoveryKeys: NamedKeys | undefined;
}

export function prove(claim: Claim, x: Secret, random: Random): Proof {
  const { salt, closed, seeds, rows } = encrypt(statementOf(claim), x, random);
  const encoded = rows.map(({ c, z }) => ({ c, z: claim.sharing.curve.scalarBytes(z) }));
  return { salt, closed: Uint8Array.from(closed), seeds, rows: encoded };
}

/** Whether the recovery key opens `proof` to the holder's share. */
export function isRecoverable(claim: Claim, proof: Proof): boolean {
  const ciphertext = ciphertextOf(proof);
  return (
    ciphertext.rows.every(({ z }) => z < claim.sharing.curve.q) && verify(statementOf(claim), ciphertext)
  );
}

export const open = (claim: Claim, proof: Proof, key: RecipientPrivateKey): Secret | undefined =>
  decrypt(statementOf(claim), ciphertextOf(proof), key);

const statementOf = ({ sharing, holder, recoveryKey, recoveryKeys = [] }: Claim): Statement => ({
  curve: sharing.curve,
  label: 'library',
  Q: sharing.publicShares.get(holder)!,
  recipient: recipientOf(recoveryKey),
  subject: [holder, recordOf(sharing), ...recoveryKeys.map((each) => [each.holder, each.key ?? ''])],
});

const ciphertextOf = ({ salt, closed, seeds, rows }: Proof): Ciphertext => ({
  salt,
  closed: [...closed],
  seeds,
  rows: rows.map(({ c, z }) => ({ c, z: bytesToBigint(z) })),
});
