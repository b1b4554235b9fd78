// Tests the viewers and clerks of an approval policy: its checks, its edits, and what approvers read about them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fingerprintsIn } from '#src/policy/authoring/adoption.js';
import { changesOf, changeWarnings } from '#src/policy/authoring/changes.js';
import { addApprover, removeApprover, removePasskey } from '#src/policy/authoring/edits.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { type Role, usersOf } from '#src/policy/users.js';
import { finishMove } from '#src/signer/approvals/console/move.js';
import { Authenticator, PEOPLE, policyFile } from '../support/approvals/approvals.js';

const [passkey, spare] = [new Authenticator().passkey, new Authenticator().passkey];
const vic = { role: 'viewer', passkeys: [passkey] };
const textOf = (more: object = {}): string => JSON.stringify({ ...policyFile(), viewers: { vic }, ...more });
const read = (text: string): ApprovalPolicy => parseApprovalPolicy(text, 'test');
const headlines = (before: string, after: string): string[] =>
  changesOf(read(before), read(after)).map(({ headline }) => headline);
const withRole = (text: string, name: string, role: Role): string =>
  addApprover(text, { name, role, passkeys: [] });

test('a viewer shares no name and no passkey with an approver, and is in no group or rule', () => {
  const { passkey: anns } = PEOPLE.ann;
  for (const [more, message] of [
    [{ viewers: { ann: vic } }, /ann is in both people and viewers/],
    [
      { viewers: { vic: { ...vic, passkeys: [{ ...passkey, id: anns.id }] } } },
      /viewers.vic.*id belongs to .* ann/,
    ],
    [
      { viewers: { vic: { ...vic, passkeys: [{ ...anns, id: passkey.id }] } } },
      /viewers.vic.*key belongs to .* ann/,
    ],
    [{ groups: { treasury: ['ann', 'bea', 'vic'] } }, /"vic" is not in people/],
    [{ rules: [{ name: 'changes', operation: 'approvals', approvals: 1, of: 'vic' }] }, /vic/],
  ] as const)
    assert.throws(() => read(textOf(more)), { code: 'CONFIG', message });
  assert.throws(
    () => addApprover(textOf(), { name: 'vic', passkeys: [], asks: ['bob'] }),
    /counts in no rule/,
  );
});

test('a change of role keeps the passkeys, and approvers read the name and the role', () => {
  const clerk = withRole(textOf(), 'vic', 'clerk');
  assert.deepEqual(headlines(textOf(), clerk), ['makes the viewer vic a clerk']);
  const approver = withRole(clerk, 'vic', 'approver');
  assert.deepEqual(headlines(clerk, approver), ['adds the approver vic', 'removes the clerk vic']);
  assert.deepEqual(read(approver).people.get('vic')?.passkeys, [passkey]);
  const demoted = withRole(textOf(), 'cleo', 'viewer');
  assert.deepEqual(headlines(textOf(), demoted), [
    'removes the approver cleo',
    'adds the viewer cleo',
    'removes cleo from the group treasury',
  ]);
  assert.throws(() => withRole(demoted, 'bea', 'clerk'), /needs 2 approvers, but only 1/);
});

test('a further passkey keeps the role, and can be removed like its owner', () => {
  const two = addApprover(textOf(), { name: 'vic', passkeys: [spare] });
  assert.deepEqual(usersOf(read(two)).get('vic'), { role: 'viewer', passkeys: [passkey, spare] });
  assert.match(changeWarnings(read(textOf()), read(two), {}).join(), /whose holder signs in as vic/);
  assert.equal([...fingerprintsIn(read(two)).values()].filter((name) => name === 'vic').length, 2);
  const one = removePasskey(two, { name: 'vic', passkey: passkey.id });
  assert.deepEqual(read(one).viewers.get('vic')?.passkeys, [spare]);
  assert.deepEqual(headlines(one, removeApprover(one, { name: 'vic' })), ['removes the viewer vic']);
});

test('approvers are warned of the rules under which a new clerk can pay alone', () => {
  const { rules } = policyFile();
  const small = {
    ...rules[0],
    name: 'small',
    amount: '10',
    approvals: 0,
    of: undefined,
    consoles: undefined,
  };
  const before = textOf({
    rules: [...rules, small, { ...small, name: 'shop', from: 'bob', client: 'shop' }],
  });
  assert.deepEqual(changeWarnings(read(before), read(withRole(before, 'vic', 'clerk')), {}), [
    'where Send is on, the clerk vic can pay without any approval under "small"',
  ]);
});

test('a move of the consoles locks no viewer out', () => {
  const served = new Map(
    Object.keys(policyFile().consoles).map((party) => [party, `https://${party}.example.org`]),
  );
  const text = textOf({ next: { rpId: 'example.org', consoles: Object.fromEntries(served) } });
  const passkeys = Object.keys(PEOPLE).map((person) => ({ person, passkey: new Authenticator().passkey }));
  assert.throws(() => finishMove(text, { passkeys, served }), /vic would be locked out/);
  passkeys.push({ person: 'vic', passkey: spare });
  assert.deepEqual(read(finishMove(text, { passkeys, served })).viewers.get('vic')?.passkeys, [spare]);
});
