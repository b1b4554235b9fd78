/** Tests the warnings about unknown names, and about policies that nobody could change again. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newWarnings } from '#src/policy/authoring/changes.js';
import { clusterWarningsOf, type Surroundings } from '#src/policy/authoring/warnings/surroundings.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { type PolicyFile, policyFile } from '../../support/approvals/approvals.js';

type Change = (file: PolicyFile) => unknown;
const parties = ['alice', 'bob', 'charlie'];
const AT_ALICE: Surroundings = {
  parties,
  own: {
    party: 'alice',
    hasKey: (key) => key === 'treasury',
    keyNames: () => ['treasury'],
    clients: ['shop'],
  },
};

function policyOf(...changes: Change[]) {
  const file = policyFile();
  for (const change of changes) change(file);
  return parseApprovalPolicy(JSON.stringify(file), 'approvals.json');
}
const payments =
  (fields: object): Change =>
  (file) =>
    Object.assign(file.rules[0]!, { name: 'pay' }, fields);
const changes =
  (fields: object): Change =>
  (file) =>
    Object.assign(file.rules[1]!, { name: 'change' }, fields);
const sample =
  (fields: object): Change =>
  (file) =>
    file.tests.push({
      name: 't',
      request: { operation: 'refresh', from: 'alice', ...fields },
      expect: 'rejected',
    });
const operators: Change = ({ people }) => {
  for (const [i, person] of Object.values(people).entries()) person.asks = parties[i]!;
};
const warned = (known: Surroundings, ...each: Change[]): string =>
  clusterWarningsOf(policyOf(...each), known).join('\n');

test('warns about unknown parties, keys and clients, and suggests similar names', () => {
  for (const [change, warning] of [
    [
      payments({ from: ['alcie', 'bob'] }),
      /^"pay" names the party alcie, which is not in the .*mean alice\?$/,
    ],
    [payments({ from: 'dave' }), /party dave, .* unless the party is yet to join$/],
    [payments({ key: 'tresury' }), /^"pay" names the key tresury, which alice does not have: .* treasury\?$/],
    [payments({ key: 'ab'.repeat(16) }), /unless the key is yet to be made or only other parties hold it$/],
    [payments({ from: 'alice', client: 'bank' }), /client bank, which alice does not have: check the name/],
    [payments({ from: ['alice', 'bob'], client: 'shpo' }), /client shpo, .* did you mean shop\?$/],
    [sample({ from: 'bobb' }), /^the test "t" names the party bobb, .* did you mean bob\?$/],
    [sample({ key: 'tresury' }), /^the test "t" names the key tresury, .* did you mean treasury\?$/],
    [sample({ client: 'shpo' }), /^the test "t" names the client shpo, .* did you mean shop\?$/],
    [(file) => Object.assign(file.people.ann!, { asks: 'alic' }), /^asks of ann names the party alic, /],
  ] satisfies [Change, RegExp][])
    assert.match(warned(AT_ALICE, change), warning);
});

test('does not warn about names that exist, or that only another party can know', () => {
  for (const fields of [
    { from: 'alice', client: 'shop' },
    { from: 'bob', client: 'shpo' },
    { from: ['alice', 'bob'], client: 'bank' },
  ])
    assert.equal(warned(AT_ALICE, payments(fields), sample({ key: 'treasury' })), '');
  assert.equal(
    warned({}, payments({ key: 'cold', from: 'bob', client: 'bank' }), sample({ key: 'other' })),
    '',
  );
});

test('without a cluster, names are compared with the consoles and the rules of the file', () => {
  assert.match(warned({}, payments({ from: 'alcie' })), /has no console in this file: did you mean alice\?$/);
  assert.match(warned({}, sample({ key: 'tresury' })), /which no rule names: did you mean treasury\?$/);
});

test('only ten unknown names are listed', () => {
  const key = Array.from({ length: 1000 }, (_, i) => `key-${i}`);
  const warnings = warned(AT_ALICE, payments({ key })).split('\n');
  assert.deepEqual([warnings.length, warnings[10]], [11, 'this file has 990 more unknown names']);
});

const LOCKED =
  /^nobody can change the policy again, except the operators of all parties with `approvals install`: "change" /;

test('warns if nobody can change the policy again', () => {
  const formerParty: Change = ({ consoles }) => Object.assign(consoles, { dave: 'http://localhost:1' });
  for (const [known, each, reason] of [
    [{}, [changes({ approvals: 4 })], /needs 4 approvals, and only 3 can be given/],
    [{}, [changes({ consoles: 4 })], /needs 4 consoles/],
    [{ parties }, [changes({ consoles: 4 }), formerParty], /shown at only 3/],
    [{ parties }, [changes({ from: 'alcie' })], /from names no party of the cluster/],
    [{}, [changes({ from: 'alice', client: 'shop' })], /no client can propose a change/],
    [{}, [changes({ approvals: 3 }), operators], /too few if alice, bob or charlie asks/],
    [{ parties }, [changes({ of: ['ann', 'bea'], from: 'bob' }), operators], /too few if bob asks/],
    [{ parties }, [changes({ including: 'ann', from: 'alice' }), operators], /too few if alice asks/],
    [{ suspended: new Set(['ann']) }, [changes({ including: 'ann' })], /needs the approval of ann/],
    [{ suspended: new Set(['ann', 'bea']) }, [changes({})], /ann is suspended; bea is suspended/],
  ] satisfies [Surroundings, Change[], RegExp][]) {
    assert.match(warned(known, ...each), LOCKED);
    assert.match(warned(known, ...each), reason);
  }
});

test('one party that can ask, and one rule that can be met, are enough to change the policy', () => {
  const second: Change = ({ rules }) => rules.push({ name: 'second', operation: 'approvals', approvals: 2 });
  assert.equal(warned({ parties }, operators), '');
  assert.equal(warned({ parties }, changes({ of: ['ann', 'bea'] }), operators), '');
  assert.equal(warned({ parties: [...parties, 'dave'] }, changes({ approvals: 3 }), operators), '');
  assert.equal(warned({ parties }, changes({ approvals: 3 }), operators, second), '');
  assert.equal(warned({ parties, suspended: new Set(['ann']) }), '');
});

test('any rule can never be met if too many of its approvers operate the parties that may ask', () => {
  const policy = policyOf(payments({ approvals: 3 }), operators);
  assert.match([...warningsOf(policy, { parties })].join('\n'), /^"pay" can never be met: approvers do not/m);
});

test('a change warns if the next change depends on untried console addresses', () => {
  const moved =
    (...names: string[]): Change =>
    ({ consoles }) => {
      for (const [i, name] of names.entries()) consoles[name] = `http://localhost:${i + 1}`;
    };
  const after = policyOf(moved('alice', 'bob'));
  assert.deepEqual(newWarnings(policyOf(), after), [
    'nobody can change the policy again unless the new console addresses of alice and bob work',
  ]);
  assert.deepEqual(newWarnings(policyOf(), policyOf(moved('alice'))), []);
  const next = { rpId: 'localhost', consoles: Object.fromEntries(after.consoles) };
  assert.deepEqual(
    newWarnings(
      policyOf((file) => Object.assign(file, { next })),
      after,
    ),
    [],
  );
});
