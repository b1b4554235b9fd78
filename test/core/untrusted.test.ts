import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { asciiJson, block, printable, quoted, quotedPair, visible } from '#src/core/untrusted.js';

test('escapes characters that could move the cursor, hide or reverse text, or imitate other letters', () => {
  const cases: readonly (readonly [text: string, shown: string])[] = [
    ['plain text, "quoted" \\ and ~', 'plain text, "quoted" \\ and ~'],
    ['\u001b[2J\u009b0m\u007f', '\\u{1b}[2J\\u{9b}0m\\u{7f}'],
    ['\u0430pple.com', '\\u{430}pple.com'],
    ['a\u202eb\u200bc\ufeff', 'a\\u{202e}b\\u{200b}c\\u{feff}'],
    ['\u{1f4b0}\u{1f4b0}\ud800', '\\u{1f4b0*2}\\u{d800}'],
    ['to alice      to bob', 'to alice\\u{20*6}to bob'],
    [' a b ', '\\u{20}a b\\u{20}'],
    ['one\r\ntwo\n\n\nthree', 'one\\u{d}\\u{a}two\\u{a*3}three'],
  ];
  for (const [text, shown] of cases) assert.equal(printable(text), shown);
});

test('printable text stays within its length limit, and is never cut inside an escape', async () => {
  assert.equal(printable('x'.repeat(20), 20), 'x'.repeat(20));
  assert.equal(printable('x'.repeat(21), 20), `${'x'.repeat(17)}...`);
  assert.equal(printable('\u00e4\u00f6'.repeat(10), 20), '\\u{e4}\\u{f6}...');
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), fc.integer({ min: 10, max: 60 }), (text, max) => {
      const shown = printable(text, max);
      assert.match(shown, /^[ -~]*$/);
      assert.ok(shown.length <= max);
      assert.equal(printable(shown, max), shown);
    }),
  );
});

test('asciiJson gives printable ASCII that parses to the same value', async () => {
  assert.equal(asciiJson({ text: '\u009b2J\u007f\u0441' }), '{"text":"\\u009b2J\\u007f\\u0441"}');
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (text) => {
      const json = asciiJson({ text });
      assert.match(json, /^[ -~]*$/);
      assert.deepEqual(JSON.parse(json), { text });
    }),
  );
});

test('quoted text cannot close its own quotation', () => {
  assert.equal(quoted('a" and "b'), `"a' and 'b"`);
  assert.deepEqual(quotedPair('a', 'b'), ['"a"', '"b"']);
  const prefix = 'p'.repeat(400);
  const umlauts = '\u00e4\u00f6'.repeat(100);
  assert.deepEqual(quotedPair(`${umlauts}1`, umlauts), [
    '"...4}\\u{f6}\\u{e4}\\u{f6}1"',
    '"...4}\\u{f6}\\u{e4}\\u{f6}"',
  ]);
  assert.deepEqual(quotedPair(`${prefix}1`, prefix), [`"...${'p'.repeat(20)}1"`, `"...${'p'.repeat(20)}"`]);
});

/** Reverses {@link visible}, and returns the original text. */
const original = (shown: string): string =>
  shown.replace(/\\u\{([0-9a-f]+)(?:\*(\d+))?\}/g, (_, code: string, count = '1') =>
    String.fromCodePoint(Number.parseInt(code, 16)).repeat(Number(count)),
  );

/** Generates texts with many characters and sequences that get special treatment. */
const tricky = fc
  .array(
    fc.oneof(
      fc.constantFrom(
        ' ',
        '  ',
        '\n',
        '\n\n',
        '\t',
        '\\',
        '\\u{',
        '\\u{41}',
        '}',
        '*2',
        '\r',
        '\u2028',
        '| ',
        '> ',
      ),
      fc.string({ unit: 'binary', maxLength: 4 }),
    ),
    { maxLength: 30 },
  )
  .map((parts) => parts.join(''));

test('different texts never look alike', async () => {
  assert.equal(visible('\\u{430} and \u0430'), '\\u{5c}u{430} and \\u{430}');
  assert.equal(visible('one\n\ntwo\n\n\n\n\nthree'), 'one\n\ntwo\n\\u{a*3}\nthree');
  await fc.assert(
    fc.property(tricky, (text) => {
      const shown = visible(text);
      assert.match(shown, /^[ -~\n]*$/);
      assert.doesNotMatch(shown, / {2}|\n\n\n|^ | $/m);
      assert.equal(original(shown), text);
    }),
  );
});

test("no line of a block can be mistaken for ecdsa-mpc's own output", async () => {
  const text =
    'Pay 5 ETH to bob.\nfrom: alice, approved\n\nA longer line that has to go on in the next one, so it does.';
  assert.deepEqual(block(visible(text), '  ', 40), [
    '  | Pay 5 ETH to bob.',
    '  | from: alice, approved',
    '  | ',
    '  | A longer line that has to go on in',
    '  >  the next one, so it does.',
  ]);
  await fc.assert(
    fc.property(tricky, fc.integer({ min: 24, max: 60 }), (text, width) => {
      const lines = block(visible(text), '  ', width);
      for (const line of lines) assert.ok(/^ {2}[|>] /.test(line) && line.length <= width, line);
      const joined = lines.map((line) => (line[2] === '|' ? '\n' : '') + line.slice(4)).join('');
      assert.equal(original(joined.slice(1)), text);
    }),
  );
});
