// The text of docs/security/protocol.md is enough to compute the known answers.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { recompute } from './text.js';
import { CURVES, readVectors } from './vectors.js';

const { inputs, drawn, answers } = readVectors();

for (const curve of CURVES)
  test(`${curve}: the text of the protocol gives the known answers`, () => {
    assert.deepEqual(recompute(curve, inputs, drawn), answers[curve]);
  });

test('the recomputation uses nothing of the program', () => {
  const own = ['./text.js', './text-notation.js', './text-ot.js', './text-schnorr.js', './vectors.js'];
  const imported = own.flatMap((file) =>
    Array.from(
      readFileSync(new URL(file, import.meta.url), 'utf8').matchAll(/ from '(.+)';/g),
      (match) => match[1]!,
    ),
  );
  assert.ok(imported.includes('node:crypto'));
  assert.deepEqual(
    imported.filter((name) => !own.includes(name) && !/^(node:|@noble\/)/.test(name)),
    [],
  );
});
