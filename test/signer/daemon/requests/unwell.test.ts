// Tests that a party which is connected, but cannot sign for now, counts as down.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { after, test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { AttemptGate } from '#src/signer/daemon/requests/gate.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { waitsFor } from '#src/signer/service/approvals/waits-for.js';
import { policyWith } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  assertAgreement,
  type DaemonSettings,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  refreshContent,
  settled,
  signContent,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const POLICY = policyWith({ name: 'anything', operation: 'sign', kind: 'bytes', approvals: 0 });
const MODES: Readonly<Record<string, DaemonSettings>> = { 'a hook': {}, 'the policy': { policy: POLICY } };

/** `isDropped` is asked about the subject of each control message. */
async function start(settings: DaemonSettings = {}, isDropped = (_from: string, _subject: string) => false) {
  const { daemons, sharing } = await shared.make((from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    return 'subject' in frame && isDropped(from, frame.subject) ? [] : undefined;
  });
  await daemons.startAll(settings);
  await settled();
  const alice = daemons.at('alice');
  return {
    daemons,
    sharing,
    alice,
    /** Proposes bob as the cosigner. With `isNamed`, no other party may take his place. */
    sign: (isNamed = false, signal?: AbortSignal) =>
      alice.daemon.ask(signContent(sharing, isNamed ? {} : { receiver: 'alice' }), nobody(signal)),
    setRecovering: (isHeld: boolean) =>
      recoveryStateOf(daemons.at('bob').keystore).setStage(
        printId(sharing.keyId),
        isHeld ? 'agreed' : undefined,
      ),
    signedBy: () => ['bob', 'charlie'].filter((self) => recordsOf(daemons, self, 'signing').length > 0),
    reason: () => {
      const [own] = alice.daemon.initiator.list();
      return own && waitsFor(alice, { id: own.request.id }).waitsBecause;
    },
  };
}

for (const [mode, settings] of Object.entries(MODES)) {
  test(`another quorum signs at once in place of a recovering party that decides by ${mode}`, async () => {
    const { daemons, sign, setRecovering, signedBy } = await start({ ...settings, clock: new TestClock() });
    setRecovering(true);
    await sign();
    assert.deepEqual(signedBy(), ['charlie']);
    await assertAgreement(daemons);
  });

  test(`a request waits for a recovering party that decides by ${mode}, says so, and is then signed`, async () => {
    const { daemons, sign, setRecovering, signedBy, reason } = await start(settings);
    setRecovering(true);
    const signed = sign(true);
    await until(() => reason() === 'bob is still recovering the key', 'the reason');
    assert.deepEqual(signedBy(), []);
    setRecovering(false);
    await signed;
    await assertAgreement(daemons);
  });
}

test('a request that times out says why its signer was not ready', async () => {
  const { sign, setRecovering, reason } = await start();
  setRecovering(true);
  const caller = new AbortController();
  const failed = failure(sign(true, caller.signal));
  await until(() => reason() !== undefined, 'the reason');
  caller.abort(new MpcError('TIMEOUT', 'too late'));
  assert.match((await failed).hint!, /^bob is still recovering the key/);
});

test('a party is the last choice for new requests while it is recovering', async () => {
  const { alice, setRecovering } = await start();
  const isLast = (): boolean =>
    alice.daemon.initiator.failuresOf('bob') > alice.daemon.initiator.failuresOf('charlie');
  setRecovering(true);
  await until(isLast, 'the greeting');
  setRecovering(false);
  await until(() => !isLast(), 'the next greeting');
});

test('a party says when its recovery is over, although its operator has yet to decide', async () => {
  const { sign, setRecovering, reason, alice } = await start({ isManual: true });
  setRecovering(true);
  sign(true).catch(() => {});
  await until(() => reason() !== undefined, 'the reason');
  setRecovering(false);
  await until(() => reason() === undefined, 'the end of the delay');
  assert.equal(alice.daemon.initiator.failuresOf('bob'), 1, 'bob comes last for later requests');
});

test('a request that has left a failing peer waits for the operator of another', async ({ mock }) => {
  const clock = new TestClock();
  const { daemons, sharing } = await shared.make();
  for (const self of ['alice', 'bob'])
    await daemons.start(self, { clock, approval: async () => ({ decision: 'approved', by: 'policy' }) });
  const charlie = await daemons.start('charlie', { clock, isManual: true });
  const { daemon, context } = daemons.at('alice');
  const attempts = mock.method(context, 'during', () => Promise.reject(new MpcError('TIMEOUT', 'too slow')));
  const signed = daemon.ask(signContent(sharing, { receiver: 'alice' }), { ...nobody(), isDurable: true });
  const id = await until(() => charlie.waiting.waiting[0], 'the question to the operator');
  const before = attempts.mock.callCount();
  clock.pass(5_000);
  await settled();
  assert.equal(attempts.mock.callCount(), before);
  attempts.mock.restore();
  charlie.waiting.approve(id);
  await signed;
});

test('the gate passes no signing with a key that is being recovered', async () => {
  const { daemons, sharing, alice, setRecovering } = await start();
  const request = await alice.daemon.validate(signContent(sharing));
  const options = { owners: [], attempt: 1, isAgain: false, signal: alice.end.signal };
  setRecovering(true);
  assert.throws(
    () => new AttemptGate(daemons.at('bob').context, [request], options),
    /has recovered the key/,
  );
});

test('a party that should answer at once and stays silent is replaced, but an operator is waited for', async () => {
  for (const [settings, signers] of [
    [{ policy: POLICY }, ['charlie']],
    [{}, []],
  ] as const) {
    const clock = new TestClock();
    const { sign, signedBy, alice } = await start(
      { ...settings, clock },
      (from, subject) => from === 'bob' && subject === 'answer',
    );
    const signed = sign();
    signed.catch(() => {});
    await until(() => alice.daemon.initiator.list()[0]?.notified.has('bob'), 'the request');
    await settled();
    clock.pass(15_000);
    await (signers.length > 0 ? signed : settled());
    assert.deepEqual(
      [signedBy(), [...(alice.daemon.initiator.list()[0]?.notified ?? [])]],
      [signers, signers.length > 0 ? [] : ['bob']],
    );
  }
});

test('another quorum is tried after a failure that names nobody, and each quorum only once', async ({
  mock,
}) => {
  const { daemons, alice, sign, signedBy } = await start();
  // This makes charlie the last choice, although charlie can sign with this key.
  recoveryStateOf(daemons.at('charlie').keystore).setStage('ab'.repeat(16), 'agreed');
  await until(() => alice.daemon.exchange.isUnwell('charlie'), 'the greeting');
  const { during } = alice.context;
  let failing = ['bob'];
  const tried = new Set<string>();
  const attempts = mock.method(
    alice.context,
    'during',
    (...[kind, signal, act]: Parameters<typeof during>) => {
      const [peer] = alice.daemon.initiator.list()[0]!.peers;
      tried.add(peer!);
      if (failing.includes(peer!)) throw new MpcError('DISAGREEMENT', 'no sharing is held by every party');
      return during(kind, signal, act);
    },
  );
  await sign();
  assert.deepEqual(signedBy(), ['charlie']);
  failing = ['bob', 'charlie'];
  tried.clear();
  assert.match((await failure(sign())).message, /no sharing is held/);
  assert.deepEqual([...tried], failing);
  assert.ok(attempts.mock.callCount() < 10);
});

for (const [initiator, dropped] of [
  ['alice', 'reserved'],
  ['bob', 'begin'],
] as const)
  test(`a refresh of ${initiator} does not keep the key from the others while the disk of bob hangs`, async () => {
    const { daemons, sharing, alice, sign, signedBy } = await start(
      {},
      (from, subject) => from === 'bob' && subject === dropped,
    );
    daemons
      .at(initiator)
      .daemon.ask(refreshContent(sharing), nobody())
      .catch(() => {});
    const isTaken = (self: string): boolean =>
      daemons.at(self).context.locks.takenBy(printId(sharing.keyId), '') !== undefined;
    await until(() => isTaken('alice') && isTaken('charlie'), 'the reservation');
    for (const { context } of [alice, daemons.at('charlie')]) context.disks.receiveReport('bob', 'stalled');
    await settled();
    assert.ok(!isTaken('charlie'), 'the key is free before its reservation expires');
    await sign();
    assert.deepEqual(signedBy(), ['charlie']);
  });

test('a failed write of a key file or of the policy is fatal', async ({ mock }) => {
  const { alice, sharing } = await start();
  const writes = [
    () =>
      alice.keystore.changeAttributes(sharing.keyId, {
        ...alice.keystore.key(sharing.keyId)!.terms,
        name: 'vault',
      }),
    () => alice.context.policyApprovals.install(POLICY),
  ];
  const full = mock.method(fs, 'renameSync', () => {
    throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  });
  syncBuiltinESMExports();
  try {
    for (const write of writes) assert.throws(write, { code: 'FILE' });
  } finally {
    full.mock.restore();
    syncBuiltinESMExports();
  }
  assert.deepEqual(
    alice.faults.map(({ code }) => code),
    ['FILE', 'FILE'],
  );
});
