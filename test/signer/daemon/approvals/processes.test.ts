// Tests the approval policy end to end, with daemon processes that connect over TLS and with the operators'
// commands.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { APPROVALS_FILE } from '#src/policy/policy.js';
import { type CONSOLES, type PEOPLE, policyFile } from '../../../support/approvals/approvals.js';
import { decideAtProcess, policyWith, TWO_PEOPLE } from '../../../support/approvals/people.js';
import { assertSigned, DaemonProcesses } from '../../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../../support/processes/reused-processes.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();
reuseProcesses();
let daemons: DaemonProcesses;

const KEYS = { name: 'keys', operation: 'keygen', approvals: 0 };
const CHANGES = { name: 'changes of this file', operation: 'approvals', approvals: 2, consoles: 2 };

before(async () => {
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder('policy', PARTIES, { multiplication: 'ot', policy });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ approval: 'policy', presignatures: 0 }));
  await daemons.startAll();
});

const hashAt = async (self: string) => (await daemons.call(self, 'approval-policy', {})).hash;

const decide = (...at: [party: keyof typeof CONSOLES, person: keyof typeof PEOPLE]): Promise<string> =>
  decideAtProcess(daemons, ...at);

test('refuses all requests until the first approval policy is installed at each party', async () => {
  await assert.rejects(daemons.request('alice', 'keygen', {}), {
    code: 'REJECTED',
    message: 'alice refused the request: alice has no approval policy',
  });
  for (const self of PARTIES)
    await daemons.call(self, 'install-approvals', { text: policyWith(KEYS, TWO_PEOPLE, CHANGES) });
  assert.equal((await daemons.request('alice', 'keygen', {})).epoch, 0);
});

test('a waiting `sign` lists the approvers, and how many approvals are still needed', async () => {
  const signing = daemons.command('alice', 'sign', '--message', 'who', '--quorum', 'alice,bob');
  await signing.prints(/Waiting for approvers: ".*" waits for 2 more.*: ann, bea, cleo\n/);
  const short = /Request (\w{16}) /.exec(signing.stdout())![1]!;
  assert.match((await daemons.run('bob', 'approvals', 'explain', short)).stdout, /^waiting\n/);
  for (const self of ['alice', 'bob'])
    assert.match((await daemons.run(self, 'requests')).stdout, /waits for approvers at the consoles, since/);
  await decide('alice', 'ann');
  await signing.prints(/waits for 1 more.*: bea, cleo; waits for an approval at a console other/);
  await decide('bob', 'cleo');
  assert.equal((await signing.ended).status, 0);
  await daemons.atRest();
});

test('two approvers approve a signature, and then a policy change', async () => {
  const message = 'first of March';
  const items = [{ message: new TextEncoder().encode(message) }];
  const signed = daemons.request('alice', 'sign', { items, quorum: ['alice', 'bob'] });
  await decide('alice', 'ann');
  const id = await decide('bob', 'bea');
  assertSigned(await signed, message);
  await assert.rejects(daemons.call('bob', 'explain', { id }), { code: 'USAGE' });

  const previous = (await hashAt('alice'))!;
  const text = JSON.stringify({ ...policyFile(), previous, rules: [TWO_PEOPLE] });
  const changed = daemons.request('charlie', 'approvals', { text });
  await decide('alice', 'ann');
  await decide('bob', 'cleo');
  assert.deepEqual(await changed, { event: 'result', party: 'charlie', command: 'approvals' });
  for (const self of PARTIES)
    await until(async () => (await hashAt(self)) !== previous, `the change at ${self}`);
});

test('SIGHUP reloads a policy that was edited by hand, and a peer reports the difference', async () => {
  const text = policyWith(KEYS);
  const before = await hashAt('bob');
  writeFileSync(join(daemons.stateOf('bob'), APPROVALS_FILE), text, { mode: 0o600 });
  daemons.at('bob').child.kill('SIGHUP');
  await until(async () => (await hashAt('bob')) !== before, 'the file by hand at bob');
  await until(
    async () => (await daemons.status('alice')).approvalPolicy.otherAt.length > 0,
    'alice knows of it',
  );
  const { stdout } = await daemons.run('alice', 'status');
  assert.match(stdout, /^Policy: +[0-9a-f]{64}; differs from the policy of bob: see/m);
});

test('`audit verify` checks the approvals in the log again', async () => {
  for (const self of PARTIES) {
    const { status, stdout } = await daemons.run(self, 'audit', 'verify');
    assert.equal(status, 0, stdout);
  }
  const { stdout } = await daemons.run('bob', 'audit', 'show');
  assert.match(stdout, / approval id=[0-9a-f]{64} person=ann decision=approved /);
});

test('`history` shows what the approvers saw, and the daemon rebuilds a deleted history', async () => {
  const found = await daemons.run('bob', 'history', '--person', 'bea', '--state', 'done', '--json');
  const { id, rule } = JSON.parse(found.stdout);
  assert.equal(rule, TWO_PEOPLE.name);
  const folder = join(daemons.stateOf('bob'), 'history');
  const written = (): string =>
    readdirSync(folder)
      .map((name) => readFileSync(join(folder, name), 'utf8'))
      .join('');
  await until(() => written().includes(id), 'the line of the request');
  assert.doesNotMatch(written(), /first of March/);

  await daemons.kill('bob');
  rmSync(folder, { recursive: true });
  await daemons.start('bob');
  assert.match((await daemons.run('bob', 'history', id)).stdout, /What approvers saw:.*first of March/s);
  await daemons.stop('bob');
  assert.equal(written().split(id).length, 2);
});
