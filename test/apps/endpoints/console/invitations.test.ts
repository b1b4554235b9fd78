// Tests the invitations that approvers issue, with in-memory daemons and the consoles of two parties.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { appOf } from '#src/apps/endpoints/console/server.js';
import { ConsoleSessions } from '#src/apps/endpoints/console/sessions.js';
import { systemClock } from '#src/core/clock.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { addApprover, removeApprover } from '#src/policy/authoring/edits.js';
import { challengeFor } from '#src/signer/service/approvers/challenge.js';
import { Authenticator, CONSOLES, PEOPLE, policyFile } from '../../../support/approvals/approvals.js';
import { DaemonsWithKey } from '../../../support/daemons/daemons.js';
import { assembledAt } from '../../../support/daemons/params.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

type Name = keyof typeof PEOPLE;

async function start() {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: JSON.stringify(policyFile()), facts: true });
  const consoleOf = (party: 'alice' | 'bob') => {
    const origin = CONSOLES[party];
    const { service } = assembledAt(daemons.at(party), () => ({ links: [] }) as never);
    const sessions = new ConsoleSessions(systemClock, randomBytes);
    const app = appOf(
      { setting: 'console', address: { origin, signIn: true } as never, sessions, service, failed() {} },
      { identified() {}, add() {} } as never,
    );
    const post = async (path: string, input: object, session = '') => {
      const init = {
        method: 'POST',
        headers: { authorization: `Bearer ${session}` },
        body: JSON.stringify(input),
      };
      const incoming = { headers: { host: new URL(origin).host }, socket: {} };
      return JSON.parse(await (await app.request(path, init, { incoming })).text());
    };
    const as = async (person: Name, path: string, input: object) => {
      const { ticket, challenge } = await post('/sign-in-challenge', { person });
      const { session } = await post('/sign-in', {
        person,
        ticket,
        ...PEOPLE[person].sign(challenge, { origin }),
      });
      return post(path, input, session);
    };
    const invite = async (inviter: Name, person = 'dora'): Promise<string> =>
      (await as(inviter, '/invitations', { person })).link.replace(`${origin}/#/invitation/`, '');
    const signed = (
      person: string,
      phone: Authenticator,
      { challenge, rpId: _, ...rest }: ReturnType<typeof challengeFor>,
    ) => ({ person, ...rest, ...phone.sign(challenge, { origin }) });
    const accept = (secret: string, phone: Authenticator, person = 'dora') => {
      const { passkey } = phone;
      const proof = signed(person, phone, challengeFor(service.context, { person, passkey }));
      return post('/invitation', { secret, passkey, proof });
    };
    return { origin, post, as, invite, accept, approvals: service.context.policyApprovals };
  };
  const [alice, bob] = [consoleOf('alice'), consoleOf('bob')];
  const enrolments = () => daemons.at('charlie').context.policyApprovals.people.enrolments();
  const change = (edit: (text: string) => string): void => {
    const next = edit(alice.approvals.file.policy!.text);
    alice.approvals.checkNext(next);
    for (const party of ['alice', 'bob', 'charlie']) daemons.at(party).context.policyApprovals.install(next);
  };
  return { alice, bob, enrolments, change };
}

const WITHDRAWN = /expired or was withdrawn/;

test('two approvers at two consoles invite a new name, and one approver cannot', async () => {
  const { alice, bob, enrolments, change } = await start();
  const phone = new Authenticator();
  const [first, spare] = [await alice.invite('ann'), await alice.invite('cleo')];
  const add = (text: string): string => addApprover(text, { name: 'dora', passkeys: [phone.passkey] });
  await alice.accept(first, phone);
  await until(() => bob.approvals.people.enrolments().length === 1, 'the first use at bob');
  assert.match((await bob.accept(await bob.invite('ann'), phone)).message, /ann has also sent your first/);
  assert.match((await bob.accept(spare, phone)).message, WITHDRAWN);
  assert.throws(() => change(add), /not used at the consoles of two/);
  await bob.accept(await bob.invite('bea'), phone);
  await until(() => alice.approvals.people.enrolments()[0]?.seenAt.length === 2, 'the second use at alice');
  await until(() => enrolments()[0]?.seenAt.length === 2, 'the second use at charlie');
  assert.deepEqual([enrolments()[0]!.invited, enrolments()[0]!.inviters], [true, ['ann', 'bea']]);

  change(add);
  assert.equal((await alice.post('/invitation', { secret: first })).isActive, true);
  assert.match((await alice.accept(spare, new Authenticator())).message, WITHDRAWN);
  for (const person of ['dora', 'ann'])
    assert.match(
      (await alice.as('ann', '/invitations', { person })).message,
      /in the approval policy already/,
    );
  assert.equal((await alice.as('ann', '/invitations', { person: '<b>' })).code, 'USAGE');
});

test('an invitation ends when its inviter is suspended or removed', async () => {
  const { alice, bob, change } = await start();
  const [kept, removed, suspended] = [
    await bob.invite('ann'),
    await bob.invite('cleo'),
    await bob.invite('bea'),
  ];
  change((text) => removeApprover(text, { name: 'cleo' }));
  assert.match((await bob.accept(removed, new Authenticator())).message, WITHDRAWN);
  const { challenge, nonce } = await alice.as('ann', '/people/bea/suspension-challenge', {});
  await alice.as('ann', '/people/bea/suspension', {
    person: 'ann',
    nonce,
    ...PEOPLE.ann.sign(challenge, alice),
  });
  await until(() => !bob.approvals.people.mayInvite('bea', 'dora'), 'the suspension at bob');
  assert.match((await bob.accept(suspended, new Authenticator())).message, WITHDRAWN);
  assert.match((await bob.as('bea', '/invitations', { person: 'dora' })).message, /signed out/);
  assert.ok((await bob.accept(kept, new Authenticator())).used);
});
