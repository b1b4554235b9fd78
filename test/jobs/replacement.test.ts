/**
 * Follows docs/operate/recovery.md with real daemons: scheduled refreshes, and the replacement of a machine.
 * The environment variable REPLACED_KEYS sets the number of keys.
 */
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { freePort } from '../signer/network/node.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { command, type Running, startCommand, unfolded } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { REPOSITORY } from '../support/repository.js';
import { until } from '../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const KEYS = Number(process.env.REPLACED_KEYS ?? 2);
const folderFor = clusterFolders();

async function prepare(
  name: string,
  parties: readonly string[],
): Promise<{ daemons: DaemonProcesses; settingsOf: (self: string) => object }> {
  const { cwd } = await folderFor(name, parties, {
    multiplication: 'ot',
    policy: { threshold: 2, of: parties },
  });
  for (const self of parties)
    await command(['backup', 'keygen', '--type=p256', `--out=recovery-${self}`], { cwd });
  mkdirSync(join(cwd, 'backups'));
  const settingsOf = (self: string) => ({
    approval: 'auto',
    presignatures: 0,
    backup: { to: `../../recovery-${self}.pub.pem`, folder: '../../backups' },
  });
  return { daemons: await DaemonProcesses.prepare(cwd, parties, settingsOf), settingsOf };
}

test('daemons refresh and back up on schedule after a reload, and report the age of their shares', async () => {
  const { daemons, settingsOf } = await prepare('schedule', ['alice', 'bob']);
  const monitor = `127.0.0.1:${await freePort()}`;
  daemons.configure('alice', { ...settingsOf('alice'), monitor });
  await daemons.startAll();
  await daemons.request('alice', 'keygen', { name: 'one' });
  daemons.configure('alice', { ...settingsOf('alice'), monitor, refreshEvery: '5s' });
  await daemons.call('alice', 'reload', {});
  for (const self of daemons.parties) {
    const { epoch } = await until(
      async () => (await daemons.status(self)).keys.find((key) => key.epoch > 0),
      `a refresh at ${self}`,
      240,
    );
    const files = readdirSync(join(daemons.cwd, 'backups'));
    assert.ok(
      files.some((file) => file.match(`^${self}-.*-epoch-${epoch}-`)),
      files.join(),
    );
  }
  assert.match((await daemons.run('alice', 'status')).stdout, /\nRefresh: +every 5/);
  const metrics = await (await fetch(`http://${monitor}/metrics`)).text();
  assert.match(metrics, /\necdsa_mpc_key_share_age_seconds\{key="\w{32}"\} \d/);
  assert.match(metrics, /\necdsa_mpc_refresh_every_seconds 5\n/);

  // End the schedule first, so that the daemons do not stop in the middle of a refresh.
  daemons.configure('alice', { ...settingsOf('alice'), monitor });
  await daemons.call('alice', 'reload', {});
  await daemons.atRest();
  for (const { status, stderr } of await daemons.stopAll()) assert.equal(status, 0, stderr);
  assert.deepEqual((await daemons.verifyLogs()).faults, []);
});

test('the six commands in the manual replace a lost machine', async (context) => {
  const { daemons } = await prepare('old', PARTIES);
  const { cwd } = daemons;
  const ok = async (args: readonly string[], folder = cwd): Promise<string> => {
    const { status, stdout, stderr } = await command(args, { cwd: folder, env });
    assert.equal(status, 0, stdout + stderr);
    return stdout;
  };
  const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(cwd, 'passphrase') };
  // The parties pin each other's certificates, as after `init`.
  await ok(['certs', 'request', '--self=alice']);
  await ok(['certs', 'sign', 'certs/alice.csr']);
  await ok(['certs', 'install', 'alice.bundle']);
  await daemons.startAll();
  const names = Array.from({ length: KEYS }, (_, at) => `key-${at}`);
  for (const name of names) await daemons.request('bob', 'keygen', { name, kinds: ['text'] });
  assert.match(
    await ok(['backup', 'create', '--all', '--self=alice']),
    new RegExp(`${KEYS} of ${KEYS} keys have`),
  );
  await daemons.kill('alice');

  // Copy the files that the manual says to bring to the empty machine.
  const fresh = join(cwd, 'new');
  for (const path of ['backups', 'recovery-alice.key.pem'])
    cpSync(join(cwd, path), join(fresh, path), { recursive: true });
  for (const path of ['state/alice', 'certs/alice-key.pem', 'certs/alice.csr'])
    rmSync(join(cwd, path), { recursive: true });

  const page = readFileSync(join(REPOSITORY, 'docs', 'operate/recovery.md'), 'utf8');
  const lines = [...page.split('\n### ')[0]!.matchAll(/ecdsa-mpc ([^`\n#]*)/g)].map(([, line]) =>
    line!.trim(),
  );
  const [recover, sign, atBob, atCharlie, serve, refresh] = [
    'backup recover',
    'certs sign',
    'certs install bob',
    'certs install charlie',
    'serve',
    'refresh',
  ].map((start) => lines.find((line) => line.startsWith(start))!.split(' '));
  const began = performance.now();
  assert.match(
    await ok([...recover!, '--yes'], fresh),
    new RegExp(`Recovered ${KEYS} of ${KEYS} keys of alice`),
  );
  cpSync(join(fresh, 'certs/alice.csr'), join(cwd, 'certs/alice.csr'));
  const hash = /Cluster: +SHA-256 (\w{64})/.exec(await ok(sign!))![1]!;
  const withHash = (args: readonly string[], value = hash): string[] =>
    args.map((each) => (each === 'HASH' ? value : each));
  assert.match(unfolded(await command(withHash(atBob!, '0'.repeat(64)), { cwd })), /not the one given/);
  for (const args of [atBob!, atCharlie!])
    assert.match(await ok(withHash(args)), /has reloaded its configuration/);
  cpSync(join(cwd, 'alice.bundle'), join(fresh, 'alice.bundle'));
  const alice: Running = startCommand(serve!, { cwd: fresh, env, storedPrimes: true });
  context.after(() => alice.child.kill('SIGKILL'));
  await alice.prints(/Serving/);
  const status = async () => JSON.parse(await ok(['status', '--json'], fresh));
  await until(async () => (await status()).recovery === undefined, 'names and kinds');
  const served = performance.now();
  await ok(refresh!, fresh);
  context.diagnostic(
    `${KEYS} keys: ${Math.round(served - began)} ms until alice serves, ${Math.round(performance.now() - served)} ms for the refresh`,
  );

  const { keys, backups } = await status();
  const described = keys.map(({ name, kinds, epoch, share }: Record<string, unknown>) =>
    [name, kinds, epoch, share].join(),
  );
  assert.deepEqual(described.toSorted(), names.map((name) => `${name},text,1,complete`).toSorted());
  assert.equal(backups.complete, KEYS);
  await ok(['sign', `--key=${names.at(-1)}`, '--message=hello', '--quorum=alice,bob'], fresh);

  // If a party starts without its shares, its `status` lists the keys that it lacks, and so does the `status`
  // of its peers.
  await daemons.stop('charlie');
  for (const file of readdirSync(daemons.stateOf('charlie')).filter((name) => /^[0-9a-f]{32}\./.test(name)))
    rmSync(join(daemons.stateOf('charlie'), file));
  await daemons.start('charlie');
  for (const self of ['bob', 'charlie']) {
    await until(
      async () => (await daemons.status(self)).staleShares?.filter(({ name }) => name).length === KEYS,
      'the names',
    );
    assert.match(
      (await daemons.run(self, 'status')).stdout,
      new RegExp(`No share: +charlie has no share of ${KEYS} keys \\(key-0, key-1`),
    );
  }
  await daemons.stopAll();
});
