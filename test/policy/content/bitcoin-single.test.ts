/**
 * Tests PSBTs that spend the coins of a single key: the variations that wallets produce, and the text that
 * approvers see.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { Transaction as Draft } from '@scure/btc-signer';
import { address, networks, Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { toHex } from '#src/core/bytes.js';
import { decodeMessage } from '#src/policy/content/content.js';
import type { DecodedMessage, DecoderContext } from '#src/policy/content/message-type.js';
import { refused } from '../../support/input/content.js';
import { cutInList } from '../../support/input/cut-summary.js';
import {
  ann,
  type Coin,
  finalised,
  fingerprintOf,
  keyOf,
  type Output,
  own,
  PAYEE,
  psbtOf,
  signedBy,
  single,
  type WalletScript,
} from '../../support/input/psbts.js';

const context = { key: keyOf(own) };
const BTC = 10n ** 8n;
const coin = single('m/0/5');
const payment = { address: PAYEE, value: 30_000_000n };
const rest = (place: WalletScript): Output => ({ ...place, value: 69_990_000n });
const hex = (text: string): Buffer => Buffer.from(text, 'hex');

const read = (psbt: Psbt, by: DecoderContext = context): Promise<DecodedMessage> =>
  decodeMessage('bitcoin', psbt.toBuffer(), by);
const refuses = (psbt: Psbt, why: RegExp): Promise<void> => refused('bitcoin', psbt.toBuffer(), context, why);
const finished = async (psbt: Psbt): Promise<Transaction> =>
  finalised(await signedBy(own, psbt.toBuffer(), context));
const valuesOf = ({ fields }: DecodedMessage, name: string): string[] =>
  fields.filter((field) => field.name === name).map(({ value }) => value);

/** Returns the same script, with a different key origin in its derivation entry. */
const named = (
  { script, bip32Derivation: [derivation] }: WalletScript,
  path: string,
  fingerprint = '00000000',
): WalletScript => ({
  script,
  bip32Derivation: [{ ...derivation!, path, masterFingerprint: hex(fingerprint) }],
});

test("accepts any derivation path whose end leads from the signing key to the input's key", async () => {
  const from = (origin: string) =>
    psbtOf([named(coin, `${origin}/0/5`)], [payment, rest(named(single('m/1/6'), `${origin}/1/6`))]);
  const plain = await read(from('m'));
  assert.deepEqual([plain.riskFlags, plain.change, plain.facts.amount], [[], [[1, 6]], '0.3']);
  for (const origin of ["m/84'/0'/0'", "m/84'/0'/0'/1", 'm/3/4', `m${'/2'.repeat(30)}`])
    assert.deepEqual(await read(from(origin)), plain, origin);
  await refuses(
    psbtOf([named(coin, "m/84'/0/6")], [payment]),
    /no end of its path m\/84h\/0\/6 leads to its key/,
  );
  await refuses(psbtOf([named(coin, "m/0'/5")], [payment]), /does not spend from this key/);
});

test('finds a sub-account by its path or by its fingerprint', async () => {
  const [input, change] = [single('m/7/0/5'), single('m/7/1/6')];
  const fingerprint = fingerprintOf(own.derive('m/7'));
  const short = psbtOf(
    [named(input, 'm/0/5', fingerprint)],
    [payment, rest(named(change, 'm/1/6', fingerprint))],
  );
  const decoded = await read(short);
  assert.deepEqual([decoded.digests[0]!.path, decoded.change], [[7, 0, 5], [[7, 1, 6]]]);
  assert.deepEqual(await read(psbtOf([input], [payment, rest(change)])), decoded);
  await finished(short);
  // An output to another sub-account is a payment, not change.
  assert.equal((await read(psbtOf([input], [rest(single('m/8/1/6'))]))).facts.amount, '0.6999');
});

test('a P2PKH input has a risk flag, and can be signed together with SegWit inputs', async () => {
  const long = payments.p2pkh({ pubkey: secp256k1.getPublicKey(own.privateKey!, false) }).output!;
  const coins: Coin[] = [
    single('m/0/1', 'pkh'),
    coin,
    single('m/0/2', 'wrapped'),
    { script: long, bip32Derivation: [] },
  ];
  const psbt = psbtOf(coins, [payment, rest(single('m/1/0', 'pkh'))]);
  const { riskFlags, change, facts } = await read(psbt);
  assert.deepEqual([riskFlags, change, facts.amount], [['other-scripts'], [[1, 0]], '0.3']);
  assert.equal((await finished(psbt)).ins.length, 4);
});

test('a P2PKH output counts as a payment unless an input is P2PKH too', async () => {
  const { facts, change } = await read(psbtOf([coin], [rest(single('m/1/6', 'pkh'))]));
  assert.deepEqual([facts.amount, change], ['0.6999', []]);
  const empty = { ...single('m/1/6', 'pkh'), value: 0n };
  assert.deepEqual((await read(psbtOf([coin], [payment, empty]))).change, []);
});

test('rejects a P2PKH input without its previous transaction', async () => {
  await refuses(
    psbtOf([{ ...single('m/0/1', 'pkh'), claimed: BTC }], [payment]),
    /without the whole transaction/,
  );
});

test('never signs the constant SIGHASH_SINGLE digest, which would be valid for any transaction', async () => {
  const psbt = psbtOf([single('m/0/1', 'pkh'), single('m/0/2', 'pkh')], [payment]);
  const transaction = Transaction.fromBuffer(psbt.data.getTransaction());
  const { script } = single('m/0/2', 'pkh');
  assert.match(toHex(transaction.hashForSignature(1, script, Transaction.SIGHASH_SINGLE)), /^0+1$/);
  const { digests } = await read(psbt);
  assert.equal(
    toHex(digests[1]!.digest),
    toHex(transaction.hashForSignature(1, script, Transaction.SIGHASH_ALL)),
  );
  for (const sighashType of [2, 3, 0x81, 0x83])
    await refuses(psbt.clone().updateInput(1, { sighashType }), /input 2 .* a part of the transaction/);
});

test('accepts witnessUtxo alone for a single SegWit input, because a false amount invalidates the signature', async () => {
  for (const place of [coin, single('m/0/5', 'wrapped')]) {
    const short = psbtOf([{ ...place, claimed: BTC }], [payment]);
    const whole = await read(psbtOf([place], [payment]));
    assert.deepEqual(await read(short), whole);
    await finished(short);
    const lie = await read(psbtOf([{ ...place, claimed: 30_001_000n }], [payment]));
    assert.notDeepEqual(lie.digests, whole.digests);
  }
});

test('rejects witnessUtxo alone if there is a second input, and one that contradicts the previous transaction', async () => {
  const [honest, lying] = [single('m/0/1'), { ...coin, claimed: 1n }];
  await refuses(psbtOf([honest, lying], [payment]), /input 2 .* without the whole transaction/);
  await refuses(psbtOf([lying, honest], [payment]), /input 1 .* without the whole transaction/);
  const both = psbtOf([coin], [payment]).updateInput(0, { witnessUtxo: { script: coin.script, value: 1n } });
  await refuses(both, /witnessUtxo of an input differs/);
});

test('rejects an input with the value 0', async () => {
  // A BIP-322 proof has this shape.
  const proof = { script: hex('6a'), value: 0n };
  for (const empty of [
    { ...coin, value: 0n },
    { ...coin, claimed: 0n },
    { ...single('m/0/1', 'pkh'), value: 0n },
  ])
    await refuses(psbtOf([{ ...empty, sequence: 0 }], [proof]).setVersion(0), /input 1 .* value 0/);
  await refuses(psbtOf([coin, { ...coin, value: 0n }], [payment]), /input 2 .* value 0/);
});

test('rejects a sequence number only if it sets a relative timelock', async () => {
  const withSequence = (sequence: number, version: number) =>
    psbtOf([{ ...coin, sequence }], [payment]).setVersion(version);
  const harmless = [
    [0, 2],
    [0x40_0000, 2],
    [0x1_0000, 2],
    [0x8000_0005, 2],
    [0xffff_fffe, 3],
    [144, 1],
  ] as const;
  for (const [sequence, version] of harmless)
    assert.deepEqual((await read(withSequence(sequence, version))).riskFlags, []);
  for (const [sequence, version] of [
    [1, 2],
    [0x40_0001, 2],
    [0x7fff_ffff, 3],
    [144, 0xffff_ffff],
  ] as const)
    await refuses(withSequence(sequence, version), /only after a delay/);
});

test('an OP_RETURN output has a risk flag, and all its data is shown', async () => {
  const withData = (script: string) =>
    read(psbtOf([coin], [payment, rest(coin), { script: hex(script), value: 0n }]));
  const text = await withData(`6a0a${Buffer.from('Invoice 17').toString('hex')}`);
  assert.deepEqual([text.riskFlags, text.facts.to], [['other-scripts'], [PAYEE]]);
  assert.match(text.summary, /, with data \(OP_RETURN\)$/);
  assert.deepEqual(valuesOf(text, 'data'), ['OP_RETURN 0a496e766f696365203137']);
  assert.deepEqual(valuesOf(text, 'as text'), ['Invoice 17']);
  assert.deepEqual(valuesOf(await withData('6a03e280ae'), 'as text'), ['\\u{202e}']);
  for (const data of ['', '5d0114', '0200ff', '01410142', `4d0001${'41'.repeat(256)}`]) {
    const decoded = await withData(`6a${data}`);
    assert.deepEqual(
      [valuesOf(decoded, 'data'), valuesOf(decoded, 'as text')],
      [[`OP_RETURN ${data}`.trim()], []],
    );
  }
});

test('a secp256k1 key can pay to Taproot outputs, but cannot spend them', async () => {
  const script = hex(`5120${toHex(ann.publicKey!.subarray(1))}`);
  assert.match((await read(psbtOf([coin], [{ script, value: 1n }]))).facts.to![0]!, /^bc1p/);
  await refuses(psbtOf([{ script, bip32Derivation: [], claimed: BTC }], [payment]), /Taproot .* Schnorr/);
});

test('ignores extended keys, proprietary fields and unknown fields, and keeps them in the signed PSBT', async () => {
  const plain = psbtOf([coin], [payment]);
  const psbt = plain.clone();
  // An extended key of depth 0 whose origin has a longer path.
  const extendedPubkey = Buffer.concat([hex(`0488b21e${'00'.repeat(9)}`), own.chainCode!, own.publicKey!]);
  psbt.data.globalMap.globalXpub = [
    { extendedPubkey, masterFingerprint: hex('01020304'), path: "m/84'/0'/0'" },
  ];
  for (const key of ['fc0161', 'fc03616263000102', '6001']) {
    const field = { key: hex(key), value: hex('00') };
    psbt.addUnknownKeyValToGlobal(field).addUnknownKeyValToInput(0, field).addUnknownKeyValToOutput(0, field);
  }
  assert.deepEqual(await read(psbt), await read(plain));
  const signed = Psbt.fromBase64(await signedBy(own, psbt.toBuffer(), context));
  delete signed.data.inputs[0]!.partialSig;
  assert.equal(signed.toHex(), psbt.toHex());
});

test('decodes a PSBT of version 2 in the same way as version 0', async () => {
  const psbt = psbtOf([{ ...coin, sequence: 0 }, single('m/0/1', 'pkh')], [payment, rest(single('m/1/6'))]);
  const second = Draft.fromPSBT(psbt.setLocktime(800_000).toBuffer()).toPSBT(2);
  assert.deepEqual(await decodeMessage('bitcoin', second, context), await read(psbt));
});

test('accepts a previous transaction with witnesses, unusual outputs, any version or a coinbase input', async () => {
  const changes: readonly ((previous: Transaction) => unknown)[] = [
    (previous) => previous.setWitness(0, [hex('01'), hex('')]),
    (previous) =>
      ['4c', '0001ff', `5120${'ff'.repeat(32)}`, ''].map((script) => previous.addOutput(hex(script), 0n)),
    (previous) => Object.assign(previous, { version: 77 }),
    (previous) =>
      Object.assign(previous.ins[0]!, { hash: new Uint8Array(32), index: 2 ** 32 - 1, script: hex('034c') }),
  ];
  for (const change of changes) {
    const previous = new Transaction();
    previous.addInput(new Uint8Array(32).fill(1), 0);
    previous.addOutput(coin.script, BTC);
    change(previous);
    const { bip32Derivation } = coin;
    const input = {
      hash: previous.getHash(),
      index: 0,
      nonWitnessUtxo: previous.toBuffer(),
      bip32Derivation,
    };
    assert.equal((await read(new Psbt().addInput(input).addOutput(payment))).facts.fee, '0.7');
  }
});

const other = address.fromOutputScript(single('m/0', 'wpkh', ann).script);

test('the summary warns of a burn address first, and truncation keeps the warnings and the largest payment', async () => {
  const zeros = [
    address.toBech32(Buffer.alloc(20), 0, 'bc'),
    address.toBech32(Buffer.alloc(32), 0, 'bc'),
    ...[0, 5].map((version) => address.toBase58Check(Buffer.alloc(20), version)),
  ];
  const names = new Map([[PAYEE, { name: 'Acme '.repeat(12), list: 'payees' }]]);
  for (const burn of [...zeros, '1BitcoinEaterAddressDontSendf59kuE', '1CounterpartyXXXXXXXXXXXXXXXUWLpVr']) {
    const outputs = [
      payment,
      { address: other, value: 1000n },
      { address: burn, value: 1000n },
      { ...single('m/1/900'), value: 1000n },
    ];
    const decoded = await read(psbtOf([coin], outputs), { ...context, names });
    assert.ok(
      decoded.summary.includes(`a payment of 0.00001 BTC to ${burn} (WARNING: a burn address`),
      decoded.summary,
    );
    assert.match(
      cutInList(decoded),
      new RegExp(`^WARNING: a HIGH FEE.*far index 900; .*${burn}.*; 0.3 BTC to ${PAYEE}`),
    );
  }
});

test('the summary names the recipient with the largest total, even if it is split into small outputs', async () => {
  const small = { address: other, value: 20_000_000n };
  const psbt = psbtOf([coin], [payment, small, small, { ...single('m/1/6'), value: 29_990_000n }]);
  const names = new Map([[other, { name: 'Acme Ltd', list: 'payees' }]]);
  const decoded = await read(psbt, { ...context, names });
  assert.equal(
    decoded.summary,
    `a payment of 0.4 BTC to ${other} (Acme Ltd) and 0.3 BTC to 1 more, fee 0.0001 BTC`,
  );
  assert.deepEqual(valuesOf(decoded, 'to').slice(0, 2), [
    `${PAYEE} (not in any list): 0.3 BTC`,
    `${other} (Acme Ltd): 0.2 BTC`,
  ]);
  assert.deepEqual([decoded.facts.to, decoded.facts.amount], [[PAYEE, other, other], '0.7']);
});

test('the summary warns of a high fee and of change at a far index', async () => {
  const summaryOf = async (...outputs: Output[]) => (await read(psbtOf([coin], outputs))).summary;
  const usual = `a payment of 0.3 BTC to ${PAYEE}`;
  assert.equal(await summaryOf(payment), `a HIGH FEE for ${usual}, fee 0.7 BTC`);
  for (const [paid, fee, isHigh] of [
    [50_000_000n, 45_000_000n, true],
    [90_000_000n, 1_000_001n, true],
    [90_000_000n, 1_000_000n, false],
    [1_999_999n, 100_000n, true],
    [2_000_000n, 100_000n, false],
    [1_000n, 99_999n, false],
  ] as const) {
    const back = { ...single('m/1/6'), value: 10n ** 8n - paid - fee };
    const summary = await summaryOf({ address: PAYEE, value: paid }, back);
    assert.equal(summary.startsWith('a HIGH FEE'), isHigh, summary);
  }
  assert.equal(await summaryOf(payment, rest(single('m/1/105'))), `${usual}, fee 0.0001 BTC`);
  assert.equal(
    await summaryOf(payment, rest(single('m/1/106'))),
    `${usual}, fee 0.0001 BTC, change at the far index 106`,
  );
});

test('a tiny input does not suppress the warning about change at a far path or index', async () => {
  const warningOf = async (other: string, change: string, value = 546n) => {
    const coins = [coin, { ...single(other), value }];
    const { summary } = await read(psbtOf(coins, [payment, rest(single(change))]));
    return summary.split(', ')[2];
  };
  assert.equal(await warningOf('m/0/999990', 'm/1/999999'), 'change at the far index 999999');
  assert.equal(await warningOf('m/57/0/0', 'm/57/1/0'), 'change at the FAR PATH 57/1/0');
  assert.equal(await warningOf('m/0/900', 'm/1/901', BTC / 10n), undefined);
  assert.equal(await warningOf('m/0/900', 'm/1/6'), undefined);
  assert.equal(await warningOf('m/0/900', 'm'), undefined);
});

test("a key on a test network shows amounts in tBTC, and uses that network's addresses", async () => {
  const psbt = psbtOf([coin], [payment, { script: single('m/0', 'pkh', ann).script, value: 69_990_000n }]);
  for (const [network, prefixes] of [
    ['signet', networks.testnet],
    ['regtest', networks.regtest],
  ] as const) {
    const decoded = await read(psbt, { key: { ...context.key, network } });
    const to = psbt.txOutputs.map(({ script }) => address.fromOutputScript(script, prefixes));
    assert.deepEqual(
      [decoded.facts.asset, decoded.facts.to, valuesOf(decoded, 'network')],
      ['tBTC', to, [network]],
    );
    assert.doesNotMatch(JSON.stringify([decoded.summary, decoded.fields]), / BTC/);
  }
});
