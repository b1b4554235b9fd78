import assert from 'node:assert/strict';
import { test } from 'node:test';
import { progressOf } from '#src/apps/endpoints/console/progress.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluateApprovals } from '#src/policy/rules/rules.js';
import { CONSOLES } from '../../../support/approvals/approvals.js';
import { policyWith, TWO_PEOPLE } from '../../../support/approvals/people.js';

const policy = parseApprovalPolicy(policyWith({ ...TWO_PEOPLE, of: ['ann', 'bea'] }), 'test');

/**
 * Returns the progress at alice after the given approvals, each written as approver and console (`ann@bob`).
 * Charlie does not take part in the request.
 */
function after(...approvals: string[]): unknown[] {
  const request = { from: 'alice', parties: ['alice', 'bob'] };
  const given = approvals.map((each) => {
    const [person = '', console = ''] = each.split('@');
    return { person, console, decision: 'approved', until: '' } as const;
  });
  const verdict = {
    ...evaluateApprovals(policy.rules[0]!, { policy, request, given }),
    rule: TWO_PEOPLE.name,
    reasons: [],
  };
  return progressOf(policy, request, { party: 'alice', verdicts: [verdict], given }).flatMap((each) => [
    each.given,
    ...each.elsewhere.map(({ origin }) => origin),
  ]);
}

test('progress counts each approver of the rule once, and links only to consoles that help', () => {
  assert.deepEqual(after('cleo@alice'), [0]);
  assert.deepEqual(after('ann@bob'), [1]);
  assert.deepEqual(after('ann@alice', 'ann@bob'), [1]);
  assert.deepEqual(after('ann@alice'), [1, CONSOLES.bob]);
  assert.deepEqual(after('ann@alice', 'bea@alice'), [2, CONSOLES.bob]);
  assert.deepEqual(after('ann@alice', 'bea@bob'), []);
});
