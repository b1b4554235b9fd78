/** Tests that a message in an input format is converted to its raw bytes, or is rejected with the cause. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { Transaction, Wallet } from 'ethers';
import { toHex } from '#src/core/bytes.js';
import {
  decodeMessage,
  MESSAGE_TYPES,
  type MessageTypeName,
  plainMessage,
} from '#src/policy/content/content.js';
import {
  opensslDraft,
  psbtSpending,
  runWith,
  signingInput,
  TYPED_DATA,
} from '../../support/approvals/drafts.js';
import { keyOn, lacks, refused, utf8 } from '../../support/input/content.js';
import { encodedForms, savedForms, wrapped } from '../../support/input/saved-forms.js';
import { toBeSigned } from '../../support/programs/ssh.js';

const skip = lacks('openssl');
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const inHex = (bytes: Uint8Array): string[] =>
  [toHex(bytes), toHex(bytes).toUpperCase()].flatMap((hex) => [hex, `0x${hex}`]);

const payment = { chainId: 1, to: `0x${'35'.repeat(20)}`, value: 1, gasLimit: 21_000 };
const unsigned = (fields: object): Buffer =>
  Buffer.from(Transaction.from({ ...payment, ...fields }).unsignedSerialized.slice(2), 'hex');
const transaction = unsigned({ type: 2 });
const psbt = psbtSpending([{ pubkey: keyOn('secp256k1').publicKey([])! }]).toBuffer();
const token = signingInput({ sub: 'ann' });
const typed = `${JSON.stringify(TYPED_DATA, null, 2)}\n`;
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

/** Asserts that each text is converted to `plain`, in every line wrapping and file encoding. */
function assertTaken(kind: MessageTypeName, plain: Uint8Array, texts: readonly string[]): void {
  assert.equal(plainMessage(kind, plain), plain);
  for (const text of texts.flatMap((each) => (each.includes('\n') ? [each] : [each, wrapped(each, 30)])))
    for (const [how, saved] of savedForms(`${text}\n`))
      assert.equal(toHex(plainMessage(kind, saved)), toHex(plain), `${how}: ${text}`);
}

/**
 * Asserts that `message`, submitted as the message type `kind`, is rejected with an error that matches `why`.
 */
function assertRefused(kind: MessageTypeName, message: string | Uint8Array, why: RegExp): Promise<void> {
  const key = keyOn(kind === 'ssh' || kind === 'jwt' ? 'P-256' : 'secp256k1');
  return refused(
    kind,
    plainMessage(kind, typeof message === 'string' ? utf8(message) : message),
    { key },
    why,
  );
}

test('accepts an Ethereum transaction in hex', () => {
  const long = { type: 2, data: `0x${'ab'.repeat(300)}` };
  for (const plain of [{ type: 0 }, { type: 1 }, { type: 2 }, long].map(unsigned))
    assertTaken('ethereum', plain, inHex(plain));
});

test('accepts a PSBT in base64 and hex', () => {
  assertTaken('bitcoin', psbt, [base64(psbt), base64(psbt).replace(/=+$/, ''), ...inHex(psbt)]);
});

test('accepts typed data in every text encoding, and leaves it unchanged if it is already plain UTF-8', () => {
  for (const [how, saved] of encodedForms(typed))
    assert.equal(
      toHex(plainMessage('ethereum-typed-data', saved)),
      toHex(how.startsWith('CR') ? saved : utf8(typed)),
      how,
    );
});

test('accepts a JWT with line breaks, and with a final dot', () => {
  assertTaken('jwt', utf8(token), [token, `${token}.`]);
});

test('accepts certificates and CSRs in hex, base64 and PEM', { skip }, () => {
  for (const [kind, args] of [
    ['certificate', ['-x509']],
    ['certificate-request', []],
  ] as const) {
    const { content } = opensslDraft(privateKey, ...args);
    const pem = `Draft\n-----BEGIN TBS-----\n${wrapped(base64(content), 64)}\n-----END TBS-----`;
    assertTaken(kind, content, [...inHex(content), base64(content), pem]);
    const two = utf8(`${pem}\n${pem}`);
    assert.equal(plainMessage(kind, two), two);
  }
});

test('accepts a digest in hex, and treats any 32 bytes as the digest itself', () => {
  const digest = Buffer.alloc(32, 0xab);
  assertTaken('digest', digest, inHex(digest));
  for (const kept of ['a'.repeat(32), 'a'.repeat(43), 'a'.repeat(62)].map(utf8))
    assert.equal(plainMessage('digest', kept), kept);
});

test('never converts the input of message types that have no input formats', () => {
  const exact = Object.entries(MESSAGE_TYPES).flatMap(([name, { forms }]) =>
    forms ? [] : [name as MessageTypeName],
  );
  assert.deepEqual(exact, ['bytes', 'text', 'ssh', 'ethereum-message', 'bitcoin-message']);
  const texts = ['0x1234', base64(toBeSigned('git', 'sha256', Buffer.alloc(32))), typed];
  for (const kind of exact)
    for (const [, saved] of texts.flatMap(savedForms)) assert.equal(plainMessage(kind, saved), saved);
});

test('the error for a message of the wrong type names the type that it looks like', async () => {
  const cases: readonly (readonly [
    given: MessageTypeName,
    message: string | Uint8Array,
    is: MessageTypeName,
  ])[] = [
    ['ethereum', base64(psbt), 'bitcoin'],
    ['ethereum', `\ufeff${typed}`, 'ethereum-typed-data'],
    ['ethereum', `0x${'ab'.repeat(32)}`, 'digest'],
    ['bitcoin', `0x${toHex(transaction)}\n`, 'ethereum'],
    ['ethereum-message', transaction, 'ethereum'],
    ['ethereum-typed-data', token, 'jwt'],
    ['digest', psbt, 'bitcoin'],
  ];
  for (const [given, message, is] of cases)
    await assertRefused(given, message, new RegExp(`looks like one of type ${is}$`));
});

test('the error for a signed or damaged message names the cause', async () => {
  const hex = `0x${toHex(transaction)}`;
  for (const type of [0, 2])
    await assertRefused(
      'ethereum',
      await Wallet.createRandom().signTransaction({ ...payment, type }),
      /signed already$/,
    );
  await assertRefused('jwt', `${token}.${'A'.repeat(86)}\n`, /signed already$/);
  await assertRefused('ethereum', hex.slice(0, -1), /the hex has \d*[13579] digits$/);
  await assertRefused('ethereum', hex.slice(0, -6), /the hex is cut off/);
  await assertRefused('ethereum', `${hex}\n${hex}\n`, /the hex has the character "x"/);
  await assertRefused('ethereum', JSON.stringify(payment), /looks like JSON$/);
  await assertRefused('ethereum', '\n', /is empty$/);
  await assertRefused('bitcoin', 'Error: no wallet!', /a text, but not in hex or base64$/);
  await assertRefused('text', Buffer.from('\ufeffhello', 'utf16le'), /UTF-16/);
  await assertRefused('ethereum-message', Buffer.from('hello', 'utf16le'), /control character U\+0000/);
});

test('rejects a complete certificate or CSR because it is already signed', { skip }, async () => {
  const request = opensslDraft(privateKey);
  await assertRefused(
    'certificate',
    opensslDraft(privateKey, '-x509').pem,
    /^the certificate is signed already$/,
  );
  await assertRefused('certificate-request', request.pem, /request is signed already$/);
  await assertRefused('certificate', request.pem, /looks like one of type certificate-request$/);
  const offset = /(\d+):d=1/.exec(runWith({}, ['openssl', 'asn1parse'], request.pem).toString())![1];
  const whole = plainMessage('certificate-request', utf8(request.pem));
  await assert.rejects(decodeMessage('certificate-request', whole, { key: keyOn('P-256') }), {
    hint: new RegExp(`-strparse ${offset} `),
  });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' });
  await assertRefused('certificate-request', key, /the PEM is cut off, or holds something else$/);
});
