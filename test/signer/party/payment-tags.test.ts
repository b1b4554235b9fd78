// Tests what the tag of a payment adds to a request: its id, its record, and what approvers see.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Hex, hexToBytes, keccak256, pad, parseEther, parseGwei } from 'viem';
import { privateKeyToAccount } from 'viem/accounts';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { MAX_PATH_LENGTH } from '#src/mpc/crypto/curve/derivation.js';
import { normalizedAddress } from '#src/policy/content/addresses.js';
import { decodeControl, encodeControl, encodeRequest } from '#src/signer/daemon/control-messages.js';
import { contentOf } from '#src/signer/daemon/requests/durable/store.js';
import { describeRequest, identityOf, paymentTagsOf } from '#src/signer/daemon/validate-request.js';
import type { SignRequest } from '#src/signer/party/operations/sign.js';
import { MAX_NOTES_LENGTH, type PaymentTag, termsOf } from '#src/signer/party/payment-fields.js';
import { type DecodingKey, decodeItem } from '#src/signer/party/signing/messages.js';
import { MAX_ROWS } from '#src/signer/storage/audit/fields.js';
import type { AuditEventOf, AuditRecord } from '#src/signer/storage/audit/record.js';
import { RequestIdChecker } from '#src/signer/storage/audit/recorded-ids.js';
import { hashOfContent } from '#src/signer/storage/audit/request-id.js';
import { callOf, OWN, PAYEE, STRANGER, TOKENS, transaction, USDC } from '../../support/corpus/ethereum.js';

const curve = curveByName('secp256k1');
const key = { curve, keyId: new Uint8Array(16), publicKey: curve.multiplyBase(7n) } as DecodingKey;
const names = new Map([[normalizedAddress(PAYEE)!, { name: 'Acme Ltd', list: 'payees' }]]);

const FEES = { chainId: 1, nonce: 4, gas: 100_000n, maxFeePerGas: parseGwei('1'), maxPriorityFeePerGas: 1n };
const INVOICE = { ...FEES, to: USDC, data: callOf('transfer', PAYEE, 250_000_000n) };
const BATCH = 'ba'.repeat(16);
const FASTER = { maxFeePerGas: parseGwei('2') };
const PAYS = `payment of 250 USDC to ${PAYEE} (Acme Ltd) on Ethereum`;

const signed = async (fields: object, secret: Hex = '0x07'): Promise<Uint8Array> =>
  hexToBytes(await privateKeyToAccount(pad(secret)).signTransaction(fields as never));

const decode = (fields: object, payment?: PaymentTag, tokens = TOKENS) =>
  decodeItem({ ...transaction(fields), kind: 'ethereum', path: [], ...(payment && { payment }) }, key, {
    ...{ tokens, chains: [], contracts: [], wallets: [] },
    names,
    hosts: new Map(),
  });

test('the id, note and requester of a payment are shown as text, and rules see the same as without them', async () => {
  const note = 'Mai\n\x01999\x06 "paid"';
  const [plain, read] = [
    await decode(INVOICE),
    await decode(INVOICE, { id: 'invoice "1"', batch: BATCH, by: 'ann', note }),
  ];
  assert.equal(read.summary, `a ${PAYS}, with the id "invoice '1'"`);
  assert.deepEqual(read.fields, [
    ...plain.fields,
    { name: 'payment id', value: `"invoice '1'"` },
    { name: 'payment note', value: `"Mai\\u{a}\\u{1}999\\u{6} 'paid'" (unverified)` },
    { name: 'asked for by', value: '"ann" (unverified)' },
  ]);
  assert.deepEqual([read.marks, read.facts, read.digests], [plain.marks, plain.facts, plain.digests]);
  assert.deepEqual(read.payment, {
    id: 'invoice "1"',
    batch: BATCH,
    by: 'ann',
    note,
    payee: 'Acme Ltd',
    replaces: undefined,
    request: undefined,
    terms: undefined,
  });
});

test('the summary of a replacement names the replaced payment, and hides nothing that the new one pays', async () => {
  const replaces = await signed(INVOICE);
  const summaryOf = async (fields: object, tokens = TOKENS): Promise<string> =>
    (await decode({ ...FEES, ...FASTER, ...fields }, { id: 'a', replaces }, tokens)).summary.replace(
      ', with the id "a"',
      '',
    );
  assert.equal(await summaryOf({ ...INVOICE, ...FASTER }), `a transaction that speeds up the ${PAYS}`);
  assert.equal(await summaryOf({ to: OWN }), `a transaction that cancels the ${PAYS}`);
  assert.equal(
    await summaryOf({ to: STRANGER, value: parseEther('9') }),
    `a payment of 9 ETH to ${STRANGER} on Ethereum, which replaces the ${PAYS}`,
  );
  assert.match(
    await summaryOf({ to: OWN, maxFeePerGas: parseGwei('9000') }),
    /^WARNING: a fee of up to 0.9 ETH for a payment of 0 ETH .*, which cancels the payment of 250 USDC/,
  );
  assert.equal(
    await summaryOf({ to: OWN }, []),
    `a transaction that cancels the transaction ${keccak256(replaces)}`,
  );
});

test('only a replacement that differs in nothing but its fees proves the fee that was signed before', async () => {
  const legacy = { chainId: 1, nonce: 4, gas: 100_000n, to: PAYEE, value: 1n, type: 'legacy' };
  const withoutTips = { maxFeePerGas: undefined, maxPriorityFeePerGas: undefined };
  for (const [old, faster] of [
    [INVOICE, { ...INVOICE, ...FASTER }],
    [
      { ...legacy, gasPrice: parseGwei('1') },
      { ...legacy, ...withoutTips, gasPrice: parseGwei('2') },
    ],
  ] as const) {
    const replaces = await signed(old);
    const { signedFee, payment, summary, marks } = await decode(faster, { id: 'a', replaces });
    assert.deepEqual([signedFee, payment?.replaces], ['0.0001', keccak256(replaces)]);
    assert.match(summary.slice(marks![0]!.from, marks![0]!.to), /^[\d.]+$/);
    const other = await decode({ ...faster, to: STRANGER, data: '0x', value: 1n }, { id: 'a', replaces });
    assert.equal(other.signedFee, undefined);
  }
});

test('a replacement is refused unless this key has signed the replaced transaction, with its chain and nonce', async () => {
  const real = await signed(INVOICE);
  for (const replaces of [
    await signed(INVOICE, '0x08'),
    await signed({ ...INVOICE, chainId: 10 }),
    await signed({ ...INVOICE, nonce: 5 }),
    transaction(INVOICE).message,
    real.with(-1, real.at(-1)! ^ 1),
    Uint8Array.of(...real, 0),
    new Uint8Array(),
  ])
    await assert.rejects(decode({ ...INVOICE, ...FASTER }, { id: 'a', replaces }), {
      code: 'CONTENT',
      message: /claims to replace one that this key has not signed/,
    });
});

test('a replacement that nobody is told of may change only the fees', async () => {
  const tag = { id: 'a', isAutomatic: true } as const;
  const replaces = await signed(INVOICE);
  assert.equal((await decode({ ...INVOICE, ...FASTER }, { ...tag, replaces })).signedFee, '0.0001');
  for (const [fields, payment] of [
    [INVOICE, tag],
    [
      { ...FEES, ...FASTER, to: STRANGER, value: 1n },
      { ...tag, replaces },
    ],
    [
      { ...FEES, ...FASTER, to: OWN },
      { ...tag, replaces },
    ],
  ] as const)
    await assert.rejects(decode(fields, payment), { code: 'CONTENT', message: /may change only the fees/ });
});

test('a row shows its fee ceiling rounded up, and neither nonce nor price', async () => {
  const row = { ...INVOICE, gas: 21_000n, maxFeePerGas: 4_761_904_761_904n };
  const terms = termsOf(
    { chain: 1, from: OWN },
    { to: USDC.toLowerCase(), value: 0n, data: row.data },
    row.gas * row.maxFeePerGas,
  );
  const { fields, facts } = await decode(row, { id: 'a', terms });
  assert.equal(facts.fee, '0.099999999999984');
  assert.deepEqual(
    fields.filter(({ name }) => /gas|price|nonce/.test(name)),
    [{ name: 'gas', value: 'at most 0.1 ETH' }],
  );
});

const PREDECESSOR = 'ab'.repeat(32);

const requestOf = (payment?: PaymentTag, more: Partial<SignRequest> = {}) =>
  describeRequest('alice', {
    ...{ operation: 'sign', nonce: new Uint8Array(16), client: null, key: key.keyId },
    ...{ quorum: ['alice', 'bob'], receivers: ['alice'] },
    items: [{ kind: 'ethereum', path: [], message: Uint8Array.of(1), ...(payment && { payment }) }],
    ...more,
  });

test('the id of a request covers every field of its payments, and is unchanged without them', () => {
  const terms = [{ fee: '1' }, { fee: '2' }, { fee: '1', nonce: 0 }, { fee: '1', content: PREDECESSOR }];
  const tags = [
    {},
    { id: 'b' },
    { batch: BATCH },
    { batch: 'cd'.repeat(16) },
    { by: 'ann' },
    { note: 'ann' },
    { replaces: Uint8Array.of(1) },
    { request: PREDECESSOR },
    { isAutomatic: true } as const,
    ...terms.map((each) => ({ terms: each })),
  ];
  const paymentRequests = [
    { folders: ['01'.repeat(8)], without: [] },
    { folders: ['02'.repeat(8)], without: [] },
    { folders: ['01'.repeat(8)], without: ['a'] },
  ];
  const requests = [
    requestOf(),
    ...tags.map((tag) => requestOf({ id: 'a', ...tag })),
    requestOf({ id: 'a' }, { predecessors: [PREDECESSOR] }),
    ...paymentRequests.map((paymentRequest) => requestOf({ id: 'a' }, { paymentRequest })),
  ];
  assert.equal(new Set(requests.map(({ id }) => id)).size, requests.length);
  assert.equal(identityOf(requestOf(undefined, { idempotencyKey: 'a' })).details, undefined);
  const predecessors = [PREDECESSOR, PREDECESSOR];
  assert.equal(
    identityOf(requestOf(undefined, { predecessors })).details,
    hashOfContent(predecessors.join()),
  );
});

test('a peer, and the requester after a restart, can read the largest payment request', () => {
  const items = Array.from({ length: MAX_ROWS }, (_, at) => ({
    kind: 'ethereum' as const,
    path: Array<number>(MAX_PATH_LENGTH).fill(2 ** 31 - 1),
    message: new Uint8Array(150),
    payment: {
      id: String(at).padEnd(128, 'x'),
      batch: BATCH,
      by: 'ann',
      note: 'x'.repeat(MAX_NOTES_LENGTH / MAX_ROWS),
      terms: { content: PREDECESSOR, fee: '9'.repeat(20) },
    },
  }));
  const without = Array.from({ length: 1_000 }, (_, at) => `rule ${at}`);
  const { content } = requestOf(undefined, { items, paymentRequest: { folders: ['01'.repeat(8)], without } });
  const body = { content, lasts: true, toAll: true };
  assert.deepEqual(decodeControl('request', encodeControl('request', body)).body, body);
  assert.deepEqual(contentOf(encodeRequest(content)), content);
});

test("a log with other payments or notes than those in the request's id is invalid", () => {
  const request = requestOf({ id: 'a', by: 'ann', note: 'May' });
  const { id, made, content } = request;
  const [tag] = paymentTagsOf(content)!;
  const requested = { event: 'requested', id, made, ...identityOf(request), payments: [tag!] } as const;
  const problemOf = (record: object) =>
    new RequestIdChecker().problemOf(
      record as AuditRecord,
      requested as unknown as AuditEventOf<'requested'>,
    );
  assert.equal(problemOf(requested), undefined);
  for (const payments of [
    undefined,
    [{ ...tag, id: 'b' }],
    [{ ...tag, by: 'bea' }],
    [{ ...tag, batch: BATCH }],
    [tag, tag],
  ])
    assert.match(problemOf({ ...requested, payments })!, /names other predecessors or payments/);
  assert.equal(problemOf({ event: 'facts', id, payments: [{ note: 'May' }] }), undefined);
  for (const payments of [undefined, [{}], [{ note: 'June' }]])
    assert.match(problemOf({ event: 'facts', id, payments })!, /has another note/);
});
