// RFC 9380: appendices J.1.1 (P256_XMD:SHA-256_SSWU_RO_) and J.8.1 (secp256k1_XMD:SHA-256_SSWU_RO_), and
// noble.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { expand_message_xmd } from '@noble/curves/abstract/hash-to-curve.js';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bigintToBytes, concatBytes, randomBytes, toHex } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { CurveOf } from '#src/mpc/crypto/curve/names.js';
import { assertBothGive, inBothArithmetics } from '../../../support/protocol/arithmetics.js';
import { either } from '../../../support/torture.js';

type Vector = readonly [message: string, x: string, y: string];

const VECTORS: Readonly<Record<CurveOf<'ecdsa'>, readonly Vector[]>> = {
  'P-256': [
    [
      '',
      '2c15230b26dbc6fc9a37051158c95b79656e17a1a920b11394ca91c44247d3e4',
      '8a7a74985cc5c776cdfe4b1f19884970453912e9d31528c060be9ab5c43e8415',
    ],
    [
      'abc',
      '0bb8b87485551aa43ed54f009230450b492fead5f1cc91658775dac4a3388a0f',
      '5c41b3d0731a27a7b14bc0bf0ccded2d8751f83493404c84a88e71ffd424212e',
    ],
    [
      'abcdef0123456789',
      '65038ac8f2b1def042a5df0b33b1f4eca6bff7cb0f9c6c1526811864e544ed80',
      'cad44d40a656e7aff4002a8de287abc8ae0482b5ae825822bb870d6df9b56ca3',
    ],
  ],
  secp256k1: [
    [
      '',
      'c1cae290e291aee617ebaef1be6d73861479c48b841eaba9b7b5852ddfeb1346',
      '64fa678e07ae116126f08b022a94af6de15985c996c3a91b64c406a960e51067',
    ],
    [
      'abc',
      '3377e01eab42db296b512293120c6cee72b6ecf9f9205760bd9ff11fb3cb2c4b',
      '7f95890f33efebd1044d382a01b1bee0900fb6116f94688d487c6c7b9c8371f6',
    ],
    [
      'abcdef0123456789',
      'bac54083f293f1fe08e4a70137260aa90783a5cb84d3f35848b324d0674b0e3a',
      '4436476085d4c3c4508b60fcf4389c40176adce756b398bdee27bca19758d828',
    ],
  ],
};

const text = new TextEncoder();

const SUITES = {
  'P-256': { suite: 'P256_XMD:SHA-256_SSWU_RO_', Fp: p256.Point.Fp, Z: -10n },
  secp256k1: { suite: 'secp256k1_XMD:SHA-256_SSWU_RO_', Fp: secp256k1.Point.Fp, Z: -11n },
};

for (const name of ['P-256', 'secp256k1'] as const) {
  const curve = curveByName(name);
  const { suite, Fp, Z } = SUITES[name];
  const hashed = (inputs: readonly Uint8Array[]): string[] =>
    curve
      .pointsOfHashes(inputs)
      .map((point) => (point.isIdentity ? 'identity' : toHex(point.toUncompressed())));

  test(`${name}: the vectors of RFC 9380`, () => {
    const dst = text.encode(`QUUX-V01-CS02-with-${suite}`);
    const inputs = VECTORS[name].map(([message]) =>
      expand_message_xmd(text.encode(message), dst, 96, sha256),
    );
    assertBothGive(
      VECTORS[name].map(([, x, y]) => `04${x}${y}`),
      () => hashed(inputs),
    );
    assertBothGive([], () => hashed([]));
  });

  test(`${name}: the kernel maps every number to the point that noble does, the exceptions among them`, () => {
    const p = Fp.ORDER;
    // The denominator of the map is 0 for u = 0, and for Z·u² = −1.
    const root = Fp.sqrt(Fp.inv(Fp.create(-Z)));
    const edges = [0n, 1n, 2n, p - 2n, p - 1n, p, p + 1n, root, p - root, 2n ** 256n, 2n ** 384n - 1n];
    // Among the pairs are equal points, and opposite ones.
    const pairs = edges.flatMap((u_0) =>
      edges.map((u_1) => concatBytes(bigintToBytes(u_0, 48), bigintToBytes(u_1, 48))),
    );
    const random = Array.from({ length: either(50, 2000) }, () => randomBytes(96));
    const [ofNoble, ofKernel] = inBothArithmetics(() => hashed([...pairs, ...random]));
    assert.deepEqual(ofKernel, ofNoble);
    assert.ok(ofKernel!.includes('identity'));
  });

  test(`${name}: a hash of another length is refused`, () => {
    for (const length of [0, 95, 97]) assert.throws(() => hashed([new Uint8Array(length)]), { code: 'BUG' });
  });
}

test('nothing is hashed to Ed25519', () => {
  assert.throws(() => curveByName('Ed25519').pointsOfHashes([new Uint8Array(96)]), { code: 'BUG' });
});
