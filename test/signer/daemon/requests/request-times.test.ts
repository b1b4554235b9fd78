/**
 * Tests that a request expires according to the time in its nonce, and that a participant records nothing
 * about a request that is too old.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { expiryOf } from '#src/signer/daemon/requests/open-request.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  DaemonsWithKey,
  failure,
  hasRequests,
  nobody,
  recordsOf,
  settled,
  signContent,
  undecided,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

const HOUR = 3_600_000;

const madeAt = (sharing: Sharing, time: number) =>
  signContent(sharing, { nonce: newNonce({ clock: { now: () => new Date(time) }, random: randomBytes }) });

for (const why of ['it may have been signed and forgotten', 'it has expired at the participant'])
  test(`refuses a request that is so old that ${why}`, async () => {
    const { daemons, sharing } = await shared.make();
    const alice = await daemons.start('alice', { requestTimeoutMillis: 9 * HOUR });
    const isForgotten = why.endsWith('forgotten');
    const { audit } = await daemons.start('bob', { requestTimeoutMillis: (isForgotten ? 9 : 2) * HOUR });
    const made = Date.now() - 2 * HOUR;
    if (isForgotten) audit.append({ event: 'begun', from: 'alice', forgotten: made, requests: [] });
    const { n } = audit.head;
    const { code, message } = await failure(alice.daemon.ask(madeAt(sharing, made), nobody()));
    assert.equal(code, 'REJECTED');
    assert.match(message, /the request was made too long ago: check your clock/);
    assert.equal(audit.head.n, n);
    const old = await alice.daemon.ask(madeAt(sharing, made + HOUR), nobody());
    assert.equal(old.signatures?.length, 1);
  });

for (const [first, code] of [
  ['alice', 'TIMEOUT'],
  ['bob', 'REJECTED'],
] as const)
  test(`a request expires at ${first} by the time in its nonce, and both logs record it as expired`, async () => {
    const { daemons, sharing } = await shared.make();
    const clock = new TestClock();
    for (const self of ['alice', 'bob'])
      await daemons.start(self, {
        clock,
        approval: undecided,
        requestTimeoutMillis: (self === first ? 2 : 9) * HOUR,
      });
    const asked = failure(
      daemons.at('alice').daemon.ask(madeAt(sharing, clock.now().getTime() - HOUR), nobody()),
    );
    await until(() => daemons.at('bob').daemon.participant.list()[0]?.valid, 'the request at bob');
    clock.pass(HOUR - 1);
    await settled();
    assert.equal(daemons.at('alice').daemon.initiator.list().length, 1);
    clock.pass(1);
    assert.equal((await asked).code, code);
    await hasRequests(daemons.at('bob'), 0);
    for (const self of ['alice', 'bob'])
      assert.match(recordsOf(daemons, self, 'failed').join(), /"state":"expired"/);
  });

test('a creation time in the future does not extend the lifetime of a request', async () => {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  const bob = await daemons.start('bob', { clock, requestTimeoutMillis: HOUR });
  const content = madeAt(sharing, Date.now() + 100 * HOUR);
  assert.ok(expiryOf({ made: Date.now() + 100 * HOUR }, bob.context) <= clock.now().getTime() + HOUR);
  await bob.daemon.receive('alice', 'request', encodeControl('request', { content }));
  await until(() => bob.daemon.participant.list()[0]?.isApproved, 'the approval');
  clock.pass(HOUR);
  assert.deepEqual(bob.daemon.participant.list(), []);
});
