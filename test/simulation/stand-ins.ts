/**
 * Insecure replacements for the cryptography in the simulation: a group in which k·G is represented by k, and
 * a two-party multiplication that hides nothing. Both implement the real interfaces and satisfy the same
 * equations. All protocols therefore run unchanged, and their checks pass or fail as usual, in a hundredth of
 * the time. Nothing here keeps anything secret.
 */
import { z } from 'zod';
import {
  bigintToBytes,
  bytesToBigint,
  concatBytes,
  equalBytes,
  type Random,
  Secret,
} from '#src/core/bytes.js';
import { listField } from '#src/core/codec.js';
import { type Ciphertext, cover, cutOf, infoHash, SALT_BYTES, SEED_BYTES } from '#src/mpc/backup/pve.js';
import { encryptJob, verifyJob } from '#src/mpc/backup/pve-jobs.js';
import { recipientOfPlain } from '#src/mpc/backup/trustees.js';
import { type Coordinates, type Curve, curveByName, Point } from '#src/mpc/crypto/curve/curve.js';
import { ENCODINGS } from '#src/mpc/crypto/curve/encodings.js';
import { scalarField } from '#src/mpc/crypto/curve/fields.js';
import type { GroupPoint } from '#src/mpc/crypto/curve/group.js';
import { isEcdsa } from '#src/mpc/crypto/curve/names.js';
import { ED25519_PREFIX } from '#src/mpc/crypto/curve/public-key.js';
import type { Affine, Sum } from '#src/mpc/crypto/kernel/points.js';
import { short, suiteOf } from '#src/mpc/crypto/schnorr/suites.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import type {
  Multiplication,
  MultiplicationSetup,
  ScalarPair,
} from '#src/mpc/protocol/multiplication/multiplication.js';
import type { Compute } from '#src/mpc/protocol/session/run.js';
import { MESSAGE_TYPES } from '#src/policy/content/content.js';

/** The curves that the simulation replaces. */
export const CURVES = ['P-256', 'Ed25519', 'BIP-340'] as const;
export type SimulatedCurve = (typeof CURVES)[number];

/**
 * k·G, represented by k. Its x-coordinate is k, too. On BIP-340, P and −P have the same x, and one of them
 * has an odd y.
 */
class Multiple {
  readonly X: bigint;
  readonly Y: bigint;
  readonly Z = 1n;

  constructor(
    readonly k: bigint,
    readonly curve: Curve,
  ) {
    const isOdd = curve.name === 'BIP-340' && 2n * k > curve.q;
    this.X = isOdd ? curve.q - k : k;
    this.Y = isOdd ? 1n : 0n;
  }

  is0 = (): boolean => this.k === 0n;
  add = ({ k }: Multiple): Multiple => this.#of(this.k + k);
  subtract = ({ k }: Multiple): Multiple => this.#of(this.k - k);
  negate = (): Multiple => this.#of(-this.k);
  multiplyUnsafe = (k: bigint): Multiple => this.#of(this.k * k);
  equals = ({ k }: Multiple): boolean => this.k === k;

  #of(k: bigint): Multiple {
    return new Multiple(this.curve.mod(k), this.curve);
  }
}

/** Replaces all {@link CURVES} with the simulated group for the rest of this process. */
export function replaceCurves(): void {
  for (const name of CURVES) {
    const curve = replaceGroup(curveByName(name));
    if (!isEcdsa(name)) Object.assign(suiteOf(curve), { verify: isSchnorrSignature });
  }
  // Let BIP-340 keys sign plain bytes here. They cannot sign a PSBT, because the PSBT library validates keys
  // on the real curve.
  Object.assign(MESSAGE_TYPES.bytes, { curves: [...MESSAGE_TYPES.bytes.curves!, 'BIP-340'] });
}

/**
 * Verifies a Schnorr signature in the simulated group by checking s·G = R + c·K. Like a real verifier, it
 * reads only 32 bytes each of R and K.
 */
export function isSchnorrSignature(signature: Uint8Array, M: Uint8Array, K: Point): boolean {
  const { curve } = K;
  const { challenge, scalar } = suiteOf(curve);
  const [r, key] = [signature.subarray(0, 32), short(K)];
  const s = bytesToBigint(scalar(signature.subarray(32)));
  return s === curve.mod(bytesToBigint(r) + challenge(concatBytes(r, key, M)) * bytesToBigint(key));
}

/** Replaces `curve` with the simulated group for the rest of this process. */
export function replaceGroup(curve: Curve): Curve {
  const pointOf = (k: bigint) => new Point(curve, new Multiple(curve.mod(k), curve) as unknown as GroupPoint);
  const numberOf = (point: Point): bigint => (point.isIdentity ? 0n : point.y === 1n ? -point.x : point.x);
  const sumOf = ({ ofBase = 0n, multiples = [], points = [] }: Sum<Point>): Point => {
    const terms = [...multiples.map(([P, k]) => numberOf(P) * k), ...points.map(numberOf)];
    return pointOf(terms.reduce((sum, term) => sum + term, ofBase));
  };
  // The encoding of Ed25519 would keep only the sign of x.
  if (curve.name === 'Ed25519')
    Object.assign(ENCODINGS.Ed25519, {
      compressed: ({ x }: Affine) => concatBytes(Uint8Array.of(ED25519_PREFIX), bigintToBytes(x, 32)),
      forUsers: ({ x }: Affine) => bigintToBytes(x, 32),
    });
  return Object.assign(curve, {
    G: pointOf(1n),
    identity: pointOf(0n),
    point: (bytes: Uint8Array) => {
      const x = bytesToBigint(bytes.subarray(1));
      const point = pointOf(bytes[0] === 3 ? -x : x);
      return !point.isIdentity && equalBytes(point.toBytes(), bytes) ? point : undefined;
    },
    uncheckedPoints: (list: readonly Coordinates[]) =>
      list.map((xy) => pointOf(xy === null ? 0n : xy[1] === 1n ? -xy[0] : xy[0])),
    multiplyBase: pointOf,
    sums: (sums: readonly Sum<Point>[]) => sums.map(sumOf),
    multiplesOf: (P: Point, scalars: readonly bigint[]) => scalars.map((k) => pointOf(numberOf(P) * k)),
  });
}

/**
 * Returns a multiplication without secrecy: the receiver sends χ in the clear, and the sender answers a·χ −
 * c.
 */
export function openMultiplication(curve: Curve): Multiplication {
  const setup = (): MultiplicationSetup => ({
    open: async ({ run, sids }) => {
      const chi = sids.map(() => curve.randomScalar(run.random));
      return { message1: chi, chi };
    },
    respond: async ({ run }, message1, inputs) => {
      const c = inputs.map(
        (): ScalarPair => [curve.randomScalar(run.random), curve.randomScalar(run.random)],
      );
      const chi = message1 as readonly bigint[];
      const product = (b: number, l: 0 | 1) => curve.mod(inputs[b]![l] * chi[b]! - c[b]![l]);
      return { message2: chi.flatMap((_, b) => [product(b, 0), product(b, 1)]), c: () => c };
    },
    finish: async (_use, { chi }, message2) => {
      const products = message2 as readonly bigint[];
      return () => chi.map((_, b): ScalarPair => [products[2 * b]!, products[2 * b + 1]!]);
    },
    save: () => Secret.own(new Uint8Array(1)),
    voided: new AbortController().signal,
    beforeVoid: undefined,
    [Symbol.dispose]: () => {},
  });
  return {
    name: 'ot',
    curve,
    worksAhead: false,
    setupRounds: [],
    messages: (count) => ({
      message1: listField(scalarField(curve), count),
      message2: z.array(scalarField(curve)).length(2 * count),
      maxBytes: 128 + 80 * count,
    }),
    setup: async () => setup(),
    restore: setup,
  };
}

/**
 * Returns a job runner that works in the current thread and skips the proofs of backups. A backup still has
 * the real format, and can be decrypted with its recovery key.
 */
export function withoutBackupProofs(random: Random): Compute {
  const compute = inlineCompute(random);
  const cheaper = new Map<string, unknown>([
    [encryptJob.name, encryptOneRow],
    [verifyJob.name, () => true],
  ]);
  return (job, input, options) =>
    compute({ ...job, run: (cheaper.get(job.name) ?? job.run) as typeof job.run }, input, options);
}

const encryptOneRow: typeof encryptJob.run = ({ statement, secret }, { random }): Ciphertext => {
  const curve = curveByName(statement.curve);
  const recipient = recipientOfPlain(statement.recipient);
  const salt = random(SALT_BYTES);
  const info = infoHash({ ...statement, curve, recipient, Q: curve.point(statement.Q)! }, salt);
  const input = { plaintext: new Uint8Array(32), coins: random(recipient.coinsBytes) };
  const c = recipient.encryptAll(info, [input], curve)[0]!;
  const closed = Array.from({ length: cutOf(recipient.scheme).closed }, (_, j) => j);
  const row = { c, z: bytesToBigint(secret) };
  return {
    salt,
    closed,
    seeds: new Uint8Array(SEED_BYTES * cover(closed).length),
    rows: closed.map(() => row),
  };
};
