import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { z } from 'zod';
import { randomBytes } from '#src/core/bytes.js';
import { decodeAs, encodeAs } from '#src/core/codec.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { sampleUnit } from '#src/mpc/crypto/math/units.js';
import { add, encrypt, scale } from '#src/mpc/crypto/paillier/cipher.js';
import * as aff from '#src/mpc/crypto/zk/aff.js';
import * as enc from '#src/mpc/crypto/zk/enc.js';
import * as fac from '#src/mpc/crypto/zk/fac.js';
import * as mod from '#src/mpc/crypto/zk/mod.js';
import * as prm from '#src/mpc/crypto/zk/prm.js';
import { affProof, encProof, facProof, modProof, prmProof } from '#src/mpc/crypto/zk/schemas.js';
import { CONTEXT, testParty } from '../../../support/protocol/proofs.js';

const level = securityLevel(128);
const [prover, verifier] = [testParty(0, level), testParty(1, level)];
const { key, publicKey } = prover;
const { pedersen, publicPedersen } = verifier;

/** Encodes and decodes a proof, as on its way to the verifier. */
const sent = <S extends z.ZodType>(schema: S, proof: z.output<S>): z.output<S> =>
  decodeAs(schema, encodeAs(schema, proof), 200_000);

test('Π^mod at level 128', () => {
  const proof = mod.prove(CONTEXT, { level, key }, key, randomBytes);
  assert.ok(mod.verify(CONTEXT, { level, key: publicKey }, sent(modProof(level), proof)));
});

test('Π^prm at level 128', () => {
  const witness = { kappa: prover.pedersen.kappa, phi: key.phi };
  const proof = prm.prove(CONTEXT, prover, witness, randomBytes);
  assert.ok(prm.verify(CONTEXT, { pedersen: prover.publicPedersen }, sent(prmProof(level), proof)));
});

test('Π^fac at level 128', () => {
  const proof = fac.prove(CONTEXT, { key, pedersen: publicPedersen }, key, randomBytes);
  assert.ok(fac.verify(CONTEXT, { key: publicKey, pedersen }, sent(facProof(level), proof)));
});

test('Π^enc at level 128', () => {
  const [k, rho] = [2n ** 256n, sampleUnit(key.N, randomBytes)];
  const K = encrypt(key, k, rho);
  const proof = enc.prove(CONTEXT, { key, pedersen: publicPedersen, K }, { k, rho }, randomBytes);
  assert.ok(enc.verify(CONTEXT, { key: publicKey, pedersen, K }, sent(encProof(level), proof)));
});

test('Π^aff at level 128', () => {
  const theirs = verifier.publicKey;
  const C = encrypt(verifier.key, 5n, sampleUnit(theirs.N, randomBytes));
  const witness = { x: -(2n ** 256n), y: 2n ** 848n, rho: sampleUnit(theirs.N, randomBytes) };
  const witnesses = [witness, witness];
  const D = witnesses.map(({ x, y, rho }) => add(theirs, scale(theirs, C, x), encrypt(theirs, y, rho)));
  const proof = aff.prove(CONTEXT, { key: theirs, pedersen: publicPedersen, C, D }, witnesses, randomBytes);
  assert.ok(aff.verify(CONTEXT, { key: verifier.key, pedersen, C, D }, sent(affProof(level), proof)));
});
