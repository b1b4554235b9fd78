// Tests the setting `refreshEvery`, with in-memory daemons and a test clock.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Clock } from '#src/core/clock.js';
import type { PartyName } from '#src/core/errors.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import type { RefreshSchedule } from '#src/signer/daemon/keys/refresh-schedule.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { inForce } from '#src/signer/party/sharings.js';
import { scheduleOf } from '#src/signer/service/scheduled-refresh.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  always,
  DaemonsWithKey,
  nobody,
  settled,
  signContent,
  undecided,
} from '../../../support/daemons/daemons.js';
import { assembledAt } from '../../../support/daemons/params.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

async function start(scheduled: readonly PartyName[], approval: Approval = always) {
  const { daemons, sharing } = await shared.make();
  const time = new TestClock();
  const state = { jump: 0, asked: 0, open: 0, warnings: [] as string[] };
  const clock: Clock = {
    now: () => new Date(time.now().getTime() + state.jump),
    millis: () => time.millis(),
    after(millis, act) {
      assert.ok(millis < 2 ** 31, 'Node.js would fire this timer at once');
      return time.after(millis, act);
    },
  };
  const schedules = new Map<PartyName, RefreshSchedule>();
  const begin = async (self: PartyName): Promise<void> => {
    schedules.get(self)?.[Symbol.dispose]();
    const settings = { clock, approval, requestTimeoutMillis: DAY };
    const started = await daemons.start(
      self,
      scheduled.includes(self) ? { ...settings, refreshEveryMillis: 30 * DAY } : settings,
    );
    const { service } = assembledAt(started);
    const params = service.ask.bind(service);
    service.ask = (...asked) => {
      state.asked += 1;
      state.open += 1;
      const made = params(...asked);
      void made
        .then(({ outcome }) => outcome)
        .catch(() => {})
        .finally(() => {
          state.open -= 1;
        });
      return made;
    };
    schedules.set(
      self,
      scheduleOf(service, (reason) => state.warnings.push(reason)),
    );
    schedules.get(self)!.start();
  };
  for (const self of PARTIES) await begin(self);
  await settled();
  /** Advances the clock by `millis`, and then far enough for each party to take its turn. */
  const pass = async (millis: number): Promise<void> => {
    for (const step of [millis, 3_000, 3_000]) {
      time.pass(step);
      await settled();
      // In production a request arrives within one turn. Wait for it here, so that this also holds on a busy
      // test machine.
      await until(
        () => state.open === 0 || daemons.at('bob').daemon.participant.list().length > 0,
        'the request',
      );
      if (approval === always)
        await until(
          () =>
            [...schedules.keys()].every(
              (self) =>
                !daemons.at('alice').context.isUp(self) ||
                daemons.at(self).daemon.initiator.list().length === 0,
            ),
          'rest',
        );
    }
  };
  const epochs = (): number[] =>
    PARTIES.map((self) => inForce(daemons.at(self).keystore.key(sharing.keyId)!).sharing.epoch);
  return { daemons, sharing, state, schedules, begin, pass, epochs };
}

test("three parties with the setting refresh once per period, and a share's age survives restarts and renaming", async () => {
  const { daemons, sharing, state, schedules, begin, pass, epochs } = await start(PARTIES);
  await pass(29 * DAY);
  assert.equal(state.asked, 0);
  for (const self of PARTIES) {
    const { context, keystore } = daemons.at(self);
    context.keys.changeAttributes(sharing.keyId, { ...keystore.key(sharing.keyId)!.terms, name: 'other' });
    daemons.kill(self);
    await begin(self);
  }
  await settled();
  await pass(DAY + HOUR);
  assert.deepEqual([epochs(), state.asked], [[1, 1, 1], 1]);
  assert.equal(schedules.get('bob')!.status()?.due, 0);
  await pass(29 * DAY);
  assert.equal(state.asked, 1);
  await pass(2 * DAY);
  assert.deepEqual([epochs(), state.asked], [[2, 2, 2], 2]);
});

test('refreshes a key that awaits deletion, until the deletion is due', async () => {
  const { daemons, sharing, state, pass, epochs } = await start(['alice']);
  const deletedAt = new Date(daemons.at('alice').context.clock.now().getTime() + 40 * DAY).toISOString();
  for (const self of PARTIES) {
    const { keystore } = daemons.at(self);
    const { terms } = keystore.key(sharing.keyId)!;
    keystore.changeAttributes(sharing.keyId, { ...terms, state: 'pending-deletion', deletedAt });
  }
  await pass(31 * DAY);
  assert.deepEqual(epochs(), [1, 1, 1]);
  await pass(31 * DAY);
  assert.equal(state.asked, 1);
});

test('requests no refresh while a holder is down, and the last party in turn requests it once the holder is back', async () => {
  const { daemons, state, schedules, begin, pass, epochs } = await start(['charlie']);
  daemons.kill('bob');
  await pass(40 * DAY);
  assert.equal(state.asked, 0);
  assert.match(schedules.get('charlie')!.status()!.problems.join(), /not refreshed, since bob is down/);
  await begin('bob');
  await pass(MINUTE);
  assert.deepEqual(epochs(), [1, 1, 1]);
});

test('the pauses between attempts grow after each rejection', async () => {
  const { state, schedules, pass, epochs } = await start(['alice'], async () => ({
    decision: 'rejected',
    by: 'user',
  }));
  const counts: number[] = [];
  for (const hours of [31 * 24, 23, 2, 25, 25]) {
    await pass(hours * HOUR);
    counts.push(state.asked);
  }
  assert.deepEqual(
    [counts, epochs()],
    [
      [1, 1, 2, 2, 3],
      [0, 0, 0],
    ],
  );
  assert.match(
    schedules.get('alice')!.status()!.problems.join(),
    /the last refresh has failed: .*the next try is at/,
  );
});

test('while a refresh waits for approval, no party requests another one, and the key still signs', async () => {
  const { daemons, sharing, state, pass } = await start(PARTIES, (request, signal) =>
    (request.operation === 'sign' ? always : undecided)(request, signal),
  );
  await pass(31 * DAY);
  await pass(HOUR);
  assert.equal(state.asked, 1);
  const { daemon, context } = daemons.at('alice');
  const { signatures } = await daemon.ask(signContent(sharing, { nonce: newNonce(context) }), nobody());
  assert.equal(signatures?.length, 1);
});

test('refreshes shares that a wrong clock has dated in the future, but ignores a small backward clock step', async () => {
  const { state, pass, epochs } = await start(['alice']);
  state.jump = -HOUR;
  await pass(MINUTE);
  assert.equal(state.asked, 0);
  state.jump = -400 * DAY;
  await pass(MINUTE);
  await pass(MINUTE);
  assert.deepEqual([epochs(), state.asked], [[1, 1, 1], 1]);
});

test('a party without a backup folder does not supersede its valid backup, and new settings apply at once', async () => {
  const { daemons, sharing, state, schedules, pass } = await start(['alice']);
  const { keystore, context } = daemons.at('alice');
  const made = {
    label: 'b',
    epoch: 0,
    file: '/b',
    recipient: '0'.repeat(64),
    madeAt: new Date().toISOString(),
  };
  keystore.recordBackup(sharing.keyId, { ...made, shid: sharing.shid });
  await pass(31 * DAY);
  assert.equal(state.asked, 0);
  const schedule = schedules.get('alice')!;
  assert.match(schedule.status()!.problems.join(), /no new backup would replace the valid one/);
  Object.assign(context.settings, { refreshEveryMillis: 90 * DAY });
  schedule.start();
  assert.equal(schedule.status()?.due, 0);
});
