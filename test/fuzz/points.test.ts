/**
 * Fuzzes points and PEM public keys from untrusted sources. A point must be accepted in only one encoding.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { publicKeyFromPem, publicKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { anythingFor, cases, refusalWith, unlessRefused } from '../support/input/fuzz.js';
import { spoiledPem } from '../support/input/fuzz-pem.js';

const CURVES: readonly CurveName[] = ['P-256', 'secp256k1'];

for (const name of CURVES) {
  const curve = curveByName(name);
  const scalar = fc.bigInt({ min: 1n, max: curve.q - 1n });

  test(`${name}: bytes are accepted only as the canonical encoding of a point`, async () => {
    const encodings = scalar.chain((k) => {
      const point = curve.multiplyBase(k);
      return fc.constantFrom(point.toBytes(), point.toUncompressed());
    });
    const halves = fc
      .tuple(fc.integer({ min: 0, max: 5 }), fc.uint8Array({ minLength: 32, maxLength: 32 }))
      .map(([head, x]) => Uint8Array.of(head, ...x));
    await fc.assert(
      fc.property(fc.oneof(anythingFor(encodings), halves), (bytes) => {
        const point = curve.point(bytes);
        if (point) assert.deepEqual(point.toBytes(), Uint8Array.from(bytes));
      }),
      cases(),
    );
  });
}

test('a PEM public key is a point on a supported curve, or gives a FILE error', async () => {
  const spki = ({ publicKey }: { readonly publicKey: KeyObject }): string =>
    publicKey.export({ type: 'spki', format: 'pem' }).toString();
  const ofP256 = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const pems = [
    ...CURVES.map((name) => publicKeyPem(curveByName(name), curveByName(name).multiplyBase(11n))),
    ofP256.privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    spki(generateKeyPairSync('ec', { namedCurve: 'P-256', paramEncoding: 'explicit' })),
    spki(generateKeyPairSync('ec', { namedCurve: 'P-384' })),
    spki(generateKeyPairSync('ed25519')),
    spki(generateKeyPairSync('rsa', { modulusLength: 1024 })),
  ];
  let read = 0;
  await fc.assert(
    fc.property(spoiledPem(pems), (pem) => {
      const key = unlessRefused(() => publicKeyFromPem(pem), refusalWith('FILE'));
      if (key === undefined) return;
      read += 1;
      assert.ok(key.curve.point(key.point.toBytes())?.equals(key.point));
    }),
    cases(),
  );
  assert.ok(read > 0);
});
