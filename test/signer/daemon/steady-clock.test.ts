// Tests that a wrong system clock expires nothing, and that the daemon follows a correct one.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { type Clock, systemClock } from '#src/core/clock.js';
import { callAtTime } from '#src/signer/daemon/requests/open-request.js';
import { SteadyClock } from '#src/signer/daemon/steady-clock.js';
import type { Journal } from '#src/signer/storage/journal/journal.js';
import { TestClock } from '../../support/daemons/clock.js';
import { type DaemonSettings, DaemonsWithKey, hasRequests, nobody } from '../../support/daemons/daemons.js';
import { paramsOf } from '../../support/daemons/durable.js';
import { assembledAt } from '../../support/daemons/params.js';
import { settled } from '../../support/settled.js';
import { until } from '../../support/until.js';

const MINUTE = 60_000;
const DAY = 1440 * MINUTE;

const shifted = (real: Clock, shift: () => number): SteadyClock =>
  new SteadyClock({
    now: () => new Date(real.now().getTime() + shift()),
    millis: () => real.millis(),
    after: (millis, act) => real.after(millis, act),
  });

/**
 * Simulates a machine with its own system clock. All times are given as the number of days ahead of the real
 * time.
 */
function machine(ahead = 0) {
  const real = new TestClock();
  const clock = shifted(real, () => ahead * DAY);
  const days = (time: number) => (time === 0 ? 'never' : (time - real.now().getTime()) / DAY);
  return {
    real,
    clock,
    set(days: number) {
      ahead = days;
    },
    hear: (peer: string, days: number) => clock.setPeerTime(peer, real.now().getTime() + days * DAY),
    now: () => days(clock.now().getTime()),
    bounds: () => Object.values(clock.bounds()).map(days),
  };
}

function running(peers = ['bob', 'carol']) {
  const own = machine();
  for (const peer of peers) own.hear(peer, 0);
  own.real.pass(10 * MINUTE);
  return own;
}

test("a jump of one party's clock is ignored for an hour", () => {
  for (const days of [30, -30]) {
    const own = running(['bob']);
    for (const [ahead, minutes, expected] of [
      [days, 59, 0],
      [0, 1, 0],
      [days, 59, 0],
      [days, 1, days],
    ] as const) {
      own.set(ahead);
      assert.equal(own.now(), 0);
      own.real.pass(minutes * MINUTE);
      const earliest = Math.min(ahead, expected);
      assert.deepEqual(own.bounds(), [expected, earliest, expected, earliest]);
    }
  }
});

test('a time that most parties contradict is never used', () => {
  const own = running();
  own.set(30);
  own.now();
  own.real.pass(DAY);
  assert.deepEqual(own.bounds(), [0, 0, 0, 0]);
});

test('a timer that was set while the clock was wrong fires at the right time', () => {
  const own = machine(0.5);
  let hasEnded = false;
  callAtTime(own.clock, own.real.now().getTime() + DAY, 2 * DAY, () => {
    hasEnded = true;
  });
  own.set(0);
  own.hear('bob', 0);
  own.real.pass(DAY - 1);
  assert.ok(!hasEnded);
  own.real.pass(1);
  assert.ok(hasEnded);
});

test('a jump is accepted early only if all peers confirm it, and peers cannot cause a jump', () => {
  const own = running();
  for (const peer of ['bob', 'carol']) own.hear(peer, 30);
  assert.equal(own.now(), 0);
  own.set(2);
  assert.equal(own.now(), 0, 'no peer agrees');
  own.hear('carol', 0);
  own.set(30);
  assert.equal(own.now(), 0, 'one peer has the old time');
  own.hear('carol', 30);
  assert.deepEqual(own.bounds(), [30, 0, 30, 0]);
  own.real.pass(10 * MINUTE);
  assert.deepEqual(own.bounds(), [30, 30, 30, 30]);
  own.set(0);
  for (const peer of ['bob', 'carol']) own.hear(peer, 0);
  assert.deepEqual(own.bounds(), [0, 0, 30, 0]);
});

test('after startup, the time is unconfirmed until a peer agrees', () => {
  const own = machine(30);
  assert.deepEqual(own.bounds(), ['never', 'never', 30, 'never']);
  own.hear('bob', 0);
  own.hear('carol', 9000);
  assert.deepEqual(own.bounds(), [0, 0, 61, 'never']);
  own.set(0);
  assert.deepEqual(own.bounds(), [0, 0, 0, 'never']);
});

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

async function pair(bob: DaemonSettings = {}) {
  const { daemons } = await shared.make();
  const ahead = { alice: 0, bob: 0 };
  const warnings: string[] = [];
  const start = (self: 'alice' | 'bob', more?: DaemonSettings) =>
    daemons.start(self, {
      clock: shifted(systemClock, () => ahead[self] * DAY),
      resumes: true,
      warned: (reason) => warnings.push(reason),
      ...more,
    });
  const set = async (alice: number, bob: number): Promise<void> => {
    Object.assign(ahead, { alice, bob });
    for (const self of ['alice', 'bob']) daemons.at(self).daemon.checkClock();
    const lead = (self: string, peer: string) =>
      Math.round((daemons.at(self).context.clock as SteadyClock).leadOf(peer)! / DAY);
    await until(
      () => lead('alice', 'bob') === bob - alice && lead('bob', 'alice') === alice - bob,
      'the reports',
    );
  };
  const ask = (idempotencyKey: string, detach = false) => {
    const alice = daemons.at('alice');
    const { service } = assembledAt(alice);
    return service.ask('sign', paramsOf('pay', { idempotencyKey, detach }), {
      ...nobody(),
      authorise: (all) => all,
    });
  };
  const sign = async (key: string): Promise<string> => {
    const { id, outcome } = await ask(key);
    await outcome;
    return id;
  };
  const compact = () => (daemons.at('alice').context.journal as Journal).compact();
  await start('alice');
  await start('bob', bob);
  await set(0, 0);
  return { daemons, ahead, warnings, start, set, ask, sign, compact };
}

test('an idempotency key survives one wrong clock, all clocks being wrong, and a start with a wrong clock', async () => {
  const { daemons, ahead, warnings, start, set, sign, compact } = await pair();
  const id = await sign('first');
  await set(30, 0);
  assert.equal(await sign('first'), id);
  assert.match(warnings.join(), /its clock is 259\d{4} s ahead of this machine's/);
  await set(30, 30);
  assert.equal(await sign('first'), id);
  await sign('second');
  await compact();
  await set(0, 0);
  assert.equal(await sign('first'), id);
  daemons.kill('alice');
  ahead.alice = 30;
  await start('alice');
  await compact();
  assert.equal(await sign('first'), id);
  await set(30, 30);
  await compact();
  await set(0, 0);
  assert.equal(await sign('first'), id);
});

test('a start with a wrong clock expires no waiting request, but a confirmed time does', async () => {
  for (const [atAlice, days, state] of [
    [0, 0, 'done'],
    [30, 0, 'done'],
    [30, 30, 'expired'],
  ] as const) {
    const { daemons, ahead, start, set, ask } = await pair({ approval: () => new Promise(() => {}) });
    const { id } = await ask('waits', true);
    await hasRequests(daemons.at('bob'), 1);
    for (const self of ['alice', 'bob']) {
      await daemons.at(self).context.synced();
      daemons.kill(self);
    }
    Object.assign(ahead, { alice: atAlice, bob: 60 });
    const [alice, bob] = [await start('alice'), await start('bob')];
    await settled();
    assert.ok(alice.daemon.durable.isOpen(id) && bob.context.audit.unfinished().has(id));
    await set(days, days);
    await until(() => alice.daemon.durable.entry(id)?.state === state, state);
  }
});
