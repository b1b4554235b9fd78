// Tests that a client of the control socket ignores the fields that a later daemon adds.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { resultOfEnded } from '#src/apps/endpoints/control/durable.js';
import { parseKnownFields } from '#src/apps/endpoints/control/unknown-fields.js';

const [short, long] = [z.strictObject({ r: z.string() }), z.strictObject({ r: z.string(), s: z.string() })];
const schema = z.strictObject({ event: z.literal('result'), list: z.array(z.union([short, long])) });

test('unknown fields are dropped at any depth, and an alternative keeps all its known fields', () => {
  const answer = {
    event: 'result',
    later: 1,
    list: [
      { r: 'a', later: {} },
      { r: 'a', s: 'b', later: 2 },
    ],
  };
  assert.deepEqual(parseKnownFields(schema, answer), {
    event: 'result',
    list: [{ r: 'a' }, { r: 'a', s: 'b' }],
  });
  assert.equal(answer.later, 1);
});

test('known fields are still checked', () => {
  for (const answer of [
    { event: 'progress', list: [] },
    { event: 'result' },
    { event: 'result', list: [{ r: 1 }] },
  ])
    assert.equal(parseKnownFields(schema, { ...answer, later: 1 }), undefined);
});

test("the result of a durable request keeps its own operation's fields", async () => {
  const sharing = {
    event: 'result',
    party: 'a',
    keyId: 'k',
    epoch: 0,
    curve: 'c',
    policy: 'p',
    publicKey: '04',
  };
  for (const [operation, fields] of [
    ['sign', { receivers: ['a'] }],
    ['refresh', { voided: [] }],
  ] as const) {
    const result = { ...sharing, command: operation, ...fields };
    assert.deepEqual(await resultOfEnded({ operation, result: { ...result, later: 1 } } as never), result);
  }
});
