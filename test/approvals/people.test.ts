// What a daemon keeps of the first uses of new passkeys.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseApprovalPolicy } from '#src/approvals/parse.js';
import { enrolmentId, type FirstUse, PEOPLE_FILE, People } from '#src/approvals/people.js';
import { folderInMemory } from '#src/storage/files/folder.js';
import { Authenticator, CONSOLES, policyFile } from '../support/approvals/approvals.js';

const policy = parseApprovalPolicy(JSON.stringify(policyFile()), 'approvals.json');

const newPeople = (): People =>
  new People({ self: 'bob' }, { path: '', read: () => undefined, replace() {} });

function useAtAlice(person: string, phone = new Authenticator()): FirstUse {
  const { passkey } = phone;
  const decided = { person, decision: 'approved', until: 1, policy: policy.hash } as const;
  const proof = phone.approve(enrolmentId(person, passkey), decided, { origin: CONSOLES.alice });
  return { person, passkey, proof };
}

test('a first use at one console counts once, however often its party tells it', () => {
  const [people, use] = [newPeople(), useAtAlice('dora')];
  for (let n = 0; n < 2; n += 1) people.addUse(policy, 'alice', use);
  assert.deepEqual(people.enrolments()[0]?.seenAt, ['alice']);
});

test('a first use is the proof for one person and one key', () => {
  const use = useAtAlice('dora');
  const asEve = { ...use, person: 'eve', proof: { ...use.proof, person: 'eve' } };
  assert.throws(() => newPeople().addUse(policy, 'alice', asEve), { message: /has signed another request/ });
  const other = { ...use.passkey, key: new Authenticator().passkey.key };
  assert.notEqual(enrolmentId('dora', other), enrolmentId('dora', use.passkey));
});

test('of the first uses that one party tells, the oldest make room', () => {
  const people = newPeople();
  for (let n = 0; n <= 100; n += 1) people.addUse(policy, 'alice', useAtAlice(`p${n}`));
  assert.deepEqual([people.enrolments().length, people.enrolments()[0]?.person], [100, 'p1']);
});

test('a first use with an invalid public key is refused, which does not end the daemon', () => {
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
  const people = new People({ self: 'bob' }, folder);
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

test('a first use that could not be read again is not stored', () => {
  const people = newPeople();
  assert.throws(() => people.addUse(policy, 'alice', useAtAlice('No Name')), { code: 'BUG' });
  assert.deepEqual(people.enrolments(), []);
});
