// The group of Ed25519: what decodes, and the scalars of seeds.
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { ED25519_TORSION_SUBGROUP, ed25519 } from '@noble/curves/ed25519.js';
import { bigintToBytes, randomBytes, toHex } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { publicKeyFromPem, publicKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { reducedScalar, scalarOfSeed } from '#src/mpc/crypto/schnorr/seed.js';

const curve = curveByName('Ed25519');
const decoded = (bytes: Uint8Array, prefix = 0xed) => curve.point(Uint8Array.of(prefix, ...bytes));
const anyPoint = () => ed25519.Point.BASE.multiply(curve.randomScalar(randomBytes));

test('a point is 0xED and the bytes of RFC 8032, and has no other prefix', () => {
  const bytes = anyPoint().toBytes();
  assert.equal(toHex(decoded(bytes)!.toBytes()), `ed${toHex(bytes)}`);
  assert.deepEqual(decoded(bytes)!.toUncompressed(), bytes);
  for (const prefix of [0, 2, 3, 4, 0xec]) assert.equal(decoded(bytes, prefix), undefined);
});

test('no point outside the subgroup decodes: none of small order, and none with such a part', () => {
  for (const hex of ED25519_TORSION_SUBGROUP) {
    const small = ed25519.Point.fromHex(hex);
    assert.equal(decoded(small.toBytes()), undefined);
    for (let round = 0; round < 4; round += 1)
      assert.equal(decoded(anyPoint().add(small).toBytes()) !== undefined, small.is0(), hex);
  }
});

test('random bytes decode exactly when noble finds a point of the subgroup', () => {
  for (let round = 0; round < 200; round += 1) {
    const bytes = randomBytes(32);
    const isInGroup =
      ed25519.utils.isValidPublicKey(bytes, false) && ed25519.Point.fromBytes(bytes).isTorsionFree();
    assert.equal(decoded(bytes) !== undefined, isInGroup, toHex(bytes));
  }
});

test('no encoding with y ≥ p decodes, and none of x = 0 with a sign', () => {
  const p = ed25519.Point.Fp.ORDER;
  const ys = [1n, p - 1n, ...Array.from({ length: 19 }, (_, k) => p + BigInt(k))];
  for (const y of ys)
    for (const sign of [0n, 1n << 255n])
      assert.equal(decoded(bigintToBytes(y | sign, 32).reverse()), undefined);
});

test('multiples are those of noble, also of the identity', () => {
  const { q } = curve;
  const random = Array.from({ length: 50 }, () => curve.randomScalar(randomBytes));
  for (const k of [0n, 1n, 8n, 1n << 252n, (q - 1n) / 2n, q - 1n, ...random]) {
    const P = anyPoint();
    const own = decoded(P.toBytes())!;
    const [multiple, ofIdentity] = curve.sums(
      [own.add(own), curve.identity].map((Q) => ({ multiples: [[Q, k]] })),
    );
    // The sum also tries the coordinate T, which an encoding does not read.
    const expected = P.double().multiplyUnsafe(curve.mod(k)).add(ed25519.Point.BASE);
    assert.deepEqual(multiple!.add(curve.G).toUncompressed(), expected.toBytes(), `${k}`);
    assert.ok(ofIdentity!.isIdentity);
  }
});

test('the scalar of a seed gives the public key that OpenSSL has', () => {
  for (let round = 0; round < 20; round += 1) {
    const { privateKey, publicKey } = generateKeyPairSync('ed25519');
    const pem = publicKey.export({ type: 'spki', format: 'pem' }) as string;
    using x = scalarOfSeed(Buffer.from(privateKey.export({ format: 'jwk' }).d!, 'base64url'));
    const X = curve.multiplyBase(x.toBigint());
    assert.ok(x.toBigint() < curve.q);
    assert.equal(publicKeyPem(curve, X), pem);
    assert.ok(publicKeyFromPem(pem).point.equals(X));
  }
  using x = reducedScalar(bigintToBytes(curve.q + 258n, 32).reverse());
  assert.equal(x.toBigint(), 258n);
});
