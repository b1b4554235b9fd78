// Tests the output and the logs of a daemon that is run the way an operator runs it.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { dialRaw } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { REPOSITORY } from '../../support/repository.js';

reuseProcesses();

const makeFolder = clusterFolders();

test('a peer that keeps reconnecting causes only a few lines in the output and in the log', async () => {
  const names = ['alice', 'bob'];
  const { cwd, ports } = await makeFolder('flapping', names);
  const daemons = await DaemonProcesses.prepare(cwd, names, () => ({}));
  await daemons.start('alice', '--log-level=info');
  const file = (name: string) => readFileSync(join(cwd, 'certs', name), 'utf8');
  const credentials = (name: PartyName) => ({ cert: file(`${name}-cert.pem`), key: file(`${name}-key.pem`) });
  for (let time = 0; time < 100; time += 1) {
    const bob = await dialRaw({ port: () => ports[0]!, credentials }, 'bob', 'alice');
    bob.send({ kind: 'bye' });
    await bob.closed;
  }
  const { stdout, stderr } = await daemons.stop('alice');
  const linesOf = (text: string, pattern: RegExp) =>
    text.split('\n').filter((line) => pattern.test(line)).length;
  assert.equal(linesOf(stdout, /"event":"link"/), 10);
  assert.equal(linesOf(stderr, /"msg":"link up"/), 10);
  assert.ok(linesOf(stderr, /./) < 60, stderr);
});

test('the audit log records the approval mode and audit.facts at startup and after a reload', async () => {
  const names = ['alice', 'bob'];
  const { cwd } = await makeFolder('recorded-settings', names);
  const daemons = await DaemonProcesses.prepare(cwd, names, () => ({ approval: 'auto' }));
  await daemons.start('alice');
  const { child, prints } = daemons.at('alice');
  daemons.configure('alice', { approval: 'manual', audit: { facts: true } });
  child.kill('SIGHUP');
  await prints(/"event":"reloaded"/);
  await daemons.stop('alice');
  assert.deepEqual(
    daemons
      .records('alice')
      .flatMap((record) => ('approval' in record ? [[record.event, record.approval, record.facts]] : [])),
    [
      ['opened', 'auto', false],
      ['settings', 'manual', true],
    ],
  );
});

test('`reload` fails when the daemon rejects its files, and warns about minutes that were probably meant as months', async () => {
  const names = ['alice', 'bob'];
  const { cwd } = await makeFolder('reload', names);
  const daemons = await DaemonProcesses.prepare(cwd, names, () => ({ keepMessages: '6m' }));
  const unit = readFileSync(join(REPOSITORY, 'scripts', 'ecdsa-mpc@.service'), 'utf8');
  const args = /^ExecReload=ecdsa-mpc (.*)$/m.exec(unit)![1]!.replace(' --self %i', '').split(' ');
  assert.equal((await daemons.run('alice', 'reload')).status, 3);
  const [early] = await Promise.all([daemons.run('alice', ...args), daemons.start('alice')]);
  assert.equal(early.status, 0, early.stderr);
  for (const [fields, reason] of [
    [{ notify: ['gone'] }, /gone does not exist/],
    [{ control: 'other.sock' }, /restart the daemon/],
  ] as const) {
    daemons.configure('alice', { approval: 'auto', ...fields });
    const { status, stderr } = await daemons.run('alice', ...args);
    assert.equal(status, 2);
    assert.match(stderr, reason);
    assert.equal((await daemons.status('alice')).approval, 'manual');
  }
  daemons.configure('alice', {
    approval: 'auto',
    refreshEvery: '3m',
    keepResults: '1h3m',
    requestTimeout: '3m',
  });
  assert.match(
    (await daemons.run('alice', ...args)).stderr,
    /^warning: refreshEvery "3m" means minutes.*"90d".*\n$/,
  );
  assert.equal((await daemons.status('alice')).approval, 'auto');
  const { stderr } = await daemons.stop('alice');
  assert.deepEqual(stderr.match(/\w+(?= \S+ means minutes)/g), [
    'keepMessages',
    'keepMessages',
    'refreshEvery',
  ]);
});
