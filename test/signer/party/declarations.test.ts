/**
 * Tests what every operation and every decoded field must declare. The build of the tests fails if the
 * compiler accepts one of the mistakes below.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RISK_FLAG_NAMES } from '#src/policy/content/risk-flags.js';
import {
  APPROVE_ALSO_VALUES,
  type ApproveAlsoValue,
  OPERATION_NAMES,
  type OperationName,
} from '#src/policy/operations.js';
import type { CONTENT_CONDITIONS, ContentConditions } from '#src/policy/rules/conditions.js';
import { type OperationResult, resultSchemaOf } from '#src/signer/api/operation-result.js';
import { approvalOf } from '#src/signer/daemon/approvals/approval.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import type { deletion } from '#src/signer/party/operations/delete.js';
import { resultOf, sharingFields } from '#src/signer/party/operations/results.js';
import { operationOf, reportsNewShares } from '#src/signer/party/operations/table.js';

type Deletion = typeof deletion;
type Conditions = typeof CONTENT_CONDITIONS;

/** Compiles only if `T` is assignable to `Wanted`. */
type Fits<Wanted, T extends Wanted> = T;

export type Accepted = [
  Fits<Deletion, Omit<Deletion, 'decode'>>,
  Fits<ContentConditions, Conditions>,
  Fits<{ keyId: string; signatures: unknown }, OperationResult<'sign'>>,
];

export type Mistakes = [
  // @ts-expect-error An operation must say whether "auto" may approve it.
  Fits<Deletion, Omit<Deletion, 'autoMayApprove'>>,
  // @ts-expect-error An operation must agree with its row in policy/operations.ts.
  Fits<Deletion['autoMayApprove'], true>,
  // @ts-expect-error An operation must say whether it makes shares.
  Fits<Deletion, Omit<Deletion, 'makesShares'>>,
  // @ts-expect-error An operation must have words.
  Fits<Deletion, Omit<Deletion, 'words'>>,
  // @ts-expect-error An operation must have a result.
  Fits<Deletion, Omit<Deletion, 'result'>>,
  // @ts-expect-error An operation must say what becomes of the key's name.
  Fits<Deletion, Omit<Deletion, 'nameAfter'>>,
  // @ts-expect-error An operation whose row frees the name cannot keep it.
  Fits<Deletion['nameAfter'], () => undefined>,
  // @ts-expect-error Only an import gets a private key.
  Fits<keyof Parameters<Deletion['run']>[0], 'privateKey'>,
  // @ts-expect-error The result of a deletion has no signatures.
  Fits<OperationResult<'delete'>['signatures'], []>,
  // @ts-expect-error A fact must have a row in the table of conditions.
  Fits<ContentConditions, Omit<Conditions, 'audience'>>,
];

// @ts-expect-error A result must fill each of its fields.
resultOf(sharingFields, () => ({ keyId: '' }));

/** Returns the operations that "auto" rejects if `approveAlso` is set to `also`. */
async function rejectedByAuto(also: readonly ApproveAlsoValue[]): Promise<readonly OperationName[]> {
  const approve = approvalOf({ by: 'auto' }, { manualApprovals: new ManualApprovals(), also });
  const rejected: OperationName[] = [];
  for (const operation of OPERATION_NAMES) {
    const request = { id: '00', from: 'bob', operation, summary: '', messages: [] };
    const { decision } = await approve(request, new AbortController().signal);
    if (decision !== 'approved') rejected.push(operation);
  }
  return rejected;
}

test('"auto" rejects exactly the operations that declare it, and approveAlso allows each one separately', async () => {
  const needPerson = OPERATION_NAMES.filter((name) => !operationOf(name).autoMayApprove);
  assert.deepEqual(needPerson.toSorted(), ['delete', 'import', 'reshare', 'reshare-all', 'unfreeze']);
  assert.deepEqual(await rejectedByAuto([]), needPerson);
  assert.deepEqual(APPROVE_ALSO_VALUES, [
    'digests',
    ...RISK_FLAG_NAMES,
    ...needPerson.filter((name) => name !== 'unfreeze' && name !== 'reshare-all'),
    'lots',
  ]);
  for (const named of APPROVE_ALSO_VALUES)
    assert.deepEqual(
      await rejectedByAuto([named]),
      needPerson.filter((name) => name !== named && name !== `${named}-all`),
    );
});

test('the events that report new shares are those that the operations declare', () => {
  const events = ['key', 'refreshed', 'reshared', 'backup', 'progress', 'signature'] as const;
  const telling = events.filter((event) => reportsNewShares({ event } as PartyEvent));
  assert.deepEqual(telling, ['key', 'refreshed', 'reshared']);
});

test('the result of an operation must have its own fields, and no others', () => {
  const head = { event: 'result', party: 'alice', command: 'any' };
  const key = { keyId: '00', epoch: 0, curve: 'P-256', policy: 'alice', publicKey: '04' };
  const signatures = [{ r: '01', s: '01', recovery: 0, der: '30' }];
  const fits = (name: OperationName, fields: object): boolean =>
    resultSchemaOf(name).safeParse({ ...head, ...fields }).success;
  assert.ok(fits('sign', { ...key, signatures }));
  assert.ok(fits('sign', key), 'a party that is no receiver gets no signatures');
  assert.ok(!fits('sign', { signatures }));
  assert.ok(fits('delete', key));
  assert.ok(!fits('delete', { ...key, signatures }));
  assert.ok(fits('approvals', {}));
});
