// Tests what daemons in memory post about a request, from its first message to its end, and the outcome that
// their consoles show.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { rememberReportedEnds } from '#src/apps/endpoints/console/reported-ends.js';
import { rowOf } from '#src/apps/endpoints/console/sections/history-story.js';
import {
  frozenEvent,
  type NotificationDetails,
  waitingEvent,
} from '#src/apps/endpoints/notifications/events.js';
import { chatText } from '#src/apps/endpoints/notifications/message.js';
import {
  ReportedRequests,
  reportedRequestSchema,
} from '#src/apps/endpoints/notifications/reported-requests.js';
import { fromHex } from '#src/core/bytes.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { Settings } from '#src/signer/config/settings.js';
import { type ControlBody, encodeControl } from '#src/signer/daemon/control-messages.js';
import { NO_RECORD } from '#src/signer/daemon/requests/states.js';
import { freezesOf } from '#src/signer/party/freezes/freezes.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { freezeByOperator } from '#src/signer/service/approvals/freezes.js';
import { waitsFor } from '#src/signer/service/approvals/waits-for.js';
import { decisionAt, policyWith, TWO_PEOPLE } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  type DaemonSettings,
  DaemonsWithKey,
  nobody,
  settled,
  signContent,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const policy = policyWith(TWO_PEOPLE, { name: 'changes', operation: 'approvals', approvals: 2 });

async function start(settings: DaemonSettings = {}) {
  const { daemons, sharing } = await shared.make();
  const posts: (NotificationDetails & { party: string })[] = [];
  const run = async (party: string): Promise<void> => {
    let requests: ReportedRequests | undefined;
    const announce = (details: NotificationDetails): void => void posts.push({ party, ...details });
    const { context, daemon, journal, end } = await daemons.start(party, {
      policy,
      ...settings,
      recording: (record) => requests?.recording(record),
      waits(request) {
        requests!.waits(request, true);
        announce(waitingEvent(source, request));
      },
    });
    const source = { context, daemon, settings: context.settings as Settings };
    rememberReportedEnds(source);
    const table = journal.table('reported requests', reportedRequestSchema);
    requests = new ReportedRequests(source, {
      table,
      announce,
      hasReceiver: () => true,
      guard: (act) => end.signal.aborted || act(),
    });
  };
  for (const party of PARTIES) await run(party);
  const alice = daemons.at('alice');
  /** Makes a request at alice, and waits until all parties have posted it. */
  const ask = async (content: OperationRequest = signContent(sharing, { receiver: 'alice' })) => {
    const own = alice.daemon.open(await alice.daemon.validate(content), nobody());
    const { id } = own.request;
    alice.daemon.run(own).catch(() => {});
    await until(() => posts.filter((post) => post.id === id).length === PARTIES.length, 'the first posts');
    return id;
  };
  const propose = (fields: object): Promise<string> => {
    const previous = alice.context.policyApprovals.file.policy!.hash;
    const text = JSON.stringify({ ...JSON.parse(policy), previous, ...fields });
    return ask(approvals.requestOf({ text }, alice.context));
  };
  const decide = (id: string, person: 'ann' | 'bea', party: string, decided = {}): void =>
    daemons.at(party).context.decisions.decide(id, decisionAt(daemons.at(party), person, id, decided));
  const approve = (id: string): void => {
    decide(id, 'ann', 'alice');
    decide(id, 'bea', 'charlie');
  };
  const at = (party: string, id: string) => posts.filter((post) => post.party === party && post.id === id);
  /** Asserts that the party posts exactly these events. A `?` marks an end at that party only. */
  const expect = async (party: string, id: string, ...events: string[]): Promise<string> => {
    await until(() => at(party, id).length >= events.length, `${party} posts ${events}`);
    await settled();
    assert.deepEqual(
      at(party, id).map(({ event, onlyHere }) => event + (onlyHere ? '?' : '')),
      events,
    );
    return chatText({ time: '', ...at(party, id).at(-1)! });
  };
  const reportToBob = (from: string, id: string, state: ControlBody<'end'>['state'], code = '') =>
    daemons
      .at('bob')
      .daemon.receive(from, 'end', encodeControl('end', { id: fromHex(id)!, state, code, reason: '' }));
  /** Returns the outcome that bob's console shows beside his refusal. */
  const outcomeAtBob = (id: string) => {
    const entry = { id, time: '', since: '', from: 'alice', operation: 'sign', code: 'REJECTED' };
    return rowOf(daemons.at('bob').context, { ...entry, state: 'rejected' }).outcome;
  };
  return { outcomeAtBob, daemons, sharing, alice, run, ask, propose, decide, approve, expect, reportToBob };
}

for (const outage of ['none', 'before the end', 'during the end'])
  test(`a party that has refused a request posts and shows its true end (outage: ${outage})`, async () => {
    const { daemons, run, ask, approve, expect, outcomeAtBob } = await start();
    const id = await ask();
    daemons.at('bob').waiting.reject(id, 'not today');
    assert.match(await expect('bob', id, 'waiting', 'rejected?'), /Other parties may still complete/);
    assert.equal(outcomeAtBob(id), undefined);
    if (outage !== 'none') {
      await daemons.at('bob').context.synced();
      daemons.kill('bob');
      await daemons.lose('bob');
    }
    if (outage === 'before the end') await run('bob');
    await settled();
    approve(id);
    for (const party of ['alice', 'charlie']) await expect(party, id, 'waiting', 'done');
    if (outage === 'during the end') await run('bob');
    assert.match(await expect('bob', id, 'waiting', 'rejected?', 'done'), /^Request signed.*Request: /s);
    assert.equal(outcomeAtBob(id), 'done');
    await daemons.separate('alice', 'bob');
    await expect('bob', id, 'waiting', 'rejected?', 'done');
  });

test('every party posts a rejection, a cancellation or an expiry once', async () => {
  const clock = new TestClock();
  const { alice, ask, decide, expect } = await start({ clock });
  const [rejected, cancelled, expired] = [await ask(), await ask(), await ask()];
  decide(rejected, 'ann', 'bob', { decision: 'rejected' });
  alice.daemon.initiator.cancel(cancelled);
  for (const party of PARTIES) {
    await expect(party, rejected, 'waiting', 'rejected');
    assert.match(await expect(party, cancelled, 'waiting', 'cancelled'), /Reason: .*(cancelled|withdrawn)/);
  }
  clock.pass(61_000);
  for (const party of PARTIES)
    assert.match(await expect(party, expired, 'waiting', 'expired'), /did not get enough approvals/);
});

test('a request that is lost in a crash of its initiator gets its end after the restart', async () => {
  const { daemons, alice, run, ask, expect } = await start();
  const id = await ask();
  await alice.context.synced();
  daemons.kill('alice');
  await daemons.lose('alice');
  await expect('bob', id, 'waiting', 'failed?');
  await run('alice');
  await expect('alice', id, 'waiting', 'failed');
  await expect('bob', id, 'waiting', 'failed?', 'failed');
});

test('a party that was down learns that a proposal is outdated, and not just rejected', async () => {
  const { daemons, run, propose, approve, expect } = await start();
  const [change, other] = [await propose({ tokens: [] }), await propose({ chains: [] })];
  await daemons.at('bob').context.synced();
  daemons.kill('bob');
  await daemons.lose('bob');
  approve(change);
  await expect('alice', other, 'waiting', 'rejected');
  await run('bob');
  assert.match(await expect('bob', other, 'waiting', 'rejected'), /^Proposal outdated/);
});

test('the end of a request is unknown if its initiator has no record of it', async () => {
  const { ask, expect, reportToBob } = await start();
  const id = await ask();
  await reportToBob('alice', id, 'failed', NO_RECORD);
  assert.match(await expect('bob', id, 'waiting', 'undecided'), /alice has no record/);
});

test("an operator's freeze says where it holds, and warns while the other parties can still sign", async () => {
  const { daemons, sharing } = await start();
  const { context, daemon } = daemons.at('bob');
  const postOf = async (operator: string): Promise<string> => {
    freezeByOperator(daemons.at(operator).context.keys, { on: true }, new Date());
    const isKnown = () => freezesOf(context.store).isByPeer(operator, printId(sharing.keyId));
    await until(isKnown, 'the freeze reaches bob');
    const source = { context, daemon, settings: context.settings as Settings };
    return chatText({ party: 'bob', time: '', ...frozenEvent(source, printId(sharing.keyId), operator) });
  };
  assert.match(
    await postOf('alice'),
    /^Key frozen at `alice`, reported by `bob`\n.*Warning: .*only at alice: bob and charlie can still sign/s,
  );
  assert.doesNotMatch(await postOf('charlie'), /Warning/);
});

test('only the initiator can report the end of a request', async () => {
  const { ask, expect, reportToBob } = await start();
  const id = await ask();
  await reportToBob('charlie', id, 'cancelled');
  await expect('bob', id, 'waiting');
});

test("the console takes a refused request's outcome only from its initiator, and only once", async () => {
  const { daemons, ask, expect, reportToBob, outcomeAtBob } = await start();
  const id = await ask();
  daemons.at('bob').waiting.reject(id, 'not today');
  await expect('bob', id, 'waiting', 'rejected?');
  await reportToBob('charlie', id, 'cancelled');
  assert.equal(outcomeAtBob(id), undefined);
  await reportToBob('alice', id, 'failed', NO_RECORD);
  await reportToBob('alice', id, 'cancelled');
  assert.equal(outcomeAtBob(id), 'undecided');
});

test('a party that has begun to sign does not pass on that the request was cancelled', async ({ mock }) => {
  const { daemons, ask, expect, reportToBob } = await start();
  const id = await ask();
  const endOf = mock.method(daemons.at('bob').context.audit.begun('alice'), 'endOf', () => 'signing');
  await reportToBob('alice', id, 'cancelled');
  endOf.mock.restore();
  await expect('bob', id, 'waiting', 'undecided');
});

test('a proposal says what it will void, and the voided approval and the outdated proposal are posted', async () => {
  const { daemons, ask, propose, decide, approve, expect } = await start();
  const [payment, untouched, other] = [await ask(), await ask(), await propose({ tokens: [] })];
  decide(payment, 'ann', 'alice');
  await settled();
  const change = await propose({ rules: JSON.parse(policy).rules.toReversed() });
  const text = await expect('bob', change, 'waiting');
  assert.match(text, /^Policy change: `changes the order of the rules`$/m);
  assert.match(text, new RegExp(`voids the approval of ann for the request ${payment.slice(0, 16)}`));
  assert.match(text, new RegExp(`voids the open proposal ${other.slice(0, 16)}`));
  assert.doesNotMatch(text, new RegExp(`${untouched.slice(0, 16)}|proposal ${change.slice(0, 16)}`));
  approve(change);
  for (const party of PARTIES) {
    await expect(party, change, 'waiting', 'done');
    assert.match(await expect(party, other, 'waiting', 'rejected'), /^Proposal outdated/);
    daemons.at(party).daemon.reviews.reviewAll();
    assert.match(
      await expect(party, payment, 'waiting', 'waiting'),
      /^Approval needed again.*no longer counts: `ann`.*the approval policy has changed/s,
    );
    await expect(party, untouched, 'waiting');
  }
});

for (const frozen of [['alice'], ['bob', 'charlie']])
  test(`the last approval leaves a request waiting until ${frozen.join(' or ')} lifts a freeze`, async () => {
    const { daemons, ask, approve, expect } = await start();
    const freeze = (party: string, on: boolean) =>
      freezeByOperator(daemons.at(party).context.keys, { on }, new Date());
    const id = await ask();
    for (const party of frozen) freeze(party, true);
    await settled();
    approve(id);
    for (const party of PARTIES) {
      const reason = () => waitsFor(daemons.at(party), { id }).waitsBecause;
      await until(() => reason() === 'the key is frozen', `the wait at ${party}`);
      assert.match(await expect(party, id, 'waiting', 'held'), /held by a freeze.*when the key is unfrozen/s);
    }
    freeze(frozen.at(-1)!, false);
    for (const party of PARTIES) await expect(party, id, 'waiting', 'held', 'done');
  });

test('a freeze that leaves a quorum holds no request', async () => {
  const { daemons, ask, approve, expect } = await start();
  const id = await ask();
  freezeByOperator(daemons.at('bob').context.keys, { on: true }, new Date());
  await settled();
  approve(id);
  for (const party of PARTIES) await expect(party, id, 'waiting', 'done');
});

test('a request that needs a suspended approver says that the others cannot complete it', async () => {
  const { alice, ask, expect } = await start({ policy: policyWith({ ...TWO_PEOPLE, including: 'cleo' }) });
  assert.doesNotMatch(await expect('alice', await ask(), 'waiting'), /Warning/);
  alice.context.decisions.prohibitions.suspend('cleo', true, []);
  assert.match(
    await expect('alice', await ask(), 'waiting'),
    /^Warning: `the request cannot get enough approvals while cleo is suspended`$/m,
  );
});
