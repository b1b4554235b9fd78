// Tests `backup setup` with running and stopped daemons, and the warnings about missing backups. The tests
// build on each other.
import '../../support/shortcuts.js';
import '../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { backupStatusLines } from '#src/apps/cli/backup-warnings.js';
import { backupHints } from '#src/signer/service/describe/backup-hints.js';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import type { Ended } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { until } from '../../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const SETTINGS = { presignatures: 0, approval: 'auto', approveAlso: ['import', 'reshare'] };
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let monitor: string;

const at = (path: string): string => join(daemons.cwd, path);
const write = (path: string, text: string | Buffer): void =>
  fs.writeFileSync(at(path), text, { mode: 0o600 });
const read = (path: string): string => fs.readFileSync(at(path), 'utf8');
const filesIn = (folder: string, part: string): string[] =>
  fs.readdirSync(at(folder)).filter((name) => name.includes(part));
/** Returns the number of backups and the number of manifests in a folder. */
const countIn = (folder: string): number[] =>
  ['.backup', 'manifest'].map((part) => filesIn(folder, part).length);

async function run(self: string, line: string, status = 0): Promise<Ended> {
  const ended = await daemons.run(self, ...line.split(' '), '--timeout=5m');
  assert.equal(ended.status, status, `${line}\n${ended.stdout}${ended.stderr}`);
  return ended;
}

async function refused(self: string, args: string, message: RegExp): Promise<void> {
  const state = (): unknown => [read(`state/${self}/settings.json`), filesIn(`state/${self}`, 'recovery-')];
  const earlier = state();
  assert.match((await run(self, `backup setup ${args}`, 2)).stderr, message);
  assert.deepEqual(state(), earlier);
}

before(async () => {
  const { cwd } = await makeFolder('setup', PARTIES, { multiplication: 'ot' });
  monitor = `127.0.0.1:${await freePort()}`;
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) =>
    self === 'alice' ? { ...SETTINGS, monitor } : SETTINGS,
  );
  fs.mkdirSync(at('safe'));
  for (const name of ['one', 'two', 'three']) {
    await run('alice', `backup keygen --type=p256 --out=safe/${name}`);
    write(`${name}.pub.pem`, read(`safe/${name}.pub.pem`));
  }
});

test('without daemons, keygen and refresh name the key that has no backup', async () => {
  for (const line of ['keygen --name=first --curve=Ed25519', 'refresh', 'refresh --all']) {
    const [alice] = await Promise.all(PARTIES.map((self) => run(self, line)));
    assert.match(alice!.stderr, /MISSING for first \(alice\)\n.*backup setup PUBLIC-KEY --self alice`/);
  }
});

test('with daemons, operations and status name the key and parties without a backup, and the command to run', async () => {
  await daemons.startAll();
  const hint = /no backup is wanted at alice, bob, .* run `ecdsa-mpc backup setup PUBLIC-KEY` there/;
  const id = (await run('alice', 'refresh --detach')).stdout.trim();
  for (const [line, name] of [
    [`requests ${id} --wait`, 'first'],
    ['reshare --policy={"threshold":2,"of":["alice","bob"]}', 'first'],
    ['import safe/two.key.pem --name=second', 'second'],
  ] as const) {
    const { stdout, stderr } = await run('alice', line);
    assert.ok(stderr.includes(`MISSING for ${name} (alice, bob)\n`), stderr);
    assert.match(stderr, hint);
    assert.doesNotMatch(stdout, /MISSING/);
  }
  for (const line of ['status', 'status --verbose']) {
    const { stdout } = await run('alice', line);
    assert.match(stdout, /^Backups: +MISSING for .*first \(alice, bob\)/m);
    assert.match(stdout, hint);
  }
});

test('bad input changes nothing', async () => {
  write('both.pem', read('one.pub.pem') + read('safe/one.key.pem'));
  write(
    'private.json',
    JSON.stringify({ policy: { or: ['ann', 'ben'] }, keys: { ann: 'one.pub.pem', ben: 'safe/two.key.pem' } }),
  );
  for (const file of ['safe/one.key.pem', 'both.pem', 'private.json'])
    await refused('alice', file, /a private key/);
  await refused('alice', 'passphrase --folder=new', /passphrase: not a public key/);
  await refused('alice', 'one.pub.pem --folder=new/below', /new does not exist/);
  await refused('alice', 'one.pub.pem --folder=both.pem', /is not a folder/);
  await refused('alice', 'one.pub.pem --folder=', /--folder/);
  await refused('alice', 'one.pub.pem --folder=new', /private recovery key is on this machine.*: both.pem/);
  fs.rmSync(at('both.pem'));
  await refused('alice', 'one.pub.pem --none', /not both/);
  await refused('alice', '--folder=new', /either a public recovery key or --none/);
  assert.ok(!fs.existsSync(at('new')) && !fs.existsSync(at('backups')));
});

test('the old settings stay if the daemon refuses the reload, or reads another file', async () => {
  daemons.configure('alice', SETTINGS);
  await refused('alice', 'one.pub.pem', /the settings were not changed/);
  daemons.configure('alice', { ...SETTINGS, monitor });
  write('other.json', '{}');
  await refused('alice', 'one.pub.pem --settings=other.json', /the daemon reads other settings/);
  assert.equal(read('other.json'), '{}');
});

test('a running daemon backs up every share once, and again for a new recovery key', async () => {
  const { stdout, stderr } = await run('alice', 'backup setup one.pub.pem --folder=mount');
  assert.match(stdout, /^created the folder mount\n.*2 of 2 keys have a verified backup/s);
  assert.match(stderr, /mount is on the same file system/);
  assert.deepEqual(countIn('mount'), [2, 2]);
  const again = JSON.parse((await run('alice', 'backup setup one.pub.pem --json')).stdout);
  assert.deepEqual(
    [again.folder, again.created, again.backedUp.length, again.left],
    [at('mount'), [], 2, []],
  );
  assert.deepEqual(countIn('mount'), [2, 2]);
  await run('alice', 'backup setup two.pub.pem');
  assert.deepEqual(countIn('mount'), [4, 2]);
  assert.match((await run('bob', 'status')).stdout, /first \(bob; the peers' copies of alice\)/);
});

test('a running daemon refuses the recovery key of a peer, and writes no backup to it', async () => {
  // The shares of alice still have a backup to her former recovery key, too.
  for (const file of ['two.pub.pem', 'one.pub.pem'])
    await refused('bob', file, /would open the backups of alice, bob, and so the whole key/);
  assert.deepEqual(filesIn('backups/bob', '.backup'), []);
});

test('--none keeps the backups and the folder, and a recovery key can be set again', async () => {
  const stateOfAlice = async () => (await daemons.status('alice')).backups.parties![0]!.state;
  assert.match((await run('alice', 'backup setup --none')).stdout, /The backups in mount stay/);
  assert.deepEqual(JSON.parse(read('state/alice/settings.json')).backup, { to: null, folder: at('mount') });
  assert.deepEqual([await stateOfAlice(), countIn('mount')], ['declined', [4, 2]]);
  await run('alice', 'backup setup two.pub.pem');
  assert.deepEqual([await stateOfAlice(), countIn('mount')], ['ready', [4, 2]]);
});

test('sets up trustees from a removable disk for a stopped daemon whose old recovery key is gone', async () => {
  await daemons.stop('bob');
  const saved = (to: string): Buffer =>
    Buffer.from(`\ufeff{\r\n\t"approval" : "auto",\r\n\t"backup": { "to": "${to}" }\r\n}`, 'utf16le');
  write('state/bob/settings.json', saved('gone.pem'));
  assert.match((await run('bob', 'serve', 2)).stderr, /gone.pem does not exist.*backup setup/s);
  write('wrong', 'not the passphrase of bob');
  await refused('bob', 'one.pub.pem --passphrase-file=wrong', /wrong passphrase/);
  fs.mkdirSync(at('stick'));
  for (const name of ['one', 'two']) write(`stick/${name}`, read(`${name}.pub.pem`));
  write(
    'stick/trustees.json',
    JSON.stringify({ policy: { and: ['ann', 'ben'] }, keys: { ann: 'one', ben: 'two' } }),
  );
  const { recipient } = JSON.parse((await run('bob', 'backup setup stick/trustees.json --json')).stdout);
  assert.deepEqual(countIn('backups/bob'), [2, 2]);
  assert.deepEqual(
    fs.readFileSync(at('state/bob/settings.json')),
    saved(`recovery-${recipient.slice(0, 16)}.json`),
  );
  fs.rmSync(at('stick'), { recursive: true });
  await daemons.startAll();
  assert.doesNotMatch((await run('alice', 'keygen --name=third --curve=Ed25519')).stderr, /warning/);
  assert.deepEqual(countIn('backups/bob'), [3, 3]);
});

test('keygen, status and the metrics report a missing folder, which setup creates only if it is named', async () => {
  fs.renameSync(at('mount'), at('away'));
  assert.match(
    (await run('alice', 'keygen --name=fourth --curve=Ed25519', 2)).stderr,
    /mount does not exist/,
  );
  for (const line of ['status', 'status --verbose'])
    assert.match((await run('alice', line)).stdout, /^Backups: +the backup folder cannot be used/m);
  assert.match(await (await fetch(`http://${monitor}/metrics`)).text(), /^ecdsa_mpc_backup_problems 1$/m);
  await refused('alice', 'two.pub.pem', /the backup folder mount does not exist/);
  const { recipient } = (await daemons.status('alice')).keys.find(({ name }) => name === 'third')!
    .backups[0]!;
  await assert.rejects(daemons.call('alice', 'backup-all', { recipient, folder: at('mount') }), {
    code: 'CONFIG',
    hint: /ReadWritePaths/,
  });
  await run('alice', 'backup setup two.pub.pem --folder=mount');
  await run('alice', 'keygen --name=fourth --curve=Ed25519');
  // The new folder lacks the copies of bob's backups of the earlier keys.
  await until(async () => {
    const { complete, needRefresh } = (await daemons.status('bob')).backups;
    return complete === 1 && needRefresh === 3;
  }, 'bob knows of all backups');
});

test('a recovered machine backs up its shares to a new folder', async () => {
  await daemons.stopAll();
  await run('alice', 'backup recover mount --recovery-key=safe/two.key.pem --state=recovered');
  await run('alice', 'backup setup one.pub.pem --state=recovered --folder=fresh');
  assert.equal(countIn('fresh')[0], 4);
  assert.equal(JSON.parse(read('recovered/settings.json')).backup.folder, at('fresh'));
});

test('`backup create` warns before it creates the configured folder, which may be a missing mount', async () => {
  fs.rmSync(at('mount'), { recursive: true });
  assert.match((await run('alice', 'backup create --all')).stderr, /the backup folder mount is missing/);
});

test('a refresh with its own --backup-out file also keeps the configured folder current', async () => {
  const line = 'refresh --key=first';
  await Promise.all([
    run('alice', `${line} --backup-to=one.pub.pem --backup-out=own.backup`),
    run('bob', line),
  ]);
  await run('alice', 'backup verify mount backups/bob');
});

test('reports a key whose manifest cannot be written or whose share is damaged, and backs up the others', async () => {
  fs.mkdirSync(at(`blocked/${filesIn('mount', 'manifest')[0]}`), { recursive: true });
  const blocked = await run('alice', 'backup setup one.pub.pem --folder=blocked', 5);
  assert.match(blocked.stdout, /✗ \w+: the backup manifest .*\n3 of 4 keys/);
  assert.match(blocked.stderr, /the backup failed for (first|second|third|fourth)\n/);
  write(`state/bob/${filesIn('state/bob', 'share')[0]}`, 'damaged');
  assert.match((await run('bob', 'backup setup one.pub.pem', 5)).stdout, /✗ .*\n3 of 4 keys/);
});

test('names only the first of many keys without a backup, and gives each party the hint for its state', () => {
  const missing = ['a', 'b'].map((key) => ({ key, parties: ['bob'] }));
  assert.deepEqual(backupStatusLines({ keys: 20, complete: 5, missing }, 1), [
    'MISSING for a (bob), and 14 more',
  ]);
  assert.deepEqual(
    backupHints('alice', ['bob', 'alice', 'bob'], (party) => (party === 'alice' ? 'ready' : undefined)),
    [
      'to create the missing backups at alice, run `ecdsa-mpc backup create --all`',
      'no report on backups has come from bob: run `ecdsa-mpc status` there',
    ],
  );
});
