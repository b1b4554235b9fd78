// Tests disabled, archived and deleted keys. Each daemon follows its own key attributes, and erases its own
// share.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { safeEncode } from 'zod';
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { KeyAttributes } from '#src/policy/key-attributes.js';
import { attributes } from '#src/signer/party/operations/attributes.js';
import { deletion } from '#src/signer/party/operations/delete.js';
import { type OperationRequest, operationOf } from '#src/signer/party/operations/table.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { REQUESTS } from '../../../support/daemons/control-messages.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  failure,
  hasPresignatures,
  nobody,
  recordsOf,
  refreshContent,
  settled,
  signContent,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const HOUR = 3_600_000;
const shared = new DaemonsWithKey(PARTIES, 2);
// Wait until the key has been created. Otherwise, a run of only the tests that need no key could remove the
// folder during key generation.
before(() => shared.make());
after(() => shared[Symbol.dispose]());

const attributesAt = (daemons: Daemons, self: PartyName, { keyId }: Sharing): KeyAttributes | undefined =>
  daemons.at(self).keystore.key(keyId)?.terms;

/** Submits the request that `requestOf` creates at alice, and waits until all parties have completed it. */
async function change(daemons: Daemons, requestOf: (party: object) => OperationRequest): Promise<void> {
  const { daemon, context } = daemons.at('alice');
  await daemon.ask(requestOf(context), nobody());
  await settled();
}

const setState = (daemons: Daemons, state: 'enabled' | 'disabled' | 'archived'): Promise<void> =>
  change(daemons, (party) => attributes.requestOf({ state }, party as never));

const remove = (daemons: Daemons, days?: number): Promise<void> =>
  change(daemons, (party) => deletion.requestOf({ days }, party as never));

test('a disabled key signs nothing and has no presignatures, but can be refreshed and enabled again', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ presignatures: 2 });
  const { pool } = daemons.at('alice').context;
  const kind = { keyId: sharing.keyId, quorum: ['alice', 'bob'] };
  pool.want(kind);
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  await hasPresignatures(daemons.at('alice'), kind, 2);
  for (const state of ['disabled', 'archived'] as const) {
    await setState(daemons, state);
    for (const self of PARTIES) assert.equal(attributesAt(daemons, self, sharing)?.state, state);
    assert.deepEqual(pool.levels(), []);
    assert.equal(daemons.at('bob').context.pool.heldFor('alice'), 0);
    const { message } = await failure(ask(daemons, 'alice', sharing));
    const name = printId(sharing.keyId);
    assert.equal(
      message,
      `the key ${name} is ${state} at alice: to have it sign, run \`ecdsa-mpc keys enable ${name}\``,
    );
  }
  await daemons.at('alice').daemon.ask(refreshContent(sharing), nobody());
  await settled();
  assert.equal(attributesAt(daemons, 'bob', sharing)?.state, 'archived');
  assert.deepEqual(pool.levels(), []);
  await setState(daemons, 'enabled');
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  await assertAgreement(daemons);
});

test('a party at which the key is disabled refuses the requests of peers, and creates no presignatures for them', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const { keys } = daemons.at('bob').context;
  keys.changeAttributes(sharing.keyId, { ...attributesAt(daemons, 'bob', sharing)!, state: 'disabled' });
  const { code, message } = await failure(ask(daemons, 'alice', sharing));
  assert.equal(code, 'REJECTED');
  assert.match(message, /is disabled at bob: to have it sign, run `ecdsa-mpc keys enable/);
  const failures: string[] = [];
  const { daemon, context } = await daemons.restart('alice', {
    presignatures: 2,
    warned: (reason) => failures.push(reason),
  });
  context.pool.want({ keyId: sharing.keyId, quorum: ['alice', 'bob'] });
  daemon.linkUp('bob');
  await until(() => failures.some((reason) => /is disabled at bob/.test(reason)), 'the refusal of bob');
});

test("one party's clock does not erase a deleted key, but the operator can erase it after the waiting period", async () => {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  const warnings: string[] = [];
  await daemons.start('alice', { clock, warned: (reason) => warnings.push(reason) });
  for (const self of ['bob', 'charlie']) await daemons.start(self);
  const { daemon, keystore, context, events } = daemons.at('alice');
  const erase = () => daemon.deletions.erase(keystore.key(sharing.keyId)!, 'operator', context.signal);
  assert.match((await failure(erase())).message, /is not to be deleted/);
  const started = clock.now().getTime();
  await remove(daemons);
  const { state, deletedAt } = attributesAt(daemons, 'alice', sharing)!;
  assert.deepEqual([state, Date.parse(deletedAt!) - started], ['pending-deletion', 30 * 24 * HOUR]);
  assert.match((await failure(ask(daemons, 'alice', sharing))).message, /is to be deleted at alice: to have/);
  clock.pass(30 * 24 * HOUR - 1);
  assert.match((await failure(erase())).message, /waits until 20/);
  clock.pass(HOUR);
  await settled();
  assert.match(
    warnings.join(),
    /by the clock of this machine, but \w+ says that the period is not over.*keys erase/,
  );
  // The erasure waits while an operation is using the key.
  const using = context.locks.of(printId(sharing.keyId)).join();
  const erased = erase();
  await settled();
  assert.ok(attributesAt(daemons, 'alice', sharing));
  using[Symbol.dispose]();
  await erased;
  assert.equal(attributesAt(daemons, 'alice', sharing), undefined);
  assert.match(recordsOf(daemons, 'alice', 'erased').join(), /"why":"deleted","by":"operator"/);
  assert.ok(events.some(({ event }) => event === 'key-erased'));
  await assertAgreement(daemons);
});

test('only an attribute change that enables the key cancels a deletion', async () => {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  await daemons.startAll({ clock });
  await remove(daemons, 7);
  assert.throws(() => attributes.requestOf({ name: 'renamed' }, daemons.at('alice').context), {
    message: /is to be deleted/,
    hint: /^cancel the deletion first: ecdsa-mpc keys enable /,
  });
  assert.throws(() => operationOf('reshare').requestOf({}, daemons.at('alice').context), /is to be deleted/);
  await setState(daemons, 'enabled');
  clock.pass(8 * 24 * HOUR);
  await settled();
  const { state, deletedAt } = attributesAt(daemons, 'alice', sharing)!;
  assert.deepEqual([state, deletedAt], ['enabled', null]);
  const content = signContent(sharing, { nonce: newNonce({ clock, random: randomBytes }) });
  assert.equal((await daemons.at('alice').daemon.ask(content, nobody())).signatures?.length, 1);
});

test('a resharing request cannot mark the key for deletion', () => {
  const { request } = operationOf('reshare');
  const { reshare } = REQUESTS;
  const isValid = (change: Partial<KeyAttributes>): boolean =>
    safeEncode(request, { ...reshare, terms: { ...reshare.terms, ...change } } as OperationRequest).success;
  assert.ok(isValid({}));
  assert.ok(!isValid({ deletedAt: new Date().toISOString() }));
  assert.ok(!isValid({ state: 'pending-deletion' }));
});

test('no request can delete a key within a week', () => {
  const change = {
    operation: 'delete',
    nonce: randomBytes(16),
    client: null,
    key: randomBytes(16),
    number: 1,
  };
  assert.ok(deletion.request.safeParse({ ...change, days: 7 }).success);
  for (const days of [6, 6.5, 0, -1, 366])
    assert.ok(!deletion.request.safeParse({ ...change, days }).success);
});

test('shows approvers what a deletion destroys, and when', async () => {
  const { daemons, sharing } = await shared.make();
  const { context } = await daemons.start('alice');
  const request = deletion.requestOf({ days: 60 }, context);
  const [{ summary, fields }] = (await deletion.decode!(request, context)) as [
    Awaited<ReturnType<NonNullable<typeof deletion.decode>>>[0],
  ];
  const name = printId(sharing.keyId);
  assert.equal(summary, `the deletion of the key ${name}, 60 days after all parties have approved`);
  const text = fields.map((field) => `${field.name}: ${field.value}`).join('\n');
  assert.match(text, /what is lost: the shares of alice, bob, charlie: nobody can sign with the key/);
  assert.match(text, new RegExp(`until then \`ecdsa-mpc keys enable ${name}\` cancels it`));
  assert.match(text, /backups: those that exist still open; this party knows of none of its share/);
});
