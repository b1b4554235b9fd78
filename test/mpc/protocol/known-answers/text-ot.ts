/**
 * docs/security/protocol.md §7, the use of `ot`, written from the text alone. A string of bits is a BigInt
 * whose bit k is bit k.
 */
import assert from 'node:assert/strict';
import { createCipheriv } from 'node:crypto';
import { bytesOf, fixed, type Group, H, integerOf, range, sha256, stream, sum } from './text-notation.js';
import type { Inputs } from './vectors.js';

const bitsOf = (bytes: Uint8Array): bigint => integerOf(Buffer.from(bytes).reverse());
const packed = (bits: bigint, length: number): Buffer => fixed(bits, length).reverse();
const bit = (bits: bigint, k: number): bigint => (bits >> BigInt(k)) & 1n;

const L = (...parts: readonly Uint8Array[]): Buffer => sha256(Buffer.concat(parts));

/** The first `count` rows of these columns. */
function rowsOf(columns: readonly bigint[], count: number): bigint[] {
  const digits = columns.map((column) => column.toString(2)).reverse();
  return range(count).map((j) => BigInt(`0b${digits.map((column) => column.at(-1 - j) ?? '0').join('')}`));
}

/** The product in F_2[X]/(X^128 + X^7 + X^2 + X + 1). */
function product(a: bigint, b: bigint): bigint {
  let result = 0n;
  for (let k = 127; k >= 0; k -= 1)
    result = (result << 1n) ^ (bit(result, 127) * ((1n << 128n) | 0x87n)) ^ (bit(a, k) * b);
  return result;
}

export interface Use {
  readonly sid: Buffer;
  /** sid_b. */
  readonly sids: readonly Buffer[];
  readonly receiver: string;
  readonly sender: string;
  readonly base: Inputs['baseTransfers'][string];
  /** The receiver's choice bits. */
  readonly x: Buffer;
  /** The sender's a_0, a_1 and â, for each presignature. */
  readonly inputs: readonly (readonly [bigint, bigint, bigint])[];
}

export function multiply(group: Group, { sid, sids, receiver, sender, base, ...use }: Use) {
  const begin = (session: Buffer) => [session, 'presign', group.name, receiver, sender];
  const n = 456 * sids.length;
  const length = (n + 128) / 8;
  const [x, Delta] = [bitsOf(use.x), bitsOf(bytesOf(base.Delta))];
  const [prg0, prg1] = [base.k0, base.k1].map((keys) =>
    range(128).map((i) =>
      bitsOf(
        H('ot prg', [...begin(sid), Uint8Array.of(i, ...bytesOf(keys.slice(32 * i, 32 * i + 32)))], length),
      ),
    ),
  ) as [bigint[], bigint[]];

  // Message 1, and the sender's check
  const t = prg0;
  const u = t.map((t_i, i) => t_i ^ prg1[i]! ^ x);
  const allU = Buffer.concat(u.map((u_i) => packed(u_i, length)));
  const blocks = range(Math.ceil(n / 128));
  const challenge = H(
    'ot check',
    [...begin(sid), bytesOf(base.T), L(sid, bytesOf(base.T), allU)],
    32 + 16 * blocks.length,
  );
  const weights = bitsOf(challenge.subarray(32));
  const block = (bits: bigint, b: number): bigint => BigInt.asUintN(128, bits >> BigInt(128 * b));
  const hat = (c: bigint): bigint =>
    blocks.reduce(
      (total, b) => total ^ product(block(weights, b), block(BigInt.asUintN(n, c), b)),
      c >> BigInt(n),
    );
  const [xHat, tHat] = [hat(x), t.map(hat)];
  const message1 = {
    u: allU,
    xHat: packed(xHat, 16),
    tHat: Buffer.concat(rowsOf(tHat, 128).map((row) => packed(row, 16))),
  };
  const q = u.map((u_i, i) => (bit(Delta, i) === 1n ? prg1[i]! ^ u_i : prg0[i]!));
  for (const [i, q_i] of q.entries()) assert.equal(hat(q_i), tHat[i]! ^ (bit(Delta, i) * xHat));
  const m = H('ot messages', [...begin(sid), challenge.subarray(0, 32), message1.xHat, message1.tHat]);

  // Message 2, and the receiver's check
  const g = group.scalars(stream('gadget', [group.name], 456 * 48));
  const [tRows, qRows] = [rowsOf(t, n), rowsOf(q, n)];
  const products = sids.map((sid_b, b) => {
    const aes = createCipheriv('aes-128-ecb', H('ot key', begin(sid_b)).subarray(0, 16), null);
    const pi = (bits: bigint): bigint => bitsOf(aes.update(packed(bits, 16)));
    const E = (j: number, row: bigint): bigint[] => {
      const once = pi(row);
      return group.scalars(
        Buffer.concat(range(9).map((k) => packed(pi(once ^ BigInt(9 * j + k)) ^ once, 16))),
      );
    };
    const a = use.inputs[b]!;
    const rows = range(456).map((j) => {
      const at = 456 * b + j;
      const [alpha0, alpha1] = [E(j, qRows[at]!), E(j, qRows[at]! ^ Delta)];
      const aTilde = range(3).map((l) => group.mod(alpha0[l]! - alpha1[l]! + a[l]!));
      const beta = bit(x, at);
      return { alpha0, aTilde, beta, dDot: E(j, tRows[at]!).map((pad, l) => pad + beta * aTilde[l]!) };
    });
    const joined = (scalars: readonly bigint[]): Buffer =>
      Buffer.concat(scalars.map((each) => fixed(group.mod(each))));
    const aTilde = joined(rows.flatMap((row) => row.aTilde));
    const theta = group.scalars(H('theta', [...begin(sid_b), m, L(m, aTilde)], 96));
    const combined = (of: readonly bigint[]): bigint => of[2]! + theta[0]! * of[0]! + theta[1]! * of[1]!;
    const eta = group.mod(combined(a));
    const muOf = (scalars: readonly bigint[]): Buffer => H('mu', [...begin(sid_b), m, L(m, joined(scalars))]);
    const mu = muOf(rows.map(({ alpha0 }) => combined(alpha0)));
    assert.deepEqual(muOf(rows.map(({ dDot, beta }) => combined(dDot) - beta * eta)), mu);
    const weighted = (of: (row: (typeof rows)[number]) => bigint): bigint =>
      group.mod(sum(rows.map((row, j) => g[j]! * of(row))));
    const c = range(2).map((l) => weighted(({ alpha0 }) => -alpha0[l]!));
    const d = range(2).map((l) => weighted(({ dDot }) => dDot[l]!));
    return { chi: weighted(({ beta }) => beta), aTilde, eta, mu, c, d };
  });
  return { message1, products };
}
