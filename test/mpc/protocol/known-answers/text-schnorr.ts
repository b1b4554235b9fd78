/** A session of FROST, computed from docs/security/protocol.md §8, Schnorr signatures, alone. */
import assert from 'node:assert/strict';
import { createHash, createHmac } from 'node:crypto';
import { expand_message_xmd } from '@noble/curves/abstract/hash-to-curve.js';
import { ed25519 } from '@noble/curves/ed25519.js';
import { schnorr, secp256k1 } from '@noble/curves/secp256k1.js';
import { sha256 as nobleSha256 } from '@noble/hashes/sha2.js';
import { lambdas, open, shares } from './text.js';
import { bytesOf, cbor, fixed, H, integerOf, scalarOf, sha256, shown, sum } from './text-notation.js';
import { byParty, type SchnorrCurve, type SchnorrDrawn, type SchnorrInputs } from './vectors.js';

const join = (...parts: readonly (Uint8Array | string)[]): Buffer =>
  Buffer.concat(parts.map((part) => Buffer.from(part)));
const sha512 = (bytes: Buffer): Buffer => createHash('sha512').update(bytes).digest();
const tagged = (tag: string, m: Buffer): bigint =>
  integerOf(sha256(join(sha256(join(tag)), sha256(join(tag)), m)));

/** The table of the two suites. All secrets are known here, so a point k·G is given by its logarithm k. */
function suiteOf(curve: SchnorrCurve) {
  const isEd = curve === 'Ed25519';
  const { BASE, Fn } = (isEd ? ed25519 : secp256k1).Point;
  const prefix = isEd ? 'FROST-ED25519-SHA512-v1' : 'FROST-secp256k1-SHA256-TR-v1';
  const mod = (k: bigint): bigint => Fn.create(k);
  const el = (k: bigint): Buffer => join(BASE.multiply(mod(k)).toBytes());
  const B = (tag: string, m: Buffer): Buffer => (isEd ? sha512 : sha256)(join(prefix, tag, m));
  return {
    isEd,
    q: Fn.ORDER,
    mod,
    over: (a: bigint, b: bigint): bigint => mod(a * Fn.inv(mod(b))),
    point: (k: bigint): Buffer => (isEd ? join(Buffer.of(0xed), el(k)) : el(k)),
    el,
    short: (k: bigint): Buffer => el(k).subarray(-32),
    sc: (k: bigint): Buffer => (isEd ? fixed(mod(k)).reverse() : fixed(mod(k))),
    sigma: (k: bigint): bigint => (!isEd && el(k)[0] === 3 ? -1n : 1n),
    B,
    S: (tag: string, m: Buffer): bigint =>
      mod(integerOf(isEd ? B(tag, m).reverse() : expand_message_xmd(m, prefix + tag, 48, nobleSha256))),
    C: (m: Buffer): bigint => mod(isEd ? integerOf(sha512(m).reverse()) : tagged('BIP0340/challenge', m)),
  };
}
type Suite = ReturnType<typeof suiteOf>;

/** e of §5, Derived keys. */
function offsetOf({ point, q }: Suite, x: bigint, chainCode: Buffer, path: readonly number[]): bigint {
  let [e, c] = [0n, chainCode];
  for (const index of path) {
    const hmac = (data: Buffer): Buffer =>
      createHmac('sha512', c)
        .update(join(data, fixed(BigInt(index), 4)))
        .digest();
    let I = hmac(point(x + e));
    while (integerOf(I.subarray(0, 32)) >= q) I = hmac(join(Buffer.of(1), I.subarray(32)));
    [e, c] = [e + integerOf(I.subarray(0, 32)), I.subarray(32)];
  }
  return e;
}

/** The key of a signature. */
function targetOf({ isEd, sigma, short, mod }: Suite, x: bigint, e: bigint): Record<'K' | 'g' | 't', bigint> {
  const oriented = (K: bigint, g: bigint, t: bigint) => ({
    K: sigma(K) * K,
    g: sigma(K) * g,
    t: mod(sigma(K) * t),
  });
  const { K, g, t } = oriented(x + e, 1n, e);
  const tau = isEd ? 0n : tagged('TapTweak', short(K));
  return oriented(K + tau, g, t + tau);
}

export function recomputeSchnorr(curve: SchnorrCurve, inputs: SchnorrInputs, drawn: SchnorrDrawn): unknown {
  const suite = suiteOf(curve);
  const { isEd, mod, point, el, short, sc, sigma, B, S, C } = suite;
  const { policy, quorum } = inputs;
  const [x, chainCode] = [scalarOf(inputs.x), bytesOf(inputs.chainCode)];
  const xs = new Map(shares(policy, x, inputs.coefficients.map(scalarOf)));
  const history = [chainCode, Buffer.of(0), bytesOf(inputs.keygenSid)];
  const shid = H('sharing/2', [curve, point(x), cbor(policy), [...xs.values()].map(point), 0n, ...history]);
  const lambda = new Map(lambdas(suite, policy, quorum));
  const signers = [...xs.keys()].filter((j) => quorum.includes(j));
  const id = (j: string): Buffer => sc(BigInt([...xs.keys()].indexOf(j) + 1));

  const items = inputs.items.map(({ message, path }) => {
    const digest = sha256(bytesOf(message));
    return {
      ...targetOf(suite, x, offsetOf(suite, x, chainCode, path)),
      digest,
      M: isEd ? bytesOf(message) : digest,
    };
  });
  const named = items.flatMap(({ digest, K }, b) => [
    [`digest ${b + 1}`, shown(digest)],
    [`public key ${b + 1}`, shown(point(K))],
  ]);
  const { descriptor, sid } = open({ operation: 'sign', ...Object.fromEntries(named) }, shid, drawn);

  const nonce = (j: string, at: number): bigint =>
    S('nonce', join(H('schnorr nonce', [sid, bytesOf(drawn[j]!.fresh[at]!)]), sc(xs.get(j)!)));
  const nonces = byParty(quorum, (j) =>
    items.map((_, b) => ({ D: point(nonce(j, 2 * b)), E: point(nonce(j, 2 * b + 1)) })),
  );
  const echo = H('echo', [sid, 'schnorr', 'nonces', quorum.toSorted().map((j) => cbor(nonces[j]))]);

  const signatures = items.map(({ K, g, t, M }, b) => {
    const L = join(...signers.flatMap((j) => [id(j), el(nonce(j, 2 * b)), el(nonce(j, 2 * b + 1))]));
    const rho = byParty(signers, (j) => S('rho', join(el(K), B('msg', M), B('com', L), id(j))));
    const R_ = (j: string): bigint => nonce(j, 2 * b) + rho[j]! * nonce(j, 2 * b + 1);
    const R = sum(signers.map(R_));
    const c = C(join(short(R), short(K), M));
    const z = byParty(signers, (j) => mod(sigma(R) * R_(j) + c * g * lambda.get(j)! * xs.get(j)!));
    const signature = join(short(R), sc(c * t + sum(Object.values(z))));
    assert.ok((isEd ? ed25519 : schnorr).verify(signature, M, short(K)));
    const name = H('schnorr nonces', [echo, BigInt(b)]);
    return { K: point(K), g: Number(g), t, name, rho, R: point(R), z, signature };
  });
  return shown({ shid, descriptor, sid, nonces, echo, signatures });
}
