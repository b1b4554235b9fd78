/**
 * Makes up to 64 Schnorr signatures in one session (docs/security/protocol.md §8, Schnorr signatures). This
 * is FROST (RFC 9591), with the coefficients of a policy instead of Lagrange's. Nonces are drawn here, after
 * the messages are fixed, and never leave this file.
 */
import { z } from 'zod';
import { Secret, toHex } from '../../core/bytes.js';
import { listField } from '../../core/codec.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { hash } from '../../core/transcript.js';
import { coefficients } from '../crypto/access/sharing.js';
import type { Curve, Point } from '../crypto/curve/curve.js';
import type { Signature } from '../crypto/curve/ecdsa.js';
import { pointField, scalarField } from '../crypto/curve/fields.js';
import { MASK_BYTES, summandsOf } from '../crypto/curve/summands.js';
import {
  bindingFactors,
  challengeOf,
  frostPartial,
  isFrostPartial,
  nonceOf,
  noncePoint,
  type PartialStatement,
  signatureBytes,
} from '../crypto/schnorr/frost.js';
import { SchnorrSignature } from '../crypto/schnorr/signature.js';
import { suiteOf } from '../crypto/schnorr/suites.js';
import type { Target } from '../crypto/schnorr/target.js';
import { answerRound, type Delivery, deliverPartials } from './deliver-partials.js';
import type { KeyShare } from './key-share.js';
import { scalarBytes, takePairs } from './multiplication/multiplication.js';
import {
  type AnyRound,
  broadcastRound,
  confirmRound,
  directRound,
  ofPeer,
  type PeerMap,
  peerMap,
  type Run,
} from './session/run.js';
import type { Descriptor } from './session/session.js';

/** A signature to make. Every signer computes all of this itself. */
export interface SchnorrItem extends Target {
  /** The bytes that are signed: the whole message on Ed25519, and the digest on BIP-340. */
  readonly M: Uint8Array;
  /** The digest that descriptors and logs contain: SHA-256 of M on Ed25519, and M itself on BIP-340. */
  readonly digest: Uint8Array;
}

/** This party's partial signature. No field reveals anything about a nonce or the key share. */
export interface SchnorrPartial {
  readonly R: Point;
  readonly z: bigint;
  /** For each other signer, the statement that its partial signature must satisfy. */
  readonly peers: PeerMap<PartialStatement>;
}

/** A signature of an earlier session, with the partial signature that this party has stored for it. */
export interface StoredSchnorrItem extends SchnorrItem {
  readonly partial: SchnorrPartial;
  /** The name that identifies the nonces of this signature. */
  readonly name: Uint8Array;
}

const step = 'schnorr';

/** `count`: number of signatures. */
const roundsOf = memoized((curve: Curve, count: number) => ({
  nonces: broadcastRound({
    step,
    name: 'nonces',
    broadcast: listField(z.strictObject({ D: pointField(curve), E: pointField(curve) }), count),
    echo: 'rides',
    maxBytes: 64 + 80 * count,
  }),
  ready: confirmRound(step, 'ready'),
  partial: directRound({
    step,
    name: 'partial signature',
    direct: z.strictObject({ z: listField(scalarField(curve), count) }),
    maxBytes: 64 + 40 * count,
  }),
  answer: answerRound(step),
}));

export const schnorrRounds = (curve: Curve, count: number): readonly AnyRound[] =>
  Object.values(roundsOf(curve, count));

/** The rounds of a session that sends stored partial signatures. */
export const schnorrRoundsAgain = (curve: Curve, count: number): readonly AnyRound[] =>
  schnorrRounds(curve, count).slice(1);

/** The part of a descriptor that names the signatures. */
export const schnorrDescriptor = (items: readonly SchnorrItem[]): Descriptor =>
  Object.fromEntries(
    items.flatMap(({ digest, K }, b) => [
      [`digest ${b + 1}`, toHex(digest)],
      [`public key ${b + 1}`, toHex(K.toBytes())],
    ]),
  );

/**
 * The part of a descriptor that names the signatures, for a session that sends stored partial signatures. It
 * adds the names of the nonces. Equal names show that all signers have seen the same nonce points.
 */
export const storedSchnorrDescriptor = (items: readonly StoredSchnorrItem[]): Descriptor => ({
  ...schnorrDescriptor(items),
  ...Object.fromEntries(items.map(({ name }, b) => [`nonces ${b + 1}`, toHex(name)])),
});

/**
 * Signs `items`, which the descriptor of `run` must name. `deliveryOf` is given a name for the nonces of each
 * signature. Returns and throws as {@link deliverPartials}. A wrong partial signature names its sender.
 */
export async function signSchnorr(
  run: Run,
  share: KeyShare,
  items: readonly SchnorrItem[],
  deliveryOf: (names: readonly Uint8Array[]) => Delivery<SchnorrPartial>,
): Promise<readonly Signature[] | undefined> {
  const rounds = roundsOf(share.sharing.curve, items.length);

  // Round 1: the nonce points
  const partials = await makePartials(run, share, items);
  const echo = run.echo(rounds.nonces);
  const names = items.map((_, b) => hash('schnorr nonces', [echo, BigInt(b)]));
  const delivery = deliveryOf(names);
  const storing = delivery.keeper?.made(partials);
  const areStored = storing !== undefined && (await storing);

  // Round 2, with the echo of the nonce points. Without it, a signer who was shown other nonces would send a
  // partial signature that looks wrong, and would be named as the culprit although it is honest.
  await run.confirm(rounds.ready, names[0]!);

  // Rounds 3 and 4
  return await deliver(run, items, partials, delivery, areStored);
}

/**
 * Like {@link signSchnorr}, but finishes an earlier session with the partial signatures that were stored in
 * it. No nonce is drawn.
 */
export async function signSchnorrAgain(
  run: Run,
  items: readonly StoredSchnorrItem[],
  delivery: Delivery<SchnorrPartial>,
): Promise<readonly Signature[] | undefined> {
  // No message of a round is returned before the hello echoes of all signers have been compared.
  const [{ K, name }] = items as readonly [StoredSchnorrItem];
  await run.confirm(roundsOf(K.curve, items.length).ready, name);
  const partials = items.map(({ partial }) => partial);
  return await deliver(run, items, partials, delivery, true);
}

/** Draws two nonces for each signature, exchanges their points, and uses the nonces up. */
async function makePartials(
  run: Run,
  share: KeyShare,
  items: readonly SchnorrItem[],
): Promise<SchnorrPartial[]> {
  const { curve, policy, parties: holders, publicShares } = share.sharing;
  const lambdas = coefficients(curve, policy, run.parties);
  invariant(lambdas.size === run.parties.length, 'the quorum is not reduced');
  const signers = holders.filter((party) => lambdas.has(party));

  const draw = (): bigint => nonceOf(curve, hash('schnorr nonce', [run.sid, run.random(32)]), share.x);
  const scalars = items.flatMap(() => [draw(), draw()]);
  const points = curve.multiplyBaseAll(scalars);
  using nonces = Secret.own(scalarBytes(scalars));
  scalars.fill(0n);
  const own = items.map((_, b) => ({ D: points[2 * b]!, E: points[2 * b + 1]! }));
  const shown = new Map(await run.broadcast(roundsOf(curve, items.length).nonces, own)).set(run.self, own);

  return takePairs(nonces).map((pair, b) => {
    const { K, g, M } = items[b]!;
    const commitments = signers.map((party) => ({
      id: holders.indexOf(party) + 1,
      ...ofPeer(shown, party)[b]!,
    }));
    const rhos = bindingFactors(K, M, commitments);
    const R = noncePoint(curve, commitments, rhos);
    if (R.isIdentity) run.fail('a nonce point is the identity');
    const c = challengeOf(R, K, M);
    const statementOf = (party: PartyName): PartialStatement => ({
      ...ofPeer(shown, party)[b]!,
      X: ofPeer(publicShares, party),
      rho: rhos[signers.indexOf(party)]!,
      weight: curve.mod(c * g * ofPeer(lambdas, party)),
    });
    const summands = summandsOf(curve, share.x, run.random(MASK_BYTES));
    const z = frostPartial(R, statementOf(run.self), pair, summands);
    return { R, z, peers: peerMap(run.peers, statementOf) };
  });
}

function deliver(
  run: Run,
  items: readonly SchnorrItem[],
  partials: readonly SchnorrPartial[],
  delivery: Delivery<SchnorrPartial>,
  areStored: boolean,
): Promise<readonly Signature[] | undefined> {
  const rounds = roundsOf(items[0]!.K.curve, items.length);
  const message = { z: partials.map(({ z }) => z) };
  return deliverPartials(
    run,
    { rounds, message, areStored, assemble: (others) => assemble(run, items, partials, others) },
    delivery,
  );
}

/** z = c·t + Σ z_j. The partial signatures are checked one by one only to name the senders of wrong ones. */
async function assemble(
  run: Run,
  items: readonly SchnorrItem[],
  partials: readonly SchnorrPartial[],
  others: PeerMap<{ readonly z: readonly bigint[] }>,
): Promise<Signature[]> {
  const { verify } = suiteOf(items[0]!.K.curve);
  const signatures = items.map(({ K, t, M }, b) => {
    const { R, z } = partials[b]!;
    const sum = run.peers.reduce((total, peer) => total + ofPeer(others, peer).z[b]!, z);
    return signatureBytes(R, challengeOf(R, K, M) * t + sum);
  });
  if (items.every(({ K, M }, b) => verify(signatures[b]!, M, K)))
    return signatures.map((bytes) => new SchnorrSignature(bytes));
  await run.check('partial signature', (peer) =>
    partials.every(({ R, peers }, b) => isFrostPartial(ofPeer(others, peer).z[b]!, R, ofPeer(peers, peer))),
  );
  throw new MpcError('BUG', 'valid partial signatures produced an invalid signature');
}
