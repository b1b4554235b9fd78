// Tests that a repeated call joins the first request: for `keepResults` with an idempotency key, and for ten
// minutes without one.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { DurableCatalogue } from '#src/signer/daemon/requests/durable/catalogue.js';
import { policyWith } from '../../support/approvals/people.js';
import { DaemonsWithKey, failure, hasRequests, nobody, recordsOf } from '../../support/daemons/daemons.js';
import { APPROVED, DurablePair, paramsOf } from '../../support/daemons/durable.js';
import { until } from '../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

const TEN_MINUTES = 600_000;

function rename({ alice: { keystore }, key }: DurablePair, name: string): void {
  const keyId = fromHex(key)!;
  keystore.changeAttributes(keyId, { ...keystore.key(keyId)!.terms, name });
}

test('calls with the same idempotency key and content are one request, whatever their spelling and timing', async () => {
  const pair = await DurablePair.of(shared);
  rename(pair, 'treasury');
  const params = paramsOf('pay', { key: 'treasury', idempotencyKey: 'invoice 17' });
  const forms = [
    params,
    params,
    { ...params, key: pair.key, timeout: 60_000 },
    { idempotencyKey: 'invoice 17', detach: true, items: [{ kind: 'bytes', message: 'cGF5' }] },
  ];
  const asked = await Promise.all(forms.map((form) => pair.ask(form)));
  assert.equal(new Set(asked.map(({ id }) => id)).size, 1);
  await assert.rejects((await pair.ask({ ...params, timeout: 1 })).outcome, {
    code: 'TIMEOUT',
    message: /goes on/,
  });
  pair.decide(APPROVED);
  const result = await asked[0]!.outcome;
  assert.deepEqual(await asked[3]!.outcome, result);
  rename(pair, 'old-treasury');
  pair.daemons.kill('bob');
  await pair.restart();
  assert.deepEqual(await (await pair.ask(params)).outcome, result);
  assert.equal(pair.made, 1);
});

test("a peer records the caller's idempotency key, but none that the daemon has invented", async () => {
  const pair = await DurablePair.of(shared);
  for (const idempotencyKey of ['in-place-of-17', `in-place-of-${'a'.repeat(64)}`])
    await pair.ask(paramsOf(idempotencyKey, { idempotencyKey }));
  await until(() => pair.bob.daemon.participant.list().length === 2, 'both requests');
  assert.deepEqual(
    recordsOf(pair.daemons, 'bob', 'requested').map((line) => JSON.parse(line).idempotencyKey),
    ['in-place-of-17', undefined],
  );
});

test("rejects an idempotency key that is reused with other content, and keeps each client's keys separate", async () => {
  const pair = await DurablePair.of(shared);
  const params = paramsOf('pay', { idempotencyKey: 'a' });
  const { id } = await pair.ask(params);
  for (const other of [paramsOf('more'), { note: 'x' }, { quorum: ['alice', 'bob'] }])
    await assert.rejects(pair.ask({ ...params, ...other }), {
      code: 'DISAGREEMENT',
      message: new RegExp(id),
    });
  await assert.rejects(pair.ask({ idempotencyKey: 'a' }, 'refresh'), { code: 'DISAGREEMENT' });
  const ids = [id, (await pair.ask({ ...params, idempotencyKey: 'b' })).id];
  for (const name of ['shop', 'bank'])
    ids.push((await pair.sessionOf(pair.addClient(name)).ask('sign', params)).id);
  pair.alice.clients.remove('shop');
  const again = pair.sessionOf(pair.addClient('shop'));
  assert.equal(again.request(ids[2]!), undefined);
  ids.push((await again.ask('sign', params)).id);
  assert.equal(new Set(ids).size, 5);
});

test('an idempotency key stays bound to a failed request, but a call that is refused early does not use it up', async (context) => {
  const pair = await DurablePair.of(shared);
  const params = paramsOf('pay', { idempotencyKey: 'a' });
  await assert.rejects(pair.ask({ ...params, key: 'nothing' }), { code: 'USAGE' });
  await assert.rejects(pair.ask({ ...params, items: [{ kind: 'text', message: 'eA==' }] }), {
    code: 'USAGE',
  });
  const stopping = new MpcError('INTERRUPTED', 'the daemon is stopping');
  context.mock.method(pair.alice.daemon, 'open').mock.mockImplementationOnce(() => {
    throw stopping;
  });
  await assert.rejects(pair.ask(params), stopping);
  pair.daemons.kill('bob');
  await assert.rejects(pair.ask(params), { code: 'UNREACHABLE' });
  await pair.startBob();
  const { id, outcome } = await pair.ask(params);
  await pair.run('cancel', { id, reason: 'wrong payee' }, nobody());
  const error = await failure(outcome);
  assert.match(error.message, /cancelled.*wrong payee/);
  pair.decide(APPROVED);
  await assert.rejects((await pair.ask(params)).outcome, error);
  assert.equal(pair.made, 1);
  pair.ahead = 7 * 86_400_000;
  assert.notEqual((await pair.ask({ ...params, note: 'a week later' })).id, id);
});

test('names invalid fields, and never makes an import durable', async () => {
  const pair = await DurablePair.of(shared);
  const deep = JSON.parse(`${'['.repeat(100)}${']'.repeat(100)}`);
  for (const [more, message] of [
    [{ idempotencyKey: '' }, /idempotencyKey cannot be used/],
    [{ idempotencyKey: 'a'.repeat(256) }, /idempotencyKey cannot be used/],
    [{ idempotencyKey: 17 }, /idempotencyKey/],
    [{ detach: 'yes' }, /detach/],
    [{ note: 'a'.repeat(501) }, /note has more than 500 characters/],
    [{ idempotencyKey: 'a', deep }, /nested too deeply/],
  ] as const)
    await assert.rejects(pair.ask(paramsOf('pay', more)), { code: 'USAGE', message });
  const params = { privateKey: '11'.repeat(32), curve: 'P-256' };
  for (const more of [{ detach: true }, { idempotencyKey: 'a' }])
    await assert.rejects(pair.ask({ ...params, ...more }, 'import'), {
      code: 'USAGE',
      message: /an import cannot/,
    });
  assert.equal(pair.made, 0);
  const { id, open, outcome } = await pair.ask(params, 'import');
  outcome.catch(() => {});
  assert.deepEqual([open?.makeDurable(), pair.alice.daemon.durable.entry(id)], [true, undefined]);
});

test('a note reaches the approvers unchanged', async () => {
  const pair = await DurablePair.of(shared);
  const note = `=cmd|<b>\u001b[2J\n${'ü'.repeat(487)}`;
  await pair.detach(paramsOf('pay', { note }));
  await hasRequests(pair.bob, 1);
  assert.equal(pair.bob.daemon.participant.list()[0]?.request.facts.note, note);
});

test('without an idempotency key, a request whose id was returned is durable and answers repeats for ten minutes', async () => {
  const pair = await DurablePair.of(shared);
  const shop = pair.addClient('shop');
  const ask = (message: string) => pair.sessionOf(shop).ask('sign', paramsOf(message));
  const [told, untold] = [await ask('told'), await ask('untold')];
  assert.equal(await pair.sessionOf(shop).answerOrMakeDurable(told, 0), undefined);
  await pair.restart();
  assert.equal(pair.sessionOf(shop).request(untold.id), undefined);
  const repeated = await ask('told');
  assert.equal(repeated.id, told.id);
  pair.decide(APPROVED);
  await repeated.outcome;
  await pair.restart();
  assert.equal((await ask('told')).id, told.id);
  pair.ahead = TEN_MINUTES;
  assert.notEqual((await ask('told')).id, told.id);
  assert.ok(await pair.sessionOf(shop).request(told.id)?.outcome);
});

test('a client over its quota gets an error instead of an id, and its request ends', async (context) => {
  const pair = await DurablePair.of(shared);
  const session = pair.sessionOf(pair.addClient('shop'));
  const full = new MpcError('UNREACHABLE', 'no room');
  context.mock.method(DurableCatalogue.prototype, 'checkQuota', () => {
    throw full;
  });
  await assert.rejects(session.ask('sign', paramsOf('1', { detach: true })), full);
  assert.equal(pair.made, 0);
  await assert.rejects(session.answerOrMakeDurable(await session.ask('sign', paramsOf('2')), 0), {
    message: 'no room',
  });
  await hasRequests(pair.bob, 0);
});

for (const [whose, detach] of [
  ['alice', false],
  ['bob', false],
  ['bob', true],
] as const)
  test(`a refusal by the rules of ${whose} is not reused after the rules have changed${detach ? ', if detached' : ''}`, async () => {
    const rule = { name: 'small', operation: 'sign', approvals: 0 };
    const pair = await DurablePair.of(
      shared,
      whose === 'alice' ? { policy: policyWith({ ...rule, kind: 'text' }) } : {},
    );
    pair.decide(APPROVED);
    if (whose === 'bob') {
      pair.daemons.kill('bob');
      await pair.startBob(policyWith({ ...rule, kind: 'text' }));
    }
    const { exchange } = pair.alice.daemon;
    const hashAtBob = () => pair.bob.context.policyApprovals.file.policy?.hash;
    const greeted = () =>
      until(
        () => exchange.greetingOf('bob') && exchange.greetingOf('bob')?.policy === hashAtBob(),
        'a greeting',
      );
    await greeted();
    const session = pair.sessionOf(pair.addClient('shop'));
    const ask = () => session.ask('sign', paramsOf('pay', { detach }));
    const refused = async (): Promise<string> => {
      const { id, outcome } = await ask();
      await assert.rejects(outcome, { code: 'REJECTED' });
      return id;
    };
    // Parties with different policies exchange greetings twice, and each greeting invalidates a remembered
    // refusal. So retry until a refusal is reused.
    const isRepeated = async (first: Promise<string>) => (await first) === (await refused());
    await until(async () => (await isRepeated(refused())) || detach, 'a repeated refusal');
    pair.daemons.at(whose).context.policyApprovals.install(policyWith({ ...rule, kind: 'bytes' }));
    await greeted();
    assert.ok((await (await ask()).outcome).signatures);
  });

test("an operator's rejection is returned again, even after a change of the rules or a restart", async () => {
  const pair = await DurablePair.of(shared);
  pair.decide({ decision: 'rejected', by: 'user', reason: 'no' });
  const shop = pair.addClient('shop');
  const rejected = async (params: object): Promise<string> => {
    const request = await pair.sessionOf(shop).ask('sign', { ...params });
    await assert.rejects(request.outcome, { code: 'REJECTED' });
    return request.id;
  };
  const [plain, detached] = [paramsOf('1'), paramsOf('2', { detach: true })];
  const ids = [await rejected(plain), await rejected(detached)];
  pair.decide(APPROVED);
  pair.alice.context.policyApprovals.changed();
  assert.equal(await rejected(plain), ids[0]);
  await pair.restart();
  assert.equal(await rejected(detached), ids[1]);
});
