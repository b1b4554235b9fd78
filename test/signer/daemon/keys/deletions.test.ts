// Tests that a daemon automatically erases its share of a deleted key only if the other holders agree that
// the waiting period is over.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import type { ControlBody } from '#src/signer/daemon/control-messages.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { assertAgreement, settled } from '../../../support/daemons/daemons.js';
import { HOLDERS, HONEST, type Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { until } from '../../../support/until.js';

const DAY = 24 * 3_600_000;
const key = new HoldersOfKey();
after(() => key[Symbol.dispose]());

/** Starts the holders of a key that will be deleted in 30 days. All holders use the same test clock. */
async function deleted() {
  const clock = new TestClock();
  const warnings: string[] = [];
  const settings = { clock, warned: (reason: string) => warnings.push(reason) };
  const holders = await key.start(settings);
  await holders.runOperation('bob', 'delete', {});
  /** Advances the clock by the waiting period, and then by the timeout for the peers' answers. */
  const wait = async (): Promise<void> => {
    for (const millis of [30 * DAY, 10_000]) {
      clock.pass(millis);
      await settled();
    }
  };
  return { holders, clock, settings, warnings, wait };
}

const withShare = (holders: Holders, parties: readonly PartyName[]): PartyName[] =>
  parties.filter((self) => holders.key(self) !== undefined);

test("one peer's agreement is not enough, and all parties erase their shares once the other peer agrees", async () => {
  const { holders, clock, settings, warnings, wait } = await deleted();
  clock.pass(30 * DAY - 1);
  await settled();
  assert.deepEqual([withShare(holders, HOLDERS), warnings], [HOLDERS, []]);
  await holders.loseBob();
  await wait();
  assert.deepEqual(withShare(holders, HONEST), HONEST);
  assert.match(warnings.join(), /but too few of its parties can be asked.*ecdsa-mpc keys erase/);
  await holders.daemons.start('bob', settings);
  await until(() => withShare(holders, HOLDERS).length === 0, 'all erase their shares');
  assert.deepEqual(
    HOLDERS.map((self) => holders.erasures(self).map(({ why, by, parties }) => `${why} ${by} ${parties}`)),
    [['deleted parties bob,charlie'], ['deleted parties alice,charlie'], ['deleted parties alice,bob']],
  );
  assert.ok(holders.at('alice').events.some(({ event }) => event === 'key-erased'));
  await assertAgreement(holders.daemons);
});

test('a start with a clock that is 31 days ahead erases nothing, even if one peer agrees', async () => {
  const { holders, settings, warnings } = await deleted();
  const ahead = new TestClock();
  ahead.pass(31 * DAY);
  // Erase charlie's share, so that charlie can answer only by its clock.
  holders.at('charlie').keystore.eraseKey(holders.sharing.keyId);
  for (const self of ['bob', 'alice']) await holders.daemons.restart(self, { ...settings, clock: ahead });
  await until(() => warnings.length > 1, 'the warnings of both');
  for (const warning of warnings) assert.match(warning, /but charlie says that the period is not over/);
  assert.deepEqual(withShare(holders, HOLDERS), ['alice', 'bob']);
});

for (const [what, attributes, words] of [
  ['cancelled', { state: 'enabled', deletedAt: null }, /but charlie says that the key is not deleted/],
  ['put off', { deletedAt: '2200-01-01T00:00:00.000Z' }, /but charlie says that the period is not over/],
] as const)
  test(`no party erases its share while one party has ${what} the deletion`, async () => {
    const { holders, warnings, wait } = await deleted();
    holders
      .at('charlie')
      .keystore.changeAttributes(holders.sharing.keyId, { ...holders.key('charlie')!.terms, ...attributes });
    await wait();
    assert.deepEqual(withShare(holders, HOLDERS), HOLDERS);
    assert.match(warnings.join(), words);
  });

test('the agreement of peers that satisfy the signing policy is enough while another peer is offline', async () => {
  const clock = new TestClock();
  const all = [...HOLDERS, 'dave'];
  const holders = await key.start({ clock }, all);
  await holders.runOperation('alice', 'reshare', { policy: { threshold: 2, of: all } });
  await holders.runOperation('alice', 'delete', {});
  await holders.loseBob();
  for (const millis of [30 * DAY, 10_000]) {
    clock.pass(millis);
    await settled();
  }
  assert.deepEqual(withShare(holders, [...HONEST, 'dave']), []);
});

test('a party with a damaged key objects to the erasure', async (context) => {
  const { holders, warnings, wait } = await deleted();
  const { keystore } = holders.at('charlie');
  keystore.eraseKey(holders.sharing.keyId);
  context.mock.getter(keystore, 'faults', () => [new MpcError('FILE', 'a key is damaged')]);
  await wait();
  assert.deepEqual(withShare(holders, HOLDERS), ['alice', 'bob']);
  assert.match(warnings.join(), /but charlie says that the key is not deleted: .*keys forget/);
});

test('ignores answers from a party that is not a holder, and answers to a different question', async (context) => {
  const { holders, clock, warnings } = await deleted();
  const { daemon, context: alice } = holders.at('alice');
  const { mock } = context.mock.method(alice, 'post', () => {});
  clock.pass(30 * DAY);
  const [, , asked] = mock.calls.find(({ arguments: [, subject] }) => subject === 'deletion')!.arguments;
  const { id, key: keyId } = asked as ControlBody<'deletion'>;
  for (const peer of ['bob', 'charlie'])
    daemon.deletions.answered(peer, { id: randomBytes(32), key: keyId, answer: 'agreed' });
  daemon.deletions.answered('dave', { id, key: keyId, answer: 'kept' });
  clock.pass(10_000);
  await settled();
  assert.deepEqual(withShare(holders, ['alice']), ['alice']);
  assert.match(warnings.join(), /too few of its parties can be asked/);
  assert.doesNotMatch(warnings.join(), /dave/);
});

test('asks the peers as usual about a deletion date before 1970, which a recovery can produce', async () => {
  const { holders, settings, warnings } = await deleted();
  const attributes = { ...holders.key('alice')!.terms, deletedAt: '1960-01-01T00:00:00.000Z' };
  holders.at('alice').keystore.changeAttributes(holders.sharing.keyId, attributes);
  await holders.daemons.restart('alice', settings);
  await until(() => /the period is not over/.test(warnings.join()), 'the answers');
  assert.deepEqual(withShare(holders, HOLDERS), HOLDERS);
});
