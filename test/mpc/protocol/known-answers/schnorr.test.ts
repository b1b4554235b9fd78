// The program and the text of docs/security/protocol.md give the same session of FROST.
// RECORD_KNOWN_ANSWERS=1 writes the answers anew.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { runSchnorr, schnorrInputsOf } from './program-schnorr.js';
import { recomputeSchnorr } from './text-schnorr.js';
import { SCHNORR_CURVES, SCHNORR_FILE, type SchnorrVectors } from './vectors.js';

if (process.env.RECORD_KNOWN_ANSWERS === '1') {
  const seed = 'ecdsa-mpc known answers of FROST';
  const inputs = schnorrInputsOf(seed);
  const runs = await Promise.all(SCHNORR_CURVES.map((curve) => runSchnorr(curve, seed, inputs)));
  const answers = Object.fromEntries(SCHNORR_CURVES.map((curve, at) => [curve, runs[at]!.answers]));
  writeFileSync(
    SCHNORR_FILE,
    `${JSON.stringify({ seed, inputs, drawn: runs[0]!.drawn, answers }, null, 2)}\n`,
  );
}

const { seed, inputs, drawn, answers } = JSON.parse(readFileSync(SCHNORR_FILE, 'utf8')) as SchnorrVectors;

for (const curve of SCHNORR_CURVES) {
  test(`${curve}: the program gives the known answers`, async () => {
    assert.deepEqual(await runSchnorr(curve, seed, inputs), { drawn, answers: answers[curve] });
  });

  test(`${curve}: the text of the protocol gives the known answers`, () => {
    assert.deepEqual(recomputeSchnorr(curve, inputs, drawn), answers[curve]);
  });
}

test('the answers of BIP-340 have both signs of the key and of the nonce point', () => {
  const { signatures } = answers['BIP-340'];
  assert.deepEqual(new Set(signatures.map(({ g }) => g)), new Set([1, -1]));
  assert.deepEqual(new Set(signatures.map(({ R }) => String(R).slice(0, 2))), new Set(['02', '03']));
});
