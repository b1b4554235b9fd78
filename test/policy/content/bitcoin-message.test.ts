/** Tests the message type `bitcoin-message` against signatures from other implementations. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { HDKey } from '@scure/bip32';
import { WIF } from '@scure/btc-signer';
import { crypto, networks, payments } from 'bitcoinjs-lib';
import { bytesToBigint, concatBytes } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { checkKinds, decodeMessage } from '#src/policy/content/content.js';
import { assemblerOf } from '#src/policy/content/signed.js';
import { signingKeyOf } from '#src/policy/content/signing-key.js';
import { keyOn, refused, utf8 } from '../../support/input/content.js';

/** The key of the examples of bitcoinjs-message. */
const secret = WIF().decode('L4rK1yDtCWekvXuE6oXD9jCYfFNV2cWRpVuPLBcCU2z8TrisoyY1');
const key = keyOn('secp256k1', bytesToBigint(secret));
const PREFIX = utf8(networks.bitcoin.messagePrefix as string);

test('produces the same signature as bitcoinjs-message, and shows the signing address to approvers', async () => {
  const message = utf8('This is an example of a signed message.');
  const { summary, fields, digests } = await decodeMessage('bitcoin-message', message, { key });
  const address = 'bc1qngw83fg8dz0k749cg7k3emc7v98wy0c74dlrkd';
  assert.equal(
    summary,
    `the message "This is an example of a signed message." with the Bitcoin address ${address}`,
  );
  assert.deepEqual(fields.slice(1), [
    { name: 'address', value: address },
    { name: 'legacy address', value: '1F3sAm6ZtwLAUnj7d38pGFxtP3RVEvtsbV' },
  ]);
  const made = secp256k1.sign(digests[0]!.digest, secret, { prehash: false, format: 'recovered' });
  const signature = new Signature(
    bytesToBigint(made.subarray(1, 33)),
    bytesToBigint(made.subarray(33)),
    made[0]!,
  );
  assert.deepEqual(await assemblerOf('bitcoin-message', [message])([signature], key.publicKey([])!), [
    'J9L5yLFjti0QTHhPyFrZCT1V/MMnBtXKmoiKDZ78NDBjERki6ZTQZdSMCtkgoNmp17By9ItJr8o7ChX0XxY91nk=',
  ]);
});

test('encodes the message length in bytes as a CompactSize integer', async () => {
  for (const [text, length] of [
    ['', [0]],
    ['ü\n', [3]],
    ['a'.repeat(252), [252]],
    ['a'.repeat(253), [0xfd, 253, 0]],
    ['a'.repeat(65_536), [0xfe, 0, 0, 1, 0]],
  ] as const) {
    const { digests } = await decodeMessage('bitcoin-message', utf8(text), { key });
    assert.deepEqual(
      digests[0]!.digest,
      crypto.hash256(concatBytes(PREFIX, Uint8Array.from(length), utf8(text))),
    );
  }
});

test('a derived key on a test network signs with its own address', async () => {
  const master = HDKey.fromMasterSeed(new Uint8Array(32).fill(3));
  const root = signingKeyOf(curveByName('secp256k1').point(master.publicKey!)!, master.chainCode!, 'regtest');
  const { fields, digests } = await decodeMessage('bitcoin-message', utf8('mine'), {
    key: root,
    path: [0, 5],
  });
  const own = { pubkey: master.derive('m/0/5').publicKey!, network: networks.regtest };
  assert.deepEqual(
    fields.map(({ value }) => value),
    ['mine', payments.p2wpkh(own).address, payments.p2pkh(own).address, 'regtest'],
  );
  assert.deepEqual(digests[0]!.path, [0, 5]);
});

test('a Bitcoin message cannot be confused with a transaction or another message type of the same key', async () => {
  checkKinds(['bitcoin', 'bitcoin-message', 'ethereum-message', 'bytes'], 'secp256k1');
  assert.throws(() => checkKinds(['bitcoin-message', 'digest'], 'secp256k1'), /in disguise/);
  assert.throws(() => checkKinds(['bitcoin-message'], 'P-256'), /cannot sign bitcoin-message/);
  const firstHash = crypto.sha256(concatBytes(PREFIX, Uint8Array.of(4), utf8('mine')));
  await refused('bytes', firstHash, { key }, /32 bytes/);
  // The signed data of every transaction ends with a four-byte sighash type.
  for (const type of ['\x01', '\x0a', '\x41'])
    await refused('bitcoin-message', utf8(`an odd transaction${type}\0\0\0`), { key }, /control character/);
});
