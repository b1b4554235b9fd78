// Runs histories with a party that is unwell, and checks that the simulation finds a bug that is injected.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ApprovalExchange } from '#src/signer/daemon/approvals/exchange.js';
import { DiskWatch } from '#src/signer/daemon/disk-watch.js';
import { Chooser } from '#src/signer/daemon/requests/chooser.js';
import { Initiator } from '#src/signer/daemon/requests/initiator.js';
import { QuorumTracker } from '#src/signer/daemon/requests/quorum-tracker.js';
import { TORTURE } from '../../../support/torture.js';
import { assertNothingNew } from '../findings.js';
import { simulate } from '../history.js';
import { at, TWO_OF_THREE } from '../pinned-plans.js';
import type { Step } from '../plan.js';
import { FIRST_UNWELL_SEED } from './draws.js';

if (TORTURE)
  test('4 seeds with a party that is unwell show no violation', async () => {
    for (let seed = FIRST_UNWELL_SEED; seed < FIRST_UNWELL_SEED + 4; seed += 1) await assertNothingNew(seed);
  });

const unwell = (seconds: number, how: Step<'unwell'>['how']): Step =>
  at(seconds, 'bob', {
    action: 'unwell',
    how,
    access: 'files',
    successes: 0,
    slowMillis: undefined,
    millis: 150_000,
  });

const invoice = (seconds: number, amount: number, approveAfter?: number): Step =>
  at(seconds, 'alice', { action: 'invoice', amount, count: 1, approveAfter, repeats: [] });

const WORK = [
  at(40, 'alice', {
    action: 'sign-text',
    key: 'releases',
    approver: 'ann',
    approveAfter: undefined,
    isDurable: true,
  }),
  invoice(41, 1),
];

async function checksFailedBy(steps: readonly Step[]): Promise<string[]> {
  const { violations } = await simulate({ ...TWO_OF_THREE, paysInvoices: true, latency: 10, steps });
  return [...new Set(violations.map(({ check }) => check))].sort();
}

for (const how of ['full', 'slow', 'behind', 'old epoch'] as const)
  test(`the others sign and pay while a party is unwell: ${how}`, async () =>
    assert.deepEqual(await checksFailedBy([unwell(0, how), ...WORK]), []));

test('finds that the others wait for a party that is recovering', async ({ mock }) => {
  const steps = [unwell(0, 'recovering'), ...WORK];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(ApprovalExchange.prototype, 'isUnwell', () => false);
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(QuorumTracker.prototype, 'noteTrouble', () => {});
  mock.method(Chooser.prototype, 'failuresOf', () => 0);
  assert.deepEqual(await checksFailedBy(steps), ['G8 healthy quorum pays', 'G8 healthy quorum signs']);
});

test('a signer that exits in each attempt, and is restarted, loses its place', () =>
  assertNothingNew(3_000_179));

test('a signing whose signer keeps restarting does not keep its nonce from the others', async () => {
  for (const seed of [3_001_553, 3_002_191]) await assertNothingNew(seed);
});

test('an approved payment waits for a signer with a slow disk, and lets the others pass', () =>
  assertNothingNew(3_002_264));

test('two leaders that want one nonce do not wait for a holder with a slow disk', () =>
  assertNothingNew(3_000_943));

test("a file does not begin if a peer's payment has just taken its room in a budget", () =>
  assertNothingNew(3_889_772));

test('an aborted session that waits for a disk does not keep a limit reserved', () =>
  assertNothingNew(3_001_181));

test('a leader with a slow disk does not keep its nonce from the others for long', async () => {
  const slow = { ...unwell(0, 'slow'), slowMillis: 3_000, afterMessages: 12 } as Step;
  assert.deepEqual(await checksFailedBy([{ ...invoice(0, 1), party: 'bob' }, slow, invoice(2, 1)]), []);
});

test('a leader that is behind on the policy does not keep its nonce from the others', async () => {
  const steps = [unwell(0, 'behind'), { ...invoice(10, 1), party: 'bob' }, invoice(15, 1)];
  assert.deepEqual(await checksFailedBy(steps), []);
});

test('a signer that is behind asks nobody about a file that the present policy pays automatically', () =>
  assertNothingNew(3_960_012));

test('the last row of a leader that was behind on the policy waits for the new budget', () =>
  assertNothingNew(3_970_658));

test('a file that nobody was asked about is judged anew when its limit is used up', () =>
  assertNothingNew(3_437_134));

test('finds that an approved payment does not say that its signer is unwell', async ({ mock }) => {
  const steps = [invoice(0, 30, 40_000), unwell(2, 'slow')];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(Initiator.prototype, 'troubleOf', () => undefined);
  mock.method(DiskWatch.prototype, 'conditionOf', () => 'ok');
  assert.deepEqual(await checksFailedBy(steps), ['G8 named signer']);
});

test('a signer of an interrupted attempt signs with others, unless it has released its partial signature', async () => {
  for (const seed of [3_002_297, 3_002_427]) await assertNothingNew(seed);
});

test('a signer whose disk hangs frees its reservation when the request goes to another quorum', () =>
  assertNothingNew(3_002_805));

test('a requester whose disk hangs keeps no limit reserved', () => assertNothingNew(3_200_441));

test('a party that keeps exiting is chosen last, also after a success, and by a peer that has not asked it', async () => {
  for (const seed of [3_300_253, 3_400_751]) await assertNothingNew(seed);
});

test('a named signer whose disk has just stalled gets no nonce to hold', () => assertNothingNew(3_301_663));

test('a payment names the stopped one that holds it up, and not a transaction between them', () =>
  assertNothingNew(3_500_536));

test('the holders finish the vote of a leader with a slow disk', () => assertNothingNew(3_200_163));

test('the holders finish the vote of a leader that has exited', () => assertNothingNew(3_777_137));

test('a failed signing keeps its nonces for no longer than one reservation in all', () =>
  assertNothingNew(3_001_639));

test('a party that follows a payment says that one of its signers has frozen the key', () =>
  assertNothingNew(3_002_822));

test('a cancellation of a signing that the daemon has given up still ends the payment', () =>
  assertNothingNew(3_001_004));

test('a payment whose limit was used up during its interrupted signing fails, and is not asked for forever', () =>
  assertNothingNew(3_000_965));

test('a signing that only a signer with a full disk could finish is given up in time', () =>
  assertNothingNew(3_004_665));

test('a payment that can do without a failing signer goes before one that names that signer', () =>
  assertNothingNew(3_920_221));

test('two leaders that bind one payment to the same nonce describe it alike', () =>
  assertNothingNew(3_006_266));

test('a payment request without approvers says that a freeze holds it', () => assertNothingNew(3_000_282));

test('a request that waits for a slow disk does not reach a peer that was lost meanwhile', () =>
  assertNothingNew(3_800_146));

test('a daemon that cannot start because of its disk takes no connection', () => assertNothingNew(3_820_286));
