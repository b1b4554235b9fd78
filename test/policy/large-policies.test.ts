/** Tests the limits of a large approval policy, and that using one does not depend on its number of payees. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changesOf, newWarnings } from '#src/policy/authoring/changes.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { listingsAt } from '#src/policy/authoring/holds.js';
import { parseAcceptedPolicy } from '#src/policy/parse.js';
import { policyFile } from '../support/approvals/approvals.js';
import { manyPayees } from '../support/approvals/many-payees.js';

const payees = manyPayees(5_000);
const textOf = (fields: object): string => JSON.stringify({ ...policyFile(), ...fields }, null, 2);
const many = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));

function cpuMillisOf(run: () => void): number {
  const start = process.cpuUsage();
  run();
  return process.cpuUsage(start).user / 1000;
}

test('only the addresses in lists can make a policy large', () => {
  const refused = (lists: object, message: RegExp, fields = {}): void =>
    assert.throws(() => parseAcceptedPolicy(textOf({ lists, ...fields }), 'f'), { code: 'CONFIG', message });
  const addresses = payees.map(({ address }) => address);
  refused({ payees: addresses, more: [...addresses, 'x'] }, /10001 entries, and at most 10000 fit/);
  refused({ payees, ...Object.fromEntries(many(1_000, (at) => [`l${at}`, []])) }, /more than 1000 lists/);
  const tooMuch = /more than 131072 bytes beside the addresses/;
  refused({ payees: [], names: many(200, (at) => `${at}`.repeat(333)) }, tooMuch);
  const rules = many(4, (at) => ({
    ...policyFile().rules[0],
    name: `r${at}`,
    to: addresses.slice(0, 1_000),
  }));
  refused({}, tooMuch, { rules });
});

test('5,000 payees fit into each of 100 rules, and their change is described quickly', () => {
  const rules = many(100, (at) => ({ ...policyFile().rules[0], name: `r${at}`, perDay: `${at + 1}` }));
  const before = readApprovalPolicy(textOf({ rules }), 'f');
  const text = textOf({ rules, lists: { payees } });
  const millis = cpuMillisOf(() => {
    const after = readApprovalPolicy(text, 'f');
    assert.ok(newWarnings(before, after).length < 200);
    assert.match(changesOf(before, after)[0]!.headline, /and 4,?998 others/);
    assert.equal(parseAcceptedPolicy(text, 'f'), after);
  });
  assert.ok(millis < 10_000, `${millis} ms`);
});

test('the holds at a time are found without looking at each of them', () => {
  const policy = parseAcceptedPolicy(textOf({ lists: { payees: payees.toReversed() } }), 'f');
  for (const ended of [2_500, 0, 5_000, 1, 4_999]) {
    const now = new Date(Date.parse(payees[0]!.notBefore) + (ended - 1) * 60_000);
    const names = listingsAt(policy, now);
    const firstHeld = payees.findIndex(({ address }) => names.get(address.toLowerCase())!.heldUntil);
    assert.equal(firstHeld, ended === 5_000 ? -1 : ended);
    const millis = cpuMillisOf(() => many(10_000, () => listingsAt(policy, now)));
    assert.ok(millis < 300, `${millis} ms`);
  }
});
