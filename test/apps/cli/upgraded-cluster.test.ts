// Tests that daemons of this version take over the state folders of a cluster that ran commit 674ad75. The
// tests build on each other.
import assert from 'node:assert/strict';
import { verify } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { keccak256, recoverAddress } from 'viem';
import { type Answer, linesOf } from '../../interface/product.js';
import { Authenticator } from '../../support/approvals/approvals.js';
import {
  dollars,
  ether,
  OLD_CLUSTER,
  OldCluster,
  type Outside,
  PARTIES,
  signing,
} from '../../support/released/old-cluster.js';
import { fieldsOf } from '../../support/released/same-fields.js';
import { REPOSITORY } from '../../support/repository.js';

const read = (...path: string[]): string => readFileSync(join(OLD_CLUSTER, ...path), 'utf8');
const old: Outside = JSON.parse(read('outside.json'));
const cluster = new OldCluster(REPOSITORY);
const { product } = cluster;

const approve = (self: 'alice' | 'bob', person: keyof Outside['passkeys']): Promise<Answer> =>
  cluster.approve(self, person, Authenticator.restore(old.passkeys[person]));

/** The signatures since the upgrade. */
const signatures: string[] = [];

async function assertPaid(result: Answer, transaction: Buffer): Promise<void> {
  assert.ok(result.signatures, JSON.stringify(result));
  const [{ der, r, s, recovery }] = result.signatures;
  const signature = { r: `0x${r}`, s: `0x${s}`, yParity: recovery } as const;
  assert.equal(await recoverAddress({ hash: keccak256(transaction), signature }), old.keys.treasury.ethereum);
  signatures.push(der);
  await cluster.atRest();
}

before(async () => {
  await cluster.restore(OLD_CLUSTER);
  await cluster.start();
});

after(() => cluster[Symbol.dispose]());

test('keys, approvers and rules are unchanged', async () => {
  for (const [key, told] of Object.entries(old.keys))
    assert.deepEqual(fieldsOf(told, await cluster.call('alice', 'public-key', { key })), told);
  await cluster.untilAll('approval-policy', ({ peers }) => peers.every(({ hash }: Answer) => hash));
  assert.deepEqual(fieldsOf(old.policy, await cluster.call('alice', 'approval-policy')), old.policy);
});

test('still refuses the requests that the old rules, spending limits and permissions refused', async () => {
  assert.deepEqual(await cluster.refusals(old.tokens), old.refusals);
});

test('an old client can spend what remains of the daily limit from before the upgrade, and no more', async () => {
  const pay = (message: Buffer) => cluster.askAsClient(old.tokens.shop, signing('treasury', message));
  await assertPaid(await pay(ether('0.2')), ether('0.2'));
  const { code, message } = await pay(ether('0.000001', { nonce: 99 }));
  assert.equal(code, 'REJECTED');
  assert.match(message, /24 hours|per day/);
  await cluster.atRest();
});

test('old passkeys approve under the old rule, except for that of the suspended approver', async () => {
  const paid = cluster.askAsClient(old.tokens.shop, signing('treasury', dollars(5_000n)));
  assert.equal((await approve('alice', 'dora')).decision, 'waiting');
  assert.equal((await approve('bob', 'cleo')).decision, 'waiting');
  assert.equal((await approve('bob', 'bea')).decision, 'approved');
  await assertPaid(await paid, dollars(5_000n));
});

test('takes no new share until the operators have decided on backups', async () => {
  const { code, message } = await cluster.try('alice', 'keygen', { name: 'early' });
  assert.equal(code, 'CONFIG');
  assert.match(message, /backup setup/);
  for (const self of PARTIES) await cluster.run(`backup setup --none --self ${self}`);
});

test('creates an Ed25519 key under the old rule for new keys, and signs with it and with an old key', async () => {
  await cluster.atRest();
  const made = cluster.call('alice', 'keygen', { name: 'new', curve: 'Ed25519', kinds: ['text'] });
  await approve('alice', 'ann');
  await made;
  for (const [key, hash] of [
    ['new', null],
    ['login', 'sha256'],
  ] as const) {
    const { pem } = await cluster.call('alice', 'public-key', { key });
    const result = await cluster.call('alice', 'sign', signing(key, 'hello', ['alice', 'charlie']));
    const [{ der, signature = der }] = result.signatures;
    assert.ok(verify(hash, Buffer.from('hello'), pem, Buffer.from(signature, 'hex')), key);
    signatures.push(signature);
  }
  await cluster.atRest();
});

test('the old keys have signed with their stored Paillier setups', () => {
  const setupsIn = (state: string): string[] => readdirSync(state).filter((file) => file.endsWith('.setup'));
  const keyOf = (file: string): string => file.split('.')[0]!;
  for (const self of PARTIES) {
    const stored = setupsIn(join(OLD_CLUSTER, self));
    const present = setupsIn(cluster.stateOf(self)).filter((file) => stored.map(keyOf).includes(keyOf(file)));
    assert.deepEqual([stored.length, present], [2, stored]);
  }
});

test('the history lists the old signatures, with their client, rule and approvers, before the new ones', async () => {
  const { requests, warnings } = await cluster.call('alice', 'history', { state: 'done' });
  const signed = requests.filter(({ operation }: Answer) => operation === 'sign').toReversed();
  assert.deepEqual(warnings, []);
  assert.deepEqual(
    signed.flatMap((entry: Answer) => entry.signatures),
    [...old.signatures, ...signatures],
  );
  const story = ({ keyName, client, rule, people = [] }: Answer) => [
    keyName,
    client,
    rule,
    people.map(({ person }: Answer) => person).sort(),
  ];
  assert.deepEqual(signed.slice(0, old.signatures.length).map(story), [
    ['treasury', 'shop', 'small payments', []],
    ['treasury', 'shop', 'small payments', []],
    ['treasury', undefined, 'payments in dollars', ['bea', 'cleo']],
    ['login', undefined, 'texts', []],
  ]);
});

test('the audit logs continue where they ended, and verify across the upgrade', async () => {
  await cluster.stop();
  const logs = PARTIES.map((self) => `state/${self}/audit.log`);
  for (const [at, self] of PARTIES.entries())
    assert.ok(product.read(logs[at]!).startsWith(read(self, 'audit.log')), self);
  const { status, stdout } = await product.output(`audit verify ${logs.join(' ')} --self alice --json`);
  assert.equal(status, 0, stdout);
  const made = old.signatures.length + signatures.length;
  assert.deepEqual(linesOf(stdout).at(-1).signatures, { made, confirmed: made, undecided: [] });
});
