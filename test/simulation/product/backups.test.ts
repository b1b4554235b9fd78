// Runs histories in which a sharing could be confirmed without its backups (G2).
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { either } from '../../support/torture.js';
import { FIRST_BACKUP_SEED } from './backup-draws.js';
import { assertNothingNew, findingsOf } from './findings.js';
import { simulate } from './history.js';
import type { Trace } from './model/trace.js';
import { at, TWO_OF_THREE } from './pinned-plans.js';
import { PARTIES, type Plan, SHAPES, type Step } from './plan.js';

const ASKED = { key: 'treasury', approver: 'ann', approveAfter: undefined, isDurable: false };
const refresh = at(0, 'alice', { action: 'refresh', ...ASKED });
const lose = (party: string): Step => at(30, party, { action: 'lose-with-folder', millis: 3_000 });

async function traceOf(
  shape: Plan['shape'],
  steps: readonly Step[],
  more: Partial<Plan> = {},
): Promise<Trace> {
  const parties = PARTIES.slice(0, SHAPES[shape].holders);
  const history = await simulate({ ...TWO_OF_THREE, shape, parties, approval: 'auto', steps, ...more });
  assert.deepEqual(findingsOf(history), []);
  return history.trace;
}

function assertComesBack(trace: Trace, party: string): void {
  assert.ok(trace.last('confirmed', { party, epoch: 1 }));
  assert.ok(trace.last('from-copy', { party }));
  assert.equal(trace.all('probed', { party, purpose: 'sign', failure: undefined }).length, 2);
  assert.equal(trace.last('called', { operation: 'reshare' }), undefined);
}

test('a key that needs one particular holder survives the loss of that machine and its folder', async () =>
  assertComesBack(await traceOf('nested', [refresh, lose('alice')]), 'alice'));

test('a holder that wants no backup brings back the other one', async () =>
  assertComesBack(
    await traceOf('2 of 2', [refresh, lose('alice')], { backupSettings: { bob: 'none' } }),
    'alice',
  ));

test('a folder that goes away at any message lets no refresh be confirmed without its backups', async () => {
  const steps = [0, 8, 12, 16, 40].flatMap((afterMessages, turn) => [
    { ...refresh, at: 60_000 * turn },
    { ...at(60 * turn, 'bob', { action: 'unmount-backups', millis: 10_000 }), afterMessages },
  ]);
  const trace = await traceOf('2 of 2', steps);
  const ends = trace.all('answered').map(({ end }) => end);
  assert.ok(ends[0] === 'failed' && trace.last('confirmed'), ends.join());
});

test("a share from a peer's folder signs once its operator has confirmed the attributes", () =>
  assertNothingNew(7_000_064));

test("old backups can be pruned if a holder's new one is only in the copy of a peer's folder", () =>
  assertNothingNew(730_436));

const SEEDS = either(3, 100);

test(`${SEEDS} seeds about backups show no violation`, async () => {
  for (let seed = FIRST_BACKUP_SEED; seed < FIRST_BACKUP_SEED + SEEDS; seed += 1)
    await assertNothingNew(seed);
});
