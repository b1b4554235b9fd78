// Tests that durable requests survive their callers and restarts of the daemon, and that a crash between the
// writes to the journal and the audit log is repaired at the next start.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { handleCall } from '#src/apps/endpoints/control/calls.js';
import { fromHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import {
  type CatalogueEntry,
  DurableCatalogue,
  entryOf,
  journalKeyOf,
} from '#src/signer/daemon/requests/durable/catalogue.js';
import { DurableRequests } from '#src/signer/daemon/requests/durable/durable-requests.js';
import { Clients } from '#src/signer/service/clients/clients.js';
import { decisionAt, policyWith, TWO_PEOPLE, waitingAt } from '../../../support/approvals/people.js';
import { assertAgreement, DaemonsWithKey, hasRequests, nobody } from '../../../support/daemons/daemons.js';
import { APPROVED, DurablePair, paramsOf } from '../../../support/daemons/durable.js';
import { countHeld } from '../../../support/secrets/collected.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

const DAY = 86_400_000;

const lastEvent = (pair: DurablePair, id: string): string | undefined => pair.records(id).at(-1)?.event;

test('a durable request continues under its id after a restart, and its result is kept for keepResults', async () => {
  const pair = await DurablePair.of(shared);
  const caller = new AbortController();
  const { id } = await pair.ask(paramsOf('pay', { detach: true, note: 'invoice 17' }), 'sign', caller.signal);
  caller.abort(new MpcError('INTERRUPTED', 'the client has gone'));
  await pair.restart();
  assert.equal((await pair.stateOf(id)).state, 'waiting');
  pair.decide(APPROVED);
  const done = await pair.endOf(id);
  assert.deepEqual([done.state, done.note, done.parties], ['done', 'invoice 17', ['alice', 'bob']]);
  assert.equal(pair.made, 1);
  pair.ahead = 7 * DAY - 60_000;
  await pair.restart();
  assert.deepEqual(await pair.stateOf(id), done);
  const { items } = await pair.stateOf(id, { messages: true });
  assert.deepEqual(items, [{ kind: 'bytes', message: 'cGF5', path: undefined }]);
  pair.ahead = 7 * DAY;
  await assert.rejects(pair.stateOf(id), { code: 'USAGE', message: /no durable request/ });
  await assertAgreement(pair.daemons);
});

test('a detached request keeps no reference to its API call or its caller', async () => {
  const pair = await DurablePair.of(shared);
  const detach = async (): Promise<WeakRef<object>[]> => {
    const params = { do: 'sign', ...paramsOf('pay', { detach: true, timeout: 60_000 }) };
    const user = { ...nobody(), emit: () => {} };
    await handleCall(pair.context.service, params, user);
    return [params.items!, user.emit, user.signal].map((each) => new WeakRef(each));
  };
  const given = await detach();
  await hasRequests(pair.bob, 1);
  assert.equal(await countHeld(given), 0);
});

test('passkey approvals still count after a restart', async () => {
  const policy = policyWith(TWO_PEOPLE);
  const pair = await DurablePair.of(shared, { policy });
  pair.daemons.kill('bob');
  await pair.startBob(policy);
  const id = await pair.detach(paramsOf('pay'));
  pair.alice.context.decisions.decide(id, decisionAt(pair.alice, 'ann', id));
  await pair.restart();
  await waitingAt(pair.bob);
  pair.bob.context.decisions.decide(id, decisionAt(pair.bob, 'bea', id));
  assert.equal((await pair.endOf(id)).state, 'done');
});

test('neither the id nor the result is returned before the journal has it on disk', async (context) => {
  const pair = await DurablePair.of(shared);
  const { journal } = pair.alice;
  const sync = journal.syncInBackground.bind(journal);
  let release: (() => void) | undefined;
  context.mock.method(journal, 'syncInBackground', () =>
    sync()?.then(() => new Promise<void>((resolve) => (release = resolve))),
  );
  /** Asserts that `answer` does not resolve before the next sync of the journal, and returns its value. */
  const afterSync = async <T>(answer: Promise<T>): Promise<T> => {
    let isGiven = false;
    void answer.then(() => (isGiven = true));
    const letGo = await until(() => release, 'a sync of the journal');
    assert.equal(isGiven, false);
    release = undefined;
    letGo();
    return await answer;
  };
  const { id, outcome } = await afterSync(pair.ask(paramsOf('pay', { idempotencyKey: 'a' })));
  let isGiven = false;
  void outcome.then(() => (isGiven = true));
  pair.decide(APPROVED);
  await until(() => {
    if (!pair.alice.daemon.durable.isOpen(id)) return true;
    release?.();
    return false;
  }, 'the end');
  await until(() => release, 'the sync of the end');
  assert.equal(isGiven, false);
  await until(() => release!() ?? isGiven, 'the result');
});

test("the caller's timeout ends a durable request, even after a restart", async () => {
  const pair = await DurablePair.of(shared);
  const soon = await pair.detach(paramsOf('1', { timeout: 1 }));
  const [over, later] = [
    await pair.detach(paramsOf('2', { timeout: 20_000 })),
    await pair.detach(paramsOf('3', { timeout: 50_000 })),
  ];
  assert.equal((await pair.endOf(soon)).state, 'expired');
  pair.ahead = 20_000;
  await pair.restart();
  assert.match((await pair.endOf(over)).error?.message ?? '', /not done within 20s/);
  assert.equal((await pair.stateOf(later)).state, 'waiting');
  pair.ahead = 50_000 - 200 - (Date.now() - Date.parse((await pair.stateOf(later)).since));
  await pair.restart();
  const { state, error } = await pair.endOf(later);
  assert.deepEqual([state, error?.code], ['expired', 'TIMEOUT']);
  assert.match(error?.message ?? '', /not done within 50s/);
  await hasRequests(pair.bob, 0);
  await assertAgreement(pair.daemons);
});

test("after a restart, a refresh uses the caller's backup destination, and a client gets access to its new key", async () => {
  const pair = await DurablePair.of(shared);
  const folder = pair.daemons.homes.folderOf('alice');
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const to = String(publicKey.export({ type: 'spki', format: 'pem' }));
  const backup = { to: join(folder, 'recovery.pem'), folder };
  writeFileSync(backup.to, to, { mode: 0o600 });
  await pair.restart(undefined, { backup });
  const file = join(folder, 'wanted.backup');
  const refresh = await pair.detach({ backup: { to, file } }, 'refresh');
  const maker = pair.addClient('maker', ['keygen']);
  const keygen = await pair.sessionOf(maker).ask('keygen', { name: 'made', detach: true });
  await pair.restart(undefined, { backup });
  pair.decide(APPROVED);
  assert.equal((await pair.endOf(refresh)).result?.epoch, 1);
  assert.ok(existsSync(file));
  assert.equal((await pair.endOf(keygen.id)).state, 'done');
  assert.ok(pair.sessionOf(maker).key('made'));
});

test('a request that is not valid any more after a restart fails with the reason', async () => {
  const pair = await DurablePair.of(shared);
  const id = await pair.detach(paramsOf('pay'));
  const { keystore } = pair.alice;
  const keyId = fromHex(pair.key)!;
  keystore.changeAttributes(keyId, { ...keystore.key(keyId)!.terms, kinds: ['text'] });
  await pair.restart();
  const { state, error } = await pair.endOf(id);
  assert.equal(state, 'failed');
  assert.match(error?.message ?? '', /cannot continue after a restart: the key signs text/);
  assert.equal(lastEvent(pair, id), 'failed');
  await hasRequests(pair.bob, 0);
});

test('a request that is in the journal but not in the audit log continues', async () => {
  const pair = await DurablePair.of(shared);
  const id = await pair.detach(paramsOf('pay'));
  await pair.restart(() => pair.cutLog('requested'));
  pair.decide(APPROVED);
  assert.equal((await pair.endOf(id)).state, 'done');
  await assertAgreement(pair.daemons);
});

test('a final state that is in the journal but not in the audit log is recorded at startup', async () => {
  const pair = await DurablePair.of(shared);
  const [withdrawn, signed] = [await pair.detach(paramsOf('1')), await pair.detach(paramsOf('2'))];
  await pair.run('cancel', { id: withdrawn }, nobody());
  await pair.restart(() => pair.cutLog('failed'));
  assert.deepEqual(
    pair.records(withdrawn).flatMap((each) => (each.event === 'failed' ? [each.state] : [])),
    ['cancelled'],
  );
  pair.decide(APPROVED);
  const done = await pair.endOf(signed);
  const signatures = (): unknown[] =>
    pair.records(signed).flatMap((each) => (each.event === 'done' ? [each.signatures] : []));
  const recorded = signatures();
  await pair.restart(() => pair.cutLog('done'));
  assert.deepEqual([signatures(), recorded.length], [recorded, 1]);
  await assertAgreement(pair.daemons);
  // If the audit log also lacks the `signing` record, it cannot accept the signature.
  await pair.restart(() => pair.cutLog('signing'));
  assert.equal(lastEvent(pair, signed), 'undecided');
  assert.deepEqual(await pair.stateOf(signed), done);
});

test('a request that has ended in the audit log is not resumed from an old journal', async (context) => {
  const pair = await DurablePair.of(shared);
  const [withdrawn, signed] = [await pair.detach(paramsOf('1')), await pair.detach(paramsOf('2'))];
  const setBack = pair.copyJournal();
  await pair.run('cancel', { id: withdrawn }, nobody());
  pair.decide(APPROVED);
  await pair.endOf(signed);
  await pair.restart(setBack, { resumes: false });
  const { mock } = context.mock.method(pair.alice.daemon, 'validate');
  await pair.alice.daemon.durable.resume();
  assert.deepEqual(
    [(await pair.stateOf(withdrawn)).state, (await pair.stateOf(signed)).state],
    ['cancelled', 'undecided'],
  );
  assert.deepEqual([pair.made, mock.callCount(), pair.alice.faults], [2, 0, []]);
});

test('a request that is durable in the audit log but missing from the journal ends at all parties', async () => {
  const pair = await DurablePair.of(shared);
  const setBack = pair.copyJournal();
  const id = await pair.detach(paramsOf('pay'));
  await hasRequests(pair.bob, 1);
  await pair.restart(setBack);
  assert.equal(lastEvent(pair, id), 'failed');
  await hasRequests(pair.bob, 0);
  await until(() => pair.bob.audit.unfinished().size === 0, 'the end in the log of bob');
});

test('listeners are notified of each result, and again at startup if a crash may have prevented that', async () => {
  const pair = await DurablePair.of(shared);
  const [first, second] = [await pair.detach(paramsOf('1')), await pair.detach(paramsOf('2'))];
  const { daemon, context } = pair.alice;
  const heard: string[] = [];
  daemon.durable.onEnd(({ id, state }) => {
    heard.push(`${id} ${state}`);
    if (id === second) throw new MpcError('FILE', 'a crash');
  });
  await pair.run('cancel', { id: first }, nobody());
  daemon.initiator.cancel(second);
  await until(() => heard.length === 2, 'both ends');
  const start = async (): Promise<void> => {
    const next = new DurableRequests(context, daemon);
    next.onEnd(({ id, state }) => heard.push(`${id} ${state} again`));
    await next.resume();
  };
  await start();
  await start();
  assert.deepEqual(heard, [`${first} cancelled`, `${second} cancelled`, `${second} cancelled again`]);
});

test('the requests of a removed client are cancelled, even after a restart or a crash', async () => {
  const pair = await DurablePair.of(shared);
  const ids: string[] = [];
  for (const name of ['now', 'crashed', 'stays'])
    ids.push((await pair.sessionOf(pair.addClient(name)).ask('sign', paramsOf(name, { detach: true }))).id);
  await pair.restart();
  pair.alice.clients.remove('now');
  assert.equal((await pair.endOf(ids[0]!)).error?.code, 'FORBIDDEN');
  // Remove the client without notifying the daemon.
  new Clients(pair.alice.keystore).remove('crashed');
  await pair.restart();
  const states = await Promise.all(ids.map(async (id) => (await pair.stateOf(id)).state));
  assert.deepEqual(states, ['cancelled', 'cancelled', 'waiting']);
  assert.equal(lastEvent(pair, ids[1]!), 'failed');
  await hasRequests(pair.bob, 1);
});

test('while requests are being resumed, repeated calls, cancellations and new requests all work', async (context) => {
  const pair = await DurablePair.of(shared);
  const orders = ['1', '2', '3'].map((each) => paramsOf(each, { idempotencyKey: each }));
  const ids: string[] = [];
  for (const params of orders) ids.push((await pair.ask(params)).id);
  await pair.restart(undefined, { resumes: false });
  const { daemon } = pair.alice;
  let release = (): void => {};
  const held = new Promise<void>((resolve) => (release = resolve));
  const read = daemon.validate.bind(daemon);
  context.mock
    .method(daemon, 'validate')
    .mock.mockImplementationOnce((content) => held.then(() => read(content)));
  const resumed = daemon.durable.resume();
  const repeated = await pair.ask(orders[2]!);
  assert.equal(repeated.id, ids[2]);
  for (const id of ids.slice(0, 2)) await pair.run('cancel', { id }, nobody());
  pair.decide(APPROVED);
  assert.ok((await (await pair.ask(paramsOf('new'))).outcome).signatures);
  release();
  await resumed;
  assert.ok((await repeated.outcome).signatures);
  assert.deepEqual(
    ids.map((id) => lastEvent(pair, id)),
    ['failed', 'failed', 'done'],
  );
  assert.equal(pair.made, 4);
});

test('each owner may store as much as remains free, and quota is freed when results expire', () => {
  let now = 1_000;
  for (const [open, most] of [
    [{ count: 8, bytes: 1_000 }, 4],
    [{ count: 1_000, bytes: 80 }, 4],
  ] as const) {
    const catalogue = new DurableCatalogue([], () => now, { open, kept: { count: 12, bytes: 1_000 } });
    const fill = (owner: string | undefined, count: number, full: RegExp): CatalogueEntry[] => {
      const entries = Array.from({ length: count }, () => {
        catalogue.checkQuota(owner, 10);
        const number = catalogue.nextNumber;
        const entry: CatalogueEntry = {
          id: `${number}`,
          owner,
          number,
          key: undefined,
          name: `n${number}`,
          state: 'waiting',
          bytes: 10,
          until: undefined,
        };
        assert.deepEqual(entryOf(journalKeyOf(entry)), entry);
        catalogue.set(entry);
        return entry;
      });
      assert.throws(() => catalogue.checkQuota(owner, 10), { code: 'UNREACHABLE', message: full });
      return entries;
    };
    const first = fill('shop', most, /the client has too many open durable requests/);
    fill(undefined, most / 2, /the operator has too many open durable requests/);
    for (const entry of first) catalogue.set({ ...entry, state: 'done', until: now + DAY });
    fill('shop', 1, /too many results/);
    now += DAY;
    assert.deepEqual(
      [catalogue.get(first[0]!.id), catalogue.named(first[0]!.name!), [...catalogue.after()].length],
      [undefined, undefined, 3],
    );
    fill('shop', 2, /too many open durable requests/);
  }
});

test('a shorter keepResults frees quota at once, but drops nothing until the time is confirmed', () => {
  const now = 10 * DAY;
  let [keepMillis, certain] = [7 * DAY, 0];
  // All requests began four days ago. The last field of a result is the time of its end.
  const labels = [
    `old  ${6 * DAY}   done 1 ${13 * DAY} ${6 * DAY}`,
    `slow  ${6 * DAY + 1}   done 1 ${17 * DAY} ${10 * DAY}`,
    `new  ${6 * DAY + 2}   done 1 ${13 * DAY} ${6 * DAY}`,
    `open  ${6 * DAY + 3}   waiting 1 `,
  ];
  assert.deepEqual(labels.map(entryOf).map(journalKeyOf), labels);
  const limit = { count: 8, bytes: 1_000 };
  const catalogue = new DurableCatalogue(
    labels.map(entryOf),
    () => certain,
    { open: limit, kept: limit },
    undefined,
    {
      keepMillis: () => keepMillis,
      now: () => now,
    },
  );
  const ids = (): string => Array.from(catalogue.after(), ({ id }) => id).join();
  assert.throws(() => catalogue.checkQuota(undefined, 1), /too many results/);
  keepMillis = 2 * DAY;
  catalogue.checkQuota(undefined, 1);
  assert.equal(ids(), 'old,slow,new,open');
  [keepMillis, certain] = [DAY, now];
  assert.equal(ids(), 'slow,open');
  assert.deepEqual(catalogue.usage().results, { used: 2, limit: 4 });
});
