/**
 * Tests approval policies with failing tests or wrong checksums. Such a policy stays in force if an earlier
 * version accepted it, but is refused as a new policy.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { toHex } from '#src/core/bytes.js';
import { decodeAs } from '#src/core/codec.js';
import { APPROVALS_FILE } from '#src/policy/policy.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import { encodeRequest } from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { requestSchema } from '#src/signer/party/operations/table.js';
import { describeApprovalPolicy } from '#src/signer/service/approvals/approvals.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { PAYEE, policyFile } from '../../../support/approvals/approvals.js';
import { approveAt, decisionAt } from '../../../support/approvals/people.js';
import {
  type Daemons,
  DaemonsWithKey,
  nobody,
  recordsOf,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { gateRecordsOf } from '../../../support/daemons/identity.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

const MISTYPED = PAYEE.replace('6991', '6919');
const WILDCARD = { operation: 'sign', from: 'alice', kind: 'certificate', names: '*.example.com' };
const FLAWS = [
  {
    fields: {
      rules: [
        ...policyFile().rules,
        { name: 'servers', operation: 'sign', names: '*.example.com', approvals: 0 },
      ],
      tests: [{ name: 'a wildcard', request: WILDCARD, expect: 'approved' }],
    },
    flaw: /tests\[0\] \("a wildcard"\) expects approved, and the rules say rejected/,
  },
  {
    fields: { lists: { payees: [PAYEE, MISTYPED] } },
    flaw: /lists\.payees\[1\] "0x\w+" has a wrong checksum/,
  },
];

const textOf = (fields: object, previous: string | null = null): string =>
  JSON.stringify({ ...policyFile(), ...fields, previous });
const put = (daemons: Daemons, self: string, text: string): void =>
  writeFileSync(join(daemons.homes.folderOf(self), APPROVALS_FILE), text, { mode: 0o600 });
const warnings = ({ events }: TestDaemon): string[] =>
  events.flatMap((event) => (event.event === 'approval-policy-warning' ? [event.reason] : []));

test('a flawed policy in force only causes warnings, can be replaced, and leaves a valid audit log', async () => {
  for (const { fields, flaw } of FLAWS) {
    const { daemons } = await shared.make();
    for (const self of ['alice', 'bob']) put(daemons, self, textOf(fields));
    await daemons.startAll();
    const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
    const { policyApprovals } = alice.context;
    assert.match(warnings(alice).join(), flaw);
    policyApprovals.reread()();
    assert.equal(warnings(alice).filter((warning) => flaw.test(warning)).length, 2);
    assert.match(String(describeApprovalPolicy(alice).warnings), flaw);

    const text = textOf({}, policyApprovals.file.policy!.hash);
    const changed = alice.daemon.ask(approvals.requestOf({ text }, alice.context), nobody());
    await approveAt(alice, bob);
    await changed;
    assert.deepEqual([policyApprovals.file.policy?.text, policyApprovals.file.warnings], [text, []]);
    assert.equal(recordsOf(daemons, 'alice', 'approval-policy').length, 2);
    const log = join(daemons.homes.folderOf('alice'), AUDIT_FILE);
    assert.deepEqual((await verifyLogs([log], { peopleChecker: () => new RecordedApprovals() })).faults, []);
  }
});

test('refuses a flawed policy as a new policy, but accepts it as a missed change', async () => {
  for (const { fields, flaw } of FLAWS) {
    const { daemons } = await shared.make();
    const bob = await daemons.start('bob', { policy: textOf({}) });
    const { policyApprovals } = bob.context;
    const text = textOf(fields, policyApprovals.file.policy!.hash);
    const refusal = { code: 'CONFIG', message: flaw };
    assert.throws(() => policyApprovals.install(text), refusal);
    for (const _again of [1, 2]) assert.throws(() => policyApprovals.checkNext(text), refusal);
    put(daemons, 'bob', text);
    assert.throws(() => policyApprovals.reread()(), refusal);
    assert.equal(policyApprovals.file.policy?.text, textOf({}));

    const take = (next: string): void => {
      const request = encodeRequest(
        approvals.requestOf({ text: next }, { ...bob.context, isUp: () => true }),
      );
      const id = describeRequest('alice', decodeAs(requestSchema, request, request.length)).id;
      const given = [decisionAt(bob, 'ann', id), decisionAt({ ...bob, self: 'alice' }, 'bea', id)];
      policyApprovals.takeMissed('alice', {
        from: 'alice',
        request,
        approvals: given,
        gateRecords: gateRecordsOf(id, 'alice', 'bob'),
      });
    };
    assert.throws(() => policyApprovals.file.missed(textOf(fields, '00'.repeat(32))), /does not follow/);
    take(text);
    assert.equal(policyApprovals.file.policy?.text, text);
    assert.match(warnings(bob).join(), flaw);
  }
});

test('warns at startup about each rule that does not match a call with attached coin', async () => {
  const contracts = [{ chain: 1, address: PAYEE, name: 'Pool', functions: ['function stake() payable'] }];
  const rule = { operation: 'sign', allow: ['calls'], chain: 1, contract: PAYEE, asset: 'ETH', approvals: 2 };
  const rules = Array.from({ length: 12 }, (_, at) => ({ name: `stakes ${at}`, ...rule }));
  const { daemons } = await shared.make();
  put(daemons, 'bob', textOf({ contracts, rules }));
  assert.deepEqual(
    warnings(await daemons.start('bob')).map((warning) => warning.split(',')[0]),
    rules.map(({ name }) => `"${name}" does not allow stake`),
  );
});

test('unknown names and a lock-out are reported in a proposal, in the log and for the policy in force', async () => {
  const { daemons } = await shared.make();
  const alice = await daemons.start('alice', { policy: textOf({ rules: [policyFile().rules[1]] }) });
  const { policyApprovals, store } = alice.context;
  policyApprovals.warnings.clients = () => ['shop'];
  const id = toHex(store.list()[0]!.keyId);
  const rules = [
    { name: 'pay', operation: 'refresh', key: [id, id.replace(/./g, '0')], approvals: 0 },
    { name: 'shop', operation: 'keygen', from: 'alice', client: 'shpo', approvals: 0 },
    { name: 'change', operation: 'approvals', from: 'charlie', approvals: 2 },
  ];
  const text = textOf({ rules }, policyApprovals.file.policy!.hash);
  const expected =
    /^nobody can change the policy again.*\n"pay" names the key 0{32},.*\n.*did you mean shop\?\n.*party charlie, which is not/;
  const { fields } = policyApprovals.describeChange(text);
  assert.match(fields.map(({ value }) => value).join('\n'), expected);
  policyApprovals.install(text);
  assert.match(warnings(alice).join('\n'), expected);
  assert.match(describeApprovalPolicy(alice).warnings!.join('\n'), expected);
});

test('a reload does not undo a policy that came into force after the file was read', async () => {
  const { daemons } = await shared.make();
  const { policyApprovals } = (await daemons.start('bob', { policy: textOf({}) })).context;
  put(daemons, 'bob', textOf({ lists: { payees: [] } }));
  const apply = policyApprovals.reread();
  assert.equal(policyApprovals.file.policy?.text, textOf({}));
  const { hash } = policyApprovals.install(textOf({ groups: { treasury: ['ann', 'bea'] } }));
  apply();
  assert.equal(policyApprovals.file.policy?.hash, hash);
});
