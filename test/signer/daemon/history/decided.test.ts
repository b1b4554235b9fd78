/**
 * Tests what a daemon stores about the requests that approvers have decided on, and how it flags a rejected
 * message that is submitted again.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { keptLines } from '#src/apps/cli/history-kept.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { COMMANDS, type CommandName } from '#src/signer/api/schemas.js';
import { EarlierRejections } from '#src/signer/daemon/history/earlier-rejections.js';
import { KeptRequests } from '#src/signer/daemon/history/kept-requests.js';
import { runCommand } from '#src/signer/service/commands.js';
import {
  approveAt,
  decisionAt,
  policyWith,
  TWO_PEOPLE,
  waitingAt,
} from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  DaemonsWithKey,
  failure,
  hasRequests,
  nobody,
  signContent,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { itemOf } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

const MESSAGE = Buffer.from('pay 5 ETH to mallory');
const OTHER = Buffer.from('pay 1 ETH to the baker');
const DAY = 86_400_000;

async function started() {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  return { daemons, sharing, alice: daemons.at('alice'), bob: daemons.at('bob') };
}

const sign = ({ daemon }: TestDaemon, sharing: Sharing, ...messages: Buffer[]) =>
  daemon.ask(
    signContent(sharing, { items: messages.map((each) => itemOf(new Uint8Array(each))), note: 'invoice 7' }),
    nobody(),
  );

async function run<N extends CommandName>(at: TestDaemon, name: N, params: object) {
  const parts = { ...at, approvals: at.waiting, status: () => assert.fail(), consoleLink: undefined };
  const result = await runCommand(parts, name, params, nobody());
  COMMANDS[name].result.parse(result);
  return result;
}

test('each party stores what approvers saw, encrypted and across a restart, and the history is paginated', async () => {
  const { daemons, sharing, alice, bob } = await started();
  const ids: string[] = [];
  for (const message of [OTHER, MESSAGE]) {
    const signed = sign(alice, sharing, message);
    ids.unshift(await waitingAt(bob));
    await assert.rejects(run(bob, 'kept-request', { id: ids[0] }), /does not keep the messages/);
    await approveAt(alice, bob);
    await signed;
    await hasRequests(bob, 0);
  }
  const [id] = ids;
  await bob.context.synced();
  for (const at of [alice, await daemons.restart('bob')]) {
    const kept = await run(at, 'kept-request', { id });
    assert.deepEqual([kept.note, kept.messages[0]?.message], ['invoice 7', MESSAGE.toString('base64')]);
    assert.match(keptLines(kept).join('\n'), /pay 5 ETH to mallory/);
    const folder = daemons.homes.folderOf(at.self);
    for (const file of readdirSync(folder, { withFileTypes: true }).filter((each) => each.isFile()))
      assert.ok(!readFileSync(join(folder, file.name)).includes(MESSAGE), file.name);

    const first = await run(at, 'history', { person: 'ann', limit: 1 });
    const second = await run(at, 'history', { person: 'ann', limit: 1, after: id });
    assert.deepEqual(
      [first, second].map(({ requests, more }) => [requests.map((each) => each.id), more]),
      ids.map((each) => [[each], each === id]),
    );
  }
  await assert.rejects(run(alice, 'history', { state: 'rejected', after: id }), /after names no request/);
});

test('keepMessages limits how long requests are stored, including those that are already stored', async () => {
  const { sharing, alice } = await started();
  const request = await alice.daemon.validate(signContent(sharing));
  const clock = new TestClock();
  const keeper = (millis?: number) => new KeptRequests(alice.context.journal, clock, () => millis);
  keeper(0).keep(request);
  assert.equal(keeper().get(request.id), undefined);

  const kept = keeper(DAY);
  kept.keep(request);
  clock.pass(DAY - 1);
  assert.ok(keeper().get(request.id));
  clock.pass(3_600_000);
  assert.equal(keeper().get(request.id), undefined);

  keeper().keep(request);
  clock.pass(2 * DAY);
  assert.ok(keeper().get(request.id));
  keeper(DAY);
  assert.equal(keeper().get(request.id), undefined);
});

test('a rejected message under a new id is shown with the earlier rejection, also after a restart', async () => {
  const { daemons, sharing, alice, bob } = await started();
  const rejected = failure(sign(alice, sharing, MESSAGE));
  const id = await waitingAt(bob);
  const approval = decisionAt(bob, 'cleo', id, { decision: 'rejected', reason: 'who is mallory?' });
  await run(bob, 'give-approval', { id, approval });
  assert.equal((await rejected).code, 'REJECTED');
  await bob.context.synced();
  const restarted = await daemons.restart('bob');

  for (const messages of [[OTHER], [OTHER, MESSAGE]]) void failure(sign(alice, sharing, ...messages));
  await until(() => restarted.context.policyApprovals.waiting.length === 2, 'two requests wait');
  for (const at of [alice, restarted]) {
    const { requests } = await run(at, 'requests', {});
    const [other, again] = requests.toSorted((a, b) => a.contents.length - b.contents.length);
    assert.equal(other?.earlierRejections, undefined);
    const earlier = again?.earlierRejections;
    assert.deepEqual(earlier, [{ id, person: 'cleo', time: earlier?.[0]?.time, reason: 'who is mallory?' }]);
    assert.deepEqual((await run(at, 'request', { id: again?.id })).request.earlierRejections, earlier);
    assert.deepEqual((await run(at, 'explain', { id: again?.id })).earlierRejections, earlier);
    assert.ok(await run(at, 'kept-request', { id }));
  }
});

test('remembers only the newest rejected messages, separately for each key', async () => {
  const { journal } = (await started()).alice.context;
  const of = (hash: string, key = 'one') => ({ key, items: [`bytes ${hash} 5`] });
  const rejections = new EarlierRejections(journal, 2);
  for (const [id, hash] of ['aa', 'bb', 'aa', 'cc'].entries())
    rejections.add(of(hash), { id: String(id), person: 'ann', time: new Date(id).toISOString() });
  const reopened = new EarlierRejections(journal, 2);
  assert.deepEqual(
    [of('aa'), of('bb'), of('cc'), of('cc', 'two')].map((each) => reopened.of('new', each)?.[0]?.id),
    ['2', undefined, '3', undefined],
  );
  assert.equal(reopened.of('3', of('cc')), undefined);
});
