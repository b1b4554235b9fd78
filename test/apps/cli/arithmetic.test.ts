// The choice between the two arithmetics, and parties that have chosen differently. cli/ceremony runs the
// default ceremony without OpenSSL's arithmetic and without WebAssembly.
import assert from 'node:assert/strict';
import { generateKeyPairSync, verify } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { ARITHMETICS, type ArithmeticName } from '#src/core/arithmetic-choice.js';
import type { CurveName } from '#src/mpc/crypto/curve/names.js';
import { SHORT_PROOFS } from '../../support/backups/short-proofs.js';
import { DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { assertSigned, doneOf, startParty } from '../../support/processes/ceremonies.js';
import { clusterFolders, eventsIn } from '../../support/processes/cluster-folder.js';
import { command, type Ended, unfolded } from '../../support/processes/command.js';
import { withoutOpenSsl } from '../../support/processes/no-openssl.js';
import { OPEN_TRANSFERS } from '../../support/processes/open-transfers-env.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { either } from '../../support/torture.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const makeFolder = clusterFolders();

/** The arithmetic that each `start` or `serving` event names. */
const chosenIn = (stdout: string): string[] =>
  eventsIn(stdout).flatMap((event) => ('arithmetic' in event ? event.arithmetic : []));

function writeRecoveryKey(cwd: string): void {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(join(cwd, 'safe.pem'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  writeFileSync(join(cwd, 'safe.pub.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
}

function assertSucceeded({ status, stderr }: Ended): void {
  assert.equal(status, 0, stderr);
}

describe('the ceremony', () => {
  test('takes `typescript`, unless the setting or the flag says otherwise', async () => {
    const { cwd } = await makeFolder('choice', PARTIES, { multiplication: 'ot' });
    writeRecoveryKey(cwd);
    const alone = ['--json', '--connect-timeout=1ms', '--backup-key=safe.pub.pem'];
    const chosenBy = async (...args: string[]): Promise<string[]> =>
      chosenIn((await command([...args, ...alone], { cwd })).stdout);
    const write = (path: string, text: string): void => writeFileSync(join(cwd, path), text, { mode: 0o600 });
    assert.deepEqual(await chosenBy('--self=alice'), ['typescript']);
    assert.deepEqual(await chosenBy('--self=alice', '--arithmetic=openssl'), ['openssl']);

    mkdirSync(join(cwd, 'state', 'alice'), { recursive: true, mode: 0o700 });
    write('state/alice/settings.json', '{"arithmetic": "openssl"}');
    assert.deepEqual(await chosenBy('--self=alice'), ['openssl']);
    assert.deepEqual(await chosenBy('--self=alice', '--arithmetic=typescript'), ['typescript']);
    assert.deepEqual(await chosenBy('--self=bob'), ['typescript']);

    write('other.json', '\ufeff{"arithmetic": "openssl", "requestTimeout": "not read"}\r\n');
    assert.deepEqual(await chosenBy('--self=bob', '--settings=other.json'), ['openssl']);
    write('state/alice/settings.json', '{"a damaged file');
    assert.deepEqual(await chosenBy('--self=alice'), ['typescript']);
  });

  test('refuses an unknown arithmetic, and names the two', async () => {
    const { cwd } = await makeFolder('unknown', PARTIES);
    writeFileSync(join(cwd, 'wrong.json'), '{"arithmetic": "wasm"}', { mode: 0o600 });
    for (const args of [
      ['--self=alice', '--arithmetic=wasm'],
      ['demo', '--arithmetic=OpenSSL'],
      ['--self=alice', '--settings=wrong.json'],
    ]) {
      const ended = await command(args, { cwd });
      assert.equal(ended.status, 2, ended.stderr);
      assert.match(unfolded(ended), /arithmetic.*typescript.*openssl/s);
    }
  });

  test('needs no OpenSSL or WebAssembly in `demo`, on secp256k1, with `ot`, and with a recovery key on P-256', async () => {
    const { cwd } = await makeFolder('pure', PARTIES, { curve: 'secp256k1', multiplication: 'ot' });
    writeRecoveryKey(cwd);
    const { env, report } = withoutOpenSsl(cwd);
    // The daemons below make real base transfers without OpenSSL.
    const NODE_OPTIONS = [env.NODE_OPTIONS, OPEN_TRANSFERS.NODE_OPTIONS, SHORT_PROOFS].join(' ');
    const demo = await command(['demo', '--json', '--timeout=10m', '--backup-key=safe.pub.pem'], {
      cwd,
      env: { ...process.env, ...env, NODE_OPTIONS, SAVE_BACKUP: '1' },
    });
    assertSucceeded(demo);
    assert.deepEqual(chosenIn(demo.stdout), ['typescript', 'typescript']);
    assert.deepEqual({ ...report(), workers: 0 }, { processes: 3, workers: 0, refused: [] });
    const recover = ['backup', 'recover', 'backup-bob.hex', '--recovery-key=safe.pem', '--check'];
    assertSucceeded(await command([...recover, '--arithmetic=openssl'], { cwd }));
  });

  test('fails there with `openssl`, which `demo` passes on to its parties', async () => {
    const { cwd } = await makeFolder('control', PARTIES);
    const { env, report } = withoutOpenSsl(cwd);
    const demo = await command(['demo', '--json', '--arithmetic=openssl'], {
      cwd,
      env: { ...process.env, ...env, ALLOW_WEBASSEMBLY: '1' },
    });
    assert.notEqual(demo.status, 0);
    assert.deepEqual(chosenIn(demo.stdout), ['openssl', 'openssl']);
    assert.deepEqual(report().refused, ['createDiffieHellman', 'createECDH']);
  });

  test('does not start there with `openssl` if WebAssembly is missing, too', async () => {
    const { cwd } = await makeFolder('no-webassembly', PARTIES);
    const { env, report } = withoutOpenSsl(cwd);
    const ended = await command(['--self=alice', '--arithmetic=openssl'], {
      cwd,
      env: { ...process.env, ...env },
    });
    assert.equal(ended.status, 2, ended.stderr);
    assert.deepEqual(report().refused, ['WebAssembly']);
  });

  test('runs between parties with different arithmetics, and each verifies the backup of the other', async () => {
    const { cwd } = await makeFolder('mixed', PARTIES);
    writeRecoveryKey(cwd);
    const recoveryKey = either(['--backup-key=safe.pub.pem'], []);
    const options = { env: { ...process.env, SAVE_BACKUP: '1' } };
    const parties = PARTIES.map((self, k) =>
      startParty(cwd, self, [`--arithmetic=${ARITHMETICS[k]}`, ...recoveryKey], options),
    );
    assertSigned(await Promise.all(parties.map(async ({ ended }) => doneOf(await ended))));
    for (const [k, self] of PARTIES.entries()) {
      const other = `--arithmetic=${ARITHMETICS[1 - k]}`;
      assertSucceeded(await command(['backup', 'verify', `backup-${self}.hex`, other], { cwd }));
    }
  });
});

describe('daemons', () => {
  const settingsWith = (arithmetic: string | undefined): object => ({
    approval: 'auto',
    presignatures: 0,
    arithmetic,
  });

  /** Starts `pure` with the setting `typescript` and without OpenSSL's arithmetic, and its peer by default. */
  async function startMixed(daemons: DaemonProcesses, pure: string, env: NodeJS.ProcessEnv): Promise<void> {
    for (const self of PARTIES)
      daemons.configure(self, settingsWith(self === pure ? 'typescript' : undefined));
    const before = { ...process.env };
    Object.assign(process.env, env);
    const starting = daemons.start(pure);
    process.env = before;
    await starting;
    await daemons.startAll();
    assert.deepEqual(
      PARTIES.flatMap((self) => chosenIn(daemons.at(self).stdout())),
      PARTIES.map((self): ArithmeticName => (self === pure ? 'typescript' : 'openssl')),
    );
  }

  async function assertSigns(daemons: DaemonProcesses, curve: CurveName, key: string): Promise<void> {
    const { pem } = await daemons.call('alice', 'public-key', { key });
    const args = ['sign', `--key=${key}`, '--kind=text', '--message=hello', '--receiver=all', '--json'];
    const { signature = '' } = resultIn(await daemons.run('alice', ...args));
    const hash = curve === 'Ed25519' ? null : 'sha256';
    assert.ok(verify(hash, Buffer.from('hello'), pem, Buffer.from(signature, 'hex')), curve);
  }

  // With different arithmetics, cli/taproot signs on BIP-340, and cli/released-paillier by Paillier.
  const cases = either<Record<string, readonly CurveName[]>>(
    { ot: ['secp256k1', 'Ed25519'] },
    { ot: ['P-256', 'secp256k1', 'Ed25519'], paillier: ['secp256k1'] },
  );
  for (const [multiplication, curves] of Object.entries(cases))
    test(`with different arithmetics sign by ${multiplication}, also after they have swapped them`, async () => {
      const { cwd } = await makeFolder(multiplication, PARTIES, { multiplication });
      const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({}));
      const { env, report } = withoutOpenSsl(cwd);
      await startMixed(daemons, 'alice', env);
      for (const [k, curve] of curves.entries()) {
        assertSucceeded(
          await daemons.run('alice', 'keygen', `--curve=${curve}`, `--name=key-${k}`, '--kinds=text'),
        );
        await assertSigns(daemons, curve, `key-${k}`);
      }
      await daemons.stopAll();

      await startMixed(daemons, 'bob', env);
      for (const [k, curve] of curves.entries()) await assertSigns(daemons, curve, `key-${k}`);
      assertSucceeded(await daemons.run('alice', 'refresh', `--key=key-${curves.length - 1}`));
      await daemons.stopAll();
      assert.deepEqual(report().refused, []);
      assert.ok(report().workers >= 2);
    });

  test('need a restart for another arithmetic, and do not start with an unknown one', async () => {
    const { cwd } = await makeFolder('reload', PARTIES, { multiplication: 'ot' });
    const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => settingsWith('typescript'));
    await daemons.start('alice', '--arithmetic=openssl');
    assert.deepEqual(chosenIn(daemons.at('alice').stdout()), ['openssl']);
    daemons.configure('alice', settingsWith('openssl'));
    assert.match((await daemons.run('alice', 'reload')).stderr, /`arithmetic`.* has changed/);

    daemons.configure('alice', settingsWith('fast'));
    assertSucceeded(await daemons.run('alice', 'keys'));
    await daemons.stop('alice');
    for (const name of ['serve', 'keys']) {
      const ended = await daemons.run('alice', name);
      assert.equal(ended.status, 2, ended.stderr);
      assert.match(unfolded(ended), /arithmetic.*typescript.*openssl/s);
    }
  });
});
