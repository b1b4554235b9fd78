/** Tests PSBTs of multisig wallets in which the key is a cosigner, and the list of such wallets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HDKey } from '@scure/bip32';
import { address, Psbt } from 'bitcoinjs-lib';
import { toHex } from '#src/core/bytes.js';
import { catalogProblems } from '#src/policy/catalog/catalog.js';
import { walletList } from '#src/policy/catalog/wallet-list.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { descriptorChecksum } from '#src/policy/content/descriptors.js';
import type { DecodedMessage, DecoderContext } from '#src/policy/content/message-type.js';
import { refused } from '../../support/input/content.js';
import {
  ann,
  ben,
  descriptorOf,
  finalised,
  fingerprintOf,
  keyOf,
  own,
  PAYEE,
  psbtOf,
  rootOf,
  shared,
  signedBy,
  single,
  type WalletScript,
} from '../../support/input/psbts.js';

const listing = (...descriptors: string[]): DecoderContext => ({
  key: keyOf(own),
  wallets: descriptors.map((descriptor) => ({ name: 'Reserve', descriptor })),
});
const context = listing(descriptorOf());
const payment = { address: PAYEE, value: 30_000_000n };
const paying = (coin: WalletScript, change: WalletScript): Psbt =>
  psbtOf([coin], [payment, { ...change, value: 69_990_000n }]);
const usual = paying(shared('m/0/5'), shared('m/1/6'));
const read = (psbt: Psbt, by = context): Promise<DecodedMessage> =>
  decodeMessage('bitcoin', psbt.toBuffer(), by);
const refuses = (psbt: Psbt, why: RegExp, by = context): Promise<void> =>
  refused('bitcoin', psbt.toBuffer(), by, why);
const stranger = rootOf(10);

test('a payment from a listed multisig wallet has a risk flag, and names the wallet', async () => {
  const { summary, fields, facts, riskFlags, change, digests } = await read(usual);
  assert.equal(summary, `a payment of 0.3 BTC to ${PAYEE} from the wallet "Reserve", fee 0.0001 BTC`);
  assert.deepEqual(facts, { asset: 'BTC', function: 'transfer', to: [PAYEE], amount: '0.3', fee: '0.0001' });
  assert.deepEqual([riskFlags, change, digests[0]!.path], [['other-scripts'], [[1, 6]], [0, 5]]);
  assert.equal(fields.find(({ name }) => name === 'wallet')!.value, '"Reserve": 2 of 3 keys');
  assert.match((await read(paying(shared('m/0/5'), shared('m/1/5000')))).summary, /far index 5000$/);
});

test('adds its signature next to those of the cosigners, whether they sign earlier or later', async () => {
  for (const isSorted of [true, false])
    for (const isWrapped of [true, false]) {
      const shape = { isSorted, isWrapped, roots: [ben, own, ann] };
      const listed = listing(descriptorOf({ threshold: 3 }), descriptorOf(shape));
      const psbt = psbtOf([shared('m/0/5', shape), shared('m/1/2', shape)], [payment]);
      const cosigned = (draft: Psbt): string => {
        const signer = (key: HDKey) => ({
          publicKey: key.publicKey!,
          sign: (hash: Uint8Array) => key.sign(hash),
        });
        return draft
          .signInput(0, signer(ann.derive('m/0/5')))
          .signInput(1, signer(ben.derive('m/1/2')))
          .toBase64();
      };
      const both = Psbt.fromBase64(cosigned(Psbt.fromBase64(await signedBy(own, psbt.toBuffer(), listed))));
      const first = finalised(both.toBase64());
      for (const input of both.data.inputs)
        input.partialSig = input.partialSig!.filter(({ pubkey }) =>
          ['m/0/5', 'm/1/2'].every((path) => toHex(own.derive(path).publicKey!) !== toHex(pubkey)),
        );
      assert.equal(finalised(await signedBy(own, both.toBuffer(), listed)).toHex(), first.toHex());
    }
});

test('a key that controls two signers of a wallet adds one signature per request', async () => {
  const shape = { roots: [own.derive('m/1'), ann, own.derive('m/2')] };
  const listed = listing(descriptorOf(shape));
  const psbt = paying(shared('m/0/5', shape), shared('m/1/6', shape));
  assert.deepEqual((await read(psbt, listed)).change, [
    [1, 1, 6],
    [2, 1, 6],
  ]);
  const once = await signedBy(own, psbt.toBuffer(), listed);
  finalised(await signedBy(own, Buffer.from(once, 'base64'), listed));
});

test('counts an output as change only if it pays to the same wallet', async () => {
  const others = { roots: [own, ann, stranger] };
  const listed = listing(descriptorOf(), descriptorOf(others));
  const { bip32Derivation } = shared('m/1/6');
  for (const place of [
    shared('m/1/6', others),
    { script: shared('m/1/6', others).script, bip32Derivation },
    shared('m/1/6', { threshold: 1 }),
    shared('m/1/6', { isWrapped: true }),
    shared('m/2/6'),
    shared('m/1/1000001'),
    single('m/1/6'),
    single('m'),
  ]) {
    const { facts, change } = await read(paying(shared('m/0/5'), place), listed);
    assert.deepEqual(
      [facts.to, facts.amount, change],
      [[PAYEE, address.fromOutputScript(place.script)], '0.9999', []],
    );
  }
  assert.equal((await read(paying(single('m/0/5'), shared('m/1/6')))).facts.amount, '0.9999');
});

test('requires all inputs to belong to one listed wallet in which the key is a signer', async () => {
  const [others, without] = [{ roots: [own, ann, stranger] }, { roots: [ann, ben, stranger] }];
  const listed = listing(descriptorOf(), descriptorOf(others), descriptorOf(without));
  const [coin, foreign] = [shared('m/0/5'), shared('m/0/5', others)];
  await refuses(usual, /input 1 .* no wallet in the list `wallets`/, listing());
  await refuses(psbtOf([coin, foreign], [payment]), /input 2 .* no wallet in the list/);
  for (const coins of [
    [coin, foreign],
    [coin, single('m/0/5')],
    [single('m/0/5'), coin],
  ])
    await refuses(psbtOf(coins, [payment]), /input 2 .* a different wallet than input 1/, listed);
  await refuses(psbtOf([shared('m/0/5', without)], [payment]), /this key is not a signer/, listed);
  await refuses(psbtOf([{ ...coin, bip32Derivation: [] }], [payment]), /names no paths/);
  const { script, bip32Derivation } = coin;
  await refuses(psbtOf([{ script, bip32Derivation }], [payment]), /without its witness script/);
  await refuses(psbtOf([coin, { ...coin, claimed: 1n }], [payment]), /without the whole transaction/);
  await read(psbtOf([{ ...coin, claimed: 10n ** 8n }], [payment]));
});

const withChecksum = (text: string): string => `${text}#${descriptorChecksum(text)}`;
const faultsOf = (...items: unknown[]): string[] =>
  [...catalogProblems({ tokens: [], chains: [], contracts: [], wallets: walletList.parse(items) })].map(
    ({ what }) => what,
  );

test('accepts descriptors in the formats that wallets export', async () => {
  const plain = descriptorOf();
  const withVersion = (version: number) => {
    const versions = { public: version, private: 0 };
    const key = new HDKey({ publicKey: ann.publicKey!, chainCode: ann.chainCode!, versions });
    return plain.replace(ann.publicExtendedKey, key.publicExtendedKey);
  };
  const expected = await read(usual);
  for (const descriptor of [
    withChecksum(plain),
    ` ${withChecksum(plain.replaceAll(']', "/48'/0'/0'/2']"))}\r\n`,
    plain.replaceAll(']', '/48h/0H/0h/2h]'),
    plain.replace(/\[\w+\]/g, ''),
    plain.replace(fingerprintOf(own), 'ABCDEF01').replaceAll(',', ', '),
    ...['/0/*', '/1/*', '/**', '/{0,1}/*'].map((steps) => descriptorOf({}, steps)),
    // The versions of tpub, and of Electrum's Zpub.
    ...[0x043587cf, 0x02aa7ed3].map(withVersion),
  ]) {
    assert.deepEqual(faultsOf(descriptor, { name: 'Reserve', descriptor }), []);
    assert.deepEqual(await read(usual, listing(descriptor)), expected, descriptor);
  }
  const bare = await read(usual, { ...context, wallets: walletList.parse([plain]) });
  assert.ok(bare.summary.includes(`from the wallet #${descriptorChecksum(plain)},`), bare.summary);
});

test('supports a single-address wallet whose keys are given in hex', async () => {
  const place = { ...shared('m'), bip32Derivation: [] };
  const listed = listing(`wsh(sortedmulti(2,${[own, ann, ben].map(({ publicKey }) => toHex(publicKey!))}))`);
  const { change, digests } = await read(paying(place, place), listed);
  assert.deepEqual([change, digests[0]!.path], [[[]], []]);
});

test('reports why a descriptor is invalid, without quoting any key', () => {
  const plain = descriptorOf();
  const xpub = ann.publicExtendedKey;
  const cases: readonly (readonly [descriptor: string, why: RegExp])[] = [
    [withChecksum(plain).replace('(2', '(1'), /wrong checksum/],
    [`${plain}#`, /wrong checksum/],
    [`wpkh(${xpub}/0/*)`, /not a descriptor of P2WSH multisig/],
    [plain.replace('wsh', 'sh'), /not a descriptor of P2WSH multisig/],
    [`sh(${plain}`, /not a descriptor of P2WSH multisig/],
    [`${plain}\n${plain}`, /not a descriptor of P2WSH multisig/],
    [descriptorOf({ threshold: 0 }), /wrong number/],
    [descriptorOf({ threshold: 4 }), /wrong number/],
    [descriptorOf({ roots: Array(21).fill(ann) }), /wrong number/],
    [plain.replace(xpub, ann.privateExtendedKey), /private key as key 2/],
    [plain.replace(xpub, 'KwDiBf89QgGbjEhKnhXJuH7LrciVrZi3qYjgd9M7rFU73sVHnoWn'), /private key as key 2/],
    [plain.replace(xpub, `${xpub.slice(0, -1)}1`), /key 2 that is neither/],
    [plain.replace('[', '[0'), /key 1 that cannot be read/],
    ...["/0'/*", '/0/*h', '/*/0', '/<0;1;2>/*', `${'/0'.repeat(10)}/*`].map(
      (steps) => [descriptorOf({}, steps), /steps after key 1/] as const,
    ),
    [descriptorOf({}, '/2147483648/*'), /2\^31 or more/],
    [plain.padEnd(9000), /more than 8192 characters/],
  ];
  for (const [descriptor, why] of cases) {
    const [fault = ''] = faultsOf(plain, descriptor);
    assert.match(fault, /^wallets\[1\]\.descriptor /, descriptor);
    assert.match(fault, why);
    assert.doesNotMatch(fault, /\w{20}/);
  }
  assert.deepEqual(faultsOf(...Array(101).fill(plain)), ['wallets has more than 100 items']);
  assert.throws(() => faultsOf({ name: 'two\nlines', descriptor: plain }));
});

test('names the listed wallet that receives a payment, if the PSBT proves that it owns the address', async () => {
  const readTo = (place: WalletScript) => read(paying(single('m/0/5'), place));
  const { script, bip32Derivation } = shared('m/0/7');
  const { summary, fields } = await readTo({ script, bip32Derivation });
  assert.ok(summary.includes(`${address.fromOutputScript(script)} (the wallet "Reserve", index 7)`), summary);
  assert.match(fields[1]!.value, /BTC, the wallet "Reserve", index 7$/);
  const foreign = shared('m/0/7', { roots: [own, ann, stranger] }).script;
  for (const place of [
    { script, bip32Derivation: [] },
    { script: foreign, bip32Derivation },
    shared('m/0/1000001'),
  ])
    assert.doesNotMatch((await readTo(place)).summary, /Reserve/);
});

test('the error for an unlisted wallet names the configuration in which to list it', async () => {
  await assert.rejects(read(usual, listing()), { hint: /wallet in the cluster.json of each party$/ });
  await assert.rejects(read(usual, { ...listing(), names: new Map() }), {
    hint: /wallet in the approval policy$/,
  });
});
