/** Tests the rule field `including`: "two approvers, one of them the CFO". Here the CFO is cleo. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { progressOf } from '#src/apps/endpoints/console/progress.js';
import { changesOf, newWarnings } from '#src/policy/authoring/changes.js';
import { removeApprover } from '#src/policy/authoring/edits.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { textOfRule } from '#src/policy/authoring/sentences.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { evaluateApprovals, type VerifiedApproval } from '#src/policy/rules/rules.js';
import { Authenticator, type PolicyFile, policyFile } from '../../support/approvals/approvals.js';

const DAN = { passkeys: [{ ...new Authenticator().passkey }] };

/**
 * Returns a policy whose first rule, "pay", has these fields. Its second rule, "change", needs two people.
 */
function policyWith(fields: object, change: (file: PolicyFile) => void = () => {}): ApprovalPolicy {
  const file = policyFile();
  file.people.dan = DAN;
  Object.assign(file.groups, { finance: ['cleo', 'dan'], legal: ['bea', 'dan'] });
  file.rules = [
    { name: 'pay', operation: 'sign', kind: 'text', approvals: 2, ...fields },
    { name: 'change', operation: 'approvals', approvals: 2 },
  ];
  change(file);
  return readApprovalPolicy(JSON.stringify(file), 'approvals.json');
}

const approvalsIn = (text: string): VerifiedApproval[] =>
  Array.from(text.matchAll(/(\w+)@(\w+)/g), ([, person, console]) => ({
    person: person!,
    console: console!,
  }));

const evaluated = (policy: ApprovalPolicy, given: readonly VerifiedApproval[], ...suspended: string[]) =>
  evaluateApprovals(policy.rules[0]!, {
    policy,
    request: { from: 'alice' },
    given,
    suspended: new Set(suspended),
  });

function said(policy: ApprovalPolicy, given = '', ...suspended: string[]): string {
  const { state, reasons } = evaluated(policy, approvalsIn(given), ...suspended);
  return [state, ...reasons].join('; ');
}

const CFO = policyWith({ including: 'cleo' });

test('a rule waits for the approver that it includes, however many others have approved', () => {
  assert.equal(said(CFO), 'waits; waits for 2 more, including cleo: ann, bea, cleo, dan');
  assert.equal(said(CFO, 'ann@alice bea@bob dan@charlie'), 'waits; waits for cleo');
  assert.deepEqual(evaluated(CFO, approvalsIn('ann@alice')).people, ['cleo']);
  assert.match(said(CFO, 'cleo@alice'), /^waits; waits for 1 more: ann, bea, dan/);
  assert.equal(said(CFO, 'ann@alice cleo@bob'), 'allows');
});

test('each entry needs a different approver', () => {
  const both = policyWith({ approvals: 3, including: ['@finance', '@legal'] });
  assert.equal(
    said(both, 'ann@alice dan@bob'),
    'waits; waits for 1 more of @finance (cleo) and @legal (bea)',
  );
  const board = policyWith({ approvals: 3, including: ['@finance', '@finance'] });
  assert.equal(said(board, 'ann@alice bea@bob'), 'waits; waits for 2 of @finance (cleo and dan)');
  assert.equal(
    said(board, 'ann@alice bea@bob dan@bob dan@alice'),
    'waits; waits for 1 more of @finance (cleo)',
  );
});

test('a third approver does not supply the second console for two included approvers', () => {
  const policy = policyWith({ approvals: 3, consoles: 3, including: ['cleo', 'dan'] });
  const given = 'cleo@alice dan@alice ann@bob bea@charlie';
  assert.equal(said(policy, given), 'waits; waits until cleo and dan have approved at 2 different consoles');
  assert.equal(said(policy, `${given} dan@bob`), 'allows');
  assert.match(said(policyWith({ including: ['cleo', 'dan'] }), given), /^waits/);
  assert.match(said(policyWith({ approvals: 1, consoles: 2, including: 'cleo' }), given), /^waits/);
});

/** Returns all ordered selections of `count` items. */
const selections = <T>(items: readonly T[], count: number): T[][] =>
  count === 0
    ? [[]]
    : items.flatMap((item, at) =>
        selections(items.toSpliced(at, 1), count - 1).map((rest) => [item, ...rest]),
      );

test('a rule allows exactly if as many approvals as it needs meet it by themselves', async () => {
  const approval = fc.record({
    person: fc.constantFrom('ann', 'bea', 'cleo', 'dan'),
    console: fc.constantFrom('alice', 'bob', 'charlie'),
  });
  const entry = fc.constantFrom('cleo', 'ann', '@finance', '@legal', '@treasury');
  const [entries, small] = [fc.array(entry, { minLength: 1, maxLength: 3 }), fc.integer({ min: 1, max: 3 })];
  const property = fc.property(
    entries,
    small,
    small,
    fc.array(approval, { maxLength: 7, size: 'max' }),
    (including, many, places, given) => {
      const approvals = Math.max(many, including.length);
      const consoles = Math.min(places, approvals);
      const policy = { ...CFO, rules: [{ ...CFO.rules[0]!, approvals, consoles, including }] };
      const isMet = selections(given, approvals).some(
        (some) =>
          new Set(some.map(({ person }) => person)).size === approvals &&
          new Set(some.map((each) => each.console)).size >= consoles &&
          including.every((name, at) => (CFO.groups.get(name.slice(1)) ?? [name]).includes(some[at]!.person)),
      );
      const { state, people } = evaluated(policy, given);
      assert.equal(state === 'allows', isMet);
      assert.equal(state === 'waits', people.length > 0);
    },
  );
  await fc.assert(property, { numRuns: 1000 });
});

test('an included approver who is suspended, or operates the requester, is not replaced by another', () => {
  const given = 'ann@alice bea@bob cleo@charlie';
  assert.equal(said(CFO, given, 'cleo'), 'refuses; the rule needs the approval of cleo; cleo is suspended');
  const asking = policyWith({ including: 'cleo' }, ({ people }) =>
    Object.assign(people.cleo!, { asks: 'alice' }),
  );
  assert.match(said(asking, given), /^refuses; the rule needs the approval of cleo; .* operates alice$/);
  assert.equal(
    said(policyWith({ including: '@finance' }), given, 'cleo'),
    'waits; waits for 1 of @finance (dan); cleo is suspended',
  );
});

test('only the members of a group who are in `of` count', () => {
  const policy = policyWith({ of: '@treasury', including: '@finance' });
  assert.equal(said(policy, 'ann@alice bea@bob dan@bob'), 'waits; waits for 1 of @finance (cleo)');
});

test('refuses entries that are unknown, repeated, too many, or not in `of`', () => {
  for (const [fields, message] of [
    [{ including: '@board' }, /including\[0\] "@board" is neither an approver nor a group/],
    [{ including: ['ann', 'ann'] }, /including names ann twice/],
    [{ including: ['ann', 'bea', 'cleo'] }, /including has more entries than approvals, which is 2/],
    [{ including: 'ann', approvals: 0 }, /including has more entries than approvals, which is 0/],
    [{ including: 'dan', of: '@treasury' }, /including\[0\] "dan" is not among the approvers in of/],
  ] as const)
    assert.throws(() => policyWith(fields), { code: 'CONFIG', message });
});

test("the policy's tests need the included approver", () => {
  const request = { operation: 'sign', from: 'alice', kind: 'text' };
  const tests = [{ name: 't', request, approvals: { ann: 'alice', bea: 'bob' }, expect: 'approved' }];
  assert.throws(() => policyWith({ including: 'cleo' }, (file) => Object.assign(file, { tests })), {
    message: /the rules say waiting/,
    hint: /waits for cleo/,
  });
});

test('the console says whom a rule waits for', () => {
  const { missing } = evaluated(CFO, []);
  const verdicts = [{ rule: 'pay', state: 'waits' as const, reasons: [], missing: missing! }];
  const [progress] = progressOf(CFO, { from: 'alice' }, { party: 'alice', verdicts, given: [] });
  assert.match(progress!.reason!, /including cleo/);
});

test('the sentence and the diff name the included approvers', () => {
  const policy = policyWith({ approvals: 3, including: ['ann', '@finance'] });
  assert.match(
    textOfRule(policy.rules[0]!, policy),
    /of any 3 approvers \(ann, bea, cleo and dan\), including ann and 1 of the group finance \(cleo and dan\), at 2 /,
  );
  assert.match(changesOf(CFO, policyWith({}))[0]!.details[0]!, /^no longer: .* including cleo,/);
});

const matching = (warnings: Iterable<string>, pattern: RegExp): string[] =>
  [...warnings].filter((each) => pattern.test(each));

test('warns if the other approvers can remove the rule, or reshare its key', () => {
  const bypasses = (pay: object, change: object, ...more: Record<string, unknown>[]): string[] =>
    matching(
      warningsOf(
        policyWith(pay, ({ rules }) => {
          Object.assign(rules[1]!, change);
          rules.push(...more);
        }),
      ),
      /^"pay" .* without/,
    );
  const cfo = { including: 'cleo' };
  assert.deepEqual(bypasses(cfo, {}), [
    '"pay" needs cleo, but under "change" the other approvers can remove this rule without cleo: add including there too',
  ]);
  for (const change of [cfo, { approvals: 4 }, { of: ['ann', 'cleo'] }])
    assert.deepEqual(bypasses(cfo, change), []);
  assert.equal(bypasses(cfo, { including: '@finance' }).length, 1);
  assert.equal(bypasses({ including: '@finance' }, cfo).length, 0);
  assert.equal(bypasses({ including: ['@finance', '@finance'] }, { including: '@finance' }).length, 1);
  assert.match(bypasses({ including: ['cleo', '@finance'] }, cfo).join(), /needs .*finance/);
  const reshare = { name: 'reshare', operation: 'reshare', approvals: 3, key: 'hot' };
  assert.match(bypasses(cfo, cfo, reshare).join(), /under "reshare" the other approvers can give the key to/);
  assert.deepEqual(bypasses({ ...cfo, key: 'cold' }, cfo, reshare), []);
});

test('warns about a change after which a rule can do without an included approver', () => {
  const lost = (before: ApprovalPolicy, after: ApprovalPolicy): string[] =>
    matching(newWarnings(before, after), /no longer needs/);
  assert.deepEqual(lost(CFO, policyWith({ approvals: 3 })), ['"pay" no longer needs the approval of cleo']);
  assert.equal(lost(CFO, policyWith({ name: 'renamed' })).length, 1);
  const group = policyWith({ including: '@finance' });
  const larger = policyWith({ including: '@finance' }, ({ groups }) => groups.finance!.push('ann'));
  assert.deepEqual(lost(group, larger), [
    '"pay" no longer needs the approval of 1 of @finance (cleo and dan)',
  ]);
  assert.deepEqual(changesOf(group, larger)[0]!.details, ['this counts for the rule "pay"']);
  assert.deepEqual([lost(larger, group), lost(group, CFO)], [[], []]);
});

test('a rule covers another only if the other includes the same approvers', () => {
  const redundant = (pay: object, other: object): string =>
    matching(
      warningsOf(
        policyWith(pay, ({ rules }) =>
          rules.push({ ...rules[0], including: undefined, name: 'other', ...other }),
        ),
      ),
      /is redundant/,
    )
      .map((each) => each.split('"')[1])
      .join();
  const [cfo, two] = [{ including: 'cleo' }, { including: ['cleo', 'dan'] }];
  assert.equal(redundant(cfo, {}), 'pay');
  assert.equal(redundant(cfo, { approvals: 3 }), '');
  assert.equal(redundant(cfo, { including: '@finance' }), 'pay');
  assert.equal(redundant(cfo, { including: 'dan' }), '');
  assert.equal(redundant(cfo, { ...cfo, approvals: 1 }), 'pay');
  assert.equal(redundant(two, { ...two, approvals: 3 }), '');
});

test('an approver cannot be removed while a rule cannot do without them', () => {
  assert.throws(() => removeApprover(CFO.text, { name: 'cleo' }), {
    message: /"pay" needs the approval of cleo/,
  });
  const next = removeApprover(policyWith({ including: '@finance' }).text, { name: 'cleo' });
  assert.throws(() => removeApprover(next, { name: 'dan' }), {
    message: /"pay" needs the approval of 1 of @finance, which could not be given/,
  });
});
