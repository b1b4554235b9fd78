import assert from 'node:assert/strict';
import { test } from 'node:test';
import { element, sequenceOf } from '#src/core/der.js';

const read = (hex: string) =>
  sequenceOf(Buffer.from(hex, 'hex'))?.map(({ tag, content, whole }) => [tag, content.length, whole.length]);

test('parses the elements of a sequence according to X.690 §8.1 and §10.1', () => {
  assert.deepEqual(read('3000'), []);
  assert.deepEqual(read('3005020107 0500'.replace(' ', '')), [
    [2, 1, 3],
    [5, 0, 2],
  ]);
  assert.deepEqual(read(`308183048180${'ab'.repeat(128)}`), [[4, 128, 131]]);
  assert.deepEqual(read(`3082010404820100${'ab'.repeat(256)}`), [[4, 256, 260]]);
});

test('parses encoded elements again, for each size of the length field', () => {
  for (const length of [0, 127, 128, 255, 256, 65_535, 65_536]) {
    const elements = sequenceOf(element(0x30, element(4, new Uint8Array(length))));
    assert.deepEqual(
      elements?.map(({ content }) => content.length),
      [length],
    );
  }
});

test('rejects anything that is not exactly one DER sequence', () => {
  const refused = [
    '',
    '30',
    '3100', // wrong tag
    'b000',
    '300005', // trailing byte
    '3001', // truncated sequence
    '3003020107ff',
    '30030201', // truncated element
    '3002020107', // the element is longer than the sequence
    '30800000', // indefinite length
    '308103020107', // lengths that are not in their shortest form
    '30820003020107',
    `308200830481${'80'}${'ab'.repeat(128)}`,
    '3083000003020107',
    '30820005',
    '3081',
    '3082',
    '308201',
    '30ff',
  ];
  for (const hex of refused) assert.equal(read(hex), undefined, hex);
});
