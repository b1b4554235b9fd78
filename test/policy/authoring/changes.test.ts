// Tests the description of a change to the approval policy. No part of a change may be hidden.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { parsePeriod } from '#src/core/duration.js';
import { changesOf, describeChange, newWarnings } from '#src/policy/authoring/changes.js';
import { listProblems, textsIn } from '#src/policy/lists.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { enrolmentId } from '#src/policy/passkey-id.js';
import { type ApprovalPolicy, approvalPolicySchema } from '#src/policy/policy.js';
import {
  Authenticator,
  PAYEE,
  PEOPLE,
  type PolicyFile,
  policyFile,
} from '../../support/approvals/approvals.js';
import { RULE_VALUES } from '../../support/approvals/rule-values.js';
import { either } from '../../support/torture.js';

const OTHER = `0x${'35'.repeat(20)}`;

const policyWith = (change: (file: PolicyFile) => unknown = () => {}) => {
  const file = policyFile();
  change(file);
  return parseApprovalPolicy(JSON.stringify(file), 'approvals.json');
};

const decodedOf = (before: ApprovalPolicy, after: ApprovalPolicy) =>
  describeChange(changesOf(before, after), newWarnings(before, after));

const linesOf = (change: (file: PolicyFile) => unknown): string[] =>
  decodedOf(policyWith(), policyWith(change)).fields.map(({ name, value }) => `${name}: ${value}`);

test("describes a new approver with the passkey's fingerprint and the rules under which they can approve", () => {
  const { passkey } = new Authenticator();
  assert.deepEqual(
    linesOf((file) => {
      file.people.dan = { passkeys: [passkey], asks: 'bob' };
      file.groups.treasury!.push('dan');
    }),
    [
      `people: Adds the approver dan\n- passkey with the fingerprint ${enrolmentId('dan', passkey)}\n` +
        '- operates bob, and cannot approve its requests\n- can approve "payments to known payees" and "changes of this file"',
      'groups: Adds dan to the group treasury\n- this counts for the rule "payments to known payees"',
    ],
  );
});

test('shows warnings first, and counts them in the summary', () => {
  const { passkey } = new Authenticator();
  const after = policyWith((file) => {
    file.people.ann!.passkeys = [passkey];
    Object.assign(file.rules[0]!, { consoles: 1, to: undefined, amount: '5000000' });
    file.rules[1]!.approvals = 1;
    file.tokens[0]!.address = OTHER;
  });
  const { summary, fields } = decodedOf(policyWith(), after);
  assert.deepEqual(
    fields.slice(0, 4).map(({ name, value }) => `${name}: ${value}`),
    [
      'warning: ann gets a new passkey, whose holder approves as ann: ask ann for its fingerprint',
      'warning: "payments to known payees" needs fewer consoles than before',
      'warning: "changes of this file" needs fewer approvers than before',
      'warning: USDC gets another address or other decimals, so its limits mean something else',
    ],
  );
  assert.ok(
    fields.some(({ value }) => value.endsWith('lets one approver change the policy, and so everything')),
  );
  assert.match(
    summary,
    /^policy change: new passkey for ann, and removes 1 passkey of ann; changes the rule "payments to known payees"; .* \(\d warnings\)$/,
  );
  const rule = fields.find(({ name }) => name === 'rules')!.value;
  assert.match(
    rule,
    /^- no longer: to an address in the list payees\n- no longer: up to 250,000 USDC at a time$/m,
  );
  assert.match(rule, /^- new: up to 5,000,000 USDC at a time\n- in full: Spending USDC .* to anybody, /m);
  assert.deepEqual(newWarnings(after, after), []);
});

test('reports recipient names, changes of order, and changes that affect only the formatting', () => {
  assert.deepEqual(
    linesOf((file) => Object.assign(file.lists, { payees: [{ address: OTHER, name: 'Acme Ltd' }] })),
    [
      `lists: Adds "Acme Ltd" to the list payees\n- "Acme Ltd" at ${OTHER}\n- this counts for the rule "payments to known payees"`,
      `lists: Removes ${PAYEE} from the list payees`,
    ],
  );
  assert.deepEqual(
    linesOf((file) => file.rules.reverse()),
    [
      'rules: Changes the order of the rules\n- the rule "changes of this file"\n- the rule "payments to known payees"',
    ],
  );
  assert.deepEqual(
    linesOf((file) => Object.assign(file.rules[0]!, { key: ['treasury'] })),
    ['file: Changes only how the file is written\n- all approvers, rules and lists stay as they are'],
  );
  assert.deepEqual(changesOf(policyWith(), policyWith()), []);
});

// Generators for arbitrary pairs of policies. The policies only fit the schema, because the description must
// not rely on further checks.

const one = <T>(...values: T[]) => fc.constantFrom(...values);
const several = <T>(item: fc.Arbitrary<T>, minLength = 0) => fc.array(item, { minLength, maxLength: 3 });
const named = <T>(item: fc.Arbitrary<T>) =>
  fc.dictionary(one('ann', 'bea', 'constructor'), item, { maxKeys: 3 });
const withAny = (required: Record<string, fc.Arbitrary<unknown>>, optional: typeof required) =>
  fc.record({ ...required, ...optional }, { requiredKeys: Object.keys(required) });
const [address, chain, title] = [one(PAYEE, PAYEE.toLowerCase(), OTHER), one(1, 10), one('One', 'Two')];
const ruleFields = Object.fromEntries(
  Object.entries(RULE_VALUES).map(([field, values]) => [field, one<unknown>(...values)]),
);

const SECTIONS = {
  rpId: one('localhost', 'example.com'),
  consoles: named(one('http://localhost:1', 'http://localhost:2')),
  people: named(
    withAny(
      { passkeys: several(one(...Object.values(PEOPLE).map(({ passkey }) => passkey)), 1) },
      { asks: several(one('alice', 'bob'), 1) },
    ),
  ),
  viewers: named(
    fc.record({
      role: one('viewer', 'clerk'),
      passkeys: fc.tuple(
        fc.record({ id: one('AAAA', 'BBBB'), algorithm: one(-7, -8), key: one('CCCC', 'DDDD') }),
      ),
    }),
  ),
  groups: named(several(one('ann', 'bea'))),
  holdNewPayees: one('24h', '48h'),
  lists: named(
    several(
      fc.oneof(
        one('a', 'a b', '\u00e9'),
        withAny({ address, name: title }, { notBefore: one('2026-03-02T09:30:00Z', '2099-03-02T09:30:00Z') }),
      ),
    ),
  ),
  tokens: several(fc.record({ chain, address, symbol: one('USDC', 'DAI'), decimals: one(6, 18) })),
  chains: several(fc.record({ chain, name: title, coin: one('ETH', 'POL') })),
  contracts: several(
    withAny(
      { chain, address, name: title },
      {
        delegate: fc.boolean(),
        functions: several(
          withAny(
            { abi: one('function a()', 'function b()') },
            { asset: title, amount: title, to: title, units: named(title) },
          ),
        ),
      },
    ),
  ),
  next: fc.option(
    fc.record({
      rpId: one('a.org', 'b.org'),
      consoles: fc.record({ alice: one('https://a.org', 'https://b.org') }),
    }),
    { nil: undefined },
  ),
  wallets: several(withAny({ descriptor: one('wsh(a)', 'wsh(b)') }, { name: title })),
  rules: several(
    withAny({ name: title }, ruleFields).map((rule) => ({
      operation: 'sign',
      approvals: 3,
      perMonth: '7',
      ...rule,
    })),
  ),
  budgets: several(
    withAny(
      {
        name: title,
        assets: one([{ asset: 'BTC' }], [{ chain: 1, asset: 'ETH' }], [{ chain: 10, asset: 'ETH' }]),
      },
      {
        to: one('Acme', '@payees'),
        key: one('treasury', 'payroll'),
        perDay: one('1', '2'),
        monthZone: one('Europe/Zurich', 'Asia/Tokyo'),
        totals: title,
      },
    ).map((budget) => ({ perMonth: '7', ...budget })),
  ),
  tests: several(
    withAny(
      {
        name: title,
        request: withAny(
          { operation: one('sign', 'terms'), from: one('alice', 'bob') },
          { amount: one('1', '2') },
        ),
        expect: one('approved', 'rejected'),
      },
      {
        approvals: named(one('alice', 'bob')),
        at: one('2026-03-02T09:30:00Z'),
        spent: one('1'),
        spentInMonth: one('1', '2'),
        feesSpent: one('1'),
      },
    ),
  ),
} satisfies Record<Exclude<keyof typeof approvalPolicySchema.shape, 'version' | 'previous'>, unknown>;

function unchecked(sections: object): {
  readonly policy: ApprovalPolicy;
  readonly data: Record<string, unknown>;
} {
  const text = JSON.stringify({ version: 1, previous: null, ...sections });
  const file = approvalPolicySchema.parse(JSON.parse(text));
  const map = <T>(record: Record<string, T>) => new Map(Object.entries(record));
  const maps = { consoles: map(file.consoles), people: map(file.people), groups: map(file.groups) };
  return {
    data: file,
    policy: {
      ...file,
      ...maps,
      viewers: map(file.viewers),
      next: file.next && { ...file.next, consoles: map(file.next.consoles) },
      text,
      hash: '',
      paymentHash: '',
      lists: textsIn(file.lists),
      holdNewPayeesMillis: parsePeriod(file.holdNewPayees ?? ''),
      names: new Map(),
      payees: new Set(),
    },
  };
}

/** Returns the paths of all strings, numbers and booleans in a value. */
const leavesOf = (value: unknown, path: string[] = []): string[][] =>
  typeof value === 'object' && value !== null
    ? Object.entries(value).flatMap(([key, each]) => leavesOf(each, [...path, key]))
    : [path];

/**
 * Whether a policy fits the schema. In addition, a rule that needs no approvals must not name approvers or
 * consoles, `monthZone` requires `perMonth`, and a list must not repeat an address that has a hold.
 */
function isFit(sections: object): boolean {
  const { data } = approvalPolicySchema.safeParse({ version: 1, previous: null, ...sections });
  if (data === undefined || [...listProblems(data.lists)].some(({ what }) => what.includes('notBefore')))
    return false;
  return data.rules.every(
    ({ approvals, of, including, consoles, perMonth, monthZone }) =>
      (approvals > 0 || (of ?? including ?? consoles) === undefined) &&
      (perMonth !== undefined || monthZone === undefined),
  );
}

const files = fc.record(SECTIONS).filter(isFit);

test('for any two policies, mentions exactly the sections that differ, in printable ASCII', async () => {
  const mixed = fc.subarray(Object.keys(SECTIONS) as (keyof typeof SECTIONS)[]);
  await fc.assert(
    fc.property(files, files, mixed, (first, second, taken) => {
      const before = unchecked(first);
      const after = unchecked({ ...first, ...Object.fromEntries(taken.map((name) => [name, second[name]])) });
      const changes = changesOf(before.policy, after.policy);
      const differing = taken.filter(
        (name) => JSON.stringify(before.data[name]) !== JSON.stringify(after.data[name]),
      );
      const mentioned = new Set(
        changes.map(({ section }) => section).filter((section) => section !== 'file'),
      );
      assert.deepEqual([...mentioned].sort(), differing.sort());
      assert.equal(changes.length === 0, before.policy.text === after.policy.text);
      for (const { value } of describeChange(changes, []).fields) assert.match(value, /^[ -~\n]+$/);
    }),
    { numRuns: either(50, 200) },
  );
});

test('changing any single value in the new policy changes the description, even among other changes', async () => {
  const at = (value: unknown, path: readonly string[]) =>
    path.reduce((inner, key) => (inner as Record<string, unknown> | undefined)?.[key], value);
  let compared = 0;
  await fc.assert(
    fc.property(files, files, files, (first, second, donor) => {
      const before = unchecked(first).policy;
      const words = changesOf(before, unchecked(second).policy);
      for (const path of leavesOf(second)) {
        const [value, other] = [at(second, path), at(donor, path)];
        if (typeof other !== typeof value || other === value) continue;
        const third = JSON.parse(JSON.stringify(second));
        Object.assign(at(third, path.slice(0, -1))!, { [path.at(-1)!]: other });
        if (!isFit(third)) continue;
        compared += 1;
        assert.ok(!isDeepStrictEqual(changesOf(before, unchecked(third).policy), words), path.join('.'));
      }
    }),
    { numRuns: 20 },
  );
  assert.ok(compared > 20, `${compared} values were compared`);
});

test('warns about a rule that needs fewer approvers or consoles, even if it was renamed', () => {
  const before = policyWith((file) => {
    file.rules[1]!.approvals = 3;
  });
  const warningsAfter = (fields: object) =>
    newWarnings(
      before,
      policyWith((file) => Object.assign(file.rules[1]!, { name: 'changes', ...fields })),
    );
  assert.deepEqual(warningsAfter({ approvals: 2 }), [
    '"changes" needs fewer approvers than "changes of this file", which is removed',
  ]);
  assert.match(warningsAfter({ approvals: 3, consoles: 1 })[0]!, /needs fewer consoles than "changes of/);
  assert.deepEqual(warningsAfter({ approvals: 3 }), []);
});
