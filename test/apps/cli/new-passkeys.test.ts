// Tests that a draft or a proposal contains only the passkeys that its author has asked for, even if others
// have enrolled passkeys too.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { enrolmentId } from '#src/policy/passkey-id.js';
import type { FirstUse } from '#src/signer/approvals/people/enrolments.js';
import { Authenticator } from '../../support/approvals/approvals.js';
import { Team } from '../../support/approvals/team.js';
import { unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob'] as const;
type Party = (typeof PARTIES)[number];
const RULES = {
  groups: { treasury: ['ann'] },
  rules: [{ name: 'changes', operation: 'approvals', approvals: 2 }],
};
const DOUBT = /may be somebody else's.*--passkey FINGERPRINT/s;
reuseProcesses();
let team: Team;
let drafts = 0;

before(async () => {
  team = await Team.start();
  for (const name of [...team.people.keys()].slice(5)) team.people.delete(name);
  await team.install(RULES);
});

const known = (self: Party = 'alice') => team.daemons.call(self, 'approval-policy', {});

async function useAt(
  self: Party,
  person: string,
  device: Authenticator,
  site: object = {},
): Promise<FirstUse> {
  const decided = { person, decision: 'approved', until: Date.now(), policy: (await known()).hash! } as const;
  const proof = device.approve(enrolmentId(person, device.passkey), decided, {
    origin: team.origins[self],
    ...site,
  });
  return { person, passkey: device.passkey, proof };
}

type EnrolmentMethod = (self: Party, use: FirstUse) => Promise<Response>;

const byInvitation: EnrolmentMethod = async (self, { person, passkey, proof }) => {
  const secret = (await team.daemons.call(self, 'console', { person })).link.split('/').pop();
  return team.call(self, '/invitation', '', { secret, passkey, proof });
};

const byLink: EnrolmentMethod = async (self, use) => {
  const link = (await team.daemons.call(self, 'console', {})).link.split('#')[1];
  const { session } = (await (await team.call(self, '/session', '', { link })).json()) as { session: string };
  return team.call(self, '/enrol', session, use);
};

const signedIn =
  (holder: string): EnrolmentMethod =>
  async (self, use) =>
    team.call(self, '/enrol', await team.session(self, holder), use);

/** Enrols a new passkey at both consoles. Returns its fingerprint. */
async function enrol(
  person: string,
  method: EnrolmentMethod,
  siteOf = (_: Party): object => ({}),
): Promise<string> {
  const device = new Authenticator();
  const fingerprint = enrolmentId(person, device.passkey);
  for (const self of PARTIES)
    assert.equal((await method(self, await useAt(self, person, device, siteOf(self)))).status, 200);
  for (const self of PARTIES)
    await until(async () => {
      const { enrolments, nextEnrolments = [] } = await known(self);
      return [...enrolments, ...nextEnrolments].find((each) => each.fingerprint === fingerprint)?.confirmedAt
        .length;
    }, `both uses at ${self}`);
  return fingerprint;
}

/**
 * Runs an `approvals` command with a new draft file as its last argument. Returns the fingerprints of the
 * draft's passkeys that are not in the active policy.
 */
async function added(...args: string[]): Promise<string[]> {
  const file = `draft-${drafts++}.json`;
  const { status, stderr } = await team.daemons.run('alice', 'approvals', ...args, file);
  assert.equal(status, 0, stderr);
  const { people } = JSON.parse(readFileSync(join(team.daemons.cwd, file), 'utf8')) as {
    people: Record<string, { passkeys: FirstUse['passkey'][] }>;
  };
  const old = (await known()).people.flatMap(({ name, passkeys }) =>
    passkeys.map((each) => enrolmentId(name, each)),
  );
  return Object.entries(people)
    .flatMap(([name, { passkeys }]) => passkeys.map((each) => enrolmentId(name, each)))
    .filter((fingerprint) => !old.includes(fingerprint));
}

async function refuses(words: RegExp, ...args: string[]): Promise<void> {
  const ended = await team.daemons.run('alice', 'approvals', ...args, '--dry-run');
  assert.equal(ended.status, 2);
  assert.match(unfolded(ended), words);
}

test('a signed-in approver cannot enrol under another name', async () => {
  const session = await team.session('alice', 'ann');
  for (const person of ['ben', 'nobody']) {
    const use = await useAt('alice', person, new Authenticator());
    for (const [path, params] of [
      ['/challenge', { person, passkey: use.passkey }],
      ['/enrol', use],
    ] as const) {
      const answer = await team.call('alice', path, session, params);
      assert.equal(answer.status, 403);
      assert.match(await answer.text(), /ann is signed in, and cannot enrol a passkey for/);
    }
  }
  assert.ok((await known()).enrolments.every(({ person }) => person !== 'ben' && person !== 'nobody'));
});

test('a passkey that a console session enrols for an existing approver is added only by its fingerprint', async () => {
  for (const [person, method] of [
    ['ann', signedIn('ann')],
    ['person0', byLink],
  ] as const) {
    const fingerprint = await enrol(person, method);
    await refuses(DOUBT, 'add-person', person);
    assert.deepEqual(await added('add-person', person, '--passkey', fingerprint, '--file'), [fingerprint]);
  }
  const claimed = { ...(await useAt('alice', 'ann', new Authenticator())), invited: true };
  assert.equal((await signedIn('ann')('alice', claimed)).status, 400);
});

test('an invited passkey is added to a draft only when add-person names its approver', async () => {
  const [dora, erik] = [await enrol('dora', byInvitation), await enrol('erik', byLink)];
  const spare = await enrol('person1', byInvitation);
  for (const args of [
    ['init'],
    ['add-payee', `0x${'42'.repeat(20)}`, '--file'],
    ['remove-person', 'person2', '--file'],
    ['add-person', 'person1', '--group=treasury', '--file'],
    ['add-person', 'person1', '--asks=bob', '--file'],
  ])
    assert.deepEqual(await added(...args), []);
  assert.deepEqual(await added('add-person', 'dora', '--group=treasury', '--file'), [dora]);
  assert.deepEqual(await added('add-person', 'erik', '--file'), [erik]);
  assert.deepEqual(await added('add-person', 'person1', '--file'), [spare]);
  assert.deepEqual(await added('add-person', 'person1', '--asks=bob', '--passkey', spare, '--file'), [spare]);
  const { stderr } = await team.daemons.run('alice', 'approvals', 'init', 'noted.json');
  assert.match(stderr, /leaves out the new passkeys of .*dora, erik, person1\..*add-person NAME/);
});

test('remove-passkey removes the passkey that it names, and no other', async () => {
  const [old, spare] = [team.people.get('ben')!.passkey, await enrol('ben', byInvitation)];
  const run = (...args: string[]) => team.daemons.run('alice', 'approvals', ...args, '--file', 'swap.json');
  await refuses(/the only passkey of ben.*add-person ben/s, 'remove-passkey', 'ben', enrolmentId('ben', old));
  assert.equal((await run('add-person', 'ben')).status, 0);
  assert.match(
    unfolded(await run('remove-passkey', 'ben')),
    new RegExp(`is missing.*, ${spare.slice(0, 16)}`, 's'),
  );
  assert.equal((await run('remove-passkey', 'ben', '--passkey', enrolmentId('ben', old))).status, 0);
  const { people } = JSON.parse(readFileSync(join(team.daemons.cwd, 'swap.json'), 'utf8'));
  assert.deepEqual(
    people.ben.passkeys.map((each: FirstUse['passkey']) => enrolmentId('ben', each)),
    [spare],
  );
});

test('a passkey that an approver has rejected is added only by its fingerprint', async () => {
  const fingerprint = await enrol('fay', byInvitation);
  const id = (await team.daemons.run('alice', 'approvals', 'add-person', 'fay', '--detach')).stdout.trim();
  await team.daemons.waiting('bob');
  const decided = {
    person: 'ben',
    decision: 'rejected',
    until: Date.now(),
    policy: (await known()).hash!,
  } as const;
  const approval = team.people.get('ben')!.approve(id, decided, { origin: team.origins.bob });
  await team.daemons.call('bob', 'give-approval', { id, approval });
  await team.daemons.atRest();
  await refuses(DOUBT, 'add-person', 'fay');
  assert.deepEqual(await added('add-person', 'fay', '--passkey', fingerprint, '--file'), [fingerprint]);
});

test('moving the consoles does not adopt a passkey that a session has enrolled for the new domain', async () => {
  const rpId = 'mpc.example.org';
  const consoles = { alice: `https://alice.${rpId}`, bob: `https://bob.${rpId}` };
  await team.install({ ...RULES, next: { rpId, consoles } });
  await enrol('ann', signedIn('ann'), (self) => ({ rpId, origin: consoles[self] }));
  await refuses(DOUBT, 'move-consoles', '--finish');
});

test('a setup that starts over adopts only the passkeys that are invited afterwards', async () => {
  await team.install(RULES);
  await enrol('gus', byInvitation);
  await team.install({ people: {}, rules: [] });
  const hal = await enrol('hal', byLink);
  assert.deepEqual(await added('init'), [hal]);
  assert.match(unfolded(await team.daemons.run('alice', 'approvals', 'setup', 'gus', 'hal')), DOUBT);
  await team.daemons.stopAll();
});
