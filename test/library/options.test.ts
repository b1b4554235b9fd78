// Tests which options of a call the SDK passes to its endpoint.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Psbt } from 'bitcoinjs-lib';
import { signPsbt } from '#src/library/bitcoinjs.js';
import { Key } from '#src/library/connect.js';
import type { Endpoint, SignParams } from '#src/library/endpoint.js';
import { KeySigner } from '#src/library/ethers.js';
import { accountOf } from '#src/library/viem.js';

const refuse = (params: SignParams): Promise<never> => Promise.reject({ ...params, code: 'ASKED' });
const key = new Key({ sign: refuse, detach: refuse } as unknown as Endpoint, {
  keyId: '0'.repeat(32),
  curve: 'secp256k1',
  publicKey: `04${'11'.repeat(64)}`,
  pem: '',
  ethereum: `0x${'35'.repeat(20)}`,
});
const message = 'x';

test('refuses a misspelled or misplaced option, but accepts other fields that existing applications pass', async () => {
  const ofKey = [
    'idempotency_key',
    'Idempotency-Key',
    'idempotenceKey',
    'idempotancyKey',
    'idempontencyKey',
    'idemKey',
  ];
  for (const name of [...ofKey, 'detached', 'detatch', 'notes', 'Note'])
    await assert.rejects(key.sign({ message }, { [name]: 'a' }), { code: 'USAGE', hint: /^write / }, name);
  for (const options of ['a', { idempotencyKey: 'a', timeout: 5 }, { detach: true, wait: false }])
    await assert.rejects(key.signAll([{ message }], options as never), { code: 'USAGE' });
  await assert.rejects(key.sign({ message, idempotencyKey: 'a' } as never), { hint: /second argument/ });
  const others = {
    timeout: 5,
    nonce: 1,
    node: 2,
    id: 3,
    identity: 4,
    details: 5,
    instance: 6,
    notes: undefined,
  };
  await assert.rejects(key.sign({ message, ...others }, others as never), { code: 'ASKED' });
});

test('the signers for other libraries pass on a note and an idempotency key', async () => {
  const options = { note: 'rent', idempotencyKey: 'invoice-17' };
  const asked = { code: 'ASKED', ...options };
  await assert.rejects(accountOf(key, options).signMessage({ message }), asked);
  await assert.rejects(new KeySigner(key, null, options).connect(null).signMessage(message), asked);
  await assert.rejects(signPsbt(new Psbt(), key, options), asked);
  await assert.rejects(signPsbt(new Psbt(), key, { notes: 'a' } as never), { code: 'USAGE' });
});
