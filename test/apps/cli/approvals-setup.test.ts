// Tests `approvals setup` and the commands that change approvers, recipients and parties, against three
// daemon processes.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { enrolmentId } from '#src/policy/passkey-id.js';
import { freePort } from '../../signer/network/node.js';
import { Authenticator, PAYEE, PEOPLE, policyFile } from '../../support/approvals/approvals.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { type Ended, LAUNCHER, startCommand, unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();
reuseProcesses();
let daemons: DaemonProcesses;

before(async () => {
  const { cwd } = await makeFolder('setup', PARTIES, { multiplication: 'ot' });
  const ports = await Promise.all(PARTIES.map(freePort));
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    console: { address: `127.0.0.1:${ports[PARTIES.indexOf(self)]}` },
  }));
});

const known = (self: string) => daemons.call(self, 'approval-policy', {});
const run = (self: string, ...args: string[]): Promise<Ended> => daemons.run(self, 'approvals', ...args);
const answering = (input: string, self: string, ...args: string[]) =>
  startCommand(['approvals', 'setup', `--self=${self}`, ...args], { cwd: daemons.cwd, input });

async function succeeds(ending: Promise<Ended>): Promise<string> {
  const { status, stdout, stderr } = await ending;
  assert.equal(status, 0, stdout + stderr);
  return stdout;
}

async function fails(ending: Promise<Ended>, words: RegExp): Promise<void> {
  const ended = await ending;
  assert.notEqual(ended.status, 0);
  assert.match(unfolded(ended), words);
}

async function signedAt(self: string, person: string, device: Authenticator, id: string) {
  const { hash, consoles } = await known(self);
  const decided = { person, decision: 'approved', until: Date.now() + 3_600_000, policy: hash! } as const;
  return device.approve(id, decided, { origin: consoles[self]! });
}

/** Enrols a passkey at the consoles of the given parties, and returns its fingerprint. */
async function enrol(person: string, device: Authenticator, ...places: string[]): Promise<string> {
  const { passkey } = device;
  const fingerprint = enrolmentId(person, passkey);
  for (const self of places)
    await daemons.call(self, 'enrol', {
      person,
      passkey,
      proof: await signedAt(self, person, device, fingerprint),
    });
  return fingerprint;
}

/**
 * Has ann and bea approve the pending policy change. Resolves when the new policy is active at all parties.
 */
async function approve(): Promise<void> {
  const { hash } = await known('alice');
  for (const [self, person] of [
    ['alice', 'ann'],
    ['bob', 'bea'],
  ] as const) {
    const { id } = await until(
      async () => (await daemons.requests(self)).find(({ state }) => state === 'waiting'),
      `a change at ${self}`,
    );
    await daemons.call(self, 'give-approval', {
      id,
      approval: await signedAt(self, person, PEOPLE[person], id),
    });
  }
  for (const self of PARTIES)
    await until(async () => (await known(self)).hash !== hash, `the change at ${self}`);
  await daemons.atRest();
}

/**
 * Runs `approvals setup` at alice, and installs another policy with approvers while the command waits for
 * confirmation. Returns the command's whole output.
 */
async function overtakenSetup(): Promise<string> {
  const { text = '' } = await known('alice');
  const rules = [{ name: 'ann can approve: nothing', operation: 'keygen', approvals: 1 }];
  const textWith = (people: object): string => JSON.stringify({ ...JSON.parse(text), rules, people });
  const install = (text: string) => daemons.call('alice', 'install-approvals', { text });
  await install(textWith({}));
  const ann = { passkeys: [PEOPLE.ann.passkey], asks: 'bob' };
  writeFileSync(join(daemons.cwd, 'first.json'), textWith({ ann }));
  const args = [LAUNCHER, 'approvals', 'setup', '--self=alice', '--file=first.json'];
  const child = spawn(process.execPath, args, { cwd: daemons.cwd });
  const ended = once(child, 'close');
  let told = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (told += part));
  await until(() => told.includes('Type yes or no') || child.exitCode !== null, 'the question');
  const { hash } = await install(textWith({ dan: { passkeys: [new Authenticator().passkey] } }));
  child.stdin.end('yes\n');
  await ended;
  assert.equal((await known('alice')).hash, hash, told);
  await install(text);
  return told;
}

test('edits a draft while no policy exists, even without a daemon', async () => {
  const told = await succeeds(run('alice', 'add-payee', 'Acme Ltd', PAYEE));
  assert.match(told, /Acme Ltd.*wrote the draft state\/alice\/approvals-draft.json/s);
  await fails(run('alice', 'add-payee', PAYEE), /is in the list payees already/);
  await fails(run('alice', 'remove-payee', PAYEE, '--detach'), /--detach is for a proposal/);
  await fails(run('alice', 'add-payee'), /missing.*address|address.*missing/);
  const hold = ['add-payee', `0x${'35'.repeat(20)}`, '--dry-run', '--hold'];
  const earliest = Date.now() + 24 * 3_600_000;
  const unfolded = (await succeeds(run('alice', ...hold, '24h'))).replaceAll(/\n *> /g, '');
  const [, end] = /until (\S+ \S+ UTC)/.exec(unfolded)!;
  assert.ok(earliest <= Date.parse(end!) && Date.parse(end!) <= Date.now() + 24 * 3_600_000 + 1000, end);
  await fails(run('alice', ...hold, '24'), /write a duration, such as 24h or 7d/);
  await daemons.startAll();
  await fails(run('alice', 'add-person', 'ann'), /nobody can enrol before there is an approval policy/);
  await fails(run('alice', 'setup', 'ann'), /the rules need 2 approvers, but there would be 1/);
  await fails(run('alice', 'setup', 'Ann', 'bea'), /"Ann" is not a valid approver name/);
  assert.equal((await known('alice')).hash, undefined);
});

test('does not install an offered policy whose passkeys only one party has seen, even if the operator says yes', async () => {
  await daemons.call('charlie', 'offer-approvals', { text: JSON.stringify(policyFile()) });
  const ended = await answering('yes\n', 'bob', '--timeout=1s').ended;
  assert.match(ended.stdout, /not yet: charlie offers a policy with a passkey of ann that no second/);
  assert.match(ended.stderr, /timed out before a policy/);
  const { people, rules } = await known('bob');
  assert.deepEqual([people, rules, (await daemons.status('bob')).approval], [[], [], 'manual']);
  await daemons.call('charlie', 'offer-approvals', {});
});

test('each operator confirms the hash at their own party, and may do so later than the others', async () => {
  // Enrol at bob first: alice has no policy yet, and so accepts no enrolment.
  const ann = await enrol('ann', PEOPLE.ann, 'bob');
  await fails(run('alice', 'setup', 'ann,bea', '--timeout=1s'), /timed out before a policy/);
  await enrol('ann', PEOPLE.ann, 'alice');
  await enrol('bea', PEOPLE.bea, 'alice', 'bob');
  await enrol('ann', new Authenticator(), 'alice', 'bob');
  await until(
    async () =>
      (await known('alice')).enrolments.filter(({ confirmedAt }) => confirmedAt.length > 0).length === 3,
    'all enrolments at alice',
  );
  await fails(run('alice', 'setup', 'ann', 'bea'), /2 new passkeys have the name ann/);
  assert.match(
    await overtakenSetup(),
    /replaces the rules in force.*\nrule: ann can approve: nothing\n.*ann cannot approve the requests of bob\n.*has got an approval policy meanwhile/s,
  );
  const args = ['ann', 'bea', `--passkey=${ann.slice(0, 16)}`];
  const refused = await answering('no\n', 'alice', ...args).ended;
  assert.match(refused.stderr, /the answer was not yes/);
  assert.match(refused.stdout, new RegExp(`in @payees: ${PAYEE} Acme Ltd\n.*  ${ann} ann\n`, 's'));
  assert.deepEqual((await known('alice')).people, []);

  const [, hash] = /this hash:\n {2}(\w{64})\n/.exec(refused.stdout)!;
  await succeeds(run('alice', 'setup', ...args, `--hash=${hash}`));
  assert.ok(!existsSync(join(daemons.stateOf('alice'), 'approvals-draft.json')));
  await fails(run('bob', 'setup', `--hash=${'0'.repeat(64)}`), /and --hash names another/);
  assert.deepEqual((await known('bob')).people, []);
  await succeeds(answering('yes\n', 'bob').ended);
  // charlie has seen no enrolment, but accepts the policy because two other parties have installed it.
  assert.equal(JSON.parse(await succeeds(run('charlie', 'setup', '--json', `--hash=${hash}`))).hash, hash);
  for (const self of PARTIES)
    assert.deepEqual([(await known(self)).hash, (await daemons.status(self)).approval], [hash, 'policy']);
  assert.match(await succeeds(run('bob', 'setup')), /decides at bob/);
  await fails(run('bob', 'setup', 'eve', 'mallory'), /already has an approval policy with approvers/);
});

test('add-person needs a passkey that two parties have seen, and waits for the approvals', async () => {
  await fails(run('alice', 'remove-person', 'bea'), /nobody could change the approval policy again/);
  await fails(run('alice', 'add-person', 'cleo'), /"cleo" has not enrolled/);
  await enrol('cleo', PEOPLE.cleo, 'alice');
  await fails(run('alice', 'add-person', 'cleo'), /only at the console of alice/);
  await enrol('cleo', PEOPLE.cleo, 'charlie');
  await fails(run('alice', 'add-person', 'cleo', `--passkey=${'0'.repeat(16)}`), /no new passkey/);
  const added = daemons.command('alice', 'approvals', 'add-person', 'cleo').ended;
  await approve();
  assert.match(await succeeds(added), /cleo.*The new approval policy is in force/s);
  assert.deepEqual(
    (await known('charlie')).people.map(({ name }) => name),
    ['ann', 'bea', 'cleo'],
  );
});

test('a change can be detached, previewed with --dry-run, or collected in a draft', async () => {
  const id = await succeeds(run('alice', 'remove-person', 'cleo', '--detach'));
  assert.match(id, /^[0-9a-f]{64}\n$/);
  const voids = new RegExp(`^warning: this change voids the open proposal ${id.slice(0, 16)}`, 'm');
  assert.match((await run('alice', 'remove-payee', 'Acme Ltd', '--dry-run')).stderr, voids);
  await approve();
  assert.equal((await known('bob')).people.length, 2);
  assert.match(await succeeds(run('alice', 'remove-payee', 'Acme Ltd', '--dry-run')), /nothing was changed/);
  assert.deepEqual(await daemons.requests('alice'), []);

  await fails(run('alice', 'add-party', 'dave'), /the console of "dave" is not known/);
  const renamed = readFileSync(join(daemons.cwd, 'cluster.json'), 'utf8').replaceAll('charlie', 'dave');
  writeFileSync(join(daemons.cwd, 'dave.json'), renamed);
  const guessed = await run('alice', 'add-party', 'dave', '--config=dave.json', '--dry-run');
  assert.match(guessed.stderr, /^warning: dave has not reported its console/);
  const token = ['USDC', '--chain=1', `--address=${PAYEE}`, '--decimals=6'];
  const [usdc, usdt] = [
    'EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v',
    'Es9vMFrzaCERmJfrF4H2FYD4KCoNkY11McCe8BenwNYB',
  ];
  await fails(run('alice', 'add-token', 'USDC', `--address=${usdc}`, '--decimals=6'), /has no chain/);
  await fails(run('alice', 'add-token', 'USDC', '--chain=solana', '--decimals=6'), /has no address/);
  for (const args of [
    ['add-party', 'dave', 'http://localhost:9004'],
    ['add-token', ...token],
    ['add-token', 'USDC', '--chain=solana', `--address=${usdc}`, '--decimals=6'],
    ['add-token', 'USDT', `--mint=${usdt}`, '--decimals=6'],
    ['add-payee', 'GZXLnbRHdqWc9ZAFikCcfJHuFvUEAnVhieLx6kTvqUhf', 'Shop'],
    ['add-payee', 'bc1p5cyxnuxmeuwuvkwfem96lqzszd02n6xdcjrs20cac6yqjjwudpxqkedrcr', 'Cold store'],
  ])
    await succeeds(run('alice', ...args, '--file=next.json'));
  await succeeds(run('alice', 'propose', 'next.json', '--detach'));
  await approve();
  const { text, consoles } = await known('charlie');
  assert.equal(text, readFileSync(join(daemons.cwd, 'next.json'), 'utf8'));
  assert.equal(consoles.dave, 'http://localhost:9004');
  const { tokens, lists } = JSON.parse(text!);
  assert.deepEqual(tokens, [
    { chain: 1, address: PAYEE, symbol: 'USDC', decimals: 6 },
    { chain: 'solana', address: usdc, symbol: 'USDC', decimals: 6 },
    { chain: 'solana', address: usdt, symbol: 'USDT', decimals: 6 },
  ]);
  assert.match(JSON.stringify(lists.payees), /GZXLnbRH\w+\W+name\W+Shop.*bc1p\w+\W+name\W+Cold store/);

  await daemons.stopAll();
  await fails(run('alice', 'remove-party', 'dave'), /no daemon of alice is running/);
});
