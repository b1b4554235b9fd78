/** Tests how the service runs a request for an endpoint, from authorisation to the result. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import type { Requester } from '#src/signer/service/parts.js';
import type { Service } from '#src/signer/service/service.js';
import { DaemonsWithKey, nobody, type TestDaemon, undecided } from '../../support/daemons/daemons.js';
import { assembledAt } from '../../support/daemons/params.js';
import { until } from '../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const ORDER = { items: [{ message: 'aGk=' }] };
const operator = (): Requester => ({ ...nobody(), authorise: (params) => params });

const serviceOf = (started: TestDaemon): Service => assembledAt(started).service;

test('an unauthorised call reaches neither the audit log nor a peer', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll();
  const before = daemons.linesOf('alice');
  const authorise = (): never => {
    throw new MpcError('FORBIDDEN', 'no');
  };
  await assert.rejects(serviceOf(daemons.at('alice')).ask('sign', ORDER, { ...nobody(), authorise }), {
    code: 'FORBIDDEN',
  });
  assert.deepEqual(daemons.linesOf('alice'), before);
});

test('executes the call that the authorisation returns, not the one that was sent', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll();
  const requester: Requester = { ...nobody(), authorise: (params) => ({ ...params, receiver: 'alice' }) };
  const { outcome } = await serviceOf(daemons.at('alice')).ask(
    'sign',
    { ...ORDER, receiver: 'bob' },
    requester,
  );
  assert.deepEqual((await outcome).receivers, ['alice']);
});

test('returns the request id only after the request is on disk', async (context) => {
  const { daemons } = await shared.make();
  await daemons.startAll();
  const alice = daemons.at('alice');
  const sync = alice.audit.syncInBackground.bind(alice.audit);
  let release: (() => void) | undefined;
  const held = context.mock.method(alice.audit, 'syncInBackground', async () => {
    await new Promise<void>((resolve) => (release = resolve));
    await sync();
  });
  let isGiven = false;
  const asked = serviceOf(alice).ask('sign', ORDER, operator());
  void asked.then(() => (isGiven = true));
  await until(() => release !== undefined && alice.daemon.initiator.list().length === 1, 'the sync');
  assert.equal(isGiven, false);
  held.mock.restore();
  release?.();
  assert.equal((await (await asked).outcome).signatures?.length, 1);
});

test('a request keeps its id when another quorum signs it', async () => {
  const { daemons } = await shared.make();
  const alice = await daemons.start('alice');
  await daemons.start('bob', { approval: undecided });
  await daemons.start('charlie');
  const ids: string[] = [];
  const emit = (event: PartyEvent): void => void (event.event === 'request' && ids.push(event.id));
  const { id, outcome } = await serviceOf(alice).ask('sign', ORDER, { ...operator(), emit });
  await until(() => daemons.at('bob').daemon.participant.list().length === 1, 'the request at bob');
  alice.daemon.initiator.answers.withdrawn('bob', id, { id: fromHex(id)!, end: 'failed', reason: '' });
  assert.equal((await outcome).signatures?.length, 1);
  assert.deepEqual(ids, [id, id]);
});
