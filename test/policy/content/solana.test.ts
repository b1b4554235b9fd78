// Tests messages built by Solana's own libraries: how they are decoded, which are rejected, and how rules
// evaluate them.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { fieldSegments } from '#src/apps/endpoints/console/page/segments.js';
import { addToken } from '#src/policy/authoring/edits.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { normalizedAddress } from '#src/policy/content/addresses.js';
import { hasWrongChecksum } from '#src/policy/content/checksums.js';
import { checkKinds, decodeMessage, describe, plainMessage } from '#src/policy/content/content.js';
import { addressOf } from '#src/policy/content/solana/address.js';
import { associatedAccount } from '#src/policy/content/solana/token-accounts.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { addPayee } from '../../support/approvals/payee-edits.js';
import { keyOn, refused } from '../../support/input/content.js';
import { cutInList } from '../../support/input/cut-summary.js';
import {
  accountOf,
  addressAt,
  builderFor,
  HASH,
  type Instruction,
  keyOf,
  limit,
  MINT,
  memo,
  NONCE,
  PAYEE,
  price,
  SPONSOR,
  STRANGER,
  spl,
  USDC,
  web3,
} from '../../support/programs/solana.js';

const key = keyOn('Ed25519');
const OWN: string = keyOf(key.publicKey([])!.subarray(1)).toBase58();
const { sol, usdc, create, advance, message } = builderFor(OWN);
const sponsor = builderFor(SPONSOR);

const textWith = (rules: readonly object[], more: object = {}): string =>
  JSON.stringify({
    ...policyFile(),
    lists: { payees: [{ address: PAYEE, name: 'Acme Ltd' }] },
    tokens: [USDC],
    rules: rules.map((rule, at) => ({ name: `rule ${at}`, operation: 'sign', approvals: 0, ...rule })),
    ...more,
  });
const policyWith = (rules: readonly object[], more?: object) =>
  parseApprovalPolicy(textWith(rules, more), 'policy');
const context = { ...policyWith([{}]), key };
const read = (...instructions: Instruction[]) => decodeMessage('solana', message(instructions), context);
const refuses = (why: RegExp, ...instructions: Instruction[]) =>
  refused('solana', message(instructions), context, why);
const SOL = { chain: 'solana', asset: 'SOL' };
const FACTS = { ...SOL, function: 'transfer', to: [PAYEE], fee: '0.000005' };

async function judged(rules: readonly object[], instructions: Instruction[], more?: object) {
  const policy = policyWith(rules, more);
  const decoded = await decodeMessage('solana', message(instructions), { ...policy, key });
  const request = {
    operation: 'sign',
    from: 'alice',
    names: [],
    messages: [{ kind: 'solana', ...decoded }],
  } as const;
  return evaluatePolicy(policy, request, [], { now: new Date(), spent: () => '0' });
}
const allows = async (...given: Parameters<typeof judged>) =>
  (await judged(...given)).decision === 'approved';

/** Returns the instruction with the account at index `at` replaced by `address`. */
const withAccount = (instruction: Instruction, at: number, address: string): Instruction => ({
  ...instruction,
  keys: instruction.keys.with(at, {
    isSigner: false,
    isWritable: false,
    ...instruction.keys[at],
    pubkey: keyOf(address),
  }),
});

test('decodes a SOL transfer in both message versions and in every input format', async () => {
  for (const isLegacy of [true, false]) {
    const bytes = message([sol(PAYEE, 1_500_000_000)], { isLegacy });
    const { facts, digests, summary, riskFlags } = await decodeMessage('solana', bytes, context);
    assert.deepEqual([facts, riskFlags], [{ ...FACTS, amount: '1.5' }, []]);
    assert.equal(summary, `a payment of 1.5 SOL to ${PAYEE} (Acme Ltd) on Solana`);
    assert.ok(createHash('sha256').update(bytes).digest().equals(digests[0]!.digest));
    const whole = Buffer.from(
      new web3.VersionedTransaction(web3.VersionedMessage.deserialize(bytes)).serialize(),
    );
    for (const each of [bytes, whole]) {
      const texts = [each.toString('base64'), each.toString('hex'), addressOf(each)];
      const saved = texts.flatMap((text) => [
        Buffer.from(`${text}\n`),
        Buffer.from(`\ufeff${text}\r\n`, 'utf16le'),
      ]);
      for (const form of [each, ...saved]) assert.ok(bytes.equals(plainMessage('solana', form)));
    }
    await refused('solana', plainMessage('solana', whole.fill(7, 1, 65)), context, /has a signature already/);
  }
});

test('shows approvers every part of a payment', async () => {
  const decoded = await read(
    advance(),
    limit(50_000),
    price(1001),
    create(STRANGER),
    usdc(STRANGER, 2_500_000),
    memo('r\u0435nt'),
  );
  assert.deepEqual(decoded.riskFlags, ['durable-nonces']);
  assert.deepEqual(describe(decoded, 200), [
    `a payment of 2.5 USDC to ${STRANGER} on Solana that never expires`,
    `  from:            ${OWN}`,
    `  to:              ${STRANGER} (not in any list)`,
    '  amount:          2.5 USDC',
    `  token:           USDC (${MINT})`,
    `  new account:     for USDC of ${STRANGER} (not in any list)`,
    '  rent:            at most 0.00203928 SOL, paid by this key; the owner can take it',
    '  fee:             at most 0.002044331 SOL, with the rent',
    '  valid:           never expires: whoever has the transaction can send it until the nonce advances',
    `  nonce account:   ${NONCE}`,
    `  nonce authority: ${OWN} (this key)`,
    `  nonce:           ${HASH}`,
    '  memo:            r\\u{435}nt',
    '  limit:           50000 compute units',
    '  price:           1001 micro-lamports for each of at most 50000 compute units',
    '  chain:           Solana, any of its networks (version 0 message)',
  ]);
  const drawn = (name: string) =>
    fieldSegments('solana', { name, value: `${PAYEE} (Acme Ltd)` }, []).map(({ is }) => is);
  assert.deepEqual([drawn('to'), drawn('memo')], [['address', 'text'], ['text']]);
});

test('derives the owner of a token account, and rejects the transfer if the owner is unknown', async () => {
  for (let seed = 0; seed < 24; seed += 1)
    assert.equal(associatedAccount(addressAt(seed), MINT), accountOf(addressAt(seed)).toBase58());
  assert.deepEqual((await read(usdc(PAYEE, 1))).facts, { ...FACTS, asset: 'USDC', amount: '0.000001' });
  assert.deepEqual((await read(usdc(OWN, 1))).facts.to, [OWN]);
  assert.deepEqual((await read(create(STRANGER, ''), usdc(STRANGER, 1))).facts.to, [STRANGER]);
  assert.deepEqual((await read(create(STRANGER), usdc(PAYEE, 1))).facts.to, [STRANGER, PAYEE]);
  assert.ok(await allows([{ to: STRANGER }], [usdc(STRANGER, 1)]));
  await refuses(/owner is not known/, usdc(STRANGER, 1));
  await refuses(/owner is not known/, withAccount(usdc(PAYEE, 1), 2, PAYEE));
  await refuses(/not the associated account of/, withAccount(create(STRANGER), 2, PAYEE));
  await refuses(/owner is not known/, usdc(STRANGER, 1), withAccount(create(STRANGER), 2, PAYEE));
});

test('the fee includes the signature fees, priority fee and rent that the key pays', async () => {
  const feeOf = async (...instructions: Instruction[]) => (await read(...instructions)).facts.fee;
  assert.equal(await feeOf(price(1_000_000), sol(PAYEE, 1)), '0.000208');
  assert.equal(await feeOf(limit(4_000_000), price(1_000_000)), '0.001405');
  assert.equal(await feeOf(limit(1_000_000), price(2n ** 64n - 1n)), '18446744073.709556615');
  assert.equal(await feeOf(create(PAYEE), create(STRANGER)), '0.00408356');
  assert.equal(await feeOf(sponsor.create(PAYEE)), '0.00001');
  const sponsored = await decodeMessage('solana', sponsor.message([sol(PAYEE, 1)]), context);
  assert.equal(sponsored.facts.fee, '0');
  assert.match(
    describe(sponsored, 200).join('\n'),
    new RegExp(`fee payer: +${SPONSOR} .* at most 0.00001 SOL`),
  );
});

test('the summary names the largest recipient of each asset, even when it is truncated', async () => {
  const large = [sol(STRANGER, 450e9), sol(PAYEE, 500e9), sol(STRANGER, 450e9), usdc(PAYEE, 1)];
  assert.equal(
    (await read(...large)).summary,
    `4 payments: 900 SOL to ${STRANGER} and 0.000001 USDC to ${PAYEE} (Acme Ltd) and 500 SOL to 1 more on Solana`,
  );
  const cut = cutInList(await read(advance(), price(1e9), sol(OWN, 1e15), create(SPONSOR), ...large));
  assert.match(
    cut,
    new RegExp(`^WARNING: a fee .*; never expires; 900 SOL to ${STRANGER}; 0.000001 USDC to ${PAYEE}`),
  );
});

test('warns of recipients that are not wallets, and listing an address removes the warning only for a vault', async () => {
  const [ofOwn, ofPayee, vault] = [OWN, PAYEE, STRANGER].map((owner) => accountOf(owner).toBase58());
  const lost = [
    MINT,
    ofOwn,
    ofPayee,
    '1'.repeat(32),
    '1nc1nerator'.padEnd(43, '1'),
    `${spl.TOKEN_PROGRAM_ID}`,
  ];
  const listing = { ...policyWith([{}], { lists: { payees: [PAYEE, vault, ...lost] } }), key };
  for (const to of [...lost, vault])
    for (const paying of [[sol(to, 1)], [usdc(PAYEE, 9), create(to), usdc(to, 1)]])
      for (const by of [context, listing]) {
        const { summary } = await decodeMessage('solana', message(paying), by);
        assert.equal(summary.includes(`${to} (WARNING: `), to !== vault || by !== listing, summary);
      }
});

test('a rule for durable-nonce payments also allows cancelling them, but nothing else', async () => {
  const rule = { chain: 'solana', asset: 'USDC', to: '@payees', allow: ['durable-nonces'], fee: '0.005' };
  assert.ok(await allows([rule], [advance(), memo('cancelled')]));
  for (const more of [sol(PAYEE, 1), sol(STRANGER, 0), create(STRANGER), price(1e9)])
    assert.ok(!(await allows([rule], [advance(), more])));
  assert.ok(!(await allows([rule], [memo('no nonce')])));
  for (const other of [{ allow: [] }, { approvals: 2 }, { chain: undefined, asset: 'BTC', to: undefined }])
    assert.ok(!(await allows([{ ...rule, ...other }], [advance()])));
});

test('the summary begins with a warning if the fee is out of proportion', async () => {
  // With a limit of one million compute units, the price equals the priority fee in lamports.
  const summaryOf = async (fee: number, payment: Instruction) =>
    (await read(limit(1_000_000), price(fee - 5000), payment)).summary;
  assert.match(
    await summaryOf(1e8, usdc(PAYEE, 1)),
    /^WARNING: a fee of up to 0.1 SOL for a payment of 0.000001 USDC/,
  );
  assert.match(await summaryOf(1e7, sol(PAYEE, 1e7 - 1)), /^WARNING: a fee of up to 0.01 SOL for a payment/);
  for (const [fee, payment] of [
    [1e8 - 1, usdc(PAYEE, 1)],
    [1e7, sol(PAYEE, 1e7)],
    [1e7 - 1, sol(PAYEE, 1)],
  ] as const)
    assert.match(await summaryOf(fee, payment), /^a payment/);
});

test('rejects unknown instructions, and known ones with unusual accounts or data', async () => {
  const own = keyOf(OWN);
  const transfer = sol(PAYEE, 1);
  const reference = { pubkey: keyOf(STRANGER), isSigner: false, isWritable: false };
  for (const instruction of [
    web3.SystemProgram.assign({ accountPubkey: own, programId: keyOf(STRANGER) }),
    spl.createApproveCheckedInstruction(accountOf(OWN), keyOf(MINT), keyOf(PAYEE), own, 1, 6),
    spl.createCloseAccountInstruction(accountOf(OWN), keyOf(PAYEE), own),
    ...[transfer, usdc(PAYEE, 1), create(PAYEE), advance(), price(1)].flatMap((each) => [
      { ...each, programId: keyOf(STRANGER) },
      { ...each, data: Buffer.concat([each.data, Buffer.of(0)]) },
      { ...each, keys: [...each.keys, reference, reference] },
    ]),
    { ...create(PAYEE), data: Buffer.of(2) },
  ])
    await refuses(/instruction 1 of the program \w+ is not known/, instruction, transfer);
  await refuses(
    /does not name its token/,
    spl.createTransferInstruction(accountOf(OWN), accountOf(PAYEE), own, 1),
  );
  await refuses(/Token-2022/, { ...usdc(PAYEE, 1), programId: spl.TOKEN_2022_PROGRAM_ID });
  await refuses(/unusual programs/, withAccount(create(PAYEE), 5, STRANGER));
  await refuses(/is not listed/, usdc(PAYEE, 1, 6, NONCE));
  await refuses(/9 decimals/, usdc(PAYEE, 1, 9));
  await refuses(/pays from \w+, and the key is/, sponsor.sol(PAYEE, 1));
  await refuses(/pays from \w+, and the key is/, withAccount(usdc(PAYEE, 1), 3, SPONSOR));
  await refuses(/not the associated account of the key/, withAccount(usdc(PAYEE, 1), 0, STRANGER));
  await refuses(/is not the first/, transfer, advance());
  await refuses(/budget twice/, price(9_000_000), price(1));
  await refuses(/not UTF-8/, memo(Buffer.of(0xff)));
  await refuses(/an account that does not sign/, { ...memo('hello'), keys: [reference] });
  await refuses(/form of a Bitcoin address/, sol(`BCRT1${'Q'.repeat(39)}`, 1));
});

test('rejects a message that is malformed, or that the key is not a signer of', async () => {
  const bytes = message([sol(PAYEE, 1)], { isLegacy: true });
  const changed = (at: number, count: number, ...others: number[]) =>
    Uint8Array.from([...bytes].toSpliced(at, count, ...others));
  const table = new web3.AddressLookupTableAccount({
    key: keyOf(NONCE),
    state: { addresses: [keyOf(PAYEE)] },
  });
  for (const [each, why] of [
    [message([sol(PAYEE, 1)], { tables: [table] }), /lookup tables/],
    [changed(bytes.length, 0, 0), /bytes after its end/],
    [bytes.subarray(0, -1), /is cut off/],
    [changed(132, 1, 0x81, 0), /not canonical/],
    [changed(36, 32, ...bytes.subarray(4, 36)), /twice/],
    [changed(136, 1, 3), /does not list/],
    [changed(136, 1, 0), /no instruction uses/],
    [changed(1, 1, 1), /no valid header/],
    [changed(0, 0, 0x81), /version 1/],
    [message([memo('a'.repeat(1100))]), /Solana takes 1232/],
    [sponsor.message([memo('hello')]), /is not a signer/],
  ] as const)
    await refused('solana', each, context, why);
  assert.throws(() => checkKinds(['text', 'solana'], 'Ed25519'), /no other message type/);
  assert.throws(() => checkKinds(['solana'], 'secp256k1'), /cannot sign solana/);
});

test('rules add up all transfers of an asset, and evaluate each asset separately', async () => {
  const two = [sol(PAYEE, 600_000_000), sol(PAYEE, 600_000_000)];
  assert.ok(await allows([{ ...SOL, to: '@payees', amount: '1.2' }], two));
  assert.ok(!(await allows([{ ...SOL, amount: '1.1' }], two)));
  assert.ok(!(await allows([{ ...SOL, to: '@payees' }], [...two, sol(STRANGER, 1)])));
  const mixed = [...two, usdc(PAYEE, 7_000_000)];
  const coin = { ...SOL, allow: [], perDay: '2' };
  const token = { ...coin, asset: 'USDC', perDay: '7', feesPerDay: '1' };
  for (const rules of [[SOL], [coin], [token], [coin, { ...token, perDay: '6' }]])
    assert.ok(!(await allows(rules, mixed)));
  const { counts } = await judged([coin, token], mixed);
  assert.deepEqual(
    counts.map(({ amount }) => amount),
    ['1.2', '7', '0.000005'],
  );
  assert.ok(!(await allows([{ ...token, fee: '0.002' }], [create(PAYEE), usdc(PAYEE, 1)])));
  for (const instructions of [two, mixed]) {
    assert.ok(!(await allows([{}, { allow: [] }], [advance(), ...instructions])));
    assert.ok(await allows([{ allow: ['durable-nonces'] }], [advance(), ...instructions]));
  }
});

test('a rule for another chain allows nothing on Solana, even if its asset has the same symbol', async () => {
  const wrapped = { chain: 1, address: `0x${'11'.repeat(20)}`, symbol: 'SOL', decimals: 9 };
  const more = { tokens: [wrapped, { ...USDC, symbol: 'BTC' }] };
  const rules = [{ chain: 1, asset: 'SOL' }, { chain: 1 }, { asset: 'BTC' }];
  for (const instruction of [sol(PAYEE, 1), usdc(PAYEE, 1)])
    assert.ok(!(await allows(rules, [instruction], more)));
  assert.throws(() => policyWith([{ asset: 'SOL' }], more), /requires chain/);
  assert.ok(await allows([{ kind: 'solana', asset: 'SOL' }], [sol(PAYEE, 1)], more));
  assert.throws(() => policyWith([{}], { tokens: [{ ...USDC, symbol: 'sol' }] }), /name one thing twice/);
});

test('the approval policy accepts several notations for Solana tokens and rules', async () => {
  const { chain, address, ...named } = USDC;
  for (const token of [{ mint: address }, { address }, { chain: 'Solana', mint: address }])
    for (const rule of [{}, { chain }, { kind: 'solana' }])
      assert.ok(
        await allows([{ ...rule, asset: 'USDC', fee: '1' }], [usdc(PAYEE, 1)], {
          tokens: [{ ...token, ...named }],
        }),
      );
  assert.throws(
    () => policyWith([{}], { tokens: [{ ...USDC, chain: 1 }] }),
    /address "\w+" is not an address/,
  );
  assert.throws(
    () => policyWith([{}], { tokens: [{ ...USDC, address: 'abc' }] }),
    /"abc" is not the address of a mint/,
  );
  const request = { operation: 'sign', from: 'alice', kind: 'solana', asset: 'SOL', amount: '1' };
  readApprovalPolicy(
    textWith([{ asset: 'SOL', amount: '1' }], { tests: [{ name: 'pays', request, expect: 'approved' }] }),
    'policy',
  );
  const warnings = [...warningsOf(policyWith([{ ...SOL, approvals: 2 }]))].join('\n');
  assert.match(warnings, /expires within two minutes/);
  assert.doesNotMatch(warnings, /approve and permit/);
  assert.match(
    JSON.stringify(addPayee(context.text, { address: STRANGER, name: 'Bolt' })),
    new RegExp(STRANGER),
  );
  assert.match(JSON.stringify(addToken(context.text, { ...USDC, address: NONCE, symbol: 'EURC' })), /EURC/);
});

test('addresses are case-sensitive, and are not mistaken for Bitcoin addresses', async () => {
  const twin = OWN.replace(/[a-hj-km-np-z](?=[^a-z]*$)/, (letter) => letter.toUpperCase());
  assert.notEqual(twin, OWN);
  for (const to of ['@own', OWN]) {
    assert.ok(await allows([{ to }], [sol(OWN, 1)]));
    assert.ok(!(await allows([{ to }], [sol(twin, 1)])));
  }
  for (const address of ['1'.repeat(32), `bc1${'A'.repeat(40)}`])
    assert.deepEqual([normalizedAddress(address), hasWrongChecksum(address)], [address, false]);
  assert.ok(hasWrongChecksum('1BvBMSEYstWetqTFn5Au4m4GFg7xJaNVN3'));
});
