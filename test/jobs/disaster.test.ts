/**
 * Follows "If all machines are lost" in docs/operate/recovery.md, with real daemons that are killed during a
 * refresh. Only two backup folders and the recovery keys are left: the cluster file and the CA are lost too.
 */
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ed25519 } from '@noble/curves/ed25519.js';
import { networks, Psbt, payments } from 'bitcoinjs-lib';
import { assertSigned, DaemonProcesses, resultIn } from '../support/daemons/daemon-processes.js';
import { finalised } from '../support/input/psbts.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { command, type Ended } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { until } from '../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const SETTINGS = { approval: 'auto', approveAlso: ['reshare'] };
/**
 * The options of `keygen`, by key name. BIP-340 allows only one message type, so that key has a non-default
 * network.
 */
const KEYS = {
  releases: ['--curve=P-256', '--kinds=text'],
  treasury: ['--curve=secp256k1', '--kinds=ethereum,text'],
  notices: ['--curve=Ed25519', '--kinds=text'],
  vault: ['--curve=BIP-340', '--network=regtest'],
};
const MESSAGE = 'back in service';
const WAIT_SECONDS = 240;
const folderFor = clusterFolders();

/** Returns the output of a command that must exit with the status `expected`. */
async function outputOf(ended: Promise<Ended>, expected = 0): Promise<string> {
  const { status, stdout, stderr } = await ended;
  assert.equal(status, expected, stdout + stderr);
  return stdout;
}

async function setUpBackups(daemons: DaemonProcesses, self: string): Promise<void> {
  daemons.configure(self, SETTINGS);
  await outputOf(daemons.run(self, 'backup', 'setup', `recovery-${self}.pub.pem`));
}

/** Deletes all but the recovery keys, and the backup folders of alice and bob. */
function loseMachines(cwd: string): void {
  const lost = readdirSync(cwd).filter((name) => !/^(backups|safe|recovery-.*)$/.test(name));
  for (const path of [...lost, 'backups/charlie']) rmSync(join(cwd, path), { recursive: true });
  writeFileSync(join(cwd, 'passphrase'), 'the passphrase of the new machines\n', { mode: 0o600 });
}

/** Creates a new CA, which signs the CSRs of the new machines. Each party installs its bundle. */
async function certify(daemons: DaemonProcesses): Promise<void> {
  const { cwd } = daemons;
  await outputOf(command(['certs', 'ca'], { cwd }));
  const csrs = PARTIES.map((self) => `certs/${self}.csr`);
  const signed = await outputOf(command(['certs', 'sign', ...csrs], { cwd, input: 'yes\n' }));
  const [, hash] = /Cluster: +SHA-256 (\w{64})/.exec(signed)!;
  for (const self of PARTIES)
    await outputOf(daemons.run(self, 'certs', 'install', `${self}.bundle`, `--cluster=${hash}`));
}

/** Returns the properties of each key that must survive the recovery. */
async function keysAt(daemons: DaemonProcesses, self: string): Promise<object[]> {
  const { keys } = await daemons.status(self);
  return keys
    .map(({ keyId, name, kinds, curve, publicKey, share }) => ({
      keyId,
      name,
      kinds,
      curve,
      publicKey,
      share,
    }))
    .toSorted((a, b) => a.keyId.localeCompare(b.keyId));
}

/** Kills all daemons as soon as one has backed up a refreshed share. */
async function killDuringRefresh(daemons: DaemonProcesses): Promise<void> {
  const refresh = daemons.command('alice', 'refresh', '--all');
  const hasNewBackup = (self: string): boolean =>
    readdirSync(join(daemons.cwd, 'backups', self)).some((file) => /-epoch-1-.*\.backup$/.test(file));
  await until(() => PARTIES.some(hasNewBackup), 'a backup of epoch 1', WAIT_SECONDS);
  await Promise.all(PARTIES.map((self) => daemons.kill(self)));
  await refresh.ended;
}

/** A PSBT that spends a coin of a Taproot address. */
function paymentFrom(address: string): string {
  const network = networks.regtest;
  const witnessUtxo = { script: payments.p2tr({ address, network }).output!, value: 50_000n };
  return new Psbt({ network })
    .addInput({ hash: randomBytes(32), index: 0, witnessUtxo })
    .addOutput({ address: 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080', value: 49_000n })
    .toBase64();
}

test('the backups of two parties restore every key after all machines are lost during a refresh', async () => {
  const { cwd } = await folderFor('disaster', PARTIES, {
    multiplication: 'ot',
    policy: { threshold: 2, of: PARTIES },
  });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => SETTINGS);
  const run = (self: string, ...args: readonly string[]) => outputOf(daemons.run(self, ...args));
  mkdirSync(join(cwd, 'safe'));
  for (const self of PARTIES) {
    await outputOf(command(['backup', 'keygen', '--type=p256', `--out=safe/recovery-${self}`], { cwd }));
    copyFileSync(join(cwd, `safe/recovery-${self}.pub.pem`), join(cwd, `recovery-${self}.pub.pem`));
  }
  for (const self of PARTIES) await setUpBackups(daemons, self);
  await daemons.startAll();
  for (const [name, options] of Object.entries(KEYS))
    await run('alice', 'keygen', `--name=${name}`, ...options);
  await daemons.atRest();
  const original = await keysAt(daemons, 'alice');
  assert.equal(original.length, Object.keys(KEYS).length);
  const { bitcoin: address } = await daemons.call('alice', 'public-key', { key: 'vault' });

  // The daemons write a manifest for each key, and their configuration, in the background.
  const isComplete = (self: string): boolean =>
    readdirSync(join(cwd, 'backups', self)).filter((file) => /\.(manifest|configuration)$/.test(file))
      .length > original.length;
  await until(() => PARTIES.every(isComplete), 'complete backup folders', WAIT_SECONDS);

  await killDuringRefresh(daemons);
  loseMachines(cwd);

  await outputOf(command(['backup', 'verify', 'backups/alice', 'backups/bob'], { cwd }));
  await outputOf(command(['backup', 'verify', 'backups/alice'], { cwd }), 5);

  for (const [self, peer] of Object.entries({ alice: 'bob', bob: 'alice' }))
    await run(
      self,
      'backup',
      'recover',
      'backups',
      `--recovery-key=safe/recovery-${self}.key.pem`,
      `--trust=${peer}`,
      '--yes',
    );
  await run('charlie', 'init');
  await setUpBackups(daemons, 'charlie');
  await certify(daemons);
  await daemons.startAll();
  for (const self of PARTIES)
    await until(
      async () => (await daemons.status(self)).recovery === undefined,
      `${self} has recovered`,
      WAIT_SECONDS,
    );
  await run('alice', 'reshare', '--all', '--lost=charlie');
  await daemons.atRest();
  for (const self of PARTIES) assert.deepEqual(await keysAt(daemons, self), original, self);
  assert.equal((await daemons.call('charlie', 'public-key', { key: 'vault' })).bitcoin, address);

  const sign = (name: string, ...args: readonly string[]) =>
    daemons.run('charlie', 'sign', `--key=${name}`, '--quorum=bob,charlie', ...args);
  const signText = async (name: string) =>
    resultIn(await sign(name, '--kind=text', `--message=${MESSAGE}`, '--json'));
  for (const name of ['releases', 'treasury']) assertSigned(await signText(name), MESSAGE);
  const { signature, publicKey } = await signText('notices');
  assert.ok(
    ed25519.verify(Buffer.from(signature!, 'hex'), Buffer.from(MESSAGE), Buffer.from(publicKey, 'hex')),
  );
  writeFileSync(join(cwd, 'payment.psbt'), paymentFrom(address!));
  const signed = await outputOf(sign('vault', '--message-file=payment.psbt', '--format=signed'));
  assert.doesNotThrow(() => finalised(signed.trim()));

  // The new shares must have backups, including the shares of charlie.
  await outputOf(command(['backup', 'verify', 'backups/bob', 'backups/charlie'], { cwd }));
  for (const { status, stderr } of await daemons.stopAll()) assert.equal(status, 0, stderr);
});
