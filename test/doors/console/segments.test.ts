// How the console writes letters, amounts and addresses, and what it leaves as it is.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { readContent } from '#src/content/content.js';
import { withLoss } from '#src/content/ethereum/shown.js';
import { visible } from '#src/core/untrusted.js';
import { hasOwnEscapes } from '#src/doors/console/escapes.js';
import {
  fieldSegments,
  moneySegments,
  plainOf,
  splitAtAddresses,
  textSegments,
} from '#src/doors/console/page/segments.js';
import { PAYEE } from '../../support/corpus/ethereum.js';
import { keyFor } from '../../support/corpus/message.js';

const shown = (text: string): string => plainOf(textSegments(visible(text)));

test('ordinary letters and the euro read as themselves', () => {
  for (const text of ['Müller zahlt 5 €', 'créée à Besançon', 'Łódź, Århus, Straße', 'Nguyễn', 'ää £'])
    assert.equal(shown(text), text);
});

test('invisible characters, direction marks and look-alikes are spelt out', () => {
  assert.equal(shown('p\u0430yp\u03b1l'), 'p\\u{430}yp\\u{3b1}l');
  for (const odd of '\u200b\u202e\u2066\u00a0\u00ad\u0301\u0131\u017f\u212a\uff41\u201d\u00d7\u{1d41a}\u{100e9}')
    assert.equal(shown(`a${odd}b`), `a\\u{${odd.codePointAt(0)!.toString(16)}}b`);
  assert.equal(shown('é'.repeat(5000)), '\\u{e9*5000}');
});

test('different texts never look alike', () => {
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
  fc.assert(fc.property(fc.string({ unit }), (text) => unshown(shown(text)) === text));
});

test('the summary of a text with an escape of its own differs from that with the letter', async () => {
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
      const { summary, fields } = await readContent(kind as 'text', message, { key: keyFor(kind) });
      return plainOf(textSegments(summary, hasOwnEscapes({ message, fields })));
    };
    assert.match(await summaryOf('Müller'), /Müller/, kind);
    assert.match(await summaryOf('M\\u{fc}ller'), /M\\u\{fc\}ller/, kind);
  }
  assert.ok(hasOwnEscapes({ message: Buffer.from('only in a summary: \\u{fc}'), fields: [] }));
});

test('amounts get separators, and no other number does', () => {
  for (const [line, wanted] of Object.entries({
    'a payment of 1250000.123456 USDC on chain 59144': 'a payment of 1,250,000.123456 USDC on chain 59144',
    'at most 1000 of the coin of chain 59144': 'at most 1,000 of the coin of chain 59144',
    '100000 gas for at most 1200 gwei': '100000 gas for at most 1,200 gwei',
    '5000 stETH, until 2033-05-18 03:33:20 UTC': '5,000 stETH, until 2033-05-18 03:33:20 UTC',
    'a new contract of 5000 bytes at Vault 2024 USDC': undefined,
    'with the reference "refund of 5000 USDC"': undefined,
    '"a" of 5000 USDC "b"': undefined,
    [`${PAYEE} (Fund of 2024 EU)`]: undefined,
  }))
    assert.equal(plainOf(moneySegments(line)), wanted ?? line);
  const field = (kind: string, name: string): string => plainOf(fieldSegments(kind, name, '5000 USDC'));
  for (const name of ['amount', 'call 2 amount', '.assets'])
    assert.equal(field('ethereum', name), '5,000 USDC');
  for (const name of ['nonce', 'message.memo', 'message.amount', 'as text'])
    assert.equal(field('ethereum-typed-data', name), '5000 USDC');
  assert.equal(field('jwt', 'amount'), '5000 USDC');
});

test('only the reader can mark an address as listed', () => {
  const marks = (kind: string, name: string, value: string) =>
    fieldSegments(kind, name, value).map(({ is }) => is);
  assert.deepEqual(marks('ethereum', 'to', `${PAYEE} (Acme)`), ['address', 'listed']);
  assert.deepEqual(
    marks('bitcoin', 'to', 'bc1qfwjrvqu5qmuxkcv0wjhe76aj9d4v79mu6utr0n (not in any list): 1 BTC'),
    ['address', 'unlisted', 'text', 'amount', 'text'],
  );
  assert.deepEqual(marks('ethereum', 'to', withLoss(`0x${'0'.repeat(40)}`)), ['address', 'unlisted']);
  const cut = moneySegments(`"a" and "b, to ${PAYEE} (Acme) and...`);
  assert.deepEqual(
    cut.map(({ is }) => is),
    ['text'],
  );
  assert.deepEqual(marks('ethereum', '.memo', `"${PAYEE} (Acme)"`), ['text']);
  assert.deepEqual(marks('ethereum-typed-data', 'message.memo', `${PAYEE} (Acme)`), ['address', 'text']);
  assert.deepEqual(marks('ethereum', '.hash', `${PAYEE}${'0'.repeat(24)}`), ['text']);
});

test('a line about money loses and gains nothing but separators', () => {
  const unit = fc.constantFrom('of ', '1', '000', '.', ' USDC', '"', ' (', ')', PAYEE, ' ', '\\u{202e}');
  fc.assert(
    fc.property(fc.string({ unit }), (line) => plainOf(moneySegments(line)).replaceAll(',', '') === line),
  );
});

test('a change of the policy shows the addresses of every chain in groups', () => {
  for (const address of [
    PAYEE,
    'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080',
    'bc1p5cyxnuxmeuwuvkwfem96lqzszd02n6xdcjrs20cac6yqjjwudpxqkedrcr',
    'EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v',
  ])
    assert.deepEqual(splitAtAddresses(`Adds ${address} (Acme)`), ['Adds ', address, ' (Acme)']);
});
