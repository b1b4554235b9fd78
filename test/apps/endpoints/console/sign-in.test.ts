// Tests sign-in with a passkey, the information that unauthenticated clients can get from it, and the
// eviction of sessions.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { ConsoleSessions } from '#src/apps/endpoints/console/sessions.js';
import { SignIn, type SignInChallenge } from '#src/apps/endpoints/console/sign-in.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import {
  Authenticator,
  type Ceremony,
  CONSOLES,
  PEOPLE,
  policyFile,
} from '../../../support/approvals/approvals.js';
import { TestClock } from '../../../support/daemons/clock.js';

const policyOf = (file: object): ApprovalPolicy => parseApprovalPolicy(JSON.stringify(file), 'test');

function consoleOfAlice() {
  const state = { policy: policyOf(policyFile()) as ApprovalPolicy | undefined, suspended: '' };
  const clock = new TestClock();
  const signIn = new SignIn({
    self: 'alice',
    origin: CONSOLES.alice,
    clock,
    random: randomBytes,
    policy: () => state.policy,
    isSuspended: (person) => person === state.suspended,
  });
  return { state, clock, signIn };
}

const signed = (
  { person, ticket, challenge }: SignInChallenge,
  by = PEOPLE.ann,
  ceremony: Partial<Ceremony> = {},
) => ({ person, ticket, ...by.sign(challenge, { origin: CONSOLES.alice, ...ceremony }) });

const TOO_OLD = { code: 'FORBIDDEN', message: /too old, or was used before/ };
const NO_PASSKEY = {
  code: 'FORBIDDEN',
  message: 'that passkey does not sign in under that name at this console',
};

test('a challenge can be used for one sign-in, with a passkey of any algorithm', () => {
  const { signIn } = consoleOfAlice();
  for (const [person, authenticator] of Object.entries(PEOPLE)) {
    const challenge = signIn.challenge({ person: ` ${person.toUpperCase()} ` });
    assert.deepEqual(challenge.passkeys, [authenticator.passkey.id]);
    const proof = signed(challenge, authenticator);
    assert.deepEqual(signIn.check(proof), { person, passkey: authenticator.passkey });
    assert.throws(() => signIn.check(proof), TOO_OLD);
  }
});

test('a challenge expires after ten minutes', () => {
  const { signIn, clock } = consoleOfAlice();
  const [early, proof] = [1, 2].map(() => signed(signIn.challenge({ person: 'ann' })));
  clock.pass(10 * 60_000 - 1);
  assert.equal(signIn.check(early).person, 'ann');
  clock.pass(2);
  assert.throws(() => signIn.check(proof), TOO_OLD);
});

test('rejects a challenge that was issued before a restart', () => {
  const proof = signed(consoleOfAlice().signIn.challenge({ person: 'ann' }));
  assert.throws(() => consoleOfAlice().signIn.check(proof), TOO_OLD);
});

test('a signature is valid only for its own challenge, approver and console', () => {
  const { signIn } = consoleOfAlice();
  const challenge = signIn.challenge({ person: 'ann' });
  const { ticket } = signIn.challenge({ person: 'ann' });
  for (const proof of [
    signed(challenge, PEOPLE.ann, { origin: CONSOLES.bob }),
    signed(challenge, PEOPLE.ann, { flags: 0x01 }),
    signed(challenge, PEOPLE.bea),
    { ...signed(challenge, new Authenticator()), credential: PEOPLE.ann.passkey.id },
    { ...signed(challenge), ticket },
    signed(signIn.challenge({ person: 'nobody' })),
  ])
    assert.throws(() => signIn.check(proof), NO_PASSKEY);
  assert.equal(signIn.check(signed(challenge)).person, 'ann', 'failures use up nothing');
});

test('an approver who is suspended, or whose passkey was removed, can neither sign in nor stay signed in', () => {
  const { signIn, state } = consoleOfAlice();
  const holder = signIn.check(signed(signIn.challenge({ person: 'ann' })));
  state.suspended = 'ann';
  assert.throws(() => signIn.check(signed(signIn.challenge({ person: 'ann' }))), /ann is suspended/);
  assert.equal(signIn.mayStay(holder), false);
  state.suspended = 'bea';
  assert.equal(signIn.mayStay(holder), true);
  const { passkey } = new Authenticator();
  for (const other of [passkey, { ...passkey, id: holder.passkey.id }]) {
    const file = policyFile();
    file.people.ann!.passkeys = [{ ...other }];
    state.policy = policyOf(file);
    assert.equal(signIn.mayStay(holder), false);
  }
  state.policy = undefined;
  assert.throws(() => signIn.check(signed(signIn.challenge({ person: 'ann' }))), NO_PASSKEY);
});

test('an unauthenticated client gets similar responses for all names, and cannot invalidate a challenge', () => {
  const { signIn } = consoleOfAlice();
  const real = signIn.challenge({ person: 'ann' });
  const { passkeys } = signIn.challenge({ person: 'nobody' });
  assert.deepEqual(
    passkeys.map(({ length }) => length),
    [real.passkeys[0]!.length],
  );
  assert.deepEqual(consoleOfAlice().signIn.challenge({ person: 'nobody' }).passkeys, passkeys);
  assert.notDeepEqual(signIn.challenge({ person: 'somebody' }).passkeys, passkeys);
  for (let count = 0; count < 1000; count += 1) signIn.challenge({ person: 'ann' });
  assert.equal(signIn.check(signed(real)).person, 'ann');
  for (const input of [{}, { person: '' }, { person: 7 }, { person: 'a'.repeat(101) }])
    assert.throws(() => signIn.challenge(input), { code: 'USAGE' });
});

test('a new session evicts only sessions of the same approver, and sessions expire after twelve hours', () => {
  const clock = new TestClock();
  const sessions = new ConsoleSessions(clock, randomBytes);
  const open = (person: string): string => sessions.openFor({ person, passkey: PEOPLE.ann.passkey });
  const others = [sessions.open(sessions.link()), ...Array.from({ length: 300 }, (_, at) => open(`p${at}`))];
  const own = Array.from({ length: 300 }, () => open('ann'));
  assert.equal(own.filter((secret) => sessions.find(secret)).length, 16);
  assert.ok(others.every((secret) => sessions.find(secret)));
  for (let count = 0; count < 300; count += 1) sessions.open(sessions.link());
  assert.ok(others.slice(1).every((secret) => sessions.find(secret)));
  clock.pass(12 * 3_600_000);
  assert.equal(sessions.find(own.at(-1)!), undefined);
});
