// Bitcoin jobs with many inputs, many outputs, or a raised fee. bitcoinjs-lib creates the PSBTs, and Bitcoin
// Core's script interpreter verifies the signed transactions.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { address, Psbt, Transaction } from 'bitcoinjs-lib';
import { decodeMessage } from '#src/policy/content/content.js';
import { finalised, keyOf, type Output, own, PAYEE, signedBy, single } from '../support/input/psbts.js';
import { lacksWallets, startWallets, type Wallets } from '../support/programs/bitcoin-wallets.js';

const skip = lacksWallets();
let wallets: Wallets | undefined;
after(() => wallets?.close());

const COIN = 10_000_000n;
const change = (value: bigint): Output => ({ ...single('m/1/0'), value });

/**
 * Signs a replaceable transaction that spends `count` coins of 0.1 BTC each. Returns the text that approvers
 * see.
 */
async function spend(count: number, outputs: Output[]): Promise<{ summary: string; text: string }> {
  const coins = Array.from({ length: count }, (_, index) => single(`m/0/${index}`));
  const previous = new Transaction();
  previous.addInput(new Uint8Array(32).fill(1), 0);
  for (const { script } of coins) previous.addOutput(script, COIN);
  const source = { hash: previous.getId(), nonWitnessUtxo: previous.toBuffer(), sequence: 0xfffffffd };
  const inputs = coins.map(({ bip32Derivation }, index) => ({ ...source, index, bip32Derivation }));
  const psbt = new Psbt().addInputs(inputs).addOutputs(outputs).toBuffer();

  const context = { key: keyOf(own) };
  const transaction = finalised(await signedBy(own, psbt, context)).toHex();
  wallets ??= startWallets();
  const answer = await wallets.ask({ transaction, previous: previous.toHex() });
  assert.deepEqual(answer, { verdicts: coins.map(() => true) });
  const { summary, fields } = await decodeMessage('bitcoin', psbt, context);
  return { summary, text: fields.map(({ name, value }) => `${name}: ${value}`).join('\n') };
}

test('job 38: pay 30 recipients at once, most of them at Taproot addresses', { skip }, async () => {
  const people = Array.from({ length: 29 }, (_, index) => {
    const key = own.derive(`m/9/${index}`).publicKey!.slice(1);
    return { script: Uint8Array.of(0x51, 32, ...key), address: address.toBech32(key, 1, 'bc') };
  });
  const small = people.map(({ script }) => ({ script, value: 100_000n }));
  const { summary, text } = await spend(1, [
    ...small,
    { address: PAYEE, value: 5_000_000n },
    change(2_090_000n),
  ]);
  assert.match(summary, new RegExp(`0\\.05 BTC to ${PAYEE}`));
  for (const person of people) assert.match(text, new RegExp(`to: ${person.address}: 0\\.001 BTC`));
});

test('job 39: consolidate 20 coins into one', { skip }, async () => {
  const { summary, text } = await spend(20, [change(20n * COIN - 14_000n)]);
  assert.match(summary, /from the key to itself/);
  assert.match(text, /^back: \w+: 1\.99986 BTC/m);
  assert.match(text, /^fee: 0\.00014 BTC/m);
});

test('job 40: sign a payment again with a higher fee', { skip }, async () => {
  const pay = (fee: bigint) => spend(1, [{ address: PAYEE, value: 4_000_000n }, change(6_000_000n - fee)]);
  assert.match((await pay(1000n)).text, /^fee: 0\.00001 BTC/m);
  const { summary, text } = await pay(9000n);
  assert.match(summary, new RegExp(`0\\.04 BTC to ${PAYEE}`));
  assert.match(text, /^fee: 0\.00009 BTC/m);
});
