// Tests which options of a call the SDK passes to its endpoint.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Psbt } from 'bitcoinjs-lib';
import { signPsbt } from '#src/apps/sdk/bitcoinjs.js';
import { Key } from '#src/apps/sdk/connect.js';
import type { Endpoint, SignParams } from '#src/apps/sdk/endpoint.js';
import { KeySigner } from '#src/apps/sdk/ethers.js';
import { accountOf } from '#src/apps/sdk/viem.js';

const refuse = (params: SignParams): Promise<never> => Promise.reject({ ...params, code: 'ASKED' });
const key = new Key({ sign: refuse, detach: refuse } as unknown as Endpoint, {
  keyId: '0'.repeat(32),
  curve: 'secp256k1',
  publicKey: `04${'11'.repeat(64)}`,
  pem: '',
  ethereum: `0x${'35'.repeat(20)}`,
});
const message = 'x';

test('refuses an unknown option, and an option in a message, by its name', async () => {
  for (const name of ['idempotency_key', 'detatch', 'timeout']) {
    const refusal = { code: 'USAGE', message: `there is no option "${name}"` };
    await assert.rejects(key.sign({ message }, { [name]: 'a' }), refusal);
    await assert.rejects(key.signAll([{ message }], { [name]: 'a' }), refusal);
  }
  await assert.rejects(key.sign({ message }, 'a' as never), { code: 'USAGE' });
  await assert.rejects(key.signAll([{ message }, { message, idempotencyKey: 'a' } as never]), {
    code: 'USAGE',
    message: /"idempotencyKey"/,
    hint: /second argument/,
  });
  await assert.rejects(key.sign({ message }, { timeout: undefined } as never), { code: 'ASKED' });
});

test('the signers for other libraries pass on a note and an idempotency key', async () => {
  const options = { note: 'rent', idempotencyKey: 'invoice-17' };
  const asked = { code: 'ASKED', ...options };
  await assert.rejects(accountOf(key, options).signMessage({ message }), asked);
  await assert.rejects(new KeySigner(key, null, options).connect(null).signMessage(message), asked);
  await assert.rejects(signPsbt(new Psbt(), key, options), asked);
  await assert.rejects(signPsbt(new Psbt(), key, { notes: 'a' } as never), { code: 'USAGE' });
});
