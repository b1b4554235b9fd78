/**
 * Pairwise setups for oblivious transfers that skip the base transfers, and a naive second implementation of
 * the transfers, written only from docs/security/protocol.md §7.
 *
 * The naive implementation stores columns and rows as BigInts, least significant bit first. It performs one
 * multiplication at a time, under one sid. Tests can make it deviate from the protocol.
 */
import { createCipheriv } from 'node:crypto';
import { sha256 } from '@noble/hashes/sha2.js';
import { bigintToBytes, bytesToBigint, concatBytes, randomBytes, Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { hash, hashStream } from '#src/core/transcript.js';
import { type Curve, curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { ScalarPair } from '#src/mpc/protocol/multiplication/multiplication.js';
import { OtSetup } from '#src/mpc/protocol/multiplication/ot.js';
import type { OtContext } from '#src/mpc/protocol/multiplication/ot-base.js';
import type { Extension } from '#src/mpc/protocol/multiplication/ot-extension.js';
import type { Correction } from '#src/mpc/protocol/multiplication/ot-products.js';

const COLUMNS = 128;
const TRANSFERS = 456;

/** The keys of an ordered pair after honest base transfers. */
export interface PairKeys {
  /** The receiver's keys: all k_{i,0}, then all k_{i,1}. */
  readonly both: Uint8Array;
  /** The sender's choice bits. `chosen` has the keys that these bits select. */
  readonly delta: Uint8Array;
  readonly chosen: Uint8Array;
  /** The transcript hash T, which both parties have. */
  readonly transcript: Uint8Array;
}

type ReceiverKeys = Pick<PairKeys, 'both' | 'transcript'>;

export function pairKeys(
  both = randomBytes(2 * COLUMNS * 16),
  transcript = randomBytes(32),
  delta = randomBytes(COLUMNS / 8),
): PairKeys {
  const chosen = new Uint8Array(COLUMNS * 16);
  for (let i = 0; i < COLUMNS; i += 1) {
    const at = (bit(delta, i) * COLUMNS + i) * 16;
    chosen.set(both.subarray(at, at + 16), i * 16);
  }
  return { both, delta, chosen, transcript };
}

/** The data that the receiver stores. {@link senderKept} is the data that the sender stores. */
export const receiverKept = ({ transcript, both }: PairKeys): Uint8Array => concatBytes(transcript, both);
export const senderKept = ({ transcript, delta, chosen }: PairKeys): Uint8Array =>
  concatBytes(transcript, delta, chosen);

/** The i-th bit of a byte string. */
export const bit = (bytes: Uint8Array, i: number): number => (bytes[i >> 3]! >> (i & 7)) & 1;

/**
 * Returns the pairwise setups of all parties, and the keys of every ordered pair, indexed by `receiver
 * sender`.
 */
export function otSetups(curve: Curve, parties: readonly PartyName[]) {
  const keys = new Map<string, PairKeys>();
  for (const receiver of parties)
    for (const sender of parties) if (receiver !== sender) keys.set(`${receiver} ${sender}`, pairKeys());
  const setups = new Map(
    parties.map((self) => {
      const peers = parties.filter((name) => name !== self);
      const secrets = peers.map((peer): [PartyName, Secret] => {
        const kept = [receiverKept(keys.get(`${self} ${peer}`)!), senderKept(keys.get(`${peer} ${self}`)!)];
        return [peer, Secret.own(concatBytes(...kept))];
      });
      return [self, new OtSetup(curve, new Map(secrets))];
    }),
  );
  return { keys, setups };
}

const fields = ({ sid, step, curve, receiver, sender }: OtContext) => [sid, step, curve, receiver, sender];

const littleEndian = (bytes: Uint8Array): bigint => bytesToBigint(Uint8Array.from(bytes).reverse());
const toLittleEndian = (value: bigint, length: number): Uint8Array => bigintToBytes(value, length).reverse();

const range = (count: number): number[] => [...new Array(count).keys()];

const bitAt = (value: bigint, k: number): bigint => (value >> BigInt(k)) & 1n;

const prg = (ctx: OtContext, i: number, k: Uint8Array, length = 73): bigint =>
  littleEndian(hash('ot prg', [...fields(ctx), Uint8Array.of(i, ...k)], length));

/** Returns h and the weights of the check. */
function challenge(ctx: OtContext, transcript: Uint8Array, u: Uint8Array) {
  const blocks = Math.ceil(((8 * u.length) / COLUMNS - 128) / 128);
  const bytes = hash(
    'ot check',
    [...fields(ctx), transcript, sha256(concatBytes(ctx.sid, transcript, u))],
    32 + 16 * blocks,
  );
  return { h: bytes.subarray(0, 32), weights: bytes.subarray(32) };
}

const keyAt = (keys: Uint8Array, i: number): Uint8Array => keys.subarray(16 * i, 16 * i + 16);

/** Multiplies in GF(2^128) = F_2[X]/(X^128 + X^7 + X^2 + X + 1). Bit k is the coefficient of X^k. */
function product(a: bigint, b: bigint): bigint {
  const wide = range(128).reduce((sum, k) => sum ^ (bitAt(a, k) * (b << BigInt(k))), 0n);
  return range(127).reduce((rest, k) => {
    const degree = BigInt(254 - k);
    return (rest >> degree) & 1n ? rest ^ (((1n << 128n) | 0x87n) << (degree - 128n)) : rest;
  }, wide);
}

/**
 * Returns ĉ for a column: the weighted sum of its 128-bit blocks (the last may be shorter), plus the final
 * 128 bits, which mask that sum.
 */
function sumOf(weights: Uint8Array, transfers: number, column: bigint): bigint {
  const block = (b: number) => BigInt.asUintN(128, BigInt.asUintN(transfers, column) >> BigInt(128 * b));
  return range(weights.length / 16).reduce(
    (sum, b) => sum ^ product(littleEndian(keyAt(weights, b)), block(b)),
    column >> BigInt(transfers),
  );
}

/**
 * Returns message 1 for the choice bits x, which can cover any number of multiplications. Column i is
 * computed with x ⊕ `errors(i)` instead of x.
 */
export function naiveExtend(
  ctx: OtContext,
  { both, transcript }: ReceiverKeys,
  choice: Uint8Array,
  errors: (i: number) => bigint = () => 0n,
) {
  const { length } = choice;
  const x = littleEndian(choice);
  const t = range(COLUMNS).map((i) => prg(ctx, i, keyAt(both, i), length));
  const columns = t.map((t_i, i) => t_i ^ prg(ctx, i, keyAt(both, COLUMNS + i), length) ^ x ^ errors(i));
  const u = concatBytes(...columns.map((column) => toLittleEndian(column, length)));
  const { weights } = challenge(ctx, transcript, u);
  const sums = t.map((t_i) => sumOf(weights, 8 * length - 128, t_i));
  const message1: Extension = {
    u,
    x: toLittleEndian(sumOf(weights, 8 * length - 128, x), 16),
    t: concatBytes(...range(128).map((k) => toLittleEndian(rowOf(sums, k), 16))),
  };
  return { message1, x, t };
}

/** Returns row j of the matrix with these columns. */
const rowOf = (columns: readonly bigint[], j: number): bigint =>
  columns.reduce((row, column, i) => row | (bitAt(column, j) << BigInt(i)), 0n);

/** Returns E(j, row_j) for every row j. Each value consists of three scalars mod q. */
function padsOf(ctx: OtContext, rows: readonly bigint[]): bigint[][] {
  const cipher = createCipheriv('aes-128-ecb', hash('ot key', fields(ctx)).subarray(0, 16), null);
  const pi = (block: bigint) => littleEndian(cipher.update(toLittleEndian(block, 16)));
  const { q } = curveByName(ctx.curve);
  return rows.map((row, j) => {
    const once = pi(row);
    const blocks = range(9).map((b) => toLittleEndian(pi(once ^ BigInt(9 * j + b)) ^ once, 16));
    const bytes = concatBytes(...blocks);
    return range(3).map((i) => bytesToBigint(bytes.subarray(48 * i, 48 * i + 48)) % q);
  });
}

function gadget(ctx: OtContext): bigint[] {
  const stream = hashStream('gadget', [ctx.curve], TRANSFERS * 48);
  const { q } = curveByName(ctx.curve);
  return range(TRANSFERS).map((j) => bytesToBigint(stream.subarray(48 * j, 48 * j + 48)) % q);
}

/** Returns m, the hash of the transcript and message 1. */
export const naiveExchanged = (ctx: OtContext, transcript: Uint8Array, { u, x, t }: Extension): Uint8Array =>
  hash('ot messages', [...fields(ctx), challenge(ctx, transcript, u).h, x, t]);

function theta(ctx: OtContext, m: Uint8Array, a: Uint8Array): [bigint, bigint] {
  const bytes = hash('theta', [...fields(ctx), m, sha256(concatBytes(m, a))], 96);
  const { q } = curveByName(ctx.curve);
  return [bytesToBigint(bytes.subarray(0, 48)) % q, bytesToBigint(bytes.subarray(48)) % q];
}

const mu = (ctx: OtContext, m: Uint8Array, values: readonly bigint[]): Uint8Array =>
  hash('mu', [...fields(ctx), m, sha256(concatBytes(m, ...values.map((value) => bigintToBytes(value, 32))))]);

export interface NaiveOpened {
  readonly message1: Extension;
  readonly chi: bigint;
  readonly x: bigint;
  readonly t: readonly bigint[];
}

/** The receiver's first step. Column i is computed with x ⊕ `errors(i)` instead of x. */
export function naiveOpen(
  ctx: OtContext,
  keys: ReceiverKeys,
  errors: (i: number) => bigint = () => 0n,
): NaiveOpened {
  const { message1, x, t } = naiveExtend(ctx, keys, randomBytes(73), errors);
  const chi = gadget(ctx).reduce((total, g, j) => total + g * bitAt(x, j), 0n);
  return { message1, chi: curveByName(ctx.curve).mod(chi), x, t };
}

/**
 * The sender's step, without its consistency check. The correction of row j uses `inputs(j)`, and everything
 * else uses the inputs `honest`.
 */
export function naiveRespond(
  ctx: OtContext,
  { delta, chosen, transcript }: PairKeys,
  message1: Extension,
  honest: readonly [bigint, bigint],
  inputs: (j: number) => readonly [bigint, bigint] = () => honest,
): { readonly message2: Correction; readonly c: ScalarPair; readonly q: readonly bigint[] } {
  const curve = curveByName(ctx.curve);
  const q = range(COLUMNS).map((i) => {
    const u_i = littleEndian(message1.u.subarray(73 * i, 73 * i + 73));
    return prg(ctx, i, keyAt(chosen, i)) ^ (bit(delta, i) === 1 ? u_i : 0n);
  });
  const rows = range(TRANSFERS).map((j) => rowOf(q, j));
  const difference = littleEndian(delta);
  const alpha0 = padsOf(ctx, rows);
  const alpha1 = padsOf(
    ctx,
    rows.map((row) => row ^ difference),
  );
  const mask = curve.randomScalar(randomBytes);
  const a = concatBytes(
    ...range(TRANSFERS).flatMap((j) => {
      const added = [...inputs(j), mask];
      return range(3).map((i) => curve.scalarBytes(alpha0[j]![i]! - alpha1[j]![i]! + added[i]!));
    }),
  );
  const m = naiveExchanged(ctx, transcript, message1);
  const [theta0, theta1] = theta(ctx, m, a);
  const eta = curve.mod(mask + theta0 * honest[0] + theta1 * honest[1]);
  const checked = alpha0.map(([p0, p1, p2]) => curve.mod(p2! + theta0 * p0! + theta1 * p1!));
  const g = gadget(ctx);
  const share = (i: number) => curve.mod(-alpha0.reduce((sum, pads, j) => sum + g[j]! * pads[i]!, 0n));
  return { message2: { a, eta, mu: mu(ctx, m, checked) }, c: [share(0), share(1)], q };
}

/** The receiver's last step, without its consistency check. */
export function naiveFinish(ctx: OtContext, { x, t }: NaiveOpened, { a }: Correction): bigint[] {
  const curve = curveByName(ctx.curve);
  const g = gadget(ctx);
  const own = padsOf(
    ctx,
    range(TRANSFERS).map((j) => rowOf(t, j)),
  );
  const d = own.map((pads, j) => {
    return [0, 1].map((i) => {
      const at = 32 * (3 * j + i);
      return pads[i]! + bitAt(x, j) * bytesToBigint(a.subarray(at, at + 32));
    });
  });
  return [0, 1].map((i) => curve.mod(d.reduce((sum, d_j, j) => sum + g[j]! * d_j[i]!, 0n)));
}
