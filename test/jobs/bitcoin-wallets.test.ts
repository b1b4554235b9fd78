/**
 * Real wallets watch the key, create PSBTs, and finalise the signed PSBTs. Bitcoin Core's script interpreter
 * verifies the finished transactions.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { HDKey } from '@scure/bip32';
import { Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { toHex } from '#src/core/bytes.js';
import { transactionOf } from '#src/policy/content/bitcoin/transaction.js';
import { decodeMessage } from '#src/policy/content/content.js';
import type { DecoderContext } from '#src/policy/content/message-type.js';
import { refused } from '../support/input/content.js';
import { ann, ben, finalised, fingerprintOf, keyOf, own, signedBy } from '../support/input/psbts.js';
import { lacksWallets, startWallets, type Wallets } from '../support/programs/bitcoin-wallets.js';
import { REPOSITORY } from '../support/repository.js';

const skip = lacksWallets();
let started: Wallets | undefined;
const ask: Wallets['ask'] = (walletRequest) => {
  started ??= startWallets();
  return started.ask(walletRequest);
};
after(() => started?.close());

const to = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080';
const [ONE_COIN, TWO_COINS] = [30_000_000, 130_000_000];

/** The version bytes of extended keys on test networks (SLIP-0132). */
const VERSIONS = { tpub: 0x043587cf, upub: 0x044a5262, vpub: 0x045f1cf6, Upub: 0x024289ef, Vpub: 0x02575483 };

function extended(key: HDKey, version: keyof typeof VERSIONS = 'tpub'): string {
  const { depth, index, parentFingerprint } = key;
  const versions = { public: VERSIONS[version], private: 0 };
  const [publicKey, chainCode] = [key.publicKey!, key.chainCode!];
  return new HDKey({ depth, index, parentFingerprint, publicKey, chainCode, versions }).publicExtendedKey;
}

const contextOf = (root: HDKey, descriptor?: string): DecoderContext => ({
  key: { ...keyOf(root, descriptor?.startsWith('tr(') ? 'BIP-340' : 'secp256k1'), network: 'regtest' },
  wallets: descriptor?.includes('multi') ? [{ descriptor }] : [],
});

/** A payment that a wallet has created. */
interface Written {
  readonly psbt: string;
  /** The previous transaction, which contains the coins that the payment spends. */
  readonly previous: string;
  readonly descriptor: string;
}

interface Expected {
  readonly amount: number;
  readonly isHighRisk: boolean;
  /** The stored key. Default: `own`. */
  readonly root?: HDKey;
}

/**
 * Checks the decoded fields of the PSBT, and signs it. For a multisig wallet, the cosigner `ann` signs first.
 */
async function signed(
  { psbt, descriptor }: Written,
  { amount, isHighRisk, root = own }: Expected,
): Promise<string> {
  const cosigned = descriptor.includes('multi')
    ? await signedBy(ann, Buffer.from(psbt, 'base64'), contextOf(ann, descriptor))
    : psbt;
  const [message, context] = [Buffer.from(cosigned, 'base64'), contextOf(root, descriptor)];
  const { facts, riskFlags, change } = await decodeMessage('bitcoin', message, context);
  assert.deepEqual(facts, {
    asset: 'tBTC',
    function: 'transfer',
    to: [to],
    amount: `${amount / 1e8}`,
    fee: '0.0001',
  });
  assert.deepEqual(
    [riskFlags, change!.map((path) => path.slice(-2))],
    [isHighRisk ? ['other-scripts'] : [], [[1, 0]]],
  );
  return signedBy(root, message, context);
}

/** Checks that Bitcoin Core accepts every input, and rejects every input after an output has been changed. */
async function assertValid(transaction: string, previous: string): Promise<void> {
  const verdictsOf = async (hex: string) =>
    (await ask<{ verdicts: boolean[] }>({ transaction: hex, previous })).verdicts;
  const changed = Transaction.fromHex(transaction);
  changed.outs.at(-1)!.value += 1n;
  assert.deepEqual(
    await verdictsOf(transaction),
    changed.ins.map(() => true),
  );
  assert.deepEqual(
    await verdictsOf(changed.toHex()),
    changed.ins.map(() => false),
  );
}

function pays(title: string, walletRequest: object, expected: Expected, listed?: string): void {
  test(title, { skip }, async () => {
    const written = await ask<Written>({ ...walletRequest, to, amount: expected.amount, fee: 10_000 });
    const psbt = await signed({ ...written, descriptor: written.descriptor ?? listed ?? '' }, expected);
    const { transaction } = await ask<{ transaction: string }>({ psbt });
    await assertValid(transaction, written.previous);
  });
}

const plain = { amount: TWO_COINS, isHighRisk: false };
const highRisk = { amount: TWO_COINS, isHighRisk: true };
const account = own.derive("m/84'/1'/0'");

const bdk = (form: string, options: object = {}) => ({
  wallet: 'BDK',
  descriptors: [0, 1].map((branch) => form.replaceAll('/N/', `/${branch}/`)),
  ...options,
});
const keyIn = (root: HDKey): string => `[${fingerprintOf(root)}]${extended(root)}/N/*`;
const wpkh = `wpkh(${keyIn(own)})`;
const three = `2,${[ben, own, ann].map(keyIn)}`;

pays('BDK: P2WPKH, with extended keys', bdk(wpkh, { xpubs: true }), plain);
pays('BDK: P2WPKH in P2SH, with sequence 0', bdk(`sh(${wpkh})`, { sequence: 0 }), plain);
pays('BDK: one input with only witnessUtxo', bdk(wpkh, { short: true }), { ...plain, amount: ONE_COIN });
pays('BDK: a sub-account without origin', bdk(`wpkh(${extended(own.derive('m/7'))}/N/*)`), plain);
pays(
  'BDK: an imported account',
  bdk(`wpkh([${fingerprintOf(own)}/84h/1h/0h]${extended(account)}/N/*)`, { xpubs: true }),
  { ...plain, root: account },
);
pays('BDK: P2PKH', bdk(`pkh(${keyIn(own)})`), highRisk);
pays('BDK: data', bdk(wpkh, { data: 'Invoice 17' }), highRisk);
pays('BDK: sortedmulti', bdk(`wsh(sortedmulti(${three}))`, { xpubs: true }), highRisk);
pays('BDK: multi in P2SH', bdk(`sh(wsh(multi(${three})))`), highRisk);

pays('BDK: Taproot', bdk(`tr(${keyIn(own)})`, { xpubs: true }), plain);
pays('BDK: Taproot, two inputs with only witnessUtxo', bdk(`tr(${keyIn(own)})`, { short: true }), plain);
pays('BDK: Taproot of a sub-account without origin', bdk(`tr(${extended(own.derive('m/7'))}/N/*)`), plain);
pays(
  'BDK: Taproot of an imported account',
  bdk(`tr([${fingerprintOf(own)}/84h/1h/0h]${extended(account)}/N/*)`),
  { ...plain, root: account },
);
pays('BDK: Taproot, and data', bdk(`tr(${keyIn(own)})`, { data: 'Invoice 17' }), highRisk);

test('BDK: Taproot with a script is refused', { skip }, async () => {
  const walletRequest = bdk(`tr(${keyIn(own)},pk(${keyIn(ann)}))`);
  const { psbt, descriptor } = await ask<Written>({ ...walletRequest, to, amount: ONE_COIN, fee: 10_000 });
  await refused('bitcoin', Buffer.from(psbt, 'base64'), contextOf(own, descriptor), /has a merkle root/);
});

test('BDK: two inputs with only witnessUtxo, and Taproot on secp256k1, are refused', { skip }, async () => {
  for (const [walletRequest, why] of [
    [bdk(wpkh, { short: true }), /without the whole transaction/],
    [bdk(`tr(${keyIn(own)})`), /Taproot/],
  ] as const) {
    const { psbt } = await ask<Written>({ ...walletRequest, to, amount: TWO_COINS, fee: 10_000 });
    await refused('bitcoin', Buffer.from(psbt, 'base64'), contextOf(own), why);
  }
});

const electrum = (keys: readonly string[], options: object = {}) => ({
  wallet: 'Electrum',
  keys,
  ...options,
});

pays('Electrum: P2WPKH, with extended keys', electrum([extended(own, 'vpub')], { xpubs: true }), plain);
pays('Electrum: P2WPKH in P2SH', electrum([extended(own, 'upub')]), plain);
pays('Electrum: a sub-account', electrum([extended(own.derive('m/700'), 'vpub')]), plain);
pays('Electrum: an imported account', electrum([extended(account, 'vpub')]), { ...plain, root: account });
pays('Electrum: P2PKH, and data', electrum([extended(own)], { data: 'Invoice 17' }), highRisk);
for (const [version, form] of [
  ['Vpub', 'wsh(KEYS)'],
  ['Upub', 'sh(wsh(KEYS))'],
] as const) {
  const keys = [ben, own, ann].map((root) => extended(root, version));
  const listed = form.replace('KEYS', `sortedmulti(2,${keys.map((key) => `${key}/**`)})`);
  pays(`Electrum: multisig of ${version}`, electrum(keys, { xpubs: true }), highRisk, listed);
}

const sparrow = JSON.parse(readFileSync(join(REPOSITORY, 'test/fixtures/sparrow-psbts.json'), 'utf8')) as {
  readonly payments: readonly (Written &
    Omit<Expected, 'isHighRisk'> & { readonly title: string; readonly isGrave: boolean })[];
};
for (const payment of sparrow.payments)
  test(`Sparrow: ${payment.title}`, { skip }, async () => {
    // Finalise with @scure/btc-signer, because Sparrow is not available in the tests.
    const draft = transactionOf(
      Buffer.from(await signed(payment, { ...payment, isHighRisk: payment.isGrave }), 'base64'),
    );
    draft.finalize();
    await assertValid(toHex(draft.extract()), payment.previous);
  });

test("spends from the address of an old wallet's uncompressed public key", { skip }, async () => {
  const previous = new Transaction();
  previous.addInput(new Uint8Array(32).fill(1), 0);
  const script = payments.p2pkh({ pubkey: secp256k1.getPublicKey(own.privateKey!, false) }).output!;
  previous.addOutput(script, 10_000n);
  const psbt = new Psbt()
    .addInput({ hash: previous.getHash(), index: 0, nonWitnessUtxo: previous.toBuffer() })
    .addOutput({ script, value: 9000n });
  await assertValid(
    finalised(await signedBy(own, psbt.toBuffer(), contextOf(own))).toHex(),
    previous.toHex(),
  );
});
