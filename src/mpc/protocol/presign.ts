/**
 * Presigning (docs/security/protocol.md §8): Doerner–Kondi–Lee–shelat, "Threshold ECDSA in Three Rounds"
 * (ePrint 2023/765), Protocol 3.6, rounds 1 to 3, over any two-party multiplication.
 *
 * Symbols are the paper's: P_i multiplies its nonce share r_i and key share sk_i with every other party's φ_j
 * by one two-input multiplication per ordered pair; the consistency checks in the exponent tie the inputs of
 * those multiplications to R_i and pk_i.
 */
import { z } from 'zod';
import { equalBytes, Secret } from '../../core/bytes.js';
import { bytesField, listField } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { invariant } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { hash } from '../../core/transcript.js';
import { coefficients } from '../crypto/access/sharing.js';
import type { Curve, Point } from '../crypto/curve/curve.js';
import { pointField, scalarField } from '../crypto/curve/fields.js';
import { summandsOf } from '../crypto/curve/summands.js';
import type { KeyShare } from './key-share.js';
import {
  type Multiplication,
  type Opened,
  type ScalarPair,
  scalarBytes,
  type Use,
} from './multiplication/multiplication.js';
import { areMultiples, multiplyBaseAll } from './point-jobs.js';
import type { MessageOf, PeerMap, Run } from './session/run.js';
import { directRound, mixedRound, ofPeer, peerMap, peerMapAsync } from './session/run.js';
import type { PairwiseSetup } from './setup.js';
import { zeroShare } from './setup.js';

export interface PresignInput {
  readonly share: KeyShare;
  readonly setup: PairwiseSetup;
  readonly multiplication: Multiplication;
}

/** The key, sharing and quorum that a presignature belongs to, and its identifier. */
export interface PresignatureBinding {
  readonly keyId: Uint8Array;
  readonly shid: Uint8Array;
  /** The signers, in canonical order. */
  readonly quorum: readonly PartyName[];
  /** H("batch"; sid of the session that made it, b). Identifies the presignature at all its signers. */
  readonly sid: Uint8Array;
}

/**
 * A presignature, which signs one message. Two signatures with one presignature reveal the key. Therefore its
 * secrets can be reserved only once, and it has no encoding: it exists only in memory.
 */
export class Presignature implements Disposable {
  /** φ_i, u_i and v_i, 32 bytes each. */
  #secret: Secret | undefined;

  constructor(
    readonly curve: Curve,
    readonly binding: PresignatureBinding,
    /** R = Σ R_k. */
    readonly R: Point,
    { phi, u, v }: { readonly phi: bigint; readonly u: bigint; readonly v: bigint },
  ) {
    this.#secret = Secret.own(scalarBytes([phi, u, v]));
  }

  /**
   * Returns φ_i, u_i and v_i, 32 bytes each, which the caller disposes. Call it before sending the hello that
   * names the presignature. Throws `BUG` at the second call, and after disposal.
   */
  reserve(): Secret {
    const secret = this.#secret;
    invariant(secret !== undefined, 'a presignature was used twice');
    this.#secret = undefined;
    return secret;
  }

  [Symbol.dispose](): void {
    this.#secret?.dispose();
    this.#secret = undefined;
  }
}

const step = 'presign';

/** Maximum number of presignatures made in one session. */
export const MAX_PRESIGNATURES = 64;

export const presignRounds = memoized((multiplication: Multiplication, count: number) => {
  const { curve } = multiplication;
  const { message1, message2, maxBytes } = multiplication.messages(count);
  return {
    commit: mixedRound({
      step,
      name: 'commit',
      broadcast: z.strictObject({ V: bytesField(32) }),
      direct: z.strictObject({ message1 }),
      maxBytes: 128 + maxBytes,
      echo: 'rides',
    }),
    open: directRound({
      step,
      name: 'open',
      direct: z.strictObject({
        blind: bytesField(32),
        items: listField(
          z.strictObject({
            R: pointField(curve),
            pk: pointField(curve),
            GammaU: pointField(curve),
            GammaV: pointField(curve),
            psi: scalarField(curve),
          }),
          count,
        ),
        message2,
      }),
      maxBytes: 128 + count * 256 + maxBytes,
    }),
  };
});

type Opening = MessageOf<ReturnType<typeof presignRounds>['open']>;

/** V_i = H("presign commit"; sid, i, R_i of every presignature, blind). */
const commitment = (sid: Uint8Array, party: PartyName, R: readonly Point[], blind: Uint8Array): Uint8Array =>
  hash('presign commit', [sid, party, R.map((point) => point.toBytes()), blind]);

/**
 * sk_i = λ_i·x_i + ζ_i, from the two summands of x_i. ζ_i joins the first product before the second does, so
 * that no intermediate value is a multiple of x_i. Exported for `make timing`.
 */
export const additiveShare = (
  curve: Curve,
  lambda: bigint,
  [first, second]: readonly [bigint, bigint],
  zeta: bigint,
): bigint => curve.mod(curve.mod(lambda * first + zeta) + lambda * second);

const present = <T>(values: PeerMap<T | undefined>): PeerMap<T> =>
  new Map([...values].filter((entry): entry is [PartyName, T] => entry[1] !== undefined));

/**
 * The consistency checks in the exponent: χ·R_j = Γ^u + d^u·G and χ·pk_j = Γ^v + d^v·G for every
 * presignature.
 */
const inputsFit = (
  run: Run,
  curve: Curve,
  items: Opening['items'],
  { chi }: Opened,
  d: readonly ScalarPair[],
): Promise<boolean> =>
  areMultiples(
    run,
    curve,
    items.flatMap(({ R, pk }) => [R, pk]),
    chi.flatMap((chi_b) => [chi_b, chi_b]),
    items.flatMap(({ GammaU, GammaV }) => [GammaU, GammaV]),
    d.flat(),
  );

/**
 * Makes `count` presignatures, 1 to 64, among the participants of `run`, which must be a reduced quorum:
 * exactly the parties that sign. The caller disposes them. Aborts naming the peers whose multiplication,
 * commitment or consistency check fails for any of them.
 */
export async function presign(run: Run, input: PresignInput, count = 1): Promise<Presignature[]> {
  invariant(count >= 1 && count <= MAX_PRESIGNATURES, `${count} presignatures in one session`);
  const { share, setup, multiplication } = input;
  const { curve, policy, publicKey, keyId, shid } = share.sharing;
  const rounds = presignRounds(multiplication, count);
  const sids = Array.from({ length: count }, (_, b) => hash('batch', [run.sid, BigInt(b)]));
  const use = (peer: PartyName): Use => ({ run, step, sids, peer });

  // Below, each value is an array with one element for each presignature b.
  const lambda_i = coefficients(curve, policy, run.parties).get(run.self)!;
  const summands = summandsOf(curve, share.x);
  const sk_i = sids.map((sid) =>
    additiveShare(curve, lambda_i, summands, zeroShare(run, setup.seeds, sid, curve.q)),
  );

  // Round 1
  const r_i = sids.map(() => curve.randomScalar(run.random));
  const phi_i = sids.map(() => curve.randomScalar(run.random));
  const ofG = await multiplyBaseAll(run, curve, [...r_i, ...sk_i]);
  const R_i = ofG.slice(0, count);
  const pk_i = ofG.slice(count);
  const blind = run.random(32);
  const opened = await peerMapAsync(run.peers, (peer) => setup.multiplication.open(use(peer)));
  const inputs = sids.map((_, b) => [r_i[b]!, sk_i[b]!] as const);
  const answering = run.onArrival(rounds.commit, (peer, { direct: { message1 } }) =>
    setup.multiplication.respond(use(peer), message1, inputs),
  );
  const round1 = await run.broadcastAndExchange(
    rounds.commit,
    { V: commitment(run.sid, run.self, R_i, blind) },
    peerMap(run.peers, (peer) => ({ message1: ofPeer(opened, peer).message1 })),
  );

  // Round 2, on which the echo of round 1 rides
  const answered = present(await peerMapAsync(run.peers, answering));
  await run.check('multiplication, first message', (peer) => answered.has(peer));
  const c = peerMap(run.peers, (peer) => ofPeer(answered, peer).c());
  const opensR = (peer: PartyName, { items, blind }: Opening): boolean => {
    const R = items.map((item) => item.R);
    return equalBytes(ofPeer(round1, peer).broadcast.V, commitment(run.sid, peer, R, blind));
  };
  const finishing = run.onArrival(rounds.open, async (peer, message) => {
    if (!opensR(peer, message)) return undefined;
    return setup.multiplication.finish(use(peer), ofPeer(opened, peer), message.message2);
  });
  const openingFor = async (peer: PartyName): Promise<Opening> => {
    const Gamma = await multiplyBaseAll(run, curve, ofPeer(c, peer).flat());
    const items = ofPeer(opened, peer).chi.map((chi, b) => ({
      R: R_i[b]!,
      pk: pk_i[b]!,
      GammaU: Gamma[2 * b]!,
      GammaV: Gamma[2 * b + 1]!,
      psi: curve.mod(phi_i[b]! - chi),
    }));
    return { blind, items, message2: ofPeer(answered, peer).message2 };
  };
  const round2 = await run.exchange(rounds.open, await peerMapAsync(run.peers, openingFor));

  // Round 3: checks
  await run.check('commitment to R', (peer) => opensR(peer, ofPeer(round2, peer)));
  const d = present(await peerMapAsync(run.peers, async (peer) => (await finishing(peer))?.()));
  await run.check('multiplication, second message', (peer) => d.has(peer));
  await run.check('multiplication inputs against R and pk', (peer) =>
    inputsFit(run, curve, ofPeer(round2, peer).items, ofPeer(opened, peer), ofPeer(d, peer)),
  );
  const messages = [...round2.values()];
  const sums = sids.map((_, b) => {
    const theirs = messages.map(({ items }) => items[b]!);
    if (!curve.sum([pk_i[b]!, ...theirs.map(({ pk }) => pk)]).equals(publicKey))
      run.fail('the key shares of the quorum do not add up to the public key');
    const R = curve.sum([R_i[b]!, ...theirs.map((item) => item.R)]);
    if (R.isIdentity) run.fail('the nonce point is the identity');
    return { R, phi: theirs.reduce((sum, { psi }) => sum + psi, phi_i[b]!) };
  });

  // Output
  const R = curve.normalized(sums.map((sum) => sum.R));
  return sids.map((sid, b) => {
    const { phi } = sums[b]!;
    const products = (l: 0 | 1): bigint =>
      run.peers.reduce((sum, peer) => sum + ofPeer(c, peer)[b]![l] + ofPeer(d, peer)[b]![l], 0n);
    const u = curve.mod(r_i[b]! * phi + products(0));
    const v = curve.mod(sk_i[b]! * phi + products(1));
    const binding = { keyId, shid, quorum: run.parties, sid };
    return new Presignature(curve, binding, R[b]!, { phi: phi_i[b]!, u, v });
  });
}
