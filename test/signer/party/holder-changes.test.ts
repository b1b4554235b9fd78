// Replacing, adding and removing holders keeps the thresholds of a key.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import {
  checkChanges,
  type HolderChanges,
  policyAfter,
} from '#src/signer/party/operations/holder-changes.js';

const NAMES = ['a', 'b', 'c', 'd', 'e'];
const cluster = { parties: NAMES.map((name) => ({ name })) } as unknown as ClusterConfig;
const policy = (json: object) => parsePolicy(json, NAMES, true);
const two = (...of: unknown[]) => ({ threshold: 2, of });
const GROUPS = { and: ['a', { or: ['b', 'c'] }] };

test('each key keeps its thresholds and its groups', () => {
  const cases: [object, HolderChanges, object][] = [
    [two('a', 'b', 'c'), { replace: [['b', 'e']] }, two('a', 'e', 'c')],
    [two('a', 'b', 'c'), { replace: [['d', 'e']] }, two('a', 'b', 'c')],
    [two('a', 'b', 'c'), { add: ['d', 'a'], remove: ['b'] }, two('a', 'c', 'd')],
    [{ and: ['a', 'b'] }, { add: ['c'] }, { and: ['a', 'b', 'c'] }],
    [GROUPS, { replace: [['c', 'd']] }, { and: ['a', { or: ['b', 'd'] }] }],
  ];
  for (const [before, changes, wanted] of cases)
    assert.deepEqual(policyAfter(policy(before), changes, cluster), policy(wanted));
});

test("a change that does not fit a key's signing policy fails with the reason", () => {
  const cases: [object, HolderChanges, RegExp][] = [
    [two('a', 'b'), { remove: ['b'] }, /too few holders would be left without b/],
    [two('a', 'b', 'c'), { replace: [['b', 'c']] }, /c holds the key already/],
    [GROUPS, { add: ['d'] }, /not clear in which group d/],
    [GROUPS, { remove: ['a'] }, /alone/],
  ];
  for (const [before, changes, why] of cases)
    assert.throws(() => policyAfter(policy(before), changes, cluster), why);
});

test('refuses changes that are invalid for every key', () => {
  const cases: [HolderChanges, RegExp][] = [
    [{ policy: two('a', 'b'), add: ['c'] }, /cannot be combined with/],
    [{ replace: [['a', 'e']], remove: ['a'] }, /name a twice/],
    [{ replace: [['a', 'z']] }, /z would get a share, and is not a party/],
  ];
  for (const [changes, why] of cases) assert.throws(() => checkChanges(changes, cluster), why);
});
