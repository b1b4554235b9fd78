import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import * as edits from '#src/policy/authoring/edits.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { appendAt, removeAt, setAt } from '#src/policy/authoring/json-edits.js';
import * as limits from '#src/policy/authoring/limit-edits.js';
import type { NewPayee } from '#src/policy/authoring/payee-edits.js';
import { enrolmentId } from '#src/policy/passkey-id.js';
import { Authenticator, CONSOLES, PAYEE } from '../../support/approvals/approvals.js';
import { addPayee, removePayee } from '../../support/approvals/payee-edits.js';

const read = (text: string) => readApprovalPolicy(text, 'approvals.json');
const person = () => ({ passkeys: [new Authenticator().passkey] });
const OTHER = '0x83F20F44975D03b1b09e64809B757c47f942BEeA';
const USDC = { chain: 1, address: PAYEE, symbol: 'USDC', decimals: 6 };
const VAULT = { chain: 1, address: OTHER, name: 'Vault', functions: ['function pause()'] };
const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2 };
const PAY = { name: 'pay', operation: 'sign', to: '@payees', approvals: 2, of: '@treasury' };

const fileWith = (more: object = {}): string =>
  `${JSON.stringify(
    {
      version: 1,
      previous: null,
      rpId: 'localhost',
      consoles: { alice: 'http://localhost:9001', bob: 'http://localhost:9002' },
      people: { ann: person(), bea: person(), cleo: person() },
      groups: { treasury: ['ann', 'bea', 'cleo'] },
      lists: { payees: [] },
      rules: [PAY, CHANGES],
      ...more,
    },
    null,
    '\t',
  )}\n`;

test('a change followed by its reverse restores the text, including its layout', () => {
  const text = fileWith({ tokens: [], contracts: [] }).replace('"rpId": ', '"rpId"  :  ');
  const pairs = [
    [
      edits.addApprover(text, { name: 'dora', ...person(), groups: ['@treasury'] }),
      edits.removeApprover,
      'dora',
    ],
    [edits.addToken(text, USDC), edits.removeToken, 'usdc'],
    [edits.addContract(text, VAULT), edits.removeContract, OTHER.toLowerCase()],
    [
      edits.addParty(text, { name: 'charlie', console: 'http://localhost:9003/' }),
      edits.removeParty,
      'charlie',
    ],
  ] as const;
  const same = text.replace('null', `"${read(text).hash}"`);
  for (const [next, remove, name] of pairs) {
    assert.notEqual(next, same);
    assert.equal(remove(next, { name }, 'draft'), same);
  }
  const paid = addPayee(text, { address: PAYEE, name: 'Acme Ltd' });
  assert.equal(read(paid).names.get(PAYEE.toLowerCase())?.name, 'Acme Ltd');
  for (const payee of ['Acme Ltd', PAYEE.toLowerCase()])
    assert.equal(removePayee(paid, { payee }, 'draft'), same);
});

test('one passkey is removed by its fingerprint or id, unless it is the last', () => {
  const [lost, spare] = [new Authenticator().passkey, new Authenticator().passkey];
  const text = fileWith({ people: { ann: { passkeys: [spare, lost] }, bea: person(), cleo: person() } });
  const [fingerprint, other] = [enrolmentId('ann', lost), enrolmentId('ann', spare).slice(0, 16)];
  const remove = (passkey?: string, name = 'ann', from = text) =>
    edits.removePasskey(from, { name, passkey });
  for (const passkey of [
    fingerprint,
    fingerprint.slice(0, 16).toUpperCase().replace(/..../g, '$& '),
    lost.id,
  ])
    assert.deepEqual(read(remove(passkey)).people.get('ann')?.passkeys, [spare]);
  const hint = new RegExp(`${other}, ${fingerprint.slice(0, 16)}$`);
  for (const passkey of [undefined, fingerprint.slice(0, 15), '0'.repeat(16)])
    assert.throws(() => remove(passkey), { code: 'USAGE', hint });
  assert.throws(() => remove(fingerprint, 'bea'), /bea has no passkey/);
  assert.throws(() => remove(fingerprint, 'dora'), /there is no approver "dora"/);
  assert.throws(() => remove(other, 'ann', remove(fingerprint)), /the only passkey of ann/);
});

test('adding an existing approver adds new passkeys and groups without duplicates', () => {
  const text = fileWith({ groups: { treasury: ['ann', 'bea'] } });
  const next = read(
    edits.addApprover(text, { name: 'cleo', ...person(), groups: ['treasury'], asks: ['bob'] }),
  );
  assert.deepEqual(next.groups.get('treasury'), ['ann', 'bea', 'cleo']);
  assert.equal(next.people.get('cleo')?.passkeys.length, 2);
  assert.deepEqual(next.people.get('cleo')?.asks, ['bob']);
  const { passkeys } = next.people.get('ann')!;
  assert.throws(
    () => edits.addApprover(text, { name: 'ann', passkeys }),
    /ann is in the approval policy already/,
  );
  assert.throws(() => edits.addApprover(text, { name: 'dora', passkeys }), /belongs to a passkey of ann/);
  assert.throws(() => edits.addApprover(text, { name: 'dora', passkeys: [] }), /"dora" has no passkey/);
  assert.throws(() => edits.addApprover(text, { name: 'dora', ...person(), groups: ['x'] }), /no group "x"/);
  assert.throws(() => edits.addApprover(text, { name: 'dora', ...person(), asks: ['x'] }), /no party "x"/);
  assert.throws(() => edits.addApprover(text, { name: 'Dora', ...person() }), /is not a name/);
});

test('rejects a removal that would make a rule impossible to satisfy or lock the policy', () => {
  const two = edits.removeApprover(fileWith(), { name: 'cleo' });
  assert.throws(
    () => edits.removeApprover(two, { name: 'bea' }),
    /nobody could change the approval policy again: "changes" needs 2 approvers, but only 1 could approve/,
  );
  assert.throws(() => edits.removeParty(two, { name: 'bob' }), /"changes" needs 2 consoles/);
  const remove =
    (rule: object, more = {}) =>
    () =>
      edits.removeApprover(fileWith({ rules: [{ ...PAY, ...rule }, CHANGES], ...more }), { name: 'ann' });
  assert.throws(remove({ approvals: 3 }), /a rule could never be met: "pay" needs 3 approvers/);
  assert.throws(remove({ approvals: 1, of: 'ann' }), /"pay" names only ann/);
  const people = { ann: person(), bea: { ...person(), asks: 'alice' }, cleo: person() };
  assert.throws(remove({ from: 'alice' }, { people }), /"pay" needs 2 approvers, but only 1 could approve/);
  assert.deepEqual(read(remove({ approvals: 1, of: ['ann', 'bea'] })()).rules[0]?.of, ['bea']);
  assert.throws(() => edits.removeApprover(two, { name: 'zoe' }), {
    message: 'there is no approver "zoe"',
    hint: 'the approval policy has these approvers: ann, bea',
  });
  const rules = [
    { name: 'usdc', operation: 'sign', chain: 1, asset: 'USDC', approvals: 2 },
    { name: 'vault', operation: 'sign', allow: ['calls'], contract: OTHER, approvals: 2 },
  ];
  const listed = fileWith({ tokens: [USDC], contracts: [VAULT], rules });
  assert.throws(() => edits.removeToken(listed, { name: 'USDC' }), /"usdc" names USDC/);
  assert.throws(() => edits.removeContract(listed, { name: 'Vault' }), /"vault" names Vault/);
});

test("removing an approver substitutes an approver with the same permissions in the policy's tests", () => {
  const request = { operation: 'approvals', from: 'alice' };
  const tests = [
    { name: 'one', request, approvals: { ann: 'alice' }, expect: 'waiting' },
    { name: 'all', request, approvals: { ann: 'alice', bea: 'bob', cleo: 'bob' }, expect: 'approved' },
  ];
  const next = read(edits.removeApprover(fileWith({ tests }), { name: 'ann' }));
  assert.deepEqual(
    next.tests.map(({ name, approvals }) => [name, approvals]),
    [['one', { bea: ['alice'] }]],
  );
});

test('a new recipient needs a valid address, an unambiguous list and a unique name', () => {
  const text = addPayee(fileWith(), { address: PAYEE, name: 'Acme' });
  const add =
    (payee: NewPayee, base = text) =>
    () =>
      addPayee(base, payee);
  assert.throws(add({ address: PAYEE.toLowerCase() }), /is in the list payees already/);
  assert.throws(add({ address: OTHER.replace('F', 'f') }), /^MpcError: "0x83f.*" has a wrong checksum/);
  assert.throws(add({ address: 'Acme' }), /"Acme" is not an Ethereum/);
  assert.throws(add({ address: OTHER, name: 'Acme' }), /"Acme" is the name of 0xa0b8/);
  assert.throws(add({ address: OTHER, list: 'own' }), /no list "own"/);
  const several = fileWith({ lists: { payees: [], staff: [] } });
  assert.throws(add({ address: OTHER }, several), /several lists: payees, staff/);
  assert.deepEqual(read(add({ address: OTHER, list: 'staff' }, several)()).lists.get('staff'), [OTHER]);
  const bare = fileWith({ lists: undefined, rules: [CHANGES] });
  assert.deepEqual(read(add({ address: OTHER }, bare)()).lists.get('payees'), [OTHER]);
  assert.throws(() => removePayee(text, { payee: OTHER }), /is in no allowlist/);
});

test('removing an address with a wrong checksum fixes a policy in force', () => {
  const wrong = OTHER.replace('F', 'f');
  const text = fileWith({ lists: { payees: [wrong] } });
  assert.throws(() => addPayee(text, { address: PAYEE }), /wrong checksum/);
  assert.deepEqual(read(removePayee(text, { payee: wrong })).lists.get('payees'), []);
});

test('tokens, contracts and parties cannot be listed twice', () => {
  const text = fileWith({ tokens: [USDC, { ...USDC, chain: 10 }], contracts: [VAULT] });
  assert.throws(() => edits.addToken(text, { ...USDC, address: OTHER }), /USDC is listed on chain 1 already/);
  assert.throws(() => edits.addContract(text, VAULT), /Vault is listed on chain 1 already/);
  assert.throws(() => edits.removeToken(text, { name: 'USDC' }), /USDC on chain 1 or USDC on chain 10/);
  assert.deepEqual(read(edits.removeToken(text, { name: 'USDC', chain: 10 })).tokens, [USDC]);
  assert.throws(() => edits.addParty(text, { name: 'alice', console: CONSOLES.alice }), /already/);
  assert.throws(() => edits.addParty(text, { name: 'eve', console: 'https://example.com' }), /on localhost/);
});

const BUDGETED = {
  lists: { payees: [{ address: OTHER, name: 'Müller GmbH' }] },
  tokens: [USDC, { ...USDC, chain: 8453 }, { ...USDC, address: OTHER, symbol: 'USDT' }],
};
const addBudget = (more: Partial<limits.NewBudget>, text = fileWith(BUDGETED)): string =>
  limits.addBudgets(text, [{ name: 'Büro', symbols: ['USDT'], chains: [], perMonth: '5', ...more }]);

test('a new budget has each asset on the given chains, or on the only chain that has it', () => {
  for (const [symbols, chains, expected] of [
    [['usdt', 'USDT'], [], '1 USDT'],
    [['USDC', 'USDT'], [1, 8453], '1 USDC,8453 USDC,1 USDT'],
    [['ETH', 'BTC'], [10], '10 ETH,undefined BTC'],
    [['SOL', 'POL'], [], 'solana SOL,137 POL'],
  ] as const) {
    const { assets } = read(addBudget({ symbols, chains })).budgets[0]!;
    assert.equal(assets.map(({ chain, asset }) => `${chain} ${asset}`).join(), expected);
  }
  const { to } = read(addBudget({ to: ['müller gmbh', '@payees', PAYEE] })).budgets[0]!;
  assert.deepEqual(to, ['Müller GmbH', '@payees', PAYEE]);
});

test('a new budget needs a new name, and assets and payees that the policy has', () => {
  for (const [wrong, message] of [
    [{ symbols: ['USDC'] }, /"USDC" is on several chains: Ethereum \(chain 1\) and Base/],
    [{ symbols: ['ETH'] }, /"ETH" is on several chains/],
    [{ symbols: ['DAI'] }, /has no coin or token "DAI"$/],
    [{ chains: [8453] }, /has no coin or token "USDT" on Base/],
    [{ chains: [1, 8453] }, /has no "USDT" on Base/],
    [{ to: ['Bolt'] }, /there is no payee "Bolt"/],
    [{ to: ['@staff'] }, /there is no list "staff"/],
    [{ to: [OTHER.replace('F', 'f')] }, /wrong checksum/],
  ] as const)
    assert.throws(() => addBudget(wrong as object), { code: 'USAGE', message });
  assert.throws(() => addBudget({}, addBudget({})), { message: /there is a budget "Büro" already/ });
});

test('a payee or token stays while a budget or rule names it, and other edits keep the budget', () => {
  const text = addBudget({ to: ['Müller GmbH'] });
  for (const payee of ['Müller GmbH', OTHER])
    assert.throws(() => removePayee(text, { payee }), {
      message: 'the budget "Büro" names "Müller GmbH"',
    });
  assert.throws(() => edits.removeToken(text, { name: 'USDT' }), { message: 'the budget "Büro" names USDT' });
  const named = fileWith({ ...BUDGETED, rules: [{ ...PAY, to: 'Müller GmbH' }, CHANGES] });
  assert.throws(() => removePayee(named, { payee: OTHER }), {
    message: /never be met: "pay" names "Müller/,
  });
  const twice = setAt(text, ['lists', 'more'], BUDGETED.lists.payees);
  for (const next of [
    edits.removeToken(text, { name: 'USDC', chain: 1 }),
    removePayee(twice, { payee: OTHER, list: 'more' }),
  ])
    assert.deepEqual(read(next).budgets, read(text).budgets);
});

test('editing a JSON text gives the same result as editing its value, in every layout', async () => {
  const values = fc.jsonValue({ maxDepth: 2, stringUnit: 'binary' });
  const parsed = (value: unknown) => JSON.parse(JSON.stringify(value));
  await fc.assert(
    fc.property(
      fc.array(values),
      values,
      fc.constantFrom('', '  ', '\t'),
      fc.nat(),
      (list, value, step, at) => {
        const text = JSON.stringify({ first: value, list }, null, step);
        const gives = (next: string, more: object) =>
          assert.deepEqual(JSON.parse(next), parsed({ first: value, list, ...more }));
        gives(appendAt(text, ['list'], value), { list: [...list, value] });
        gives(setAt(text, ['new', 'inner'], value), { new: { inner: value } });
        gives(setAt(text, ['first'], list), { first: list });
        if (list.length > 0)
          gives(removeAt(text, ['list', at % list.length]), { list: list.toSpliced(at % list.length, 1) });
      },
    ),
  );
});
