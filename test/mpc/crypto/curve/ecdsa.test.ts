import assert from 'node:assert/strict';
import { createPublicKey, createVerify, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { bigintToBytes, bytesToBigint, concatBytes, fromHex, randomBytes, toHex } from '#src/core/bytes.js';
import { curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { ECDSA_CURVES } from '#src/mpc/crypto/curve/names.js';
import { publicKeyFromPem, publicKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { decodeDer, NOBLE, verify } from '../../../support/protocol/signatures.js';

const text = (value: string): Uint8Array => new TextEncoder().encode(value);
const number = (value: string): bigint => BigInt(`0x${value}`);

test('RFC 6979 A.2.5: signatures made from the published key, nonce and message are the published ones', () => {
  const curve = curveByName('P-256');
  const x = number('C9AFA9D845BA75166B5C215767B1D6934E50C3DB36E89B127B8A622B120F6721');
  const samples = [
    [
      'sample',
      'A6E3C57DD01ABE90086538398355DD4C3B17AA873382B0F24D6129493D8AAD60',
      'EFD48B2AACB6A8FD1140DD9CD45E81D69D2C877B56AAF991C34D0EA84EAF3716',
      'F7CB1C942D657C41D436C7A1B6E29F65F3E900DBB9AFF4064DC4AB2F843ACDA8',
    ],
    [
      'test',
      'D16B6AE827F17175E040871A1C7EC3500192C4C92677336EC2537ACAEE0008E0',
      'F1ABB023518351CD71D881567B1EA663ED3EFCF6C5132B354F28D3B0B7D38367',
      '019F4113742A2B14BD25926B49C649155F267E60D3814B4C0CC84250E46F0083',
    ],
  ] as const;
  for (const [message, k, r, s] of samples) {
    const R = curve.multiplyBase(number(k));
    const h = bytesToBigint(messageDigest(text(message)));
    const made = curve.mod(curve.invert(number(k)) * (h + R.x * x));
    assert.equal(made, number(s));
    const signature = Signature.of(curve, R, made);
    assert.equal(signature.r, number(r));
    assert.ok([number(s), curve.q - number(s)].includes(signature.s));
  }
});

for (const name of ECDSA_CURVES) {
  const curve = curveByName(name);
  const message = text('Hello, MPC World!');
  const digest = messageDigest(message);

  test(`${name}: a signature has low s, verifies in each form, and its recovery id gives the key back`, () => {
    const x = curve.randomScalar(randomBytes);
    const X = curve.multiplyBase(x);
    const openSslKey = createPublicKey(publicKeyPem(curve, X));
    const seen = new Set<number>();
    for (let i = 0; i < 16; i++) {
      const k = curve.randomScalar(randomBytes);
      const R = curve.multiplyBase(k);
      const s = curve.mod(curve.invert(k) * (bytesToBigint(digest) + R.x * x));
      // R and −R, each with its s, give the same signature. The recovery id must match the s that is kept.
      const signatures = [Signature.of(curve, R, s), Signature.of(curve, R.negate(), curve.q - s)];
      for (const signature of signatures) {
        assert.ok(signature.s <= curve.q / 2n);
        assert.ok(verify(curve, X, digest, signature.der));
        assert.ok(createVerify('sha256').update(message).verify(openSslKey, signature.der));
        assert.equal(
          toHex(signature.compact),
          [signature.r, signature.s].map((value) => toHex(bigintToBytes(value, 32))).join(''),
        );
        assert.deepEqual(signature.compact, signatures[0]!.compact);
        assert.deepEqual(
          signature.ethereum,
          concatBytes(signature.compact, Uint8Array.of(27 + signature.recovery)),
        );
        const noble = new NOBLE[name].Signature(signature.r, signature.s, signature.recovery);
        assert.deepEqual(noble.recoverPublicKey(digest).toBytes(true), X.toBytes());
        seen.add(signature.recovery);
      }
    }
    assert.deepEqual([...seen].sort(), [0, 1]);
  });

  test(`${name}: when the nonce point's x is at least q, bit 1 of the recovery id is set`, () => {
    // Random points hardly ever have such an x: one in 2^128 on P-256, one in 2^127 on secp256k1.
    const { p } = NOBLE[name].Point.CURVE();
    for (let x = curve.q; ; x++) {
      assert.ok(x < p);
      const R = curve.point(Uint8Array.of(3, ...bigintToBytes(x, 32)));
      if (R === undefined || x === curve.q) continue;
      assert.equal(Signature.of(curve, R, 1n).recovery, 3);
      assert.equal(Signature.of(curve, R, curve.q - 1n).recovery, 2);
      assert.equal(Signature.of(curve, R, 1n).r, x - curve.q);
      return;
    }
  });

  test(`${name}: r = 0 and s = 0 are refused`, () => {
    assert.throws(() => Signature.of(curve, curve.G, 0n), { code: 'BUG' });
    const R = curve.point(Uint8Array.of(2, ...bigintToBytes(curve.q, 32)));
    if (R !== undefined) assert.throws(() => Signature.of(curve, R, 1n), { code: 'BUG' });
  });

  test(`${name}: public keys as PEM, read by OpenSSL and back`, () => {
    for (let k = 1n; k <= 20n; k++) {
      const P: Point = curve.multiplyBase(k * 0x1234567890abcdefn);
      const pem = publicKeyPem(curve, P);
      assert.match(pem, /^-----BEGIN PUBLIC KEY-----\n[A-Za-z0-9+/=\n]+-----END PUBLIC KEY-----\n$/);
      const der = createPublicKey(pem).export({ type: 'spki', format: 'der' });
      assert.ok(toHex(der).endsWith(toHex(P.toUncompressed())));
      const read = publicKeyFromPem(pem);
      assert.equal(read.curve, curve);
      assert.ok(read.point.equals(P));
    }
  });
}

test('DER of signatures: the encoding of X.690', async () => {
  const half = '7f'.padEnd(64, 'a');
  const full = 'ff'.padEnd(64, 'a');
  const encodings: readonly (readonly [string, bigint, bigint])[] = [
    ['3006 020101 020102', 1n, 2n],
    ['3007 02020080 020101', 128n, 1n],
    ['3007 020101 02020080', 1n, 128n],
    [`3044 0220${half} 0220${half}`, number(half), number(half)],
    [`3045 022100${full} 0220${half}`, number(full), number(half)],
  ];
  for (const [hex, r, s] of encodings)
    assert.deepEqual(new Signature(r, s, 0).der, fromHex(hex.replaceAll(' ', '')), hex);
  const scalar = fc.bigInt({ min: 1n, max: 2n ** 255n });
  await fc.assert(
    fc.property(scalar, scalar, (r, s) => {
      const read = decodeDer(new Signature(r, s, 0).der);
      assert.deepEqual([read.r, read.s], [r, s]);
    }),
  );
});

test('PEM: anything but a public key on one of the curves is refused', () => {
  const curve = curveByName('P-256');
  const good = publicKeyPem(curve, curve.G);
  const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const pemOf = (key: KeyObject) => key.export({ type: 'spki', format: 'pem' }) as string;
  const cases: Readonly<Record<string, string>> = {
    empty: '',
    text: 'hello',
    truncated: good.slice(0, 80),
    'something before it': `x\n${good}`,
    'private key': ec.privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
    'private key, SEC 1': ec.privateKey.export({ type: 'sec1', format: 'pem' }) as string,
    RSA: pemOf(generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey),
    'P-384': pemOf(generateKeyPairSync('ec', { namedCurve: 'P-384' }).publicKey),
    Ed448: pemOf(generateKeyPairSync('ed448').publicKey),
    // The last base64 digits belong to y. Another y is not on the curve.
    'off the curve': good.replace(/.{8}\n-----END/, 'AAAAAA==\n-----END'),
  };
  assert.ok(publicKeyFromPem(good).point.equals(curve.G));
  for (const [why, pem] of Object.entries(cases)) {
    assert.throws(() => publicKeyFromPem(pem), { name: 'MpcError', code: 'FILE' }, why);
  }
});
