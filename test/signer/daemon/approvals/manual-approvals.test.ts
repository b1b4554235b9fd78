import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import type { ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';

const quiet = new AbortController().signal;

const A: ApprovalRequest = {
  id: 'a'.repeat(64),
  from: 'bob',
  operation: 'sign',
  key: 'ab'.repeat(16),
  summary: 'sign a message',
  messages: [],
  quorum: ['alice', 'bob'],
};
const B: ApprovalRequest = { ...A, id: 'b'.repeat(64), operation: 'refresh' };

test('each request waits until the operator decides on it', async () => {
  const manualApprovals = new ManualApprovals();
  const [first, second] = [manualApprovals.wait(A, quiet), manualApprovals.wait(B, quiet)];
  assert.deepEqual(manualApprovals.waiting, [A.id, B.id]);
  manualApprovals.reject(B.id, 'not on a\nSunday ü');
  assert.deepEqual(await second, {
    decision: 'rejected',
    by: 'user',
    reason: 'not on a\\u{a}Sunday ü',
  });
  manualApprovals.approve(A.id);
  assert.deepEqual(await first, { decision: 'approved', by: 'user' });
  assert.deepEqual(manualApprovals.waiting, []);
  const third = manualApprovals.wait(A, quiet);
  manualApprovals.reject(A.id);
  assert.deepEqual(await third, { decision: 'rejected', by: 'user', reason: undefined });
  const fourth = manualApprovals.wait(A, quiet);
  manualApprovals.reject(A.id, 'x'.repeat(10_000));
  assert.equal((await fourth).reason?.length, 200);
});

test('throws for a decision on a request that is not waiting', async () => {
  const manualApprovals = new ManualApprovals();
  const decided = manualApprovals.wait(A, quiet);
  manualApprovals.approve(A.id);
  for (const decide of [
    () => manualApprovals.reject(A.id),
    () => manualApprovals.approve(A.id),
    () => manualApprovals.approve('\u001b[2J'),
  ])
    assert.throws(decide, {
      code: 'USAGE',
      message: /^no request ".*" waits for a decision here$/,
      hint: /requests/,
    });
  assert.throws(
    () => manualApprovals.approve('\u001b[2J'),
    (error: Error) => !error.message.includes('\u001b'),
  );
  // The later attempts have not changed the first decision.
  assert.equal((await decided).decision, 'approved');
});

test('a withdrawn request stops waiting', async () => {
  const manualApprovals = new ManualApprovals();
  const controller = new AbortController();
  const gone = new MpcError('PEER_LEFT', 'bob has gone');
  const waiting = manualApprovals.wait(A, controller.signal);
  controller.abort(gone);
  await assert.rejects(waiting, gone);
  assert.deepEqual(manualApprovals.waiting, []);
  await assert.rejects(manualApprovals.wait(A, controller.signal), gone);
  assert.throws(() => manualApprovals.approve(A.id), { code: 'USAGE' });
});

test('rejects a duplicate of a request that is already waiting', async () => {
  const manualApprovals = new ManualApprovals();
  const waiting = manualApprovals.wait(A, quiet);
  assert.equal((await manualApprovals.wait({ ...A }, quiet)).reason, 'this request waits already');
  manualApprovals.approve(A.id);
  assert.equal((await waiting).decision, 'approved');
});
