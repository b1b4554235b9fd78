// Tests changes of key attributes. Each change is a request of its own, and applies to every signing that
// begins afterwards.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { DEFAULT_ATTRIBUTES } from '#src/policy/key-attributes.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import { keygen } from '#src/signer/party/operations/keygen.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  settled,
  signContent,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { keygenContent } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const attributesContent = (
  { keyId }: Sharing,
  number: number,
  ...kinds: ('bytes' | 'text')[]
): OperationRequest => ({
  operation: 'terms',
  nonce: newNonce({ clock: systemClock, random: randomBytes }),
  client: null,
  key: keyId,
  number,
  name: 'treasury',
  kinds,
  state: 'enabled',
});

/**
 * Sends `daemon` a request from alice, and waits for its approval. Returns a function that begins the
 * request.
 */
async function approvedAt({ daemon }: TestDaemon, content: OperationRequest): Promise<() => void> {
  void daemon.receive('alice', 'request', encodeControl('request', { content }));
  await until(() => daemon.participant.list()[0]?.isApproved === true, 'the approval');
  const id = fromHex(describeRequest('alice', content).id)!;
  const exclusive = content.operation === 'terms';
  return () => {
    if (exclusive)
      void daemon.receive('alice', 'reserve', encodeControl('reserve', { id, turn: 1, on: true }));
    const body = { requests: [{ id, attempt: 1 }], exclusive, presignatures: [] };
    setImmediate(() => daemon.receive('alice', 'begin', encodeControl('begin', body)));
  };
}

test("all holders change a key's attributes together, and enforce the new ones", async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  await daemons.at('bob').daemon.ask(attributesContent(sharing, 1, 'text'), nobody());
  await settled();
  for (const self of daemons.homes.parties) {
    const { name, kinds, number } = daemons.at(self).keystore.key(sharing.keyId)!.terms;
    assert.deepEqual({ name, kinds, number }, { name: 'treasury', kinds: ['text'], number: 1 });
  }
  const { message } = await failure(ask(daemons, 'alice', sharing));
  assert.equal(message, 'the key signs text at alice, not bytes');
  await assertAgreement(daemons);
});

test('a request that was approved under earlier attributes does not begin if the new ones forbid it', async (context) => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const bob = daemons.at('bob');
  const begin = await approvedAt(bob, signContent(sharing));
  await daemons.at('charlie').daemon.ask(attributesContent(sharing, 1, 'text'), nobody());
  await settled();
  const { length } = recordsOf(daemons, 'bob', 'signing');
  const { mock: posted } = context.mock.method(bob.context, 'post');
  begin();
  await until(() => posted.callCount() > 0, 'an answer of bob');
  assert.match(JSON.stringify(posted.calls[0]!.arguments), /the key signs text at bob, not bytes/);
  assert.equal(recordsOf(daemons, 'bob', 'signing').length, length);
  assert.deepEqual(bob.faults, []);
});

test('a change that was approved earlier does not undo a later one', async (context) => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const bob = daemons.at('bob');
  const begin = await approvedAt(bob, attributesContent(sharing, 1, 'bytes'));
  await daemons.at('charlie').daemon.ask(attributesContent(sharing, 1, 'text'), nobody());
  await settled();
  const { mock: posted } = context.mock.method(bob.context, 'post');
  begin();
  await until(() => posted.callCount() > 1, 'two answers of bob');
  assert.match(JSON.stringify(posted.calls[1]!.arguments), /bob has newer attributes for the key/);
  assert.deepEqual(bob.keystore.key(sharing.keyId)!.terms.kinds, ['text']);
});

test('only a completed key reserves its name, so `keygen` can finish a pending key of the same name', async () => {
  const { daemons, sharing } = await shared.make();
  const { keystore, context } = await daemons.start('alice');
  using store = Keystore.inMemory('alice');
  using share = keystore.loadShare(sharing.keyId, sharing.shid);
  store.addSharing(share, 'keygen', undefined, { ...DEFAULT_ATTRIBUTES, name: 'treasury' });
  const party = { cluster: context.cluster, store };
  const request = { ...keygenContent(context.cluster), name: 'treasury' };
  assert.deepEqual(keygen.participants(request, party).parties, ['alice', 'bob', 'charlie']);
  store.confirmSharing(sharing.keyId, sharing.shid);
  assert.throws(() => keygen.participants(request, party), {
    message: /^alice has a key named treasury already$/,
  });
});
