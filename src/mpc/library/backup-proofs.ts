/**
 * The two proofs that a backup has for each sharing (docs/security/protocol.md §10, the library).
 *
 * The ciphertext is slow to make and to verify. It depends only on its sharing, party and recovery key, so
 * later backups reuse it. The signature is fast, and binds it to the rest of the backup.
 */
import { bytesToBigint, randomBytes, type Secret, toHex } from '../../core/bytes.js';
import { encode } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { type Ciphertext, decrypt, encrypt, type Statement, verify } from '../backup/pve.js';
import type { Recipient, RecipientPrivateKey } from '../backup/recipient.js';
import { proofContext } from '../crypto/zk/context.js';
import * as dlog from '../crypto/zk/dlog.js';
import type { ClaimedSharing } from '../protocol/key-share.js';
import { recordOf } from '../protocol/stored-sharing.js';
import type { Entry } from './backup-format.js';

/** What a backup says, apart from its proofs. `self` holds a share of every sharing. */
export interface Claims {
  readonly self: PartyName;
  readonly pending: boolean;
  readonly recipient: Recipient;
  readonly sharings: readonly ClaimedSharing[];
}

/** Four shares with the most sharings, or 2 MB of ciphertexts. */
const REMEMBERED = 256;

/**
 * Each refresh that is cut off adds a sharing. Without these caches each `save` would be slower than the
 * last, until every refresh timed out. They hold only public values.
 */
const made = new Map<string, Entry['ciphertext']>();
const verified = new Map<string, boolean>();

/** Returns the cached result for `key`, or computes it. The entry that was used longest ago makes room. */
export function cached<T>(cache: Map<string, T>, key: string, compute: () => T): T {
  const value = cache.get(key) ?? compute();
  cache.delete(key);
  cache.set(key, value);
  if (cache.size > REMEMBERED) cache.delete(cache.keys().next().value!);
  return value;
}

/** The proofs of one backup. */
export class Proofs {
  readonly #claims: Claims;
  readonly #sid: Uint8Array;

  constructor(claims: Claims) {
    const { self, pending, recipient, sharings } = claims;
    this.#claims = claims;
    this.#sid = hash('library backup claims', [
      self,
      BigInt(pending),
      recipient.encoded,
      sharings.map(recordOf),
    ]);
  }

  prove(sharing: ClaimedSharing, x: Secret): Entry {
    const statement = this.#statementOf(sharing);
    const { curve, Q } = statement;
    const ciphertext = cached(made, keyOf(statement), () => {
      const { salt, closed, seeds, rows } = encrypt(statement, x, randomBytes);
      const encoded = rows.map(({ c, z }) => ({ c, z: curve.scalarBytes(z) }));
      return { salt, closed: Uint8Array.from(closed), seeds, rows: encoded };
    });
    const { A, z } = dlog.prove(this.#contextOf(sharing), { X: Q }, { x: x.toBigint() }, randomBytes);
    return { record: recordOf(sharing), ciphertext, signature: { A: A.toBytes(), z: curve.scalarBytes(z) } };
  }

  isSigned(sharing: ClaimedSharing, { signature }: Entry): boolean {
    const X = sharing.publicShares.get(this.#claims.self)!;
    const A = sharing.curve.point(signature.A);
    return (
      A !== undefined && dlog.verify(this.#contextOf(sharing), { X }, { A, z: bytesToBigint(signature.z) })
    );
  }

  /** Whether the recovery key opens the entry to the party's share. */
  isRecoverable(sharing: ClaimedSharing, entry: Entry): boolean {
    const statement = this.#statementOf(sharing);
    return cached(verified, keyOf(statement, encode(entry.ciphertext)), () =>
      verify(statement, ciphertextOf(entry)),
    );
  }

  open(sharing: ClaimedSharing, entry: Entry, key: RecipientPrivateKey): Secret | undefined {
    return decrypt(this.#statementOf(sharing), ciphertextOf(entry), key);
  }

  #statementOf(sharing: ClaimedSharing): Statement {
    const { self, recipient } = this.#claims;
    const Q = sharing.publicShares.get(self)!;
    return { curve: sharing.curve, label: 'library', Q, recipient, subject: [self, recordOf(sharing)] };
  }

  #contextOf({ curve, shid }: ClaimedSharing) {
    return proofContext({ sid: this.#sid }, { step: 'library backup', curve }, this.#claims.self, '*', shid);
  }
}

const keyOf = ({ subject, recipient }: Statement, ciphertext: Uint8Array = new Uint8Array()): string =>
  toHex(hash('library backup cache', [subject, recipient.encoded, ciphertext]));

const ciphertextOf = ({ ciphertext: { salt, closed, seeds, rows } }: Entry): Ciphertext => ({
  salt,
  closed: [...closed],
  seeds,
  rows: rows.map(({ c, z }) => ({ c, z: bytesToBigint(z) })),
});
