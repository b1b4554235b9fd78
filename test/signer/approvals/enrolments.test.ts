// Tests how a daemon stores the first uses of new passkeys.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { enrolmentId } from '#src/policy/passkey-id.js';
import { Enrolments, type FirstUse, PEOPLE_FILE } from '#src/signer/approvals/people/enrolments.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { Authenticator, CONSOLES, policyFile } from '../../support/approvals/approvals.js';

const policy = parseApprovalPolicy(JSON.stringify(policyFile()), 'approvals.json');

const newPeople = (): Enrolments =>
  new Enrolments({ self: 'bob' }, { path: '', read: () => undefined, replace() {} });

function useAtAlice(person: string, phone = new Authenticator(), origin = CONSOLES.alice): FirstUse {
  const { passkey } = phone;
  const decided = { person, decision: 'approved', until: 1, policy: policy.hash } as const;
  const proof = phone.approve(enrolmentId(person, passkey), decided, { origin });
  return { person, passkey, proof };
}

test('a first use at one console counts once, however often its party reports it', () => {
  const [people, use] = [newPeople(), useAtAlice('dora')];
  for (let n = 0; n < 2; n += 1) people.addUse(policy, 'alice', use);
  assert.deepEqual(people.enrolments()[0]?.seenAt, ['alice']);
});

test('the proof of a first use is bound to one approver and one public key', () => {
  const use = useAtAlice('dora');
  const asEve = { ...use, person: 'eve', proof: { ...use.proof, person: 'eve' } };
  assert.throws(() => newPeople().addUse(policy, 'alice', asEve), { message: /has signed another request/ });
  const other = { ...use.passkey, key: new Authenticator().passkey.key };
  assert.notEqual(enrolmentId('dora', other), enrolmentId('dora', use.passkey));
});

test('drops the oldest first uses when one party reports too many', () => {
  const people = newPeople();
  for (let n = 0; n <= 100; n += 1) people.addUse(policy, 'alice', useAtAlice(`p${n}`));
  assert.deepEqual([people.enrolments().length, people.enrolments()[0]?.person], [100, 'p1']);
});

test('rejects a first use with an invalid public key, without crashing the daemon', () => {
  const phone = new Authenticator();
  const passkey = { ...phone.passkey, key: 'AQID' };
  const decided = { person: 'dora', decision: 'approved', until: 1, policy: policy.hash } as const;
  const proof = phone.approve(enrolmentId('dora', passkey), decided, { origin: CONSOLES.alice });
  assert.throws(() => newPeople().addUse(policy, 'alice', { person: 'dora', passkey, proof }), {
    code: 'FORBIDDEN',
  });
});

test('the first uses of one party take at most 128 KiB of the file', () => {
  const folder = folderInMemory();
  const people = new Enrolments({ self: 'bob' }, folder);
  const phone = new Authenticator();
  const passkey = { ...phone.passkey, id: 'A'.repeat(1364) };
  for (let n = 0; n < 50; n += 1) {
    const person = `p${n}`;
    const decided = { person, decision: 'approved', until: 1, policy: policy.hash } as const;
    const proof = phone.approve(enrolmentId(person, passkey), decided, { origin: CONSOLES.alice });
    people.addUse(policy, 'alice', { person, passkey, proof: { ...proof, credential: passkey.id } });
  }
  assert.ok(folder.read(PEOPLE_FILE, Infinity, '')!.length < 129 * 1024);
  assert.equal(people.enrolments().at(-1)?.person, 'p49');
});

test('does not store a first use that could not be loaded again', () => {
  const people = newPeople();
  assert.throws(() => people.addUse(policy, 'alice', useAtAlice('No Name')), { code: 'BUG' });
  assert.deepEqual(people.enrolments(), []);
});

const invitedUse = (...args: Parameters<typeof useAtAlice>): FirstUse => ({
  ...useAtAlice(...args),
  invited: true,
});
const invitedOf = (people: Enrolments): boolean[] => people.enrolments().map(({ invited }) => invited);

test('a passkey counts as invited only if every party that has seen it reports an invitation', () => {
  for (const atAlice of [true, false])
    for (const atBob of [true, false]) {
      const [people, phone] = [newPeople(), new Authenticator()];
      people.addUse(policy, 'alice', { ...useAtAlice('dora', phone), invited: atAlice });
      people.addUse(policy, 'bob', { ...useAtAlice('dora', phone, CONSOLES.bob), invited: atBob });
      assert.deepEqual(invitedOf(people), [atAlice && atBob]);
    }
});

test('neither a peer nor a restart restores a withdrawn invitation', () => {
  const [folder, use] = [folderInMemory(), invitedUse('dora')];
  const people = new Enrolments({ self: 'bob' }, folder);
  for (const each of [use, invitedUse('erik')]) people.addUse(policy, 'alice', each);
  people.withdrawInvitations(new Set([enrolmentId('dora', use.passkey)]));
  const restarted = new Enrolments({ self: 'bob' }, folder);
  restarted.addUse(policy, 'alice', use);
  assert.deepEqual(invitedOf(restarted), [false, true]);
});

test('uninvited passkeys never push out an invited one', () => {
  const people = newPeople();
  people.addUse(policy, 'alice', invitedUse('dora'));
  for (let n = 0; n < 100; n += 1) people.addUse(policy, 'alice', useAtAlice('ann'));
  assert.deepEqual([people.enrolments().length, people.enrolments()[0]?.person], [100, 'dora']);
});

test('a setup that starts over does not inherit invitations from another policy', () => {
  const [people, empty] = [newPeople(), { ...policy, people: new Map(), hash: '0'.repeat(64) }];
  people.addUse(policy, 'alice', invitedUse('dora'));
  for (const each of [empty, empty, policy, { ...empty, hash: policy.hash }, policy])
    people.applyPolicy(each);
  assert.deepEqual(invitedOf(people), [true]);
  people.applyPolicy(empty);
  assert.deepEqual(invitedOf(people), [false]);
});

function withInviters(suspended = new Set<string>(), folder = folderInMemory()): Enrolments {
  const people = new Enrolments({ self: 'bob', isSuspended: (name) => suspended.has(name) }, folder);
  const cleo = { ...policy.people.get('cleo')!, asks: ['bob'] };
  people.applyPolicy({ ...policy, people: new Map(policy.people).set('cleo', cleo) });
  return people;
}

function invite(people: Enrolments, phone: Authenticator, party: 'alice' | 'bob', inviter?: string): void {
  people.addUse(policy, party, { ...invitedUse('dora', phone, CONSOLES[party]), inviter });
}
const seenOf = (people: Enrolments): string =>
  people
    .enrolments()
    .flatMap(({ seenAt }) => seenAt)
    .join();

test('the invitations of approvers confirm a passkey only for two different people', () => {
  for (const [first, second, seen] of [
    ['ann', 'bea', 'alice,bob'],
    ['ann', undefined, 'alice,bob'],
    ['ann', 'ann', 'alice'],
    ['cleo', undefined, 'bob'],
    ['ann', 'nobody', 'alice'],
  ] as const) {
    const [folder, phone] = [folderInMemory(), new Authenticator()];
    invite(withInviters(undefined, folder), phone, 'alice', first);
    invite(withInviters(undefined, folder), phone, 'bob', second);
    assert.equal(seenOf(withInviters(undefined, folder)), seen, `${first} and ${second}`);
  }
});

test('an inviter ceases to count once suspended, or once the name is taken, and can be replaced', () => {
  const [suspended, phone] = [new Set<string>(), new Authenticator()];
  const people = withInviters(suspended);
  invite(people, phone, 'alice', 'ann');
  invite(people, phone, 'bob', 'bea');
  suspended.add('bea');
  assert.equal(seenOf(people), 'alice');
  invite(people, phone, 'bob', 'cleo');
  assert.deepEqual([people.enrolments()[0]?.inviters, invitedOf(people)], [['ann', 'cleo'], [true]]);
  people.withdrawInvitations(new Set([enrolmentId('dora', phone.passkey)]));
  invite(people, phone, 'alice');
  invite(people, phone, 'bob', 'ann');
  assert.deepEqual(invitedOf(people), [false]);
  people.applyPolicy({ ...policy, people: new Map(policy.people).set('dora', policy.people.get('ann')!) });
  assert.deepEqual(people.enrolments()[0]?.inviters, []);
});

test('the invitations of one approver push out no others', () => {
  const people = withInviters();
  for (const inviter of [undefined, 'bea', ...Array(100).fill('ann')])
    invite(people, new Authenticator(), 'alice', inviter);
  assert.deepEqual(
    people
      .enrolments()
      .slice(0, 3)
      .map(({ inviters }) => inviters),
    [[], ['bea'], ['ann']],
  );
});
