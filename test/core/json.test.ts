// Tests that a duplicate field is found at any depth and with any escaping, and that there are no false
// positives.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findDuplicateField, jsonOf } from '#src/core/json.js';

const read = (text: string): unknown => jsonOf(text, 'a.json', 'CONFIG');

test('rejects a duplicate field, and names the field and the file', () => {
  for (const [text, field] of [
    ['{"a":1,"b":2,"a":1}', 'a'],
    ['{ "a" : {"a":1}, "a"\n:[] }', 'a'],
    ['{"approval":1,"\\u0061pproval":2}', 'approval'],
    ['{"a/b":1,"a\\/b":2}', 'a/b'],
    ['{"x":"\\\\","x":"\\""}', 'x'],
    ['{"":1,"":2}', '""'],
    ['{"__proto__":1,"__proto__":2}', '__proto__'],
    ['{"\\n":1,"\\u000A":2}', '\\u{a}'],
    ['{"parties":[{"name":[1,2]},",",{"name":1,"name":2}]}', 'parties[2].name'],
    [`${'{"a":'.repeat(100_000)}{"b":1,"b":2}${'}'.repeat(100_000)}`, '...a.a.a.a.a.a.a.b'],
  ] as const)
    assert.throws(() => read(text), { code: 'CONFIG', message: `a.json: the field ${field} appears twice` });
});

test('the same name in another object, in a string or in another letter case is not a duplicate', () => {
  for (const text of [
    '[{"a":1},{"a":1}]',
    '{"a":{"a":1,"b":1},"b":{"a":1}}',
    '{"a":"a","b":["a","a"]}',
    '{"a":"\\",\\"a\\":{","b":"}:"}',
    '{"a\\\\":1,"a":2,"A":3}',
    'null',
  ])
    assert.deepEqual(read(text), JSON.parse(text));
  assert.deepEqual(
    findDuplicateField('{"a":1,"A":2}', (name) => name.toLowerCase()),
    ['A'],
  );
});

test('returns undefined for text that is not JSON', () => {
  for (const text of ['', '{"a":1,"a":', '{"a']) assert.equal(read(text), undefined);
});

test('handles very many fields and escapes', () => {
  const fields = Array.from({ length: 200_000 }, (_, i) => `"${i}":0`).join();
  const escapes = '\\\\'.repeat(200_000) + '\\"'.repeat(200_000);
  assert.deepEqual(findDuplicateField(`{"text":"${escapes}",${fields},"0":0}`), ['0']);
});
