// When waiting requests are judged again, and how many at a time.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes, toHex } from '#src/core/bytes.js';
import { decisionAt, policyWith, TWO_PEOPLE } from '../../support/approvals/people.js';
import { TestClock } from '../../support/daemons/clock.js';
import { DaemonsWithKey, nobody } from '../../support/daemons/daemons.js';
import { itemOf } from '../../support/storage/stores.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2 };

test('an approval judges its own request, and another file judges all, a few at a time', async (context) => {
  const { daemons } = await shared.make();
  const clock = new TestClock();
  const bob = await daemons.start('bob', { policy: policyWith(TWO_PEOPLE, CHANGES), clock });
  const { policyApprovals } = bob.context;
  const messages = [{ ...itemOf(randomBytes(1)), summary: '', fields: [], facts: {}, digests: [] }];
  const ids = Array.from({ length: 90 }, () => toHex(randomBytes(32)));
  for (const id of ids) {
    policyApprovals.open(id);
    void policyApprovals.wait(
      { id, from: 'alice', operation: 'sign', summary: '', messages },
      nobody().signal,
    );
    bob.context.record({ event: 'requested', id, from: 'alice', operation: 'sign' });
  }
  const { mock } = context.mock.method(policyApprovals, 'judge');
  assert.ok(policyApprovals.add(ids[7]!, decisionAt(bob, 'ann', ids[7]!)));
  assert.deepEqual(
    mock.calls.map(({ arguments: [request] }) => request.id),
    [ids[7]],
  );
  policyApprovals.install(policyWith(CHANGES));
  assert.deepEqual(policyApprovals.waiting, ids.slice(32));
  clock.pass(10);
  clock.pass(10);
  assert.ok(!ids.some((id) => policyApprovals.isWaiting(id)));
});
