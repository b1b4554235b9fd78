// Tests how the console formats letters, amounts and addresses, and which text it leaves unchanged.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { hexToBytes, serializeTransaction, toHex } from 'viem';
import { hasOwnEscapes } from '#src/apps/endpoints/console/escapes.js';
import {
  fieldSegments,
  moneySegments,
  plainOf,
  splitAtAddresses,
  textSegments,
} from '#src/apps/endpoints/console/page/segments.js';
import { visible } from '#src/core/untrusted.js';
import { normalizedAddress } from '#src/policy/content/addresses.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { summaryMarks } from '#src/policy/content/marks.js';
import { PAYEE } from '../../../support/corpus/ethereum.js';
import { keyFor } from '../../../support/corpus/message.js';

const shown = (text: string): string => plainOf(textSegments(visible(text)));

test('shows ordinary accented letters and currency signs unescaped', () => {
  for (const text of ['Müller zahlt 5 €', 'créée à Besançon', 'Łódź, Århus, Straße', 'Nguyễn', 'ää £'])
    assert.equal(shown(text), text);
});

test('shows invisible characters, direction marks and look-alike letters as escapes', () => {
  assert.equal(shown('p\u0430yp\u03b1l'), 'p\\u{430}yp\\u{3b1}l');
  for (const odd of '\u200b\u202e\u2066\u00a0\u00ad\u0301\u0131\u017f\u212a\uff41\u201d\u00d7\u{1d41a}\u{100e9}')
    assert.equal(shown(`a${odd}b`), `a\\u{${odd.codePointAt(0)!.toString(16)}}b`);
  assert.equal(shown('é'.repeat(5000)), '\\u{e9*5000}');
});

test('different texts never look alike', async () => {
  const unshown = (text: string): string =>
    text.replace(/\\u\{(\w+)(?:\*(\d+))?\}/g, (_, hex, count = 1) =>
      String.fromCodePoint(Number.parseInt(hex, 16)).repeat(count),
    );
  const unit = fc.constantFrom(
    '\\',
    'u{',
    '\\u{',
    'fc}',
    '5c}',
    '*2}',
    'ü',
    'é',
    'e',
    '\u0301',
    ' ',
    '\n',
    '€',
  );
  await fc.assert(fc.property(fc.string({ unit }), (text) => unshown(shown(text)) === text));
});

test('a text with a literal escape sequence gets a different summary from the text with the real letter', async () => {
  const encoded = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
  const forms = {
    text: (name: string) => name,
    'ethereum-message': (name: string) => name,
    jwt: (name: string) => `${encoded({ alg: 'ES256' })}.${encoded({ iss: name, sub: name })}`,
    dsse: (name: string) => `DSSEv1 10 text/plain ${Buffer.byteLength(name)} ${name}`,
  };
  for (const [kind, form] of Object.entries(forms)) {
    const summaryOf = async (name: string): Promise<string> => {
      const message = Buffer.from(form(name));
      const { summary, fields } = await decodeMessage(kind as 'text', message, { key: keyFor(kind) });
      return plainOf(textSegments(summary, hasOwnEscapes({ message, fields })));
    };
    assert.match(await summaryOf('Müller'), /Müller/, kind);
    assert.match(await summaryOf('M\\u{fc}ller'), /M\\u\{fc\}ller/, kind);
  }
  assert.ok(hasOwnEscapes({ message: Buffer.from('only in a summary: \\u{fc}'), fields: [] }));
});

/** The highlighted parts of a payment of 1250 ETH, by field. */
async function highlights(
  to: string,
  reference = '',
  name = 'WARNING Ltd :)',
): Promise<Record<string, string[]>> {
  const payment = { chainId: 1, nonce: 5000, gas: 100_000n, maxFeePerGas: 1n, value: 1250n * 10n ** 18n };
  const message = hexToBytes(
    serializeTransaction({ ...payment, to: to as `0x${string}`, data: toHex(reference) }),
  );
  const context = {
    key: keyFor('ethereum'),
    names: new Map([[normalizedAddress(PAYEE)!, { name, list: 'payees' }]]),
  };
  const { summary, fields, marks = [] } = await decodeMessage('ethereum', message, context);
  const drawn = [
    ['summary', moneySegments(summary, summaryMarks(summary, marks))] as const,
    ...fields.map(
      (each, at) =>
        [
          each.name,
          fieldSegments(
            'ethereum',
            each,
            marks.filter(({ field }) => field === at),
          ),
        ] as const,
    ),
  ];
  return Object.fromEntries(
    drawn.map(([field, segments]) => [
      field,
      segments.flatMap(({ is, text }) =>
        is === 'text' ? [] : is === 'address' ? is : `${is} ${text.trim()}`,
      ),
    ]),
  );
}

test('adds thousands separators to amounts, and to no other number', async () => {
  const { amount, nonce } = await highlights(PAYEE);
  assert.deepEqual([amount, nonce], [['amount 1,250'], []]);
  assert.equal(plainOf(moneySegments('a payment of 5000 USDC', [])), 'a payment of 5000 USDC');
  assert.equal(plainOf(moneySegments('50000...', [{ is: 'amount', from: 0, to: 7 }])), '50000...');
});

test('only the decoder can mark an address as being on an allowlist', async () => {
  const { summary, to, reference } = await highlights(PAYEE, `of 5000 ETH ${PAYEE} (Acme)`);
  assert.deepEqual(to, ['address', 'listed (WARNING Ltd :))']);
  assert.deepEqual([summary, reference], [['amount 1,250', ...to], []]);
  assert.deepEqual((await highlights(`0x${'66'.repeat(20)}`)).to, ['address', 'unlisted (not in any list)']);
  assert.match((await highlights(`0x${'0'.repeat(40)}`)).summary!.at(-1)!, /^unlisted \(WARNING: the zero/);
  assert.deepEqual((await highlights(PAYEE, '', 'two  spaces')).summary!.slice(2), [
    'listed (two',
    'spelt \\u{20*2}',
    'listed spaces)',
  ]);
  for (const line of [`"a" and "b, to ${PAYEE} (Acme) and...`, `${PAYEE}${'0'.repeat(24)}`])
    assert.deepEqual(moneySegments(line, []), [{ is: 'text', text: line }]);
  const forged = JSON.stringify({
    types: { Mail: [{ name: 'to', type: 'string' }] },
    primaryType: 'Mail',
    domain: { name: '\x02 (Acme)\x06' },
    message: { to: `${PAYEE}\x02 (Acme)\x06` },
  });
  const { marks } = await decodeMessage('ethereum-typed-data', Buffer.from(forged), {
    key: keyFor('ethereum'),
  });
  assert.equal(marks, undefined);
});

test('formatting a line about a payment changes nothing except separators', async () => {
  const unit = fc.constantFrom('of ', '1', '000', '.', ' USDC', '"', ' (', ')', PAYEE, ' ', '\\u{202e}');
  await fc.assert(
    fc.property(fc.string({ unit }), (line) => plainOf(moneySegments(line, [])).replaceAll(',', '') === line),
  );
});

test('a policy change shows the addresses of every chain in groups of characters', () => {
  for (const address of [
    PAYEE,
    'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080',
    'bc1p5cyxnuxmeuwuvkwfem96lqzszd02n6xdcjrs20cac6yqjjwudpxqkedrcr',
    'EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v',
  ])
    assert.deepEqual(splitAtAddresses(`Adds ${address} (Acme)`), ['Adds ', address, ' (Acme)']);
});
