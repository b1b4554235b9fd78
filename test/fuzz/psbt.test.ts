/** Fuzzes PSBTs with P2PKH, multisig and data scripts, and wallet descriptors. Also tests their limits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Psbt, Transaction } from 'bitcoinjs-lib';
import * as fc from 'fast-check';
import { toHex } from '#src/core/bytes.js';
import { walletProblems } from '#src/policy/catalog/wallet-list.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { refused } from '../support/input/content.js';
import { anythingFor, cases, refusalWith, spoiledText } from '../support/input/fuzz.js';
import {
  descriptorOf,
  keyOf,
  own,
  PAYEE,
  psbtOf,
  rootOf,
  shared,
  signedBy,
  single,
} from '../support/input/psbts.js';
import { either } from '../support/torture.js';

const context = { key: keyOf(own), wallets: [{ descriptor: descriptorOf() }] };
const payment = { address: PAYEE, value: 1000n };

test('a mutated PSBT is refused, or has the digest that bitcoinjs-lib computes and can be signed', async () => {
  const data = { script: Buffer.from('6a026869', 'hex'), value: 0n };
  const [legacy, multisig] = [single('m/0/1', 'pkh'), shared('m/0/5')];
  const drafts = [
    psbtOf([legacy], [payment, data, { ...single('m/1/1', 'pkh'), value: 5n }]),
    psbtOf([{ ...multisig, claimed: 9000n }], [payment, { ...shared('m/1/6'), value: 5n }]),
  ].map((psbt) => new Uint8Array(psbt.toBuffer()));
  await fc.assert(
    fc.property(anythingFor(fc.constantFrom(...drafts)), async (message) => {
      const decoded = await decodeMessage('bitcoin', message, context).catch((error: unknown) => {
        if (!refusalWith('CONTENT')(error)) throw error;
      });
      if (decoded === undefined) return;
      for (const line of describe(decoded)) assert.ok(/^[ -~]*$/.test(line) && line.length <= 80, line);
      await signedBy(own, message, context);
      const { data: parsed } = Psbt.fromBuffer(message);
      const transaction = Transaction.fromBuffer(parsed.getTransaction());
      const { witnessUtxo } = parsed.inputs[0]!;
      const digest =
        witnessUtxo === undefined
          ? transaction.hashForSignature(0, legacy.script, 1)
          : transaction.hashForWitnessV0(0, multisig.witnessScript!, witnessUtxo.value, 1);
      assert.equal(toHex(decoded.digests[0]!.digest), toHex(digest));
    }),
    cases(),
  );
});

test('a mutated descriptor is accepted, or gives a short, printable error', async () => {
  const honest = fc.constantFrom(descriptorOf(), descriptorOf({ isWrapped: true }, '/0/*'));
  await fc.assert(
    fc.property(spoiledText(honest), (descriptor) => {
      for (const { what, hint } of walletProblems([{ descriptor }]))
        assert.match(what + hint, /^[ -~…]{20,300}$/);
    }),
    cases(),
  );
});

test('accepts 64 inputs from a wallet of 15 keys, and refuses 65', async () => {
  const shape = { roots: Array.from({ length: 15 }, (_, at) => rootOf(7 + at)), threshold: 11 };
  const listed = { ...context, wallets: [{ descriptor: descriptorOf(shape) }] };
  const coins = Array.from({ length: 65 }, (_, at) => shared(`m/1/${at % either(2, 8)}`, shape));
  const { digests } = await decodeMessage('bitcoin', psbtOf(coins.slice(1), [payment]).toBuffer(), listed);
  assert.equal(digests.length, 64);
  await refused('bitcoin', psbtOf(coins, [payment]).toBuffer(), listed, /65 inputs/);
});

test('limits the number of key derivations that a PSBT can cause', async () => {
  const {
    script,
    bip32Derivation: [named],
  } = single('m/0/5');
  const deep = single(`m${'/0'.repeat(10)}`);
  const outputs = Array.from({ length: 1000 }, (_, at) => ({
    script,
    value: 1n,
    bip32Derivation: [{ ...named!, path: `m${'/0'.repeat(9)}/${at}` }],
  }));
  const coins = [deep, single(`m${'/0'.repeat(9)}`)];
  // Only the number of derivations matters here, so all keys except those of the inputs can be the same.
  const key = {
    ...context.key,
    publicKey: (path: readonly number[]) =>
      path.some(Boolean) ? own.publicKey! : context.key.publicKey(path),
  };
  await refused('bitcoin', psbtOf(coins, outputs).toBuffer(), { key }, /more than 12000 steps/);
});
