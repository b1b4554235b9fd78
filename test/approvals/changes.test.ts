import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changesOf, newWarnings } from '#src/approvals/changes.js';
import { parseApprovalPolicy } from '#src/approvals/parse.js';
import { PAYEE, type PolicyFile, policyFile } from '../support/approvals/approvals.js';

const policyWith = (change: (file: PolicyFile) => void) => {
  const file = policyFile();
  change(file);
  return parseApprovalPolicy(JSON.stringify(file), 'approvals.json');
};

test('people read what a change adds, removes and replaces, and what it may not have meant', () => {
  const before = policyWith((file) => file.rules.push({ name: 'old', operation: 'terms', approvals: 0 }));
  const after = policyWith((file) => {
    file.groups.treasury = ['ann'];
    file.lists.others = [PAYEE];
    file.rules[1]!.approvals = 1;
    file.rules.push({ name: 'new', operation: 'terms', approvals: 0 });
  });
  assert.deepEqual(changesOf(before, before), []);
  assert.deepEqual(
    changesOf(before, after).map(({ name, value }) => [name, value.replace(/\{.*\}/g, '{}')]),
    [
      ['groups: treasury', '- "bea"\n- "cleo"'],
      ['rules: changes of this file', '- approvals: 2\n+ approvals: 1'],
      ['rules: old', '- {}'],
      ['lists: others', `+ ["${PAYEE}"]`],
      ['rules: new', '+ {}'],
    ],
  );
  assert.deepEqual(newWarnings(before, after), [
    '"payments to known payees" can never be met: it needs 2 people, and 1 can approve',
    '"new" lets keys be disabled, or their kinds changed, without a person\'s approval',
    '"new" needs fewer people than "payments to known payees", and they can enable its key, or change what the key signs',
    '"changes of this file" lets one person change this file, and so everything',
    '"changes of this file" needs fewer people than "payments to known payees", and they can remove that rule',
  ]);
  assert.deepEqual(newWarnings(after, after), []);
});

test('of what is there before and after, only what differs is shown, also another order', () => {
  const lines = (change: (file: PolicyFile) => void): string[] =>
    changesOf(
      policyWith(() => {}),
      policyWith(change),
    ).map(({ name, value }) => `${name}\n${value}`);
  const payments = 'rules: payments to known payees\n';
  assert.deepEqual(
    lines((file) => Object.assign(file.rules[0]!, { amount: '5', to: undefined, hours: undefined })),
    [`${payments}- to: "@payees"\n- amount: "250000"\n+ amount: "5"`],
  );
  assert.deepEqual(
    lines((file) => file.groups.treasury!.reverse()),
    ['groups: treasury\n- ["ann","bea","cleo"]\n+ ["cleo","bea","ann"]'],
  );
  assert.deepEqual(
    lines((file) => Object.assign(file.people.ann!, { asks: ['alice'] })),
    ['people: ann\n+ asks: ["alice"]'],
  );
});

test('a change of the catalog or of a name is shown whole, also among entries of one name', () => {
  const vault = (chain: number, ...functions: string[]) => ({
    chain,
    address: PAYEE,
    name: 'Vault',
    functions,
  });
  const [pause, sweep] = ['function pause()', 'function sweep(address to)'];
  const lines = (before: object, after: object): string[] =>
    changesOf(
      policyWith((file) => Object.assign(file, before)),
      policyWith((file) => Object.assign(file, after)),
    ).map(({ name, value }) => `${name}\n${value}`);
  const first = `contracts: Vault, ${PAYEE} on chain 1\n`;
  assert.deepEqual(
    lines({ contracts: [vault(1, pause), vault(10)] }, { contracts: [vault(1, pause, sweep), vault(10)] }),
    [`${first}+ functions: "${sweep}"`],
  );
  assert.deepEqual(lines({ contracts: [vault(10)] }, { contracts: [vault(1, pause, sweep), vault(10)] }), [
    `${first}+ {"chain":1,"address":"${PAYEE}","name":"Vault"}\n+ functions: "${pause}"\n+ functions: "${sweep}"`,
  ]);
  const chain = (coin: string) => ({ chains: [{ chain: 777001, name: 'Ours', coin }] });
  assert.deepEqual(lines(chain('A'), chain('B')), ['chains: Ours, chain 777001\n- coin: "A"\n+ coin: "B"']);
  const named = (name: string) => ({ lists: { payees: [{ address: PAYEE, name }] } });
  assert.deepEqual(lines(named('Acme'), named('Bolt')), [
    `lists: payees\n- {"address":"${PAYEE}","name":"Acme"}\n+ {"address":"${PAYEE}","name":"Bolt"}`,
  ]);
  const tests = (from: string) => ({
    tests: [from, 'bob'].map((from) => ({
      name: 'same',
      request: { operation: 'sign', from },
      expect: 'rejected',
    })),
  });
  assert.deepEqual(lines(tests('alice'), tests('carol')), [
    'tests: same\n- request: from: "alice"\n+ request: from: "carol"',
  ]);
});
