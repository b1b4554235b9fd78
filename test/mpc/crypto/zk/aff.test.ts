import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { decodeAs, encodeAs } from '#src/core/codec.js';
import { sampleUnit } from '#src/mpc/crypto/math/units.js';
import { add, decrypt, encrypt, scale } from '#src/mpc/crypto/paillier/cipher.js';
import * as aff from '#src/mpc/crypto/zk/aff.js';
import { affProof } from '#src/mpc/crypto/zk/schemas.js';
import { forgeAff } from '../../../support/cheats/forgeries.js';
import {
  assertBoundaries,
  assertBoundToContext,
  assertEveryAlterationRefused,
  assertSchemaBounds,
  CONTEXT,
  DRAWN_UNIT,
  LEVEL,
  leastDraws,
  otherPedersens,
  prover,
  verifier,
} from '../../../support/protocol/proofs.js';

const BOUND = 2n ** 256n;
const BOUND_PRIME = 2n ** 848n;
const SLACK = 2n ** 230n;

const { key, publicKey } = verifier;
const chi = 2n ** 255n + 54321n;
const C = encrypt(key, chi, sampleUnit(key.N, randomBytes));

const x = 2n ** 255n - 12345n;
const y = -(2n ** 847n) + 67890n;
const unit = (): bigint => sampleUnit(key.N, randomBytes);
const witnesses: aff.Witness[] = [
  { x, y, rho: unit() },
  { x: 777n - x, y: 999n - y, rho: unit() },
];
const resultsOf = (witnesses: readonly aff.Witness[]): bigint[] =>
  witnesses.map(({ x, y, rho }) => add(publicKey, scale(publicKey, C, x), encrypt(publicKey, y, rho)));
const D = resultsOf(witnesses);
const proof = aff.prove(
  CONTEXT,
  { key: publicKey, pedersen: verifier.publicPedersen, C, D },
  witnesses,
  randomBytes,
);
const statement: aff.Statement = { key, pedersen: verifier.pedersen, C, D };

type Choice = Parameters<typeof forgeAff>[2];

/** A cheating prover that chooses its witness for D_l = C^x·encrypt(y; 1), so that all equations hold. */
const forge = (choice: Choice) => forgeAff(CONTEXT, { key, pedersen: verifier.pedersen, C }, choice);
const accepts = ([forged, proof]: [aff.Statement, aff.Proof]) => aff.verify(CONTEXT, forged, proof);

/** Whether the proof is accepted with `choice` for D_0, and with it for D_1. */
const acceptsAtEach = (choice: Choice): boolean[] =>
  [choice, { second: choice }].map((each) => accepts(forge(each)));

test('Π^aff accepts an honest proof, verified with the private and the public key', () => {
  assert.equal(decrypt(key, D[0]!), chi * x + y);
  assert.ok(aff.verify(CONTEXT, statement, proof));
  assert.ok(aff.verify(CONTEXT, { ...statement, key: publicKey, pedersen: verifier.publicPedersen }, proof));
});

test('Π^aff accepts the ends of both ranges and refuses to prove more', () => {
  for (const [x, y] of [
    [BOUND, -BOUND_PRIME],
    [-BOUND, BOUND_PRIME],
    [0n, 0n],
  ] as const) {
    const both = [unit(), unit()].map((rho) => ({ x, y, rho }));
    const ends = { ...statement, D: resultsOf(both) };
    assert.ok(aff.verify(CONTEXT, ends, aff.prove(CONTEXT, ends, both, randomBytes)));
  }
  for (const l of [0, 1])
    for (const beyond of [{ x: BOUND + 1n }, { y: BOUND_PRIME + 1n }]) {
      const wrong = witnesses.with(l, { ...witnesses[l]!, ...beyond });
      assert.throws(() => aff.prove(CONTEXT, statement, wrong, randomBytes), /out of range/);
    }
});

test('Π^aff draws every mask from its whole range', () => {
  const masks = {
    alpha: -BOUND * SLACK,
    beta: -BOUND_PRIME * SLACK + 1n,
    gamma: -BOUND * SLACK * key.N + 2n,
    delta: -BOUND * SLACK * key.N + 3n,
    m: -BOUND * key.N + 4n,
    mu: -BOUND * key.N + 5n,
    second: { x, y, m: -BOUND * key.N + 6n, mu: -BOUND * key.N + 7n },
  };
  const [drawn, expected] = forge({ x, y, ...masks, r: DRAWN_UNIT });
  const witness = { x, y, rho: 1n };
  assert.deepEqual(aff.prove(CONTEXT, drawn, [witness, witness], leastDraws()), expected);
});

test('Π^aff can be encoded and decoded', () => {
  const schema = affProof(LEVEL);
  assert.deepEqual(decodeAs(schema, encodeAs(schema, proof), 5000), proof);
});

test('Π^aff has a schema that limits every value', () => {
  assertSchemaBounds(affProof(LEVEL), proof, {
    A: 4096,
    E: 2048,
    S: 2048,
    F: 2048,
    T: 2048,
    z1: 487,
    z2: 1079,
    z3: 2048 + 487,
    z4: 2048 + 487,
    w: 2048,
  });
});

test('Π^aff refuses every altered value', () => {
  assertEveryAlterationRefused(proof, [key.N, key.NN, key.phi * key.N], (altered) =>
    aff.verify(CONTEXT, statement, altered),
  );
});

test('Π^aff is bound to its context', () => {
  assertBoundToContext((ctx) => aff.verify(ctx, statement, proof));
});

test('Π^aff is bound to its statement', () => {
  assertEveryAlterationRefused({ C, D }, [key.N, key.NN], (altered) =>
    aff.verify(CONTEXT, { ...statement, ...altered }, proof),
  );
  const swapped = { ...statement, C: D[0]!, D: D.with(0, C) };
  assert.equal(aff.verify(CONTEXT, swapped, proof), false, 'C and D swapped');
  assert.equal(aff.verify(CONTEXT, { ...statement, key: prover.key }, proof), false, 'key');
  for (const [what, pedersen] of otherPedersens())
    assert.equal(aff.verify(CONTEXT, { ...statement, pedersen }, proof), false, what);
});

test('Π^aff accepts responses up to their bounds', () => {
  assertBoundaries({
    z1: [BOUND * SLACK, (alpha) => accepts(forge({ alpha }))],
    z2: [BOUND_PRIME * SLACK, (beta) => accepts(forge({ beta }))],
    z3: [2n * BOUND * SLACK * key.N, (gamma) => accepts(forge({ gamma }))],
    z4: [2n * BOUND * SLACK * key.N, (delta) => accepts(forge({ delta }))],
  });
});

test('Π^aff refuses factors and summands that are too large, with all equations satisfied', () => {
  assert.deepEqual(acceptsAtEach({ x: BOUND, y: -BOUND_PRIME }), [true, true], 'the forger is able');
  for (const x of [BOUND * SLACK, -BOUND * SLACK, key.N])
    assert.deepEqual(acceptsAtEach({ x }), [false, false]);
  for (const y of [BOUND_PRIME * SLACK, -BOUND_PRIME * SLACK, key.N / 3n])
    assert.deepEqual(acceptsAtEach({ y }), [false, false]);
});

test('Π^aff refuses two large values that cancel each other in a sum', () => {
  const large = key.N / 3n;
  for (const name of ['x', 'y']) {
    // The responses are those for 0. With one challenge for both results, all equations would hold.
    const holding = (value: bigint) => {
      const values = { x: 0n, y: 0n, [name]: value };
      return { encrypted: values, committed: values };
    };
    const [forged, proof] = forge({ ...holding(large), second: holding(-large), alpha: 5n, beta: 5n });
    assert.equal(decrypt(key, add(key, forged.D[0]!, forged.D[1]!)), 0n);
    assert.equal(aff.verify(CONTEXT, forged, proof), false, name);
  }
});

test('Π^aff refuses a ciphertext and commitments of different values', () => {
  const small = { x: 5n, y: 7n };
  assert.ok(accepts(forge({ ...small, encrypted: small, committed: small })), 'the forger is able');
  for (const name of ['x', 'y']) {
    const other = { ...small, [name]: key.N / 3n };
    assert.deepEqual(
      acceptsAtEach({ ...small, encrypted: other }),
      [false, false],
      `another ${name} in the ciphertext`,
    );
    assert.deepEqual(
      acceptsAtEach({ ...small, committed: other }),
      [false, false],
      `another ${name} in its commitment`,
    );
  }
});

test('Π^aff refuses elements outside their group, with all equations satisfied', () => {
  assert.equal(accepts(forge({ r: key.p1 })), false, 'r shares a factor with N̂');
  for (const lifted of ['D', 'A', 'E', 'S', 'F', 'T'])
    assert.equal(accepts(forge({ x: 5n, y: 7n, lifted })), false, `${lifted} not reduced`);
  for (const lifted of ['D', 'S', 'T'])
    assert.equal(accepts(forge({ second: { x: 5n, y: 7n, lifted } })), false, `${lifted}_1 not reduced`);
  const [, forged] = forge({ alpha: 5n, beta: 5n });
  assert.equal(aff.verify(CONTEXT, statement, { ...forged, A: 0n, w: 0n }), false, 'A = w = 0 fits every D');
});
