// A field that stands twice is found at any depth and in any spelling, and nothing else is taken for one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fieldTwice, jsonOf } from '#src/core/json.js';

const read = (text: string): unknown => jsonOf(text, 'a.json', 'CONFIG');

test('a field that stands twice is refused, and named with its file', () => {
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

test('the same name in other objects, in texts and in another case is no field twice', () => {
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
    fieldTwice('{"a":1,"A":2}', (name) => name.toLowerCase()),
    ['A'],
  );
});

test('what is not JSON has no value', () => {
  for (const text of ['', '{"a":1,"a":', '{"a']) assert.equal(read(text), undefined);
});

test('many fields and many escapes are read', () => {
  const fields = Array.from({ length: 200_000 }, (_, i) => `"${i}":0`).join();
  const escapes = '\\\\'.repeat(200_000) + '\\"'.repeat(200_000);
  assert.deepEqual(fieldTwice(`{"text":"${escapes}",${fields},"0":0}`), ['0']);
});
