// Tests what a signing request shows to approvers, and when keys can be derived.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bigintToBytes, randomBytes, toHex } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { deriveKey } from '#src/mpc/crypto/curve/derivation.js';
import type { KeyShare } from '#src/mpc/protocol/key-share.js';
import type { DecodedItem, KeyHolder } from '#src/signer/party/operation.js';
import { type RequestItem, sign } from '#src/signer/party/operations/sign.js';
import { rootKeyOf } from '#src/signer/party/root-key.js';
import { describePublicKey } from '#src/signer/service/describe/describe.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { testKey } from '../../support/storage/stored-keys.js';

const message = new TextEncoder().encode('hello');

/** Returns the first message of a signing request, as alice decodes it. */
async function read(store: Keystore, ...items: RequestItem[]): Promise<DecodedItem> {
  const keyId = store.keys()[0]!.keyId;
  const quorum = ['alice', 'bob'];
  const request = { operation: 'sign' as const, nonce: new Uint8Array(16), client: null, key: keyId, quorum };
  const asked = { ...request, receivers: quorum, items };
  return (await sign.decode!(asked, { store, cluster: { tokens: [] } } as unknown as KeyHolder))[0]!;
}

test('an approver sees the whole derived key that is to sign', async () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  store.addSharing(share, 'keygen');
  store.confirmSharing(share.sharing.keyId, share.sharing.shid);
  const { publicKey } = deriveKey(rootKeyOf(share.sharing), [0, 5]);
  const { fields } = await read(store, { kind: 'bytes', path: [0, 5], message });
  assert.deepEqual(fields[0], { name: 'signed by', value: `derived key 0/5, ${toHex(publicKey.toBytes())}` });
  assert.notEqual((await read(store, { kind: 'bytes', path: [], message })).fields[0]?.name, 'signed by');
});

test('a message needs an explicit type if the key signs several', () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  const { keyId, shid, parties } = share.sharing;
  store.addSharing(share, 'keygen');
  store.confirmSharing(keyId, shid);
  store.changeAttributes(keyId, { ...store.key(keyId)!.terms, kinds: ['ethereum', 'text'] });
  const cluster = { parties: parties.map((name) => ({ name })) };
  const requester = { cluster, store, clock: systemClock, random: randomBytes, client: null };
  const ask = (kind?: 'bytes') => () =>
    sign.requestOf({ items: [{ message, kind }] } as never, requester as never);
  assert.throws(ask(), { code: 'USAGE', message: 'the key signs several message types: ethereum, text' });
  assert.throws(ask('bytes'), { code: 'USAGE', message: /^the key does not sign bytes/ });
});

test('refuses a digest that anyone could sign, before any party is asked', async () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  store.addSharing(share, 'keygen');
  for (const digest of [0n, share.sharing.curve.q])
    await assert.rejects(read(store, { kind: 'digest', path: [], message: bigintToBytes(digest, 32) }), {
      code: 'CONTENT',
      message: /^the digest is 0 modulo the order/,
    });
});

// If a key were derived with the chain code of a refresh that is later abandoned, coins sent to that key
// would be lost.
test('derives no keys from a chain code until all parties are known to have stored it', async () => {
  using store = Keystore.inMemory('alice');
  const key = testKey();
  using made = key.share(0);
  using refreshed = key.share(1);
  const old: KeyShare = { ...made, sharing: { ...made.sharing, history: undefined } };
  const { keyId } = old.sharing;
  store.addSharing(old, 'keygen');
  store.confirmSharing(keyId, old.sharing.shid);
  store.addSharing(refreshed, 'refresh');
  const none = { code: 'USAGE', message: /^no keys can be derived from the key/ };
  await assert.rejects(describePublicKey('alice', store.key(keyId)!, '0/5'), none);
  assert.equal((await describePublicKey('alice', store.key(keyId)!)).xpub, undefined);
  await assert.rejects(read(store, { kind: 'bytes', path: [0, 5], message }), none);
  store.confirmSharing(keyId, refreshed.sharing.shid);
  assert.equal((await describePublicKey('alice', store.key(keyId)!, '0/5')).path, '0/5');
  await read(store, { kind: 'bytes', path: [0, 5], message });
});

test('yields to the event loop while it decodes messages', async () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  store.addSharing(share, 'keygen');
  let served = 0;
  const serve = (): void => {
    served += 1;
    if (served < 100) setImmediate(serve);
  };
  setImmediate(serve);
  await read(store, ...Array.from({ length: 10 }, (): RequestItem => ({ kind: 'bytes', path: [], message })));
  assert.ok(served >= 9, `${served} times`);
});
