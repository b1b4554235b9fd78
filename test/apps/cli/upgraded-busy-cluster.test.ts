// Tests that this version takes over a busy cluster from commit 9091e883 (0.3.0), following the steps of
// CHANGELOG.md. The tests build on each other. The short form starts no daemons, because
// cli/released-daemons continues the open requests of that release too.
import assert from 'node:assert/strict';
import { verify } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { keccak256, recoverAddress } from 'viem';
import { type Answer, linesOf } from '../../interface/product.js';
import { Authenticator } from '../../support/approvals/approvals.js';
import {
  BUSY_CLUSTER,
  type BusyOutside,
  KEYS,
  PAYMENTS,
  payment,
} from '../../support/released/busy-cluster.js';
import { OldCluster, PARTIES, signing } from '../../support/released/old-cluster.js';
import { fieldsOf } from '../../support/released/same-fields.js';
import { restoreState } from '../../support/released/state-folders.js';
import { REPOSITORY } from '../../support/repository.js';
import { TORTURE } from '../../support/torture.js';

const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');
const old: BusyOutside = JSON.parse(read(BUSY_CLUSTER, 'outside.json'));
const cluster = new OldCluster(REPOSITORY);
const { product } = cluster;

const REFRESHED = Object.keys(KEYS);

const oldKey = (key: string): Answer => old.answers[Object.keys(KEYS).indexOf(key)]![2];
const pay = (name: keyof typeof PAYMENTS): Promise<Answer> => cluster.askAsClient(old.token, payment(name));

async function approve(
  self: 'alice' | 'bob',
  person: keyof BusyOutside['passkeys'],
  id?: string,
): Promise<string> {
  return (await cluster.approve(self, person, Authenticator.restore(old.passkeys[person]), id)).decision;
}

async function assertPaid(result: Answer, transaction: Buffer): Promise<void> {
  assert.ok(result.signatures, JSON.stringify(result));
  const [{ r, s, recovery }] = result.signatures;
  const signature = { r: `0x${r}`, s: `0x${s}`, yParity: recovery } as const;
  assert.equal(
    await recoverAddress({ hash: keccak256(transaction), signature }),
    oldKey('treasury').ethereum,
  );
}

before(async () => {
  await cluster.restore(BUSY_CLUSTER);
  restoreState(join(BUSY_CLUSTER, 'safe'), join(product.folder, 'safe'));
  // `backup setup` refuses a recovery key while its private half lies beside it.
  for (const self of PARTIES) {
    const file = `safe/recovery-${self}.key.pem`;
    product.write(`offline/${self}.key.pem`, product.read(file));
    rmSync(join(product.folder, file));
  }
});

after(() => cluster[Symbol.dispose]());

test('the old backups pass the restore drill without manifests', async () => {
  assert.match(await cluster.run('backup verify safe/alice safe/bob'), /rebuild 4 of 4 keys/);
});

describe('the upgraded daemons', { skip: !TORTURE && 'only in the long form' }, () => {
  test('the upgrade commands of the changelog succeed with the old backup settings', async () => {
    await cluster.start();
    const page = read(REPOSITORY, 'CHANGELOG.md');
    const steps = page.split('\n#### After the upgrade from 0.3.0\n')[1]!.split('\n#')[0]!;
    const commands = [...steps.matchAll(/^ *ecdsa-mpc (.*)$/gm)].map(([, line]) => line!);
    assert.equal(commands.length, 3);
    const [setup, drill, check] = commands.map((line) =>
      line.replace('recovery-', 'safe/recovery-').replace(/(\/mnt\/)?backups\//g, 'safe/'),
    );
    for (const self of PARTIES) await cluster.run(`${setup!.replaceAll('bob', self)} --self ${self}`);
    assert.match(await cluster.run(drill!), /rebuild 4 of 4 keys/);
    await cluster.run(check!);
  });

  test('keys, the client, approvers, rules and the history are unchanged', async () => {
    await cluster.untilAll('approval-policy', ({ peers }) => peers.every(({ hash }: Answer) => hash));
    for (const [name, fields, answer] of old.answers)
      assert.deepEqual(fieldsOf(answer, await cluster.call('alice', name, fields)), answer);
  });

  test('both freezes and the suspension still apply at every party', async () => {
    for (const self of PARTIES) {
      const { keys } = await cluster.call(self, 'keys');
      const frozen = (key: string): Answer => keys.find(({ name }: Answer) => name === key).frozen;
      assert.deepEqual(frozen('login').operators, ['bob'], self);
      assert.deepEqual(
        frozen('notes').people.map(({ person }: Answer) => person),
        ['cleo'],
        self,
      );
      const { people } = await cluster.call(self, 'approval-policy');
      assert.deepEqual(
        people.flatMap(({ name, suspended }: Answer) => (suspended ? [name] : [])),
        ['cleo'],
        self,
      );
    }
    for (const key of ['login', 'notes'])
      assert.match((await cluster.try('alice', 'sign', signing(key, 'hello'))).message, /frozen/);
    assert.equal(await approve('bob', 'cleo', old.open.payment), 'waiting');
  });

  test('an old idempotency key returns its result', async () => {
    assert.deepEqual(fieldsOf(old.paid, await pay('paid')), old.paid);
  });

  test('the half-approved payment needs one more approval, and retries get the same signature', async () => {
    assert.equal(
      (await cluster.askAsClient(old.token, payment('waiting', true), false)).request,
      old.open.payment,
    );
    assert.equal(await approve('bob', 'bea', old.open.payment), 'approved');
    const result = await pay('waiting');
    await assertPaid(result, PAYMENTS.waiting);
    // Restart, to check that the second start can read the data that the first start migrated.
    await cluster.interrupt();
    await cluster.start();
    assert.deepEqual((await pay('waiting')).signatures, result.signatures);
  });

  test('the half-approved unfreeze completes, and operators lift their old freeze and suspension everywhere', async () => {
    assert.equal(await approve('bob', 'bea', old.open.unfreeze), 'approved');
    await cluster.call('bob', 'freeze', { key: 'login', on: false });
    await cluster.call('charlie', 'suspend', { person: 'cleo', on: false });
    await cluster.untilAll('keys', ({ keys }) => keys.every(({ frozen }: Answer) => !frozen));
    await cluster.untilAll('approval-policy', ({ people }) =>
      people.every(({ suspended }: Answer) => !suspended),
    );
    await cluster.atRest();
  });

  test('a refresh succeeds, and the unfrozen keys sign under their old public keys', async () => {
    await cluster.call('alice', 'refresh-all', { keys: REFRESHED });
    for (const [key, hash] of [
      ['login', 'sha256'],
      ['notes', null],
    ] as const) {
      const { signatures } = await cluster.call('alice', 'sign', signing(key, 'hello'));
      const [{ der, signature = der }] = signatures;
      assert.ok(verify(hash, Buffer.from('hello'), oldKey(key).pem, Buffer.from(signature, 'hex')), key);
    }
    await cluster.atRest();
  });

  test('the daily limit has counted each of the two payments once', async () => {
    const { code, message } = await pay('excessive');
    assert.equal(code, 'REJECTED');
    assert.match(message, /24 hours|per day|daily/);
    await cluster.atRest();
    const result = pay('remainder');
    await approve('alice', 'ann');
    await approve('bob', 'bea');
    await assertPaid(await result, PAYMENTS.remainder);
  });

  test('the audit logs verify across the upgrade, with one signature for each request', async () => {
    await cluster.stop();
    const logs = PARTIES.map((self) => `state/${self}/audit.log`);
    for (const [at, self] of PARTIES.entries())
      assert.ok(product.read(logs[at]!).startsWith(read(BUSY_CLUSTER, self, 'audit.log')), self);
    const report = linesOf(await cluster.run(`audit verify ${logs.join(' ')} --self alice --json`)).at(-1);
    assert.deepEqual(report.signatures, { made: 5, confirmed: 5, undecided: [] });
  });

  test('folders with old and new backups rebuild the refreshed keys', async () => {
    const drill = await cluster.run(`backup verify ${PARTIES.map((self) => `safe/${self}`).join(' ')}`);
    for (const key of REFRESHED)
      assert.match(
        drill,
        new RegExp(`${key} .* ${PARTIES.join(', ')} .*epoch ${key === 'treasury' ? 2 : 1}`),
      );
    for (const self of PARTIES) {
      const recover = `backup recover safe/${self} --recovery-key offline/${self}.key.pem`;
      assert.match(
        await cluster.run(`${recover} --self ${self} --state new-${self}`),
        /Recovered 4 of 4 keys/,
      );
    }
  });
});
