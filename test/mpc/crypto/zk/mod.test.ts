import assert from 'node:assert/strict';
import crypto, { checkPrimeSync, generatePrimeSync, getDiffieHellman } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { bytesToBigint, randomBytes } from '#src/core/bytes.js';
import { decodeAs, encodeAs } from '#src/core/codec.js';
import { hashStream } from '#src/core/transcript.js';
import { modPow } from '#src/mpc/crypto/math/modpow.js';
import { jacobi } from '#src/mpc/crypto/math/modular.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { modInverse } from '#src/mpc/crypto/math/units.js';
import { contextFields } from '#src/mpc/crypto/zk/context.js';
import * as mod from '#src/mpc/crypto/zk/mod.js';
import { modProof } from '#src/mpc/crypto/zk/schemas.js';
import {
  Factor,
  fillingPrime,
  forgeMod,
  keyWithoutFactors,
  modulusOf,
  PRIME_5_MOD_8,
  withSmallFactors,
} from '../../../support/cheats/forgeries.js';
import {
  assertBoundToContext,
  assertEveryAlterationRefused,
  assertSchemaBounds,
  CONTEXT,
  LEVEL,
  prover,
  verifier,
} from '../../../support/protocol/proofs.js';

const { key, publicKey } = prover;
const statement: mod.Statement = { level: LEVEL, key };
const proof = mod.prove(CONTEXT, statement, key, randomBytes);

test('Π^mod accepts an honest proof, verified with the public key', () => {
  assert.ok(mod.verify(CONTEXT, { level: LEVEL, key: publicKey }, proof));
});

test('Π^mod gives the fourth root that is a square itself, for all four kinds of y', () => {
  for (const x of proof.x) for (const p of [key.p1, key.p2]) assert.equal(jacobi(x, p), 1);
  const kinds = new Set(proof.a.map((a, i) => `${a}${proof.b[i]}`));
  assert.equal(kinds.size, 4);
});

test('Π^mod can be proved without RSA decryption', (t) => {
  const { mock } = t.mock.method(crypto, 'privateDecrypt', () => {
    throw new Error('not supported');
  });
  syncBuiltinESMExports();
  try {
    const slow = mod.prove(CONTEXT, statement, key, randomBytes);
    assert.ok(mock.callCount() > 0);
    assert.ok(mod.verify(CONTEXT, { level: LEVEL, key: publicKey }, slow));
  } finally {
    mock.restore();
    syncBuiltinESMExports();
  }
});

test('Π^mod can be encoded and decoded', () => {
  const schema = modProof(LEVEL);
  assert.deepEqual(decodeAs(schema, encodeAs(schema, proof), 100_000), proof);
});

test('Π^mod has a schema that limits every value', () => {
  assertSchemaBounds(modProof(LEVEL), proof, { w: 2048, a: 1, b: 1, x: 2048, z: 2048 });
});

test('Π^mod refuses every altered value', () => {
  assertEveryAlterationRefused(proof, [key.N, key.phi], (altered) => mod.verify(CONTEXT, statement, altered));
});

test('Π^mod demands eight N-th roots, and checks each of them', () => {
  const accepts = (z: readonly bigint[]) => mod.verify(CONTEXT, statement, { ...proof, z: [...z] });
  assert.equal(proof.z.length, 8);
  assert.equal(accepts(proof.z.slice(0, 4)), false);
  for (const i of proof.z.keys())
    assert.equal(accepts(proof.z.map((zi, k) => (k === i ? key.N - zi : zi))), false, `root ${i}`);
});

test('Π^mod is bound to its context', () => {
  assertBoundToContext((ctx) => mod.verify(ctx, statement, proof));
});

test('Π^mod is bound to its statement', () => {
  assert.equal(mod.verify(CONTEXT, { ...statement, key: verifier.key }, proof), false, 'another modulus');
  const level = securityLevel(128);
  assert.equal(
    mod.verify(CONTEXT, { ...statement, level }, proof),
    false,
    'a modulus too short for the level',
  );
});

// Wrong moduli, from a prover that knows the factors and does its best.

/** The best forgery with known factors, and how many of the 64 and of the 8 equations hold. */
function forge(factors: readonly Factor[], choice?: Parameters<typeof forgeMod>[2]) {
  const { proof, ...counts } = forgeMod(CONTEXT, factors, choice);
  const key = keyWithoutFactors(modulusOf(factors));
  return { accepted: mod.verify(CONTEXT, { level: LEVEL, key }, proof), ...counts };
}

const allEquations = (accepted: boolean) => ({ accepted, fourthRoots: 64, nthRoots: 8 });

/** With the primes ≡ 3 mod 4 that are closest to 2^16. */
const [BELOW, ABOVE] = [withSmallFactors([65519n]), withSmallFactors([65539n])];

test('the forger of these tests can prove an honest modulus', () => {
  assert.deepEqual(forge([new Factor(key.p1), new Factor(key.p2)]), allEquations(true));
});

test('Π^mod refuses prime factors below 2^16, with all equations satisfied', () => {
  assert.deepEqual(forge(BELOW), allEquations(false));
  assert.deepEqual(forge(ABOVE), allEquations(true), 'left to Π^fac');
});

test('Π^mod refuses roots that are not units, with all equations satisfied', () => {
  // A y_i that is a multiple of p always has the root 0 modulo p.
  assert.deepEqual(forge(ABOVE, { wanted: (y) => y.some((yi) => yi % 65539n === 0n) }), allEquations(false));
});

test('Π^mod refuses a w that is not reduced, with all equations satisfied', () => {
  const factors = [new Factor(key.p1), new Factor(key.p2)];
  assert.deepEqual(forge(factors, { lifted: true }), allEquations(false));
});

// CVE-2025-66016: with w = 0, every y_i has the fourth root 0, whatever the factors of N are.
test('Π^mod refuses w = 0 for a modulus of four primes, with all equations satisfied', () => {
  const factors = withSmallFactors([65539n, 65543n, 65551n]);
  const N = modulusOf(factors);
  const width = LEVEL.modulusBits / 8 + 16;
  const stream = hashStream('proof mod', [...contextFields(CONTEXT), N, 0n], 8 * width);
  const y = Array.from(
    { length: 8 },
    (_, i) => bytesToBigint(stream.subarray(i * width, (i + 1) * width)) % N,
  );
  const exponent = modInverse(
    N,
    factors.reduce((phi, { p }) => phi * (p - 1n), 1n),
  )!;
  const z = y.map((yi) => modPow(yi, exponent, N));
  assert.deepEqual(
    z.map((zi) => modPow(zi, N, N)),
    y,
  );
  const forged: mod.Proof = {
    w: 0n,
    a: Array(64).fill(0),
    b: Array(64).fill(1),
    x: Array(64).fill(0n),
    z,
  };
  assert.equal(mod.verify(CONTEXT, { level: LEVEL, key: keyWithoutFactors(N) }, forged), false);
});

test('Π^mod refuses a prime, with all equations satisfied', () => {
  // A prime ≡ 3 mod 4 is refused at once. Only the primality test refuses the other.
  for (const p of [PRIME_5_MOD_8, bytesToBigint(getDiffieHellman('modp14').getPrime())]) {
    assert.ok(checkPrimeSync(p));
    assert.deepEqual(forge([new Factor(p)]), allEquations(false));
  }
});

test('Π^mod refuses the square of a prime', () => {
  assert.equal(forge([new Factor(key.p1, 2n)]).accepted, false);
});

test('Π^mod refuses a square factor, though all fourth roots exist', () => {
  const p = generatePrimeSync(384, { bigint: true, add: 4n, rem: 3n });
  const q = fillingPrime(p ** 3n, 4n, 3n);
  assert.deepEqual(forge([new Factor(p, 3n), new Factor(q)]), { ...allEquations(false), nthRoots: 0 });
});

test('Π^mod refuses primes p | q − 1, though all fourth roots exist', () => {
  const p = generatePrimeSync(512, { bigint: true, add: 4n, rem: 3n });
  // q ≡ 1 mod p and, since p ≡ 3 mod 4, q ≡ 1 + 2p ≡ 3 mod 4.
  const q = fillingPrime(p, 4n * p, 1n + 2n * p);
  assert.deepEqual(forge([new Factor(p), new Factor(q)]), { ...allEquations(false), nthRoots: 0 });
});

test('Π^mod refuses N ≡ 3 mod 4 without a look at the roots, of which a cheat would find every second', () => {
  const p = generatePrimeSync(1024, { bigint: true, add: 8n, rem: 5n });
  for (const factors of [
    withSmallFactors([65539n, 65543n]),
    [p, fillingPrime(p, 4n, 3n)].map((q) => new Factor(q)),
  ]) {
    const { proof, fourthRoots } = forgeMod(CONTEXT, factors);
    assert.ok(fourthRoots > 8 && fourthRoots < 56, `${fourthRoots} of 64`);
    const unread = new Proxy(proof, {
      get: (target, name: keyof mod.Proof) =>
        name === 'x' ? new Proxy(target.x, { get: () => assert.fail() }) : target[name],
    });
    assert.equal(
      mod.verify(CONTEXT, { level: LEVEL, key: keyWithoutFactors(modulusOf(factors)) }, unread),
      false,
    );
  }
});

test('Π^mod refuses two prime factors ≡ 1 mod 4, and four prime factors: a cheat finds one root in four', () => {
  const p = generatePrimeSync(1024, { bigint: true, add: 8n, rem: 5n });
  const two = [p, fillingPrime(p, 8n, 5n)].map((q) => new Factor(q));
  for (const factors of [two, withSmallFactors([65539n, 65543n, 65551n])]) {
    const { accepted, fourthRoots, nthRoots } = forge(factors);
    assert.deepEqual([accepted, nthRoots], [false, 8]);
    assert.ok(fourthRoots < 40, `${fourthRoots} of 64`);
  }
});

test('Π^mod refuses numbers that cannot be moduli, and does not throw', () => {
  for (const N of [2n * key.p1 * key.p2, key.N + 1n, 2n ** 2047n, 1n, 0n, -key.N])
    assert.equal(mod.verify(CONTEXT, { level: LEVEL, key: { ...keyWithoutFactors(1n), N } }, proof), false);
});
