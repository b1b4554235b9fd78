/**
 * Tests with generated policies that none allows more than in version 0.7, whose own code judges them too.
 * What a policy has lost must be explained: by a default that `approvals check` lists, or by a new risk flag.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import * as fc from 'fast-check';
import { narrowedFieldsOf } from '#src/policy/authoring/warnings/warnings.js';
import { decodeMessage, type MessageTypeName } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { evaluatePolicy, type RuleRequest } from '#src/policy/rules/rules.js';
import { withAny } from '../../support/approvals/any.js';
import { SAFE, USDC, VAULT } from '../../support/corpus/ethereum.js';
import { keyFor } from '../../support/corpus/message.js';
import { NOW } from '../../support/corpus/others.js';
import { FLAGGED, MESSAGES, policyTextOf } from '../../support/corpus/since-0.7.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';
import { either } from '../../support/torture.js';

const THIS_VERSION = { decodeMessage, parseApprovalPolicy, evaluatePolicy };
type Version = typeof THIS_VERSION;

async function released(): Promise<Version> {
  const folder = buildRelease('0.7.0', 'program');
  const modules = ['content/content', 'approvals/parse', 'approvals/rules/rules'].map(
    (name) => import(pathToFileURL(join(folder, 'dist', `${name}.js`)).href),
  );
  return Object.assign({}, ...(await Promise.all(modules)));
}

/** Returns a request for each message that a version can decode. */
async function requestsOf(version: Version): Promise<ReadonlyMap<string, RuleRequest>> {
  const policy = version.parseApprovalPolicy(policyTextOf([]), 'approvals.json');
  const requests = new Map<string, RuleRequest>();
  for (const [name, { kind, message, path }] of Object.entries(MESSAGES))
    try {
      const context = { ...policy, key: keyFor(kind), path };
      const decoded = await version.decodeMessage(kind as MessageTypeName, message, context);
      requests.set(name, { from: 'alice', operation: 'sign', messages: [{ kind, ...decoded }] });
    } catch (error) {
      assert.equal((error as { code?: string }).code, 'CONTENT', name);
    }
  return requests;
}

/** Returns one of `choices` in about a third of all rules. */
const sometimes = (...choices: readonly object[]): fc.Arbitrary<object> =>
  fc.oneof({ arbitrary: fc.constant({}), weight: 2 }, fc.constantFrom(...choices));

const valuesOf = (field: string, ...values: readonly unknown[]): object[] =>
  values.map((value) => ({ [field]: value }));

const merged = (...parts: readonly fc.Arbitrary<object>[]): fc.Arbitrary<object> =>
  fc.tuple(...parts).map((all) => Object.assign({}, ...all));

const forMoney = merged(
  fc.constantFrom({}, { chain: 1 }, { chain: 1, asset: 'ETH' }, { chain: 1, asset: 'USDC' }),
  fc.constantFrom(
    {},
    ...valuesOf('allow', [], 'calls', 'deployments', ['calls', 'delegatecalls', 'unread-bytes']),
  ),
  sometimes(...valuesOf('function', 'transfer', ['approve', 'permit'])),
  sometimes(
    { contract: [USDC, VAULT, SAFE] },
    { codeHash: '*' },
    { type: ['SafeTx', 'PackedUserOperation'] },
  ),
  sometimes({ account: '*' }, { to: '@payees' }, { kind: 'ethereum' }, { kind: 'ethereum-typed-data' }),
  sometimes({ chain: 1, fee: '1' }, { chain: 1, feesPerDay: '1' }, { value: '1' }),
);

const forOtherChains = merged(
  fc.constantFrom({ asset: 'BTC' }, { asset: 'SOL' }),
  sometimes({ fee: '1' }, { feesPerDay: '1' }, { to: '@payees' }, { allow: [] }),
);

const forCredentials = merged(
  sometimes(...valuesOf('kind', 'certificate', 'ssh-certificate', 'jwt', 'ssh', ['crl', 'ocsp'])),
  // In version 0.7, a lone `*` is no pattern. It must not begin to mean "any".
  sometimes(...valuesOf('names', '*', ['deploy', '*.example.com']), ...valuesOf('subject', '*', 'ann')),
  sometimes({ days: 400 }, { minutes: 2880 }),
  sometimes(
    { issuer: 'shop' },
    { forceCommand: 'backup' },
    { statuses: 'good' },
    { user: '*' },
    { ca: true },
  ),
);

const rule = merged(
  fc.oneof(forMoney, forMoney, forOtherChains, forCredentials),
  sometimes({ approvals: 2 }),
);

const RANKS = ['rejected', 'waiting', 'approved'];

test('no policy allows more than in version 0.7, and each loss has a listed cause', {
  skip: LACKS_RELEASES,
}, async () => {
  const old = await released();
  const [before, after] = [await requestsOf(old), await requestsOf(THIS_VERSION)];
  assert.deepEqual([...after.keys()], [...before.keys()]);
  const flagged = new Set(Object.values(FLAGGED).flatMap(Object.keys));
  const rankOf = (version: Version, policy: ApprovalPolicy, request: RuleRequest): number =>
    RANKS.indexOf(version.evaluatePolicy(policy, request, [], { now: NOW, spent: () => '0' }).decision);
  let losses = 0;
  await fc.assert(
    fc.property(fc.array(rule, { minLength: 1, maxLength: 2 }), (rules) => {
      const [was, is] = [old, THIS_VERSION].map((version) =>
        version.parseApprovalPolicy(policyTextOf(rules), 'approvals.json'),
      ) as [ApprovalPolicy, ApprovalPolicy];
      assert.deepEqual([is.hash, is.paymentHash], [was.hash, was.paymentHash]);
      const lifted = parseApprovalPolicy(
        policyTextOf(rules.map((each, at) => withAny(each, narrowedFieldsOf(is.rules[at]!, is)))),
        'approvals.json',
      );
      for (const [name, request] of after) {
        const [then, now] = [rankOf(old, was, before.get(name)!), rankOf(THIS_VERSION, is, request)];
        assert.ok(now <= then, `allows ${name}`);
        if (now === then || flagged.has(name)) continue;
        losses += 1;
        assert.equal(rankOf(THIS_VERSION, lifted, request), then, `loses ${name}`);
      }
    }),
    { numRuns: either(50, 3000) },
  );
  assert.ok(losses > 0);
});
