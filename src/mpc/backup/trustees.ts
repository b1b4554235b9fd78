/**
 * Trustees: several recovery keys and a policy, such as 3 of 5 (docs/security/protocol.md §10, "Trustees"). A
 * plaintext for the trustees is shared along the policy, and each share is encrypted to its trustee.
 *
 * All P-256 keys share one ephemeral key (Bellare–Boldyreva–Staddon, PKC 2003). Each trustee's part, with
 * `enc`, is standard HPKE or RSA-OAEP.
 */
import { bytesToBigint, concatBytes, toHex } from '../../core/bytes.js';
import { invariant, type PartyName } from '../../core/errors.js';
import type { Policy } from '../crypto/access/policy.js';
import { coefficientCount, shareWith } from '../crypto/access/polynomials.js';
import type { Curve } from '../crypto/curve/curve.js';
import type { Secrecy } from '../crypto/curve/group.js';
import { ephemeralKeys, keyScheduleContext, NENC, sealAll } from './hpke.js';
import { COINS_BYTES, type EncryptionInput, NO_AAD, pointOf } from './hpke-recipient.js';
import {
  CIPHERTEXT_BYTES,
  type Recipient,
  type RecoveryKeyRecipient,
  recipientFromSpki,
  TRUSTEE_SCHEMES,
  type TrusteeScheme,
} from './recipient.js';

export interface Trustees extends Recipient {
  readonly scheme: TrusteeScheme;
  readonly policy: Policy;
  /** The recovery key of each trustee, in the order of the policy. All are different. */
  readonly keys: ReadonlyMap<PartyName, RecoveryKeyRecipient>;
}

export const isTrustees = (recipient: Recipient): recipient is Trustees => isTrusteeScheme(recipient.scheme);

export const isTrusteeScheme = (scheme: Recipient['scheme']): scheme is TrusteeScheme =>
  TRUSTEE_SCHEMES.some((each) => each === scheme);

/** The number of bytes of the coins from which one coefficient is derived. */
const COEFFICIENT_BYTES = 48;
/** Length of the part of a P-256 trustee: ciphertext and tag. */
const SEALED_BYTES = CIPHERTEXT_BYTES['hpke-p256'] - NENC;

/**
 * Creates the recipient for these trustees. `encoded` is the CBOR form of `policy` and `keys`: see
 * trustees-file.ts. Throws `BUG` for a repeated key.
 */
export function makeTrustees(
  encoded: Uint8Array,
  policy: Policy,
  keys: ReadonlyMap<PartyName, RecoveryKeyRecipient>,
): Trustees {
  const all = [...keys.values()];
  // With one ephemeral key, two parts for the same key would have the same key and nonce of AES-GCM.
  invariant(!hasRepeatedKey(all), 'a trustee key is repeated');
  const ofP256 = all.filter(({ scheme }) => scheme === 'hpke-p256').length;
  const ofRsa = all.length - ofP256;
  const shared = ofP256 > 0 ? 1 : 0;
  return {
    scheme: ofRsa === 0 ? 'trustees' : 'trustees-rsa',
    encoded,
    policy,
    keys,
    ciphertextBytes: shared * NENC + ofP256 * SEALED_BYTES + ofRsa * CIPHERTEXT_BYTES['rsa-oaep'],
    coinsBytes: (coefficientCount(policy) - 1) * COEFFICIENT_BYTES + (shared + ofRsa) * COINS_BYTES,
    encryptAll: (info, inputs, curve, secrecy) => encryptAll(policy, keys, info, inputs, curve, secrecy),
  };
}

export const hasRepeatedKey = (keys: readonly Recipient[]): boolean =>
  new Set(keys.map(({ encoded }) => toHex(encoded))).size < keys.length;

/**
 * The trustees of one scheme, in the order of the policy. In a ciphertext, the parts of `hpke-p256` come
 * before those of `rsa-oaep`.
 */
const ofScheme = (
  keys: Trustees['keys'],
  scheme: RecoveryKeyRecipient['scheme'],
): [PartyName, RecoveryKeyRecipient][] => [...keys].filter(([, key]) => key.scheme === scheme);

/** Returns a function that hands out `coins` piece by piece. */
function readerOf(coins: Uint8Array): (length: number) => Uint8Array {
  let used = 0;
  return (length) => {
    used += length;
    return coins.subarray(used - length, used);
  };
}

/** The coins of an input give its coefficients, then its ephemeral key, and then a seed for each RSA key. */
function encryptAll(
  policy: Policy,
  keys: Trustees['keys'],
  info: Uint8Array,
  inputs: readonly EncryptionInput[],
  curve: Curve,
  secrecy: Secrecy | undefined,
): Uint8Array[] {
  const readers = inputs.map(({ coins }) => readerOf(coins));
  const nextCoins = (): Uint8Array[] => readers.map((read) => read(COINS_BYTES));
  const sharings = inputs.map(({ plaintext }, k) => {
    const coefficient = (): bigint => curve.mod(bytesToBigint(readers[k]!(COEFFICIENT_BYTES)));
    return shareWith(curve, policy, bytesToBigint(plaintext), coefficient).shares;
  });
  const encryptShares = (name: PartyName, encrypt: (shares: Uint8Array[]) => Uint8Array[]): Uint8Array[] => {
    const shares = sharings.map((sharing) => curve.scalarBytes(sharing.get(name)!));
    try {
      return encrypt(shares);
    } finally {
      for (const share of shares) share.fill(0);
    }
  };

  /** Each column has one part of every ciphertext. */
  const columns: (readonly Uint8Array[])[] = [];
  const p256 = ofScheme(keys, 'hpke-p256');
  if (p256.length > 0) {
    const context = keyScheduleContext(info);
    using ephemerals = ephemeralKeys(nextCoins(), secrecy);
    columns.push(ephemerals.publicKeys);
    for (const [name, { encoded }] of p256)
      columns.push(
        encryptShares(name, (shares) => sealAll(pointOf(encoded), context, NO_AAD, shares, ephemerals)),
      );
  }
  for (const [name, key] of ofScheme(keys, 'rsa-oaep')) {
    const withCoins = (shares: Uint8Array[]): EncryptionInput[] =>
      nextCoins().map((coins, k) => ({ plaintext: shares[k]!, coins }));
    columns.push(encryptShares(name, (shares) => key.encryptAll(info, withCoins(shares))));
  }
  return inputs.map((_, k) => concatBytes(...columns.map((column) => column[k]!)));
}

/**
 * Returns the part of a ciphertext that one trustee decrypts: standard HPKE (`enc` ‖ ciphertext ‖ tag) or
 * RSA-OAEP.
 */
export function partOf({ keys }: Trustees, c: Uint8Array, trustee: PartyName): Uint8Array {
  const p256 = ofScheme(keys, 'hpke-p256');
  const head = p256.length > 0 ? NENC : 0;
  const sealed = p256.findIndex(([name]) => name === trustee);
  if (sealed >= 0) {
    const start = head + sealed * SEALED_BYTES;
    return concatBytes(c.subarray(0, NENC), c.subarray(start, start + SEALED_BYTES));
  }
  const index = ofScheme(keys, 'rsa-oaep').findIndex(([name]) => name === trustee);
  const start = head + p256.length * SEALED_BYTES + index * CIPHERTEXT_BYTES['rsa-oaep'];
  return c.subarray(start, start + CIPHERTEXT_BYTES['rsa-oaep']);
}

// Between threads

export type PlainRecipient =
  | { readonly spki: Uint8Array }
  | {
      readonly encoded: Uint8Array;
      readonly policy: Policy;
      readonly keys: ReadonlyMap<PartyName, Uint8Array>;
    };

export const recipientToPlain = (recipient: Recipient): PlainRecipient =>
  isTrustees(recipient)
    ? {
        encoded: recipient.encoded,
        policy: recipient.policy,
        keys: new Map([...recipient.keys].map(([name, { encoded }]) => [name, encoded])),
      }
    : { spki: recipient.encoded };

export function recipientOfPlain(plain: PlainRecipient): Recipient {
  const read = (spki: Uint8Array): RecoveryKeyRecipient => {
    const recipient = recipientFromSpki(spki);
    invariant(recipient !== undefined, 'a recovery key was garbled between threads');
    return recipient;
  };
  if ('spki' in plain) return read(plain.spki);
  return makeTrustees(
    plain.encoded,
    plain.policy,
    new Map([...plain.keys].map(([name, spki]) => [name, read(spki)])),
  );
}
