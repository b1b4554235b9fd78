// Tests the limits on a client's use of resources, and that clients learn nothing about each other or about
// internal errors.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeKmsError } from '#src/apps/endpoints/http/kms/errors.js';
import { answerKms } from '#src/apps/endpoints/http/kms.js';
import { Secret } from '#src/core/bytes.js';
import { encodeAs } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { newClient } from '#src/signer/api/client-schemas.js';
import type { OperationResult } from '#src/signer/api/schemas.js';
import { type Client, Clients, clientsSchema, keyNamed } from '#src/signer/service/clients/clients.js';
import { Announcements, ClientRequests, callFingerprint } from '#src/signer/service/clients/requests.js';
import type { ClientSession } from '#src/signer/service/clients/session.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { TestClock } from '../../support/daemons/clock.js';
import { testKey } from '../../support/storage/stored-keys.js';

const SIGNED = { signatures: [] as object[] } as OperationResult;
const TEN_MINUTES = 600_000;

/**
 * A fake operation that is accepted immediately and ends with `outcome`. `begun` records each time that it is
 * started.
 */
function operation(id: string, outcome: Promise<OperationResult>) {
  const begun: string[] = [];
  const act = async () => {
    begun.push(id);
    outcome.catch(() => {});
    return { id, outcome };
  };
  return { act, begun };
}

const turn = () => new Promise(setImmediate);

test('a repeated call gets the first answer for ten minutes, but not if another client makes it', async () => {
  const clock = new TestClock();
  const requests = new ClientRequests(clock);
  const { act, begun } = operation('1', Promise.resolve(SIGNED));
  const first = await requests.ask('shop', callFingerprint({ message: 'a' }), act);
  assert.equal(await requests.ask('shop', callFingerprint({ message: 'a' }), act), first);
  assert.equal(requests.find('shop', '1'), first);
  assert.equal(requests.find('bank', '1'), undefined);
  assert.equal(begun.length, 1);
  await requests.ask('bank', callFingerprint({ message: 'a' }), act);
  assert.equal(begun.length, 2);
  await turn();
  clock.pass(TEN_MINUTES);
  assert.equal(requests.find('bank', '1'), undefined);
  await requests.ask('shop', callFingerprint({ message: 'a' }), act);
  assert.equal(begun.length, 3);
});

test('a repeated call gets the earlier rejection, but runs again after a peer was unreachable', async () => {
  for (const [code, times] of [
    ['REJECTED', 1],
    ['UNREACHABLE', 2],
  ] as const) {
    const clock = new TestClock();
    const requests = new ClientRequests(clock);
    const { act, begun } = operation('1', Promise.reject(new MpcError(code, 'no')));
    for (let asked = 0; asked < 2; asked += 1) {
      const { outcome } = await requests.ask('shop', callFingerprint({}), act);
      await assert.rejects(outcome, { code });
      await turn();
      clock.pass(0);
    }
    assert.equal(begun.length, times, code);
  }
});

test('limits the open requests and announced messages of each client', async () => {
  const clock = new TestClock();
  const requests = new ClientRequests(clock);
  const large = 'x'.repeat(20 * 1024 * 1024);
  let end = (_result: OperationResult): void => {};
  const open = operation('1', new Promise((resolve) => (end = resolve)));
  await requests.ask('shop', callFingerprint({ large }), open.act);
  const next = operation('2', Promise.resolve(SIGNED));
  await assert.rejects(requests.ask('shop', callFingerprint({ large, n: 2 }), next.act), {
    code: 'UNREACHABLE',
  });
  await requests.ask('bank', callFingerprint({ large }), next.act);
  end(SIGNED);
  await turn();
  await requests.ask('shop', callFingerprint({ large, n: 2 }), next.act);

  const announcements = new Announcements(clock);
  const announced = { item: { message: large }, index: 0 };
  announcements.add('shop', 'key', '1', announced);
  assert.throws(() => announcements.add('shop', 'key', '2', announced), { code: 'UNREACHABLE' });
  assert.equal(announcements.find('bank', 'key', '1'), undefined);
  clock.pass(TEN_MINUTES);
  assert.equal(announcements.find('shop', 'key', '1'), undefined);
});

test('no client can be named ssh-agent', () => {
  const params = { keys: ['treasury'], may: ['sign'] };
  assert.ok(newClient.safeParse({ name: 'shop', ...params }).success);
  assert.ok(!newClient.safeParse({ name: 'ssh-agent', ...params }).success);
});

test('a key without a name has no alias', async () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  store.addSharing(share, 'keygen');
  const client = { keys: [share.sharing.keyId], made: [] } as unknown as Client;
  const session = { key: (name: string) => keyNamed(client, store, name) } as unknown as ClientSession;
  const asked = answerKms(session, 'TrentService.ListResourceTags', { KeyId: 'alias/null' });
  await assert.rejects(asked, { type: 'NotFoundException' });
});

test('the clients file may hold more values than the limit for a peer message', () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  store.addSharing(share, 'keygen');
  const clients = new Clients(store);
  const keys = new Array(1_000).fill(printId(share.sharing.keyId));
  for (let i = 0; i < 17; i += 1) clients.add({ name: `shop-${i}`, keys, may: ['sign'] });
  const tooMany = newClient.parse({ name: 'large', keys: [...keys, keys[0]], may: [] });
  assert.throws(() => clients.add(tooMany), { code: 'USAGE', message: /at most 1000 keys/ });
  assert.equal(new Clients(store).describe().length, 17);
});

test('hides the details of an internal error from a client', () => {
  const { status, body } = describeKmsError(new Error('/home/alice/secret'));
  assert.equal(status, 500);
  assert.doesNotMatch(JSON.stringify(body), /home/);
});

test('refuses a client beyond the maximum number with a clear error', () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  store.addSharing(share, 'keygen');
  const params = { name: 'shop', keys: [printId(share.sharing.keyId)], may: [] };
  const client = new Clients(store).add(params);
  const clients = Array.from({ length: 1_000 }, (_, i) => ({ ...client, name: `shop-${i}` }));
  using content = Secret.own(encodeAs(clientsSchema, { version: 6, clients }));
  store.writeOwn('clients', content);
  assert.throws(() => new Clients(store).add(params), { code: 'USAGE', message: /at most 1000 clients/ });
});
