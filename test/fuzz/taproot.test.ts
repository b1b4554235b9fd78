/** Fuzzes Taproot PSBTs, and tests their limits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Psbt, Transaction } from 'bitcoinjs-lib';
import * as fc from 'fast-check';
import { toHex } from '#src/core/bytes.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { refused } from '../support/input/content.js';
import { anythingFor, cases, refusalWith } from '../support/input/fuzz.js';
import { keyOf, own, PAYEE, psbtOf, signedBy, taproot } from '../support/input/psbts.js';

const context = { key: keyOf(own, 'BIP-340') };
const payment = { address: PAYEE, value: 1000n };

test('a mutated Taproot PSBT is refused, or has the digests that bitcoinjs-lib computes and can be signed', async () => {
  const places = [taproot('m/0/5'), taproot('m')];
  const back = taproot('m/1/6');
  const coins = places.map((place) => ({ ...place, claimed: 9000n }));
  const draft = new Uint8Array(psbtOf(coins, [payment, { ...back, value: 5n }]).toBuffer());
  await fc.assert(
    fc.property(anythingFor(fc.constant(draft)), async (message) => {
      const decoded = await decodeMessage('bitcoin', message, context).catch((error: unknown) => {
        if (!refusalWith('CONTENT')(error)) throw error;
      });
      if (decoded === undefined) return;
      for (const line of describe(decoded)) assert.ok(/^[ -~]*$/.test(line) && line.length <= 80, line);
      await signedBy(own, message, context);
      const { data } = Psbt.fromBuffer(message);
      const transaction = Transaction.fromBuffer(data.getTransaction());
      const scripts = places.map(({ script }) => script);
      const values = data.inputs.map(({ witnessUtxo }) => witnessUtxo!.value);
      assert.deepEqual(
        decoded.digests.map(({ digest }) => toHex(digest)),
        places.map((_, at) => toHex(transaction.hashForWitnessV1(at, scripts, values, 0))),
      );
      if (decoded.change!.length > 0) assert.equal(toHex(transaction.outs[1]!.script), toHex(back.script));
    }),
    cases(),
  );
});

test('accepts 64 Taproot inputs, and refuses 65', async () => {
  const coins = Array.from({ length: 65 }, (_, at) => ({ ...taproot(`m/0/${at}`), claimed: 9000n }));
  const { digests } = await decodeMessage('bitcoin', psbtOf(coins.slice(1), [payment]).toBuffer(), context);
  assert.equal(digests.length, 64);
  await refused('bitcoin', psbtOf(coins, [payment]).toBuffer(), context, /65 inputs/);
});
