/**
 * Follows "If all machines are lost" in docs/operate/recovery.md, with real daemons that are killed during a
 * refresh.
 */
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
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

async function startWithBackups(daemons: DaemonProcesses): Promise<void> {
  for (const self of PARTIES) {
    daemons.configure(self, SETTINGS);
    await outputOf(daemons.run(self, 'backup', 'setup', `recovery-${self}.pub.pem`));
  }
  await daemons.startAll();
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
  for (const self of PARTIES)
    await outputOf(command(['backup', 'keygen', '--type=p256', `--out=recovery-${self}`], { cwd }));
  await startWithBackups(daemons);
  for (const [name, options] of Object.entries(KEYS))
    await run('alice', 'keygen', `--name=${name}`, ...options);
  await daemons.atRest();
  const original = await keysAt(daemons, 'alice');
  assert.equal(original.length, Object.keys(KEYS).length);
  const { bitcoin: address } = await daemons.call('alice', 'public-key', { key: 'vault' });

  await killDuringRefresh(daemons);
  for (const path of ['state', 'backups/charlie']) rmSync(join(cwd, path), { recursive: true });

  await outputOf(command(['backup', 'verify', 'backups/alice', 'backups/bob'], { cwd }));
  await outputOf(command(['backup', 'verify', 'backups/alice'], { cwd }), 5);

  for (const [self, peer] of Object.entries({ alice: 'bob', bob: 'alice' }))
    await run(
      self,
      'backup',
      'recover',
      'backups',
      `--recovery-key=recovery-${self}.key.pem`,
      `--trust=${peer}`,
    );
  await run('charlie', 'init');
  await startWithBackups(daemons);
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
