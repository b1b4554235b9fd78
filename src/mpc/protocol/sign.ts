/**
 * Signs up to 64 digests in one session, each with a presignature of its own (docs/security/protocol.md §8;
 * DKLs23, Protocol 3.6, signing phase). Every presignature is re-randomised by values that are fixed after
 * the digest (Groth–Shoup, ePrint 2021/1330). No partial signature is sent before all signers are known to
 * have the same view of the session.
 */
import { z } from 'zod';
import { bytesToBigint, equalBytes, type Secret, toHex } from '../../core/bytes.js';
import { bytesField, listField } from '../../core/codec.js';
import { invariant, MpcError } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { hash, hashToScalar } from '../../core/transcript.js';
import type { Curve, Point } from '../crypto/curve/curve.js';
import { Signature } from '../crypto/curve/ecdsa.js';
import { scalarField } from '../crypto/curve/fields.js';
import { MAX_ITEMS } from '../crypto/signatures/fields.js';
import { answerRound, type Delivery, deliverPartials } from './deliver-partials.js';
import { scalarsIn } from './multiplication/multiplication.js';
import { areMultiplesPublic, multiplyBasePublic } from './point-jobs.js';
import type { Presignature } from './presign.js';
import type { AnyRound, PeerMap, Run } from './session/run.js';
import { directRound, ofPeer, toEach } from './session/run.js';
import type { Descriptor } from './session/session.js';

export { MAX_ITEMS };

/** A signature to make. */
export interface DigestItem {
  /** The digest that ECDSA signs, 32 bytes. Every signer computes it from the message itself. */
  readonly digest: Uint8Array;
  /** The key under which the signature verifies: X_e = X + e·G. For the stored key itself e = 0. */
  readonly publicKey: Point;
  /** e, with 0 ≤ e < q. Default: 0. */
  readonly offset?: bigint | undefined;
}

/** A signature to make, with its presignature. */
export interface SigningItem extends DigestItem {
  readonly presignature: Presignature;
}

interface ReservedItem extends SigningItem {
  /** φ_i, u_i and v_i of the presignature, 32 bytes each. */
  readonly secret: Secret;
  /** The digest mod q. */
  readonly h: bigint;
}

/** The signatures of one session. Disposing it wipes the presignatures that have not been used. */
export interface ReservedItems extends Disposable {
  readonly items: readonly ReservedItem[];
  /**
   * The part of the session's descriptor that names the items: digest, public key and presignature of each.
   */
  readonly descriptor: Descriptor;
}

/**
 * Reserves the presignatures of `items`, 1 to 64, which must belong to one sharing and quorum. Call it before
 * sending the hello of the session.
 *
 * Throws `USAGE`, and reserves nothing, for a digest that is 0 mod q, and if two items have the same
 * presignature. Anybody can make a signature on 0 without the private key; two signatures with one
 * presignature reveal that key.
 */
export function reserveItems(items: readonly SigningItem[]): ReservedItems {
  const [first] = items;
  invariant(first && items.length <= MAX_ITEMS, `${items.length} signatures in one session`);
  const { shid, quorum } = first.presignature.binding;
  const names = items.map(({ presignature }) => toHex(presignature.binding.sid));
  for (const { binding } of items.map(({ presignature }) => presignature))
    invariant(
      equalBytes(binding.shid, shid) && binding.quorum.join() === quorum.join(),
      'presignatures of two sharings or quorums were used in one session',
    );
  if (new Set(names).size < names.length)
    throw new MpcError('USAGE', 'two signatures with one presignature would reveal the private key');
  const numbers = digestNumbers(items);

  const reserved: ReservedItem[] = [];
  const dispose = () => {
    for (const { secret } of reserved) secret.dispose();
  };
  try {
    for (const [b, { presignature, digest, publicKey, offset }] of items.entries())
      reserved.push({
        presignature,
        digest,
        publicKey,
        offset,
        secret: presignature.reserve(),
        h: numbers[b]!,
      });
  } catch (error) {
    dispose();
    throw error;
  }
  const descriptor = items.flatMap((item, b) => itemTerms(item, b, names[b]!));
  return { items: reserved, descriptor: Object.fromEntries(descriptor), [Symbol.dispose]: dispose };
}

/** Returns each digest mod q. Throws `USAGE` if one is 0. */
export function digestNumbers(items: readonly DigestItem[]): readonly bigint[] {
  const numbers = items.map(({ digest, publicKey }) => publicKey.curve.mod(bytesToBigint(digest)));
  if (numbers.includes(0n))
    throw new MpcError(
      'USAGE',
      'the digest is 0 modulo the order of the curve: anybody can sign it without the key',
    );
  return numbers;
}

/**
 * The part of a descriptor that names the signatures, for a session that makes its own presignatures. Throws
 * `USAGE` for a digest that is 0 mod q.
 */
export function digestsDescriptor(items: readonly DigestItem[]): Descriptor {
  digestNumbers(items);
  return Object.fromEntries(items.flatMap(digestTerms));
}

type Terms = readonly (readonly [string, string])[];

const digestTerms = ({ digest, publicKey }: DigestItem, b: number): Terms => [
  [`digest ${b + 1}`, toHex(digest)],
  [`public key ${b + 1}`, toHex(publicKey.toBytes())],
];

const itemTerms = (item: DigestItem, b: number, presignature: string): Terms => [
  ...digestTerms(item, b),
  [`presignature ${b + 1}`, presignature],
];

/**
 * This party's partial signature: (w_i, u'_i), which fit only the re-randomised nonce point R' and one
 * digest.
 */
export interface EcdsaPartial extends Partial {
  readonly R: Point;
}

export interface SignInput extends Delivery<EcdsaPartial> {
  readonly reserved: ReservedItems;
}

/** A signature of an earlier session, with the partial signature that this party has stored for it. */
export interface StoredItem extends Pick<SigningItem, 'digest' | 'publicKey'> {
  readonly partial: EcdsaPartial;
  /** The name of the presignature that the partial signature was made of. */
  readonly presignature: Uint8Array;
}

const step = 'sign';

/** `count`: number of signatures. */
const signRoundsOf = memoized((curve: Curve, count: number) => ({
  ready: directRound({
    step,
    name: 'ready',
    direct: z.strictObject({ nonces: bytesField(32) }),
    maxBytes: 64,
  }),
  partial: directRound({
    step,
    name: 'partial signature',
    direct: z.strictObject({
      items: listField(z.strictObject({ w: scalarField(curve), u: scalarField(curve) }), count),
    }),
    maxBytes: 64 + 80 * count,
  }),
  answer: answerRound(step),
}));

export const signRounds = (curve: Curve, count: number): readonly AnyRound[] =>
  Object.values(signRoundsOf(curve, count));

/** A re-randomised nonce point R' = R + δ·G. */
interface Nonce {
  readonly delta: bigint;
  readonly R: Point;
  /** r = R'.x mod q. */
  readonly r: bigint;
}

/** The part of a partial signature that is sent to a receiver. */
interface Partial {
  readonly w: bigint;
  readonly u: bigint;
}

/**
 * Signs the reserved items. Returns the signatures in their order to receivers, verified under their public
 * keys, and `undefined` to the other signers once all receivers have answered that they have them. If a
 * signature is invalid, the session ends with an error that names nobody.
 *
 * Throws `UNDECIDED` if the session fails after this party has sent its partial signatures, because another
 * receiver may have the signatures.
 */
export async function sign(run: Run, input: SignInput): Promise<readonly Signature[] | undefined> {
  const { reserved, keeper } = input;
  const { items } = reserved;
  const { curve, binding } = items[0]!.presignature;
  invariant(binding.quorum.join() === run.parties.join(), 'a presignature was used with another quorum');
  const partials = (await rerandomise(run, curve, items)).map((nonce, b) => {
    const { w, u } = partialSignature(curve, items[b]!, nonce);
    return { R: nonce.R, w, u };
  });
  reserved[Symbol.dispose]();
  const storing = keeper?.made(partials);
  return await exchangePartials(run, items, partials, input, storing !== undefined && (await storing));
}

/**
 * The part of the descriptor of a session that sends stored partial signatures: that of the first session,
 * and every R'.
 */
export const storedDescriptor = (items: readonly StoredItem[]): Descriptor =>
  Object.fromEntries(
    items.flatMap((item, b) => [
      ...itemTerms(item, b, toHex(item.presignature)),
      [`nonce point ${b + 1}`, toHex(item.partial.R.toBytes())],
    ]),
  );

/**
 * Like {@link sign}, but finishes an earlier session with the partial signatures that were stored in it. No
 * new partial signature is made.
 */
export function signAgain(
  run: Run,
  items: readonly StoredItem[],
  delivery: Delivery<EcdsaPartial>,
): Promise<readonly Signature[] | undefined> {
  const { curve } = items[0]!.publicKey;
  const signed = items.map(({ digest, publicKey }) => ({ publicKey, h: curve.mod(bytesToBigint(digest)) }));
  const partials = items.map(({ partial }) => partial);
  return exchangePartials(run, signed, partials, delivery, true);
}

/** The public key and the digest that a signature is verified against. */
type Signed = Pick<ReservedItem, 'publicKey' | 'h'>;

/**
 * Runs the rounds of a signing session. `areStored` says whether the partial signatures are stored, and so
 * survive the session.
 */
async function exchangePartials(
  run: Run,
  items: readonly Signed[],
  partials: readonly EcdsaPartial[],
  input: Delivery<EcdsaPartial>,
  areStored: boolean,
): Promise<readonly Signature[] | undefined> {
  const { curve } = items[0]!.publicKey;
  const rounds = signRoundsOf(curve, items.length);

  // Round 1: no message of a round is returned before the hello echoes of all signers have been compared
  const digest = hash('nonce points', [run.sid, partials.map(({ R }) => R.toBytes())]);
  const ready = await run.exchange(rounds.ready, toEach(run.peers, { nonces: digest }));
  await run.check('nonce points', (peer) => equalBytes(ofPeer(ready, peer).nonces, digest));

  // Rounds 2 and 3
  const own = partials.map(({ w, u }) => ({ w, u }));
  const signaturesOf = (others: PeerMap<{ readonly items: readonly Partial[] }>): Promise<Signature[]> =>
    assemble(run, curve, items, partials, [own, ...Array.from(others.values(), (each) => each.items)]);
  return await deliverPartials(
    run,
    { rounds, message: { items: own }, areStored, assemble: signaturesOf },
    input,
  );
}

/** δ_b = H("rerandomise/2"; sid, b, key id, X_e, R_b), R'_b = R_b + δ_b·G. */
async function rerandomise(run: Run, curve: Curve, items: readonly ReservedItem[]): Promise<Nonce[]> {
  const deltas = items.map(({ presignature: { binding, R }, publicKey }, b) =>
    hashToScalar(
      'rerandomise/2',
      [run.sid, BigInt(b), binding.keyId, publicKey.toBytes(), R.toBytes()],
      curve.q,
    ),
  );
  const added = await multiplyBasePublic(run, curve, deltas);
  const points = curve.normalized(items.map(({ presignature }, b) => presignature.R.add(added[b]!)));
  return points.map((R, b) => {
    if (R.isIdentity) run.fail('a re-randomised nonce point is the identity');
    const r = curve.mod(R.x);
    if (r === 0n) run.fail('r is 0');
    return { delta: deltas[b]!, R, r };
  });
}

/** w_i = (h + r·e)·φ_i + r·v_i, u'_i = u_i + δ·φ_i. Exported for the measurement of its time. */
export function partialSignature(
  curve: Curve,
  { secret, h, offset: e = 0n }: Pick<ReservedItem, 'secret' | 'h' | 'offset'>,
  { delta, r }: Pick<Nonce, 'delta' | 'r'>,
): Partial {
  const [phi, u, v] = scalarsIn(secret.bytes) as [bigint, bigint, bigint];
  return { w: curve.mod((h + r * e) * phi + r * v), u: curve.mod(u + delta * phi) };
}

/** s = Σ w / Σ u', checked by R' = s⁻¹·(h·G + r·X_e). */
async function assemble(
  run: Run,
  curve: Curve,
  items: readonly Signed[],
  partials: readonly EcdsaPartial[],
  ofAllSigners: readonly (readonly Partial[])[],
): Promise<Signature[]> {
  const nonces = partials.map(({ R }) => ({ R, r: curve.mod(R.x) }));
  const sumsOf = (part: keyof Partial): readonly bigint[] =>
    items.map((_, b) => curve.mod(ofAllSigners.reduce((sum, of) => sum + of[b]![part], 0n)));
  const w = sumsOf('w');
  const u = sumsOf('u');
  if ([...w, ...u].includes(0n)) run.fail('the partial signatures add up to 0');
  const quotients = curve.quotients([...w, ...u], [...u, ...w]);
  const s = quotients.slice(0, items.length);
  const inverses = quotients.slice(items.length);
  // (r/s)·X_e = R' − (h/s)·G. This checks the whole point, not only its x as ECDSA does: the recovery id
  // depends on its y.
  const areValid = await areMultiplesPublic(
    run,
    curve,
    items.map(({ publicKey }) => publicKey),
    nonces.map(({ r }, b) => r * inverses[b]!),
    nonces.map(({ R }) => R),
    items.map(({ h }, b) => -h * inverses[b]!),
  );
  if (!areValid) run.fail('the assembled signature does not verify');
  return nonces.map(({ R }, b) => Signature.of(curve, R, s[b]!));
}
