/**
 * Tests that a key can gain or lose a name that a rule mentions only if a rule for `approvals` is also
 * satisfied.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { namesOf, renamingRefusal } from '#src/policy/rules/key-names.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { policyFile } from '../../support/approvals/approvals.js';
import {
  TREASURY as BY_NAME,
  CHANGES,
  NEEDS,
  REHEARSALS,
  type Rule,
  side,
} from '../../support/approvals/named-keys.js';
import { policyWith } from '../../support/approvals/people.js';

/** This rule names the key by its id too, so it does not keep the key from being renamed. */
const TREASURY = { ...BY_NAME, key: ['treasury', '00'.repeat(16)] };

/**
 * Evaluates a request that renames a key from `from` to `to`. Each approval in `given` has the form
 * `person@console`.
 */
function judged(rules: readonly Rule[], from: string | null, to: string | null, ...given: string[]) {
  const policy = parseApprovalPolicy(policyWith(...rules), 'it');
  const { operation } = policy.rules[0]!;
  const request = {
    from: 'alice',
    operation,
    key: '00'.repeat(16),
    ...namesOf({ name: from }, operation, to),
    messages: [],
  };
  const approvals = given.map((each) => ({ person: each.split('@')[0]!, console: each.split('@')[1]! }));
  return evaluatePolicy(policy, request, approvals, { now: new Date(), spent: () => '0' });
}

test('gaining or losing a name that a rule mentions also needs the approvers for policy changes', () => {
  for (const operation of ['terms', 'import']) {
    const rules = [side(operation), TREASURY, REHEARSALS, CHANGES];
    const decisions = (from: string | null, to: string | null) =>
      [[], ['ann@alice'], ['ann@alice', 'bea@bob']]
        .map((given) => judged(rules, from, to, ...given).decision)
        .join(' ');
    for (const [from, to] of [
      ['treasury', 'rehearsal'],
      ['treasury', 'other'],
      ['other', 'rehearsal'],
      ['treasury', null],
      [null, 'rehearsal'],
    ] as const)
      assert.equal(decisions(from, to), 'waiting waiting approved', `${operation} ${from} ${to}`);
    for (const [from, to] of [
      ['treasury', 'treasury'],
      ['one', 'other'],
      [null, 'other'],
      [null, null],
    ] as const)
      assert.equal(decisions(from, to), 'waiting approved approved', `${operation} ${from} ${to}`);
  }
});

test('a key cannot give up a name by which alone a rule or budget knows it', () => {
  const all = ['ann@alice', 'bea@bob'];
  for (const to of ['other', null]) {
    const { decision, verdicts, nearest } = judged([side('terms'), BY_NAME, CHANGES], 'treasury', to, ...all);
    assert.deepEqual(
      [decision, verdicts[0]?.reasons],
      ['rejected', ['"treasury" names the key treasury: first add the new name to its field key']],
    );
    assert.equal(nearest[0]?.failures[0]?.field, 'key');
  }
  const both = { ...BY_NAME, key: ['treasury', 'other'] };
  assert.equal(judged([side('terms'), both, CHANGES], 'treasury', 'other', ...all).decision, 'approved');
  const budgets = [{ name: 'all', assets: [{ asset: 'BTC' }], key: 'treasury', perDay: '1' }];
  const policy = parseApprovalPolicy(JSON.stringify({ ...policyFile(), budgets }), 'it');
  const rule = { operation: 'terms' } as const;
  assert.match(
    renamingRefusal({ ...policy, rules: [] }, rule, namesOf({ name: 'treasury' }, 'terms', null))!,
    /^"all" names the key/,
  );
});

test('the approvers for policy changes do not replace the rule for the operation itself', () => {
  const given = ['ann@alice', 'bea@bob'];
  const decision = (rule: Rule) => judged([rule, TREASURY, CHANGES], 'treasury', 'other', ...given).decision;
  assert.equal(decision(side('terms', { of: 'cleo' })), 'waiting');
  assert.equal(decision(side('terms', { key: 'other' })), 'rejected');
  assert.equal(decision(side('terms', { approvals: 4 })), 'rejected');
  assert.equal(
    judged([side('terms', { approvals: 4 }), TREASURY, CHANGES], 'treasury', 'other').decision,
    'rejected',
  );
});

test('the verdict names the missing approvers, and refuses if no rule for approvals can be satisfied', () => {
  const rules = [side('terms', { of: 'ann' }), TREASURY, REHEARSALS];
  const { verdicts, people } = judged([...rules, CHANGES], 'treasury', 'rehearsal', 'ann@alice');
  assert.deepEqual(verdicts[0]?.reasons, [
    `${NEEDS} treasury and the name rehearsal`,
    '"changes" waits for 1 more: bea, cleo, waits for an approval at a console other than that of alice',
  ]);
  assert.deepEqual(people, ['bea', 'cleo']);
  const all = ['ann@alice', 'bea@bob', 'cleo@charlie'];
  for (const [changes, why] of [
    [[], 'there is no rule for approvals'],
    [[{ ...CHANGES, from: 'bob' }], '"changes" refuses: the party that asks alice is not bob'],
  ] as const) {
    const refused = judged([...rules, ...changes], 'treasury', 'other', ...all);
    assert.deepEqual(
      [refused.decision, refused.verdicts[0]?.reasons],
      ['rejected', [`${NEEDS} treasury`, why]],
    );
  }
});

test('deleting a key counts as losing its name, unless the delete rule names the key', () => {
  const decision = (more: Rule, name: string) =>
    judged([side('delete', more), BY_NAME, CHANGES], name, null, 'ann@alice').decision;
  assert.equal(decision({}, 'treasury'), 'waiting');
  assert.equal(decision({}, 'other'), 'approved');
  assert.equal(decision({ key: 'treasury' }, 'treasury'), 'approved');
  // A rule for `terms` that names the key gets no such exemption, because it covers more than renaming.
  assert.equal(
    judged([side('terms', { key: ['one', 'other'] }), CHANGES], 'one', 'other', 'ann@alice').decision,
    'waiting',
  );
});

test('policy tests can rename a key', () => {
  const example = (request: object, expect: string) => ({
    name: 'it',
    request: { from: 'alice', key: 'treasury', ...request },
    approvals: { ann: 'alice' },
    expect,
  });
  const rules = [side('terms'), { ...side('delete'), name: 'deletion' }, TREASURY, CHANGES];
  const read = (...tests: object[]) =>
    readApprovalPolicy(JSON.stringify({ ...policyFile(), rules, tests }), 'it');
  read(
    example({ operation: 'terms' }, 'approved'),
    example({ operation: 'terms', name: 'other' }, 'rejected'),
    example({ operation: 'delete' }, 'waiting'),
  );
  assert.throws(
    () => read(example({ operation: 'sign', name: 'other' }, 'rejected')),
    /tests\[0\]\.request\.name/,
  );
});

test('a party that rejoins a key evaluates the resharing with the name in the request, not its old name', () => {
  assert.deepEqual(namesOf({ name: 'stale' }, 'reshare', 'treasury'), { keyName: 'treasury', names: [] });
  assert.deepEqual(namesOf({ name: 'treasury' }, 'reshare', undefined), { keyName: 'treasury', names: [] });
});

test("evaluates a change of key attributes with the key's current name, not its new name", () => {
  assert.equal(namesOf({ name: 'treasury' }, 'terms', 'rehearsal').keyName, 'treasury');
});
