// Tests the decoding and signing of PSBTs with a BIP-340 key, against bitcoinjs-lib and the test vectors of
// BIP-341.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Transaction } from '@scure/btc-signer';
import { RawOldTx } from '@scure/btc-signer/script.js';
import { Psbt, payments } from 'bitcoinjs-lib';
import { toHex } from '#src/core/bytes.js';
import { entry, withEntries } from '#src/policy/content/bitcoin/entries.js';
import { taprootDigestOf } from '#src/policy/content/bitcoin/taproot.js';
import { transactionOf } from '#src/policy/content/bitcoin/transaction.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { refused } from '../../support/input/content.js';
import {
  ann,
  type Coin,
  finalised,
  keyOf,
  type Output,
  own,
  PAYEE,
  psbtOf,
  shared,
  signedBy,
  single,
  taproot,
} from '../../support/input/psbts.js';

const BTC = 10n ** 8n;
const context = { key: keyOf(own, 'BIP-340') };
const payment = { address: PAYEE, value: 30_000_000n };
const coin = { ...taproot('m/0/5'), claimed: BTC };
const hex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'hex'));

const read = (coins: readonly Coin[], outputs: readonly Output[] = [payment]) =>
  decodeMessage('bitcoin', psbtOf(coins, outputs).toBuffer(), context);
const refuses = (coins: readonly Coin[], why: RegExp) =>
  refused('bitcoin', psbtOf(coins, [payment]).toBuffer(), context, why);

/**
 * Adds a raw entry to the map number `at` of a PSBT. This allows entries that bitcoinjs-lib might refuse to
 * write.
 */
const withEntry = (psbt: Psbt, at: number, key: Uint8Array, value: Uint8Array): Uint8Array =>
  withEntries(psbt.toBuffer(), at + 1, (all, map) => (map === at ? [...all, entry(key, value)] : all));

test('computes the digest of the BIP-341 test vector for the default sighash type', () => {
  const { version, lockTime, inputs, outputs } = RawOldTx.decode(
    hex(
      '02000000097de20cbff686da83a54981d2b9bab3586f4ca7e48f57f5b55963115f3b334e9c010000000000000000d7b7cab57b1393ace2d064f4d4a2cb8af6de' +
        'f61273e127517d44759b6dafdd990000000000fffffffff8e1f583384333689228c5d28eac13366be082dc57441760d957275419a418420000000000ffffffff' +
        'f0689180aa63b30cb162a73c6d2a38b7eeda2a83ece74310fda0843ad604853b0100000000feffffffaa5202bdf6d8ccd2ee0f0202afbbb7461d9264a25e5bfd' +
        '3c5a52ee1239e0ba6c0000000000feffffff956149bdc66faa968eb2be2d2faa29718acbfe3941215893a2a3446d32acd050000000000000000000e664b9773b' +
        '88c09c32cb70a2a3e4da0ced63b7ba3b22f848531bbb1d5d5f4c94010000000000000000e9aa6b8e6c9de67619e6a3924ae25696bb7b694bb677a632a74ef7ea' +
        'dfd4eabf0000000000ffffffffa778eb6a263dc090464cd125c466b5a99667720b1c110468831d058aa1b82af10100000000ffffffff0200ca9a3b0000000019' +
        '76a91406afd46bcdfd22ef94ac122aa11f241244a37ecc88ac807840cb0000000020ac9a87f5594be208f8532db38cff670c450ed2fea8fcdefcc9a663f78bab' +
        '962b0065cd1d',
    ),
  );
  const transaction = new Transaction({
    version,
    lockTime,
    allowUnknownOutputs: true,
    disableScriptCheck: true,
  });
  for (const { txid, index, sequence } of inputs) transaction.addInput({ txid, index, sequence });
  for (const output of outputs) transaction.addOutput(output);
  const coins = (
    [
      [420n, '512053a1f6e454df1aa2776a2814a721372d6258050de330b3c6d10ee8f4e0dda343'],
      [462n, '5120147c9c57132f6e7ecddba9800bb0c4449251c92a1e60371ee77557b6620f3ea3'],
      [294n, '76a914751e76e8199196d454941c45d1b3a323f1433bd688ac'],
      [504n, '5120e4d810fd50586274face62b8a807eb9719cef49c04177cc6b76a9a4251d5450e'],
      [630n, '512091b64d5324723a985170e4dc5a0f84c041804f2cd12660fa5dec09fc21783605'],
      [378n, '00147dd65592d0ab2fe0d0257d571abf032cd9db93dc'],
      [672n, '512075169f4001aa68f15bbed28b218df1d0a62cbbcf1188c6665110c293c907b831'],
      [546n, '5120712447206d7a5238acc7ff53fbe94a3b64539ad291c7cdbc490b7577e4b17df5'],
      [588n, '512077e30a5522dd9f894c3f8b8bd4c4b2cf82ca7da8a3ea6a239655c39c050ab220'],
    ] as const
  ).map(([millions, script]) => ({ amount: millions * 1_000_000n, script: hex(script) }));
  assert.equal(
    toHex(taprootDigestOf(transaction, 4, coins)),
    '4f900a0bae3f1446fd48490c2958b5a023228f01661cda3496a11da502a7f7ef',
  );
});

test('a Taproot payment from several keys is decoded like a SegWit payment, and has no risk flag', async () => {
  const change = 269_990_000n;
  const paths = ['m/0/5', 'm/1/2', 'm'];
  const coins = paths.map((path) => ({ ...taproot(path), claimed: BTC }));
  const decoded = await read(coins, [payment, { ...taproot('m/1/6'), value: change }]);
  const segwit = psbtOf(
    paths.map((path) => single(path)),
    [payment, { ...single('m/1/6'), value: change }],
  );
  const other = await decodeMessage('bitcoin', segwit.toBuffer(), { key: keyOf(own) });
  assert.deepEqual([decoded.summary, decoded.facts], [other.summary, other.facts]);
  assert.deepEqual([decoded.facts.amount, decoded.facts.fee], ['0.3', '0.0001']);
  assert.deepEqual([decoded.riskFlags, decoded.change], [[], [[1, 6]]]);
  assert.deepEqual(
    decoded.digests.map(({ path }) => path),
    [[0, 5], [1, 2], []],
  );
  assert.match(describe(decoded, 200).join('\n'), /back: +bc1p\w{58}: 2.6999 BTC, derived key 1\/6/);
  const data = { script: hex('6a026869'), value: 0n };
  assert.deepEqual((await read([coin], [payment, data])).riskFlags, ['other-scripts']);
});

test('every supported way to describe an input gives a PSBT that finalises with one 64-byte signature', async () => {
  const { script, tapInternalKey, tapBip32Derivation } = taproot('m/0/5');
  const itself = taproot('m');
  const coins: Coin[] = [
    coin,
    { script, tapBip32Derivation, claimed: BTC },
    { script, tapInternalKey, tapBip32Derivation },
    { script, bip32Derivation: single('m/0/5').bip32Derivation },
    { ...coin, tapBip32Derivation: [...taproot('m/0/5', ann).tapBip32Derivation, ...tapBip32Derivation] },
    { script: itself.script, claimed: BTC },
    { script: itself.script, tapInternalKey: itself.tapInternalKey, claimed: BTC },
    // Keys with an even and an odd y.
    ...[0, 1, 2, 3, 4, 6].map((index) => ({ ...taproot(`m/0/${index}`), claimed: BTC })),
  ];
  const draft = psbtOf(coins, [payment]).updateInput(1, { tapKeySig: new Uint8Array(64).fill(1) });
  const psbt = withEntry(draft, 1, Uint8Array.of(3), new Uint8Array(4));
  const signed = Psbt.fromBase64(await signedBy(own, psbt, context));
  for (const input of signed.data.inputs) delete input.bip32Derivation;
  const { ins } = finalised(signed.toBase64());
  assert.deepEqual(
    ins.map(({ witness }) => witness.map(({ length }) => length)),
    coins.map(() => [64]),
  );
});

test('a PSBT of version 2 has the same digests as version 0, and can be finalised', async () => {
  const first = psbtOf([coin, { ...taproot('m/0/6'), claimed: BTC }], [payment]).toBuffer();
  const second = transactionOf(first).toPSBT(2);
  const [a, b] = await Promise.all([first, second].map((psbt) => decodeMessage('bitcoin', psbt, context)));
  assert.deepEqual(a!.digests, b!.digests);
  const signed = transactionOf(Buffer.from(await signedBy(own, second, context), 'base64'));
  finalised(Buffer.from(signed.toPSBT(0)).toString('base64'));
});

test('a false amount for one input changes the digests of all inputs', async () => {
  const [truth, lie] = await Promise.all(
    [BTC, BTC - 1n].map((claimed) => read([coin, { ...taproot('m/0/6'), claimed }])),
  );
  for (const at of [0, 1]) assert.notDeepEqual(truth!.digests[at], lie!.digests[at]);
});

test('decodes a PSBT of an imported account on a test network', async () => {
  const account = own.derive("m/86'/1'/0'");
  const key = { ...keyOf(account, 'BIP-340'), network: 'signet' } as const;
  const outputs = [
    { script: taproot('m', ann).script, value: 5n },
    { ...taproot("m/86'/1'/0'/1/0"), value: 6n },
  ];
  const psbt = psbtOf([taproot("m/86'/1'/0'/0/3")], outputs).toBuffer();
  const { facts, change, digests } = await decodeMessage('bitcoin', psbt, { key });
  assert.deepEqual([facts.asset, change, digests[0]!.path], ['tBTC', [[1, 0]], [0, 3]]);
  assert.match(facts.to!.join(), /^tb1p\w{58}$/);
});

test('counts an output as change only if it pays to the key or a derived key, without scripts', async () => {
  const back = taproot('m/1/6');
  const [named] = back.tapBip32Derivation;
  const scriptTree = { output: Uint8Array.of(0x51) };
  const withTree = payments.p2tr({ internalPubkey: back.tapInternalKey, scriptTree }).output!;
  const foreign = taproot('m/1/6', ann);
  const isChange = async (psbt: Uint8Array) => {
    const { change, facts } = await decodeMessage('bitcoin', psbt, context);
    assert.equal(facts.amount, change!.length === 0 ? '0.00000007' : '0');
    return change!.length > 0;
  };
  const paying = (output: { script: Uint8Array }) => psbtOf([coin], [{ ...output, value: 7n }]);
  const bare = { script: back.script, tapBip32Derivation: back.tapBip32Derivation };
  for (const output of [back, bare, { script: taproot('m').script }])
    assert.ok(await isChange(paying(output).toBuffer()));
  for (const [why, output] of Object.entries({
    'a hidden tree': { ...bare, script: withTree },
    'no tweak': { ...bare, script: Uint8Array.of(0x51, 32, ...back.tapInternalKey) },
    'a foreign script': { ...bare, script: foreign.script },
    'a foreign key': foreign,
    'no path': { script: back.script },
    'a far path': taproot('m/9/1/6'),
    'a leaf': { ...bare, tapBip32Derivation: [{ ...named!, leafHashes: [new Uint8Array(32)] }] },
    SegWit: single('m/1/6'),
    'SegWit of the key itself': single('m'),
  }))
    assert.equal(await isChange(paying(output).toBuffer()), false, why);
  assert.equal(await isChange(withEntry(paying(bare), 2, Uint8Array.of(5), foreign.tapInternalKey)), false);
  assert.equal(await isChange(withEntry(paying(bare), 2, Uint8Array.of(6), hex('00c00151'))), false);
});

test('rejects an input with scripts or an annex', async () => {
  const [named] = coin.tapBip32Derivation;
  const [leaf, signature] = [new Uint8Array(32), new Uint8Array(64).fill(1)];
  const controlBlock = Uint8Array.of(0xc0, ...coin.tapInternalKey);
  for (const [key, value, why] of [
    [[0x18], leaf, /input 1 .* has a merkle root/],
    [[0x15, ...controlBlock], hex('51c0'), /has a leaf script/],
    [[0x14, ...coin.tapInternalKey, ...leaf], signature, /has a signature for a leaf script/],
    [[0x08], Uint8Array.of(2, 64, ...signature, 1, 0x50), /has an annex/],
    [[0x08], Uint8Array.of(2, 1, 0x51, 33, ...controlBlock), /has the witness of a leaf script/],
  ] as const)
    await refused(
      'bitcoin',
      withEntry(psbtOf([coin], [payment]), 1, Uint8Array.from(key), value),
      context,
      why,
    );
  await refuses([{ ...coin, tapBip32Derivation: [{ ...named!, leafHashes: [leaf] }] }], /a key of a leaf/);
});

test('rejects sighash types other than the default', async () => {
  for (const sighashType of [1, 2, 3, 0x81, 0x82, 0x83])
    await refuses([coin, { ...coin, sighashType }], /input 2 .* with the default type only/);
});

test('rejects inputs of other keys, inputs with an invalid amount, and unsupported timelocks', async () => {
  const foreign = taproot('m/0/5', ann);
  const scriptTree = { output: Uint8Array.of(0x51) };
  const withTree = payments.p2tr({ internalPubkey: coin.tapInternalKey, scriptTree }).output!;
  await refuses([coin, foreign], /input 2 .* no end of its path m\/0\/5 leads/);
  for (const script of [foreign.script, withTree])
    await refuses([{ ...coin, script }], /does not spend from this key$/);
  await refuses([{ script: coin.script, tapInternalKey: coin.tapInternalKey }], /not spend from this key$/);
  await refuses([{ ...coin, tapInternalKey: foreign.tapInternalKey }], /names an internal key other than/);
  await refuses([coin, { ...coin, claimed: 0n }], /has the value 0/);
  await refuses([coin, { ...coin, claimed: 21n * 10n ** 14n + 1n }], /more than 21 million/);
  // A time-based lock, and a lock with bits that no wallet sets.
  for (const sequence of [2 ** 22 + 5, 2 ** 16 + 5])
    await refuses([{ ...coin, sequence }], /only after a delay/);
  const silent = psbtOf([coin, coin], [payment]);
  delete silent.data.inputs[1]!.witnessUtxo;
  await refused('bitcoin', silent.toBuffer(), context, /input 2 .* does not state the output that it spends/);
});

test('signs and shows a BIP-326 lock by confirmations, and warns of a long one in the summary', async () => {
  const plain = await read([coin, coin]);
  for (const [sequence, warning] of [
    [1, ''],
    [144, ''],
    [145, ', locked until a coin is 145 blocks old (about 1 day)'],
    [65_535, ', locked until a coin is 65535 blocks old (about 455 days)'],
  ] as const) {
    const coins = [
      { ...coin, sequence: 0xfffffffd },
      { ...coin, sequence },
    ];
    const { summary, fields, facts, riskFlags, consumes } = await read(coins);
    assert.deepEqual([summary, facts, riskFlags], [plain.summary + warning, plain.facts, []]);
    assert.match(fields.at(-1)!.value, new RegExp(`^${sequence} confirmations? of ${consumes![1]}$`));
    const { ins } = finalised(await signedBy(own, psbtOf(coins, [payment]).toBuffer(), context));
    assert.equal(ins[1]!.sequence, sequence);
  }
  const both = await read([1000, 2].map((sequence) => ({ ...coin, sequence })));
  assert.match(both.summary, /1000 blocks old/);
  assert.equal(both.fields.filter(({ name }) => name === 'not before').length, 2);
});

test('rejects a mix of Taproot and other inputs, with a key on either curve', async () => {
  for (const other of [single('m/0/1'), single('m'), single('m/0/1', 'pkh'), shared('m/0/1')])
    await refuses([coin, other], /input 2 .* spends no Taproot output/);
  const ecdsa = { key: keyOf(own) };
  await refused('bitcoin', psbtOf([single('m/0/1'), coin], [payment]).toBuffer(), ecdsa, /key on BIP-340/);
  const outputs = [taproot('m/1/6'), taproot('m')].map((place) => ({ ...place, value: 7n }));
  const { change } = await decodeMessage('bitcoin', psbtOf([single('m/0/1')], outputs).toBuffer(), ecdsa);
  assert.deepEqual(change, []);
});
