/**
 * The arithmetic of the Paillier multiplication, as jobs for worker threads. Inputs are plain numbers and
 * bytes; the jobs make key objects of them.
 */
import { arithmeticName } from '../../../core/arithmetic-choice.js';
import { bigintToBytes, bytesToBigint, concatBytes, type Random, Secret } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { mod as reduce } from '../../crypto/math/modular.js';
import { ELL_PRIME, PRODUCTS, type SecurityLevel } from '../../crypto/math/params.js';
import { sampleSigned } from '../../crypto/math/sample.js';
import { sampleUnit } from '../../crypto/math/units.js';
import { add, decrypt, encrypt, scale } from '../../crypto/paillier/cipher.js';
import {
  PrivateKey,
  PublicKey,
  type VerifiedPublicKey,
  verifiedPublicKey,
} from '../../crypto/paillier/keys.js';
import {
  RingPedersenOwner,
  RingPedersenPublic,
  type VerifiedRingPedersen,
  verifiedRingPedersen,
} from '../../crypto/paillier/ring-pedersen.js';
import * as aff from '../../crypto/zk/aff.js';
import type { ProofContext } from '../../crypto/zk/context.js';
import * as enc from '../../crypto/zk/enc.js';
import * as fac from '../../crypto/zk/fac.js';
import * as mod from '../../crypto/zk/mod.js';
import * as prm from '../../crypto/zk/prm.js';
import { defineJob } from '../compute/job.js';
import { scalarBytes, scalarsIn } from './multiplication.js';

const MODULE = '#src/mpc/protocol/multiplication/paillier-jobs.js';

/** A party's public parameters: its Paillier modulus N, and ring-Pedersen s, t in the same group. */
export interface Parameters {
  readonly N: bigint;
  readonly s: bigint;
  readonly t: bigint;
}

/** Message 1: C = encrypt(χ) and its range proof. */
export interface Message1 {
  readonly C: bigint;
  readonly enc: enc.Proof;
}

/** Message 2: D_0 and D_1, and the proof that they were made from C. */
export interface Message2 {
  readonly D: readonly bigint[];
  readonly aff: aff.Proof;
}

interface OwnKeySecret {
  /** {@link RingPedersenOwner.toBytes} */
  readonly ownKey: Uint8Array;
}

/** The party's own parameters and, in them, its key. */
const ownParameters = ({ ownKey }: OwnKeySecret): RingPedersenOwner => RingPedersenOwner.fromBytes(ownKey);

/**
 * A cache of the peers' keys, indexed by their parameters. With the arithmetic `typescript`, the tables of a
 * peer's powers of s and t take about 1 MB, and as long to make as ten commitments. Apart from the blinding
 * factor of each table, all of it is public.
 */
const knownPeers = new Map<string, { readonly key: PublicKey; readonly pedersen: RingPedersenPublic }>();
const MAX_KNOWN_PEERS = 64;

/**
 * Converts a peer's parameters to keys. Returns undefined if they have the wrong shape. Their proofs are
 * checked elsewhere.
 */
function parseParameters({ N, s, t }: Parameters, level: SecurityLevel) {
  const name = [arithmeticName(), ...[level.bits, N, s, t].map((part) => part.toString(16))].join();
  if (knownPeers.has(name)) return knownPeers.get(name);
  const key = PublicKey.parse(N, level);
  const pedersen = key && RingPedersenPublic.parse(key, s, t);
  if (key === undefined || pedersen === undefined) return undefined;
  const [oldest = name] = knownPeers.keys();
  if (knownPeers.size === MAX_KNOWN_PEERS) knownPeers.delete(oldest);
  knownPeers.set(name, { key, pedersen });
  return { key, pedersen };
}

/** The sizes and keys of a use with one peer. */
interface Pair {
  readonly level: SecurityLevel;
  /** Order of the curve. */
  readonly q: bigint;
  readonly peer: Parameters;
}

interface VerifiedPeer {
  readonly key: VerifiedPublicKey;
  readonly pedersen: VerifiedRingPedersen;
}

/** The keys of a peer whose Π^prm, Π^mod and Π^fac this party has checked in the pairwise setup. */
function verifiedPeer({ peer: parameters, level }: Pair): VerifiedPeer {
  const keys = parseParameters(parameters, level);
  invariant(keys !== undefined, 'verified parameters do not parse');
  return { key: verifiedPublicKey(keys.key), pedersen: verifiedRingPedersen(keys.pedersen) };
}

// Pairwise setup

/** N = p₁p₂, s and t with their Π^prm, and the secret bytes of it all. */
export const makeKeys = defineJob(
  MODULE,
  'paillier make keys',
  (
    input: {
      readonly context: ProofContext;
      readonly secret: { readonly p1: Uint8Array; readonly p2: Uint8Array };
    },
    { random },
  ) => {
    const key = PrivateKey.fromPrimes(bytesToBigint(input.secret.p1), bytesToBigint(input.secret.p2));
    const pedersen = RingPedersenOwner.generate(key, random);
    const { N, s, t } = pedersen;
    return {
      parameters: { N, s, t } satisfies Parameters,
      prm: prm.prove(input.context, { pedersen }, { kappa: pedersen.kappa }, random),
      secret: { ownKey: pedersen.toBytes() },
    };
  },
);

/** Whether a peer's parameters have the right shape and its Π^prm holds. */
export const verifyPrm = defineJob(
  MODULE,
  'paillier verify prm',
  (input: {
    readonly level: SecurityLevel;
    readonly context: ProofContext;
    readonly parameters: Parameters;
    readonly prm: prm.Proof;
  }) => {
    const peer = parseParameters(input.parameters, input.level);
    return peer !== undefined && prm.verify(input.context, { pedersen: peer.pedersen }, input.prm);
  },
);

/** The input of a job that proves something about this party's own modulus. */
interface ProofInput {
  readonly level: SecurityLevel;
  readonly context: ProofContext;
  readonly secret: OwnKeySecret;
}

export const proveMod = defineJob(
  MODULE,
  'paillier prove mod',
  ({ level, context, secret }: ProofInput, { random }): mod.Proof => {
    const { key } = ownParameters(secret);
    return mod.prove(context, { level, key }, key, random);
  },
);

/** Π^fac under the parameters of a verifier whose Π^prm holds. */
export const proveFac = defineJob(
  MODULE,
  'paillier prove fac',
  (input: ProofInput & { readonly verifier: Parameters }, { random }): fac.Proof => {
    const { key } = ownParameters(input.secret);
    const verifier = parseParameters(input.verifier, input.level);
    invariant(verifier !== undefined, 'parameters checked by prm do not parse');
    return fac.prove(input.context, { key, pedersen: verifier.pedersen }, key, random);
  },
);

/** Whether a peer's Π^mod and its Π^fac towards this party hold. */
export const verifyModulus = defineJob(
  MODULE,
  'paillier verify modulus',
  (input: {
    readonly level: SecurityLevel;
    readonly modContext: ProofContext;
    readonly facContext: ProofContext;
    readonly parameters: Parameters;
    readonly mod: mod.Proof;
    readonly fac: fac.Proof;
    readonly secret: OwnKeySecret;
  }) => {
    const { level } = input;
    const key = PublicKey.parse(input.parameters.N, level);
    if (key === undefined) return false;
    const pedersen = ownParameters(input.secret);
    return (
      fac.verify(input.facContext, { key, pedersen }, input.fac) &&
      mod.verify(input.modContext, { level, key }, input.mod)
    );
  },
);

// Precomputation: everything in a use that does not depend on the other party's message

/** C = encrypt(χ; ρ), here K, and Π^enc up to its challenge. */
const OPENING = ['rho', 'K', 'alpha', 'mu', 'r', 'gamma', 'S', 'C', 'A'] as const;
type PreparedOpening = Readonly<Record<(typeof OPENING)[number], bigint>>;

/** Π^aff as far as it needs neither C nor the inputs. */
const MASKS = ['alpha', 'beta', 'r', 'gamma', 'delta', 'B', 'E', 'F'] as const;
/** For each input: its mask y, Y = encrypt(y; ρ), and its part of Π^aff. */
const PRODUCT = ['y', 'rho', 'Y', 'm', 'mu', 'M', 'T'] as const;

interface PreparedAnswer extends aff.Prepared {
  readonly commitments: readonly Readonly<Record<(typeof PRODUCT)[number], bigint>>[];
}

function makeOpening(
  key: PrivateKey,
  { pedersen }: VerifiedPeer,
  chi: bigint,
  random: Random,
): PreparedOpening {
  const rho = sampleUnit(key.N, random);
  return { ...enc.prepare({ key, pedersen }, chi, random), rho, K: encrypt(key, chi, rho) };
}

function makeAnswer({ key, pedersen }: VerifiedPeer, random: Random): PreparedAnswer {
  const ys = Array.from({ length: PRODUCTS }, () => sampleSigned(1n << BigInt(ELL_PRIME), random));
  const { masks, commitments } = aff.prepare({ key, pedersen }, ys, random);
  return {
    masks,
    commitments: ys.map((y, l) => {
      const rho = sampleUnit(key.N, random);
      return { ...commitments[l]!, y, rho, Y: encrypt(key, y, rho) };
    }),
  };
}

/**
 * Bytes of a packed integer: a sign, and a magnitude as long as the largest, which is an element modulo N².
 */
const widthOf = (level: SecurityLevel): number => 1 + (2 * level.modulusBits) / 8;

/**
 * Records of integers as bytes, which can be wiped: for each record the values of `names`, in their order.
 */
function pack<K extends string>(
  names: readonly K[],
  records: readonly Readonly<Record<K, bigint>>[],
  level: SecurityLevel,
): Uint8Array {
  const width = widthOf(level);
  const values = records.flatMap((record) => names.map((name): bigint => record[name]));
  const bytes = new Uint8Array(values.length * width);
  for (const [i, value] of values.entries()) {
    const magnitude = bigintToBytes(value < 0n ? -value : value, width - 1);
    bytes[i * width] = value < 0n ? 1 : 0;
    bytes.set(magnitude, i * width + 1);
    magnitude.fill(0);
  }
  return bytes;
}

/** Returns the record at `index` from bytes that {@link pack} has produced. */
function unpack<K extends string>(
  names: readonly K[],
  bytes: Uint8Array,
  index: number,
  level: SecurityLevel,
): Record<K, bigint> {
  const width = widthOf(level);
  const valueAt = (i: number): bigint => {
    const magnitude = bytesToBigint(bytes.subarray(i * width + 1, (i + 1) * width));
    return bytes[i * width] === 1 ? -magnitude : magnitude;
  };
  const entries = names.map((name, i) => [name, valueAt(index * names.length + i)]);
  return Object.fromEntries(entries) as Record<K, bigint>;
}

/** Precomputes the values for {@link open}: a {@link PreparedOpening} of χ towards one sender. */
export const prepareOpening = defineJob(
  MODULE,
  'paillier prepare opening',
  (input: Pair & { readonly secret: OwnKeySecret & { readonly chi: Uint8Array } }, { random }) => {
    const { key } = ownParameters(input.secret);
    const opening = makeOpening(key, verifiedPeer(input), bytesToBigint(input.secret.chi), random);
    return { secret: pack(OPENING, [opening], input.level) };
  },
);

/** Precomputes the values for {@link respond}: a {@link PreparedAnswer}. */
export const prepareAnswer = defineJob(MODULE, 'paillier prepare answer', (input: Pair, { random }) => {
  const { masks, commitments } = makeAnswer(verifiedPeer(input), random);
  using first = Secret.own(pack(MASKS, [masks], input.level));
  using others = Secret.own(pack(PRODUCT, commitments, input.level));
  return { secret: concatBytes(first.bytes, others.bytes) };
});

function unpackAnswer(bytes: Uint8Array, level: SecurityLevel): PreparedAnswer {
  const others = bytes.subarray(MASKS.length * widthOf(level));
  return {
    masks: unpack(MASKS, bytes, 0, level),
    commitments: Array.from({ length: PRODUCTS }, (_, l) => unpack(PRODUCT, others, l, level)),
  };
}

// Use

/**
 * Receiver: C = encrypt(χ; ρ) under its own key, with Π^enc towards the sender. `prepared` must be for the
 * same χ.
 */
export const open = defineJob(
  MODULE,
  'paillier open',
  (
    input: Pair & {
      readonly context: ProofContext;
      readonly secret: OwnKeySecret & {
        readonly chi: Uint8Array;
        readonly prepared?: Uint8Array | undefined;
      };
    },
    { random },
  ): Message1 => {
    const { key } = ownParameters(input.secret);
    const peer = verifiedPeer(input);
    const { prepared } = input.secret;
    const chi = bytesToBigint(input.secret.chi);
    const opening: PreparedOpening = prepared
      ? unpack(OPENING, prepared, 0, input.level)
      : makeOpening(key, peer, chi, random);
    const { rho, K } = opening;
    const statement = { key, pedersen: peer.pedersen, K };
    return { C: K, enc: enc.complete(input.context, statement, { k: chi, rho }, opening) };
  },
);

/**
 * Sender: checks Π^enc, then D_l = C^{a_l}·encrypt(y_l; ρ_l) with Π^aff; c_l = −y_l. Returns undefined if
 * Π^enc is invalid.
 */
export const respond = defineJob(
  MODULE,
  'paillier respond',
  (
    input: Pair & {
      readonly receiverContext: ProofContext;
      readonly senderContext: ProofContext;
      readonly message1: Message1;
      readonly secret: OwnKeySecret & {
        /** The inputs a_0 and a_1. */
        readonly a: Uint8Array;
        readonly prepared?: Uint8Array | undefined;
      };
    },
    { random },
  ): (Message2 & { readonly secret: Uint8Array }) | undefined => {
    const own = ownParameters(input.secret);
    const peer = verifiedPeer(input);
    const { key, pedersen } = peer;
    const { prepared } = input.secret;
    const { C, enc: proof } = input.message1;
    if (!enc.verify(input.receiverContext, { key, pedersen: own, K: C }, proof)) return undefined;

    const made = prepared ? unpackAnswer(prepared, input.level) : makeAnswer(peer, random);
    const a = scalarsIn(input.secret.a);
    const D = made.commitments.map(({ Y }, l) => add(key, scale(key, C, a[l]!), Y));
    const witnesses = made.commitments.map(({ y, rho }, l) => ({ x: a[l]!, y, rho }));
    return {
      D,
      aff: aff.complete(input.senderContext, { key, pedersen, C, D }, witnesses, made),
      secret: scalarBytes(witnesses.map(({ y }) => reduce(-y, input.q))),
    };
  },
);

/** Receiver: checks Π^aff; d_l = decrypt(D_l) mod q. Returns undefined if the proof is invalid. */
export const finish = defineJob(
  MODULE,
  'paillier finish',
  (
    input: Pair & {
      readonly context: ProofContext;
      readonly C: bigint;
      readonly message2: Message2;
      readonly secret: OwnKeySecret;
    },
  ): { readonly secret: Uint8Array } | undefined => {
    const pedersen = ownParameters(input.secret);
    const { key } = pedersen;
    const { C, message2, context } = input;
    if (!aff.verify(context, { key, pedersen, C, D: message2.D }, message2.aff)) return undefined;
    return { secret: scalarBytes(message2.D.map((D) => reduce(decrypt(key, D), input.q))) };
  },
);
