// Tests that a party which may have missed a policy change denies no requests, not even those of its own
// callers.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { printId } from '#src/mpc/protocol/key-share.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { dryRun } from '#src/signer/service/clients/dry-run.js';
import { approveAt, policyWith, TWO_PEOPLE, waitingAt } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  ask,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  settled,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { assembledAt } from '../../../support/daemons/params.js';
import { until } from '../../../support/until.js';

const three = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
const five = new DaemonsWithKey(['alice', 'bob', 'charlie', 'dave', 'erin'], 2);
after(() => {
  three[Symbol.dispose]();
  five[Symbol.dispose]();
});

const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 };
const policy = policyWith(CHANGES);

const greet = ({ daemon }: TestDaemon, from: string, policy: Uint8Array): Promise<void> =>
  daemon.receive(from, 'greeting', encodeControl('greeting', { version: '0', policy, console: null }));

/** Lets bob and charlie allow all signing, and stops them. */
async function changeWithoutAlice(daemons: Daemons): Promise<void> {
  for (const self of ['bob', 'charlie']) await daemons.start(self, { policy });
  await settled();
  const [bob, charlie] = [daemons.at('bob'), daemons.at('charlie')];
  const rules = [CHANGES, { name: 'all', operation: 'sign', kind: 'bytes', approvals: 0 }];
  const previous = bob.context.policyApprovals.file.policy!.hash;
  const text = JSON.stringify({ ...JSON.parse(policy), previous, rules });
  const changed = bob.daemon.ask(approvals.requestOf({ text }, bob.context), nobody());
  await approveAt(bob, charlie);
  await changed;
  await settled();
  for (const self of ['bob', 'charlie']) daemons.kill(self);
}

test('a party that was offline signs a request that a missed policy change allows, even right after startup', async () => {
  const { daemons, sharing } = await three.make();
  await changeWithoutAlice(daemons);
  const alice = await daemons.start('alice', { policy });
  const signed = ask(daemons, 'alice', sharing);
  await waitingAt(alice);
  await daemons.start('bob');
  assertSigned(sharing, await signed);
});

test('a party that meets a newer policy without its proof waits for the next peer', async (t) => {
  const { daemons, sharing } = await three.make();
  await changeWithoutAlice(daemons);
  const bob = await daemons.start('bob');
  // A backup has the policy, but not the proofs of its changes.
  t.mock.method(bob.context.policyApprovals.file, 'changeAfter', () => undefined);
  const clock = new TestClock();
  const alice = await daemons.start('alice', { policy, clock });
  await until(() => alice.daemon.exchange.isUnwell('bob'), "bob's answer");
  assert.equal(alice.daemon.exchange.isBehind('alice'), true);
  const signed = ask(daemons, 'alice', sharing);
  await waitingAt(alice);
  await daemons.start('charlie');
  await settled();
  clock.pass(1_000);
  assertSigned(sharing, await signed);
});

test('a policy without a proof delays denials only briefly, and only while a peer is absent', async () => {
  const { daemons, sharing } = await three.make();
  const clock = new TestClock();
  const alice = await daemons.start('alice', { policy, clock });
  const { exchange } = alice.daemon;
  const { hash } = alice.context.policyApprovals.file.policy!;
  clock.pass(20_000);
  await greet(alice, 'bob', new Uint8Array(32));
  exchange.noChangeAfter('bob', hash);
  await greet(alice, 'charlie', Buffer.from(hash, 'hex'));
  assert.equal(exchange.isBehind('alice'), false);
  exchange.lost('charlie');
  assert.equal(exchange.isBehind('alice'), true);
  const denied = failure(ask(daemons, 'alice', sharing));
  await waitingAt(alice);
  clock.pass(10_000);
  assert.equal((await denied).code, 'REJECTED');
});

test('a party denies a request as soon as a peer has confirmed its policy', async () => {
  const { daemons, sharing } = await three.make();
  const clock = new TestClock();
  const alice = await daemons.start('alice', { policy, clock });
  clock.pass(20_000);
  const denied = failure(ask(daemons, 'alice', sharing));
  await waitingAt(alice);
  await daemons.start('bob', { policy });
  assert.equal((await denied).code, 'REJECTED');
});

test('a party that has just started waits for the greeting of each peer that has connected', async () => {
  const { daemons, sharing } = await three.make();
  const alice = await daemons.start('alice', { policy, clock: new TestClock() });
  await daemons.start('bob', { policy });
  await settled();
  alice.daemon.exchange.linkUp('charlie');
  // Leave bob out, because his denial would end the request at once.
  const denied = failure(ask(daemons, 'alice', sharing, { quorum: ['alice', 'charlie'] }));
  await waitingAt(alice);
  await settled();
  assert.equal(alice.context.policyApprovals.waiting.length, 1);
  assert.equal(alice.daemon.exchange.isBehind('alice'), true);
  alice.daemon.exchange.lost('charlie');
  assert.equal((await denied).code, 'REJECTED');
});

test('notifies approvers of a request only after the party has caught up', async () => {
  const { daemons, sharing } = await three.make();
  const announced: string[] = [];
  const alice = await daemons.start('alice', { policy, waits: ({ id }) => void announced.push(id) });
  ask(daemons, 'alice', sharing).catch(() => {});
  const id = await waitingAt(alice);
  assert.deepEqual(announced, []);
  alice.context.policyApprovals.install(policyWith(TWO_PEOPLE));
  await settled();
  alice.daemon.reviews.reviewAll();
  assert.deepEqual(announced, [id]);
});

test("a single peer that announces a different policy delays a party's denials only for a few seconds", async () => {
  const { daemons, sharing } = await three.make();
  const clock = new TestClock();
  const alice = await daemons.start('alice', { policy, clock });
  await daemons.start('bob', { policy });
  await settled();
  clock.pass(20_000);
  await greet(alice, 'charlie', new Uint8Array(32));
  const key = printId(sharing.keyId);
  const client = alice.clients.add({ name: 'shop', keys: [key], may: ['sign'] });
  const { service } = assembledAt(alice);
  await assert.rejects(dryRun(service, client, { key, items: [{ message: 'aGk=' }] }), {
    code: 'UNREACHABLE',
    message: /may have missed a policy change/,
  });
  // Leave bob out, because his denial would end the request at once.
  const denied = failure(ask(daemons, 'alice', sharing, { quorum: ['alice', 'charlie'] }));
  await settled();
  await waitingAt(alice);
  assert.equal(alice.daemon.exchange.isBehind('alice'), true);
  clock.pass(10_000);
  assert.equal((await denied).code, 'REJECTED');
  assert.equal(alice.daemon.exchange.isBehind('charlie'), true);
});

test('a minority that can sign waits for the other parties only shortly after startup', async () => {
  const { daemons } = await five.make();
  const clock = new TestClock();
  const { daemon } = await daemons.start('alice', { policy, clock });
  await daemons.start('bob', { policy });
  await settled();
  assert.equal(daemon.exchange.isBehind('alice'), true);
  clock.pass(10_000);
  assert.equal(daemon.exchange.isBehind('alice'), false);
});
