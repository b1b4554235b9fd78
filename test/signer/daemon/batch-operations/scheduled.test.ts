// Tests that a key which cannot be refreshed, or which waits for approvers, does not delay the scheduled
// refresh of other keys.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import { scheduleOf } from '#src/signer/service/scheduled-refresh.js';
import { policyWith } from '../../../support/approvals/people.js';
import { epochsAt } from '../../../support/daemons/batch-operations.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { type DaemonSettings, settled } from '../../../support/daemons/daemons.js';
import { HOLDERS, HoldersOfKey } from '../../../support/daemons/holders.js';
import { assembledAt } from '../../../support/daemons/params.js';

const shared = new HoldersOfKey();
after(() => shared[Symbol.dispose]());

const HOUR = 3_600_000;
const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2 };
const free = (...key: string[]) => ({ name: 'free', operation: 'refresh', key, approvals: 0 });
const BATCH_HOOK = { approval: { by: 'command' }, approveAlso: ['lots'] };

/**
 * Starts daemons at which alice refreshes the key `one` and the keys in `others` every hour. The parties in
 * `deciders` use `settings`, and the remaining parties approve everything.
 */
async function start(deciders: readonly PartyName[], settings: DaemonSettings, others = ['two', 'three']) {
  const holders = await shared.start();
  await holders.runOperation('alice', 'terms', { name: 'one' });
  for (const name of others)
    await holders.runOperation('alice', 'keygen', { name, curve: 'Ed25519', policy: { and: HOLDERS } });
  const clock = new TestClock();
  const common = { clock, requestTimeoutMillis: 24 * HOUR, refreshEveryMillis: HOUR };
  for (const self of HOLDERS) holders.daemons.kill(self);
  for (const self of HOLDERS)
    await holders.daemons.start(self, deciders.includes(self) ? { ...common, ...settings } : common);
  const alice = holders.at('alice');
  const { service } = assembledAt(alice);
  const warnings: string[] = [];
  const schedule = scheduleOf(service, (reason) => warnings.push(reason));
  await settled();
  schedule.start();
  /** Advances the clock by one refresh period, and returns the epochs of the keys. */
  const period = async (): Promise<Record<string, number>> => {
    clock.pass(HOUR - 120_000);
    for (let minute = 0; minute < 4; minute += 1) {
      for (let second = 0; second < 60; second += 5) {
        await settled();
        clock.pass(5_000);
      }
    }
    await settled();
    return epochsAt(alice);
  };
  return { holders, period, warnings, problems: () => schedule.status()!.problems.join('\n') };
}

for (const self of ['alice', 'bob'])
  test(`skips and reports a key that the rules of ${self} deny, until a rule allows it`, async () => {
    const { holders, period, problems, warnings } = await start([self], {
      policy: policyWith(free('one', 'three'), CHANGES),
    });
    assert.deepEqual(await period(), { one: 1, two: 0, three: 1 });
    assert.match(problems(), new RegExp(`not refreshed: two; no rule allows the refresh at ${self};`));
    assert.deepEqual(warnings, ['no rule allows the refresh of two']);
    holders.at(self).context.policyApprovals.install(policyWith(free('two'), CHANGES));
    assert.equal((await period()).two, 1);
  });

test('a denied key does not starve a key that has other holders', async () => {
  const { holders, period } = await start([], {}, []);
  await holders.runOperation('alice', 'keygen', { name: 'pair', policy: { and: ['alice', 'bob'] } });
  const { keystore, context } = holders.at('alice');
  const last = keystore.list()[1]!.terms.name!;
  context.policyApprovals.install(policyWith(free(last), CHANGES));
  context.policyApprovals.isInForce = true;
  await period();
  assert.equal((await period())[last], 2);
});

test('keys that need approvers share one request, and other keys are refreshed while it waits', async () => {
  const policy = policyWith(free('one'), { name: 'attended', operation: 'refresh', approvals: 2 }, CHANGES);
  const { holders, period } = await start(['bob'], { policy });
  assert.deepEqual(await period(), { one: 1, two: 0, three: 0 });
  assert.deepEqual(await period(), { one: 2, two: 0, three: 0 });
  const open = holders.at('bob').daemon.participant.list();
  assert.deepEqual(
    open.map(({ request }) => request.facts.summary),
    ['refresh 2 keys'],
  );
});

for (const seesBatches of [false, true])
  test(`an approval hook that decides on ${seesBatches ? 'batches' : 'single keys'} stops only the key that it denies`, async () => {
    let denied = '';
    const approval: Approval = async ({ key, keys }) => {
      if (keys && !seesBatches) return { decision: 'approved', by: 'rule' };
      const isDenied = key === denied || keys?.some((each) => each.key === denied);
      return { decision: isDenied ? 'rejected' : 'approved', by: 'command', reason: 'not this key' };
    };
    const { holders, period, problems } = await start(['bob'], { approval });
    denied = printId(holders.sharing.keyId);
    if (seesBatches) Object.assign(holders.at('bob').context.settings, BATCH_HOOK);
    assert.deepEqual(await period(), { one: 0, two: 1, three: 1 });
    assert.match(problems(), /not refreshed: one; .*not this key/);
  });

for (const [by, most] of [
  ['user', 1],
  ['command', 12],
] as const)
  test(`the schedule pauses after rejection ${most} by a ${by}`, async () => {
    const times: number[] = [];
    const approval: Approval = async () => {
      times.push(holders.at('bob').context.clock.millis());
      return { decision: 'rejected', by };
    };
    const { holders, period } = await start(
      ['bob'],
      { approval },
      [...'ghijklm'].map((letter) => `key-${letter}`),
    );
    if (by === 'command') Object.assign(holders.at('bob').context.settings, BATCH_HOOK);
    await period();
    assert.equal(times.filter((time) => time < times[0]! + 100_000).length, most);
  });

test('a party learns nothing about the rules for a key that it does not hold', async () => {
  const holders = await shared.start({}, [...HOLDERS, 'dave']);
  const { keys } = await holders.at('dave').daemon.refreshPreviews.of([holders.sharing.keyId], HOLDERS);
  assert.deepEqual(keys[0]!.deniedBy, HOLDERS);
});
