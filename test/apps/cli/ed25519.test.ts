// Tests the life cycle of an Ed25519 key at three daemons, with OpenSSL, OpenSSH and jose as verifiers.
import '../../support/shortcuts.js';
import '../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createPublicKey, generateKeyPairSync, verify } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { importJWK, jwtVerify } from 'jose';
import { connect, SchnorrSignature } from '#src/apps/sdk/connect.js';
import { Secret } from '#src/core/bytes.js';
import { addressOf } from '#src/policy/content/solana/address.js';
import { withClaim } from '#src/policy/content/ssh/login.js';
import { writeRecoveryKey } from '../../support/backups/settings.js';
import { DaemonProcesses, errorIn, resultIn } from '../../support/daemons/daemon-processes.js';
import { loseAndRecover } from '../../support/daemons/lost-share.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { edwardsKey, loginContent, string, strings } from '../../support/programs/ssh.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;

const pathOf = (name: string): string => join(daemons.cwd, name);
const textOf = (name: string): string => readFileSync(pathOf(name), 'utf8');

async function shell(line: string): Promise<string> {
  const env = { ...process.env, SSH_AUTH_SOCK: join(daemons.stateOf('alice'), 'agent.sock') };
  const { stdout, stderr } = await promisify(execFile)('/bin/sh', ['-c', line], { cwd: daemons.cwd, env });
  return stdout + stderr;
}

async function run(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await daemons.run('alice', ...args);
  assert.equal(status, 0, stderr);
  return stdout;
}

const refusal = async (...args: readonly string[]): Promise<string> =>
  errorIn(await daemons.run('alice', ...args, '--json')).message;

const pemOf = async (key: string, path?: string): Promise<string> =>
  (await daemons.call('alice', 'public-key', { key, path })).pem;

/** Signs a text with the key, and asserts that OpenSSL verifies the signature with the public key `pem`. */
async function assertSigns(key: string, pem: string, ...more: readonly string[]): Promise<string> {
  const args = ['sign', `--key=${key}`, '--kind=text', '--message=hello', '--json', ...more];
  const { signature = '', recovery } = resultIn(await daemons.run('alice', ...args));
  assert.ok(verify(null, Buffer.from('hello'), pem, Buffer.from(signature, 'hex')));
  assert.equal(recovery, undefined);
  return signature;
}

before(async () => {
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder('ed25519', PARTIES, { multiplication: 'ot', policy });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    backup: { to: writeRecoveryKey(cwd, self) },
    approval: 'auto',
    approveAlso: ['import', 'reshare', 'delete', 'unbound-logins'],
    sshAgent: self === 'alice' ? { socket: 'agent.sock' } : undefined,
  }));
  await daemons.startAll();
  await run('keygen', '--curve=Ed25519', '--name=signer', '--kinds=text,jwt,ssh,ssh-certificate');
});

after(() => daemons.stopAll());

test('signs a text, also with a derived key or for all receivers, with a different signature each time', async () => {
  const pem = await pemOf('signer');
  assert.equal(createPublicKey(pem).asymmetricKeyType, 'ed25519');
  const first = await assertSigns('signer', pem);
  assert.notEqual(await assertSigns('signer', pem, '--receiver=all', '--quorum=alice,charlie'), first);
  await assertSigns('signer', await pemOf('signer', '0/5'), '--derive=0/5');
  assert.deepEqual((await daemons.status('alice')).presignatures, []);
  assert.ok(daemons.records('alice').some((each) => each.event === 'done' && each.signatures?.[0] === first));
});

test('OpenSSL verifies the signature file of --out', async () => {
  writeFileSync(pathOf('note'), 'a note\n');
  writeFileSync(pathOf('signer.pem'), await pemOf('signer'));
  await run('sign', '--key=signer', '--kind=text', '--message-file=note', '--out=note.sig');
  const said = await shell(
    'openssl pkeyutl -verify -pubin -inkey signer.pem -rawin -in note -sigfile note.sig',
  );
  assert.match(said, /Signature Verified Successfully/);
});

test('refuses ECDSA formats, ECDSA message types and hash-sized messages before sending any request', async () => {
  const requests = (): number => daemons.records('bob').filter(({ event }) => event === 'requested').length;
  const before = requests();
  const sign = ['sign', '--key=signer', '--kind=text'];
  for (const format of ['der', 'ethereum'])
    assert.match(
      await refusal(...sign, '--message=hello', `--format=${format}`),
      /a Schnorr signature has no form/,
    );
  for (const length of [32, 64])
    assert.match(await refusal(...sign, `--message=${'a'.repeat(length)}`), /bytes, like a hash/);
  for (const kind of ['digest', 'certificate', 'dsse', 'ethereum', 'bitcoin'])
    assert.match(
      await refusal('keygen', '--curve=Ed25519', `--kinds=${kind}`),
      /a key on Ed25519 cannot sign/,
    );
  const { hint } = errorIn(await daemons.run('alice', 'sign', `--digest=${'ab'.repeat(32)}`, '--json'));
  assert.match(hint!, /^no key on Ed25519 signs digest: give a whole message/);
  assert.equal(requests(), before);
});

test('jose verifies JWTs with the exported key, under both names of the algorithm', async () => {
  const jwk = JSON.parse(await run('keys', 'export-public', '--key=signer', '--format=jwk'));
  for (const alg of ['EdDSA', 'Ed25519']) {
    const parts = [{ alg, jwk }, { iss: 'us' }].map((part) =>
      Buffer.from(JSON.stringify(part)).toString('base64url'),
    );
    const token = await run(
      'sign',
      '--key=signer',
      '--kind=jwt',
      `--message=${parts.join('.')}`,
      '--format=signed',
    );
    assert.equal((await jwtVerify(token.trim(), await importJWK(jwk, alg))).payload.iss, 'us');
  }
});

test('ssh-keygen signs a file and a certificate, and git a commit, through the agent', async () => {
  const line = (await shell('ssh-add -L')).trim();
  assert.match(line, /^ssh-ed25519 \S+ signer$/);
  const exported = await run('keys', 'export-public', '--key=signer', '--format=ssh');
  assert.equal(exported.split(' ')[1], line.split(' ')[1]);
  writeFileSync(pathOf('signer.pub'), line);
  writeFileSync(pathOf('signers'), `us ${line}`);
  await shell('echo one > release && ssh-keygen -Y sign -n file -f signer.pub release');
  const said = await shell('ssh-keygen -Y verify -f signers -I us -n file -s release.sig < release');
  assert.match(said, /Good "file" signature for us with ED25519/);
  const settings = [
    'user.name=us',
    'user.email=us',
    'gpg.format=ssh',
    `user.signingkey=${pathOf('signer.pub')}`,
  ];
  const git = ['git', ...settings, `gpg.ssh.allowedSignersFile=${pathOf('signers')}`].join(' -c ');
  assert.match(
    await shell(
      `git init -q work && cd work && ${git} commit -S --allow-empty -m one && ${git} verify-commit HEAD`,
    ),
    /Good "git" signature for us with ED25519/,
  );
  await shell(
    "ssh-keygen -q -t ecdsa -N '' -f user && ssh-keygen -U -s signer.pub -I id -n deploy -V +1h user.pub",
  );
  assert.match(await shell('ssh-keygen -L -f user-cert.pub'), /Signing CA: ED25519/);
});

test('a login that names no server is signed without the claim that the agent adds', async () => {
  const key = await (await connect({ socket: daemons.socketOf('alice') })).key('signer');
  const [server, session] = [edwardsKey(), Buffer.alloc(32, 9)];
  const login = loginContent(strings('ssh-ed25519', key.point), undefined, {
    algorithm: string('ssh-ed25519'),
  });
  const claimed = withClaim(login, { hostKey: server.blob, signature: server.sign(session) });
  for (const message of [login, claimed])
    assert.ok(verify(null, login, key.publicKey, (await key.sign({ kind: 'ssh', message })).bytes));
});

test('the SDK returns a 64-byte signature that has no DER form', async () => {
  const key = await (await connect({ socket: daemons.socketOf('alice') })).key('signer');
  const messages = ['one', 'two', 'three'];
  const signatures = await Promise.all(messages.map((message) => key.sign({ kind: 'text', message })));
  assert.deepEqual([key.curve, key.point.length], ['Ed25519', 32]);
  for (const [at, signature] of signatures.entries()) {
    assert.ok(verify(null, Buffer.from(messages[at]!), key.publicKey, signature.bytes));
    assert.ok(signature instanceof SchnorrSignature);
    assert.throws(() => signature.der, { code: 'USAGE' });
  }
});

test('a party that has frozen the key does not sign, and a recovered share signs', async () => {
  const { pem, keyId } = await daemons.call('alice', 'public-key', { key: 'signer' });
  await daemons.call('bob', 'freeze', { key: 'signer' });
  const sign = ['sign', '--key=signer', '--kind=text', '--message=hello'];
  assert.match(await refusal(...sign, '--quorum=alice,bob'), /frozen at bob/);
  await daemons.call('bob', 'freeze', { key: 'signer', on: false });
  await loseAndRecover(daemons, 'bob', keyId);
  await assertSigns('signer', pem, '--quorum=alice,bob');
});

test('the key signs after a refresh, and after a resharing to a nested signing policy', async () => {
  const pem = await pemOf('signer');
  await run('refresh', '--key=signer');
  await assertSigns('signer', pem);
  await run('reshare', '--key=signer', '--policy={"and":[{"or":["charlie","bob"]},"alice"]}');
  for (const quorum of ['alice,bob', 'alice,charlie']) await assertSigns('signer', pem, `--quorum=${quorum}`);
});

test('imports keys of OpenSSL, OpenSSH and Solana, and plain hex only with --seed or --scalar', async () => {
  const pair = (): { pem: string; publicPem: string; seed: Buffer; point: Buffer } => {
    const { privateKey, publicKey } = generateKeyPairSync('ed25519');
    const { d = '', x = '' } = privateKey.export({ format: 'jwk' });
    const pem = privateKey.export({ type: 'pkcs8', format: 'pem' }) as string;
    const publicPem = publicKey.export({ type: 'spki', format: 'pem' }) as string;
    return { pem, publicPem, seed: Buffer.from(d, 'base64url'), point: Buffer.from(x, 'base64url') };
  };
  const [openssl, solana, bare] = [pair(), pair(), pair()];
  writeFileSync(pathOf('openssl.pem'), openssl.pem);
  await run('import', 'openssl.pem', '--name=openssl', '--kinds=text');
  await assertSigns('openssl', openssl.publicPem);

  writeFileSync(pathOf('id.json'), JSON.stringify([...solana.seed, ...bare.point]));
  assert.match(await refusal('import', 'id.json'), /its public key is not that of its seed/);
  writeFileSync(pathOf('id.json'), JSON.stringify([...solana.seed, ...solana.point]));
  assert.match(await run('import', 'id.json', '--name=solana'), /✓ Imported\. Keep id\.json offline/);
  assert.equal(await pemOf('solana'), solana.publicPem);
  assert.equal(
    await run('keys', 'export-public', 'solana', '--format=solana'),
    `${addressOf(solana.point)}\n`,
  );

  const wallet = pair();
  writeFileSync(pathOf('wallet.txt'), `${addressOf(Buffer.concat([wallet.seed, wallet.point]))}\n`);
  await run('import', 'wallet.txt', '--name=wallet', '--kinds=text');
  await assertSigns('wallet', wallet.publicPem);

  writeFileSync(pathOf('bare.hex'), bare.seed.toString('hex'));
  assert.match(
    await refusal('import', 'bare.hex', '--curve=Ed25519'),
    /whether its digits are a seed or a scalar/,
  );
  assert.match(await refusal('import', 'bare.hex', '--curve=P-256', '--seed'), /are for 64 hex digits/);
  await run('import', 'bare.hex', '--curve=Ed25519', '--seed', '--name=seeded');
  assert.equal(await pemOf('seeded'), bare.publicPem);

  await shell("ssh-keygen -q -t ed25519 -N '' -f old");
  await run('import', 'old', '--name=old', '--kinds=ssh');
  const line = await run('keys', 'export-public', '--key=old', '--format=ssh');
  assert.equal(line.split(' ')[1], textOf('old.pub').split(' ')[1]);
});

test('export writes the scalar, warns that it is not a seed, and imports again as the same key', async () => {
  const { keyId, publicKey } = resultIn(
    await daemons.run('alice', 'keygen', '--curve=Ed25519', '--name=lost', '--json'),
  );
  for (const self of ['alice', 'bob'])
    resultIn(
      await daemons.run(
        self,
        'backup',
        'create',
        '--key=lost',
        `--to=${self}.pub.pem`,
        `--out=${self}.backup`,
        '--json',
      ),
    );
  const { cwd } = daemons;
  const verified = await command(
    ['backup', 'verify', 'alice.backup', 'bob.backup', `--public-key=${publicKey}`],
    { cwd },
  );
  assert.equal(verified.status, 0, verified.stderr);
  const files = [
    'alice.backup',
    'bob.backup',
    '--out=whole',
    '--recovery-key',
    'alice.key.pem',
    'bob.key.pem',
  ];
  const extended = await command(['backup', 'export', ...files, '--xprv'], { cwd });
  assert.match(extended.stderr, /a key on Ed25519 has no extended private key/);
  const exported = await command(['backup', 'export', ...files], { cwd, input: `${keyId.slice(0, 8)}\n` });
  assert.match(exported.stdout, /It is not a seed/);
  assert.match(textOf('whole'), /^[0-9a-f]{64}\n$/);
  assert.match(await refusal('import', 'whole', '--curve=Ed25519', '--scalar'), new RegExp(keyId));
});

test('an import call must declare its key as a scalar, and takes no chain code', async () => {
  using privateKey = Secret.fromBigint(7n, 32);
  const params = { privateKey, curve: 'Ed25519' } as const;
  await assert.rejects(daemons.request('alice', 'import', params), /is a scalar rather than a seed/);
  const withCode = { ...params, isScalar: true, chainCode: '01'.repeat(32) };
  await assert.rejects(daemons.request('alice', 'import', withCode), /takes no chain code/);
});

test('the ceremony refuses a cluster on Ed25519', async () => {
  const { cwd } = await makeFolder('ceremony', PARTIES, { curve: 'Ed25519' });
  const { status, stderr } = await command(['--self=alice', '--connect-timeout=1s'], { cwd });
  assert.match(stderr, /the ceremony shows ECDSA/);
  assert.equal(status, 2);
});

test('the audit logs agree', async () => {
  await daemons.atRest();
  const { faults } = await daemons.verifyLogs();
  assert.deepEqual(faults, []);
});
