// Tests `startCluster()` with rules, and the dry runs of the command line against that cluster.
import assert from 'node:assert/strict';
import { verify } from 'node:crypto';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type Cluster, startCluster } from '#src/apps/dev/testing.js';
import { connect, type Service } from '#src/apps/sdk/connect.js';
import { COINS } from '../../support/daemons/coins.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';

reuseProcesses();

const rules = [
  { name: 'texts', operation: 'sign', key: 'eddsa', kind: 'text', approvals: 2, of: '@finance' },
  {
    name: 'small',
    operation: 'sign',
    key: 'solana',
    chain: 'solana',
    asset: 'SOL',
    amount: '1',
    perDay: '10',
    approvals: 0,
  },
];
let cluster: Cluster;
let service: Service;

before(async () => {
  cluster = await startCluster({
    keys: ['eddsa', 'solana'],
    approvers: ['ann', 'bea', 'cleo', 'dora'],
    groups: { finance: ['ann', 'bea', 'dora'] },
    rules,
  });
  service = await connect({ url: cluster.url, secret: cluster.secret });
});
after(() => cluster.stop());

const sign = async (message: string, options = {}) =>
  (await service.key('eddsa')).sign({ kind: 'text', message }, options);
const solanaPayment = (amount: string): Uint8Array =>
  COINS.Ed25519.payment(Buffer.from(cluster.keys[1]!.publicKey, 'hex'), amount);

test('a request is signed once enough approvers of the rule have approved it', async () => {
  const signing = sign('hello', { note: 'a greeting' });
  const { id, note } = await cluster.nextRequest();
  assert.equal(note, 'a greeting');
  const decisions = [];
  for (const person of ['ann', 'ann', 'cleo', 'dora']) decisions.push(await cluster.approve(id, person));
  assert.deepEqual(decisions, ['waiting', 'waiting', 'waiting', 'approved']);
  assert.ok(verify(null, Buffer.from('hello'), cluster.keys[0]!.pem, (await signing).bytes));
});

test('approvals at one console are not enough, and a rejection ends the request', async () => {
  const refused = assert.rejects(sign('bye'), { code: 'REJECTED', message: /rejected by dora: "not today"/ });
  const { id } = await cluster.nextRequest();
  for (const person of ['ann', 'bea'])
    assert.equal(await cluster.approve(id, person, { console: 'charlie' }), 'waiting');
  await cluster.reject(id, 'dora', { reason: 'not today' });
  await refused;
});

test('what no rule allows is denied', async () => {
  const key = await service.key('solana');
  await key.sign({ message: solanaPayment('1') });
  await assert.rejects(key.sign({ message: solanaPayment('2') }), { code: 'REJECTED', message: /"small"/ });
});

test('approvals check compares a draft with the policy in force, and with what is used', async () => {
  const { folder: cwd } = cluster;
  const approvals = (...args: string[]) => command(['approvals', ...args, '--self', 'alice'], { cwd });
  await (await service.key('solana')).sign({ message: solanaPayment('0.7') });
  await approvals('init', 'next.json');
  const draft = JSON.parse(readFileSync(join(cwd, 'next.json'), 'utf8'));
  Object.assign(draft.rules[1], { perDay: '0.5', perMonth: '9' });
  writeFileSync(join(cwd, 'next.json'), JSON.stringify(draft));
  const { warnings } = JSON.parse((await approvals('check', 'next.json', '--json')).stdout);
  assert.match(warnings[0], /^perDay of "small" is 0\.5, and \d\.7 is used already/);
});

test('mistakes in a test get clear errors', async () => {
  const id = 'ab'.repeat(32);
  await assert.rejects(cluster.approve(id, 'anne'), { code: 'USAGE', hint: /ann, bea/ });
  await assert.rejects(cluster.approve(id, 'ann'), { code: 'USAGE', message: /no request with this id/ });
  await assert.rejects(cluster.nextRequest({ signal: AbortSignal.timeout(1) }), { name: 'TimeoutError' });
  await assert.rejects(startCluster({ approvers: ['ann'] }), { code: 'USAGE', message: /without rules/ });
  await assert.rejects(startCluster({ budgets: [] }), { code: 'USAGE', message: /without rules/ });
  await assert.rejects(startCluster({ rules }), { code: 'CONFIG', message: /finance/ });
});

test('sign --dry-run and approvals check give the same answer, and record nothing', async () => {
  const { folder: cwd } = cluster;
  const log = () => readFileSync(join(cwd, 'state/alice/audit.log'), 'utf8');
  const run = (...args: string[]) => command([...args, '--self', 'alice'], { cwd });
  cpSync(join(cwd, 'state/alice/approvals.json'), join(cwd, 'draft.json'));
  writeFileSync(join(cwd, 'payment'), solanaPayment('0.6'));
  const payment = ['--message-file', 'payment'];
  const recorded = log();
  for (const [status, says, ...args] of [
    [
      0,
      /would wait for approvers.*"texts" applies.*ann, bea, dora/s,
      '--key=eddsa',
      '--kind=text',
      '--message=hi',
    ],
    [0, /would be allowed without approvers/, '--key=solana', ...payment],
    [
      4,
      /^The amount 1\.2 SOL exceeds the limit of 1 SOL, .*would be denied.*"small" does not apply.*1\.2/s,
      '--key=solana',
      ...payment,
      ...payment,
    ],
  ] as const) {
    const dry = await run('sign', '--dry-run', ...args);
    const checked = await run('approvals', 'check', 'draft.json', ...args);
    assert.deepEqual([dry.status, checked.status], [status, status], dry.stderr);
    assert.match(dry.stdout, says);
    assert.ok(checked.stdout.endsWith(dry.stdout), checked.stdout);
  }
  const denied = await run('sign', '--dry-run', '--json', '--detach', '--key=solana', ...payment, ...payment);
  assert.deepEqual([denied.status, JSON.parse(denied.stdout).decision], [4, 'rejected']);
  assert.equal(log(), recorded);
});
