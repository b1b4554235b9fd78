/** Tests the commands that work on the backups of several parties. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { toHex } from '#src/core/bytes.js';
import { backupToText } from '#src/mpc/backup/backup-file.js';
import { fingerprint } from '#src/mpc/backup/recipient.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { publicKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { allShares, backupOf, newRecoveryKey, PARTIES } from '../../support/protocol/backups.js';

reuseProcesses();

const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-quorum-'));
after(() => rmSync(cwd, { recursive: true }));
const pathOf = (name: string): string => join(cwd, name);

const policy = parsePolicy({ threshold: 3, of: PARTIES }, PARTIES);
const shares = allShares('secp256k1', policy);
const { curve, publicKey, keyId } = shares[0]!.subject;
const hex = toHex(publicKey.toUncompressed());
const digits = toHex(keyId).slice(0, 8);

/** Returns the names of these parties' backup files. */
const backups = (...parties: string[]): string[] => parties.map((party) => `${party}.backup`);
const keys = (...parties: string[]): string[] => [
  '--recovery-key',
  ...parties.map((party) => `${party}.pem`),
];

const fingerprints = new Map<string, string>();

before(async () => {
  for (const shared of shares) {
    const { party } = shared.subject;
    const { recipient, privatePem } = await newRecoveryKey('hpke-p256');
    writeFileSync(pathOf(`${party}.backup`), backupToText(backupOf(shared, recipient)));
    fingerprints.set(party, fingerprint(recipient));
    writeFileSync(pathOf(`${party}.pem`), privatePem);
  }
  writeFileSync(pathOf('public.pem'), publicKeyPem(curve, publicKey));
});

test('verify says that the backups of a quorum rebuild the key', async () => {
  const verify = (...args: string[]) => command(['backup', 'verify', ...args], { cwd });
  const files = backups('alice', 'dave', 'bob');
  const { status, stdout, stderr } = await verify(...files, '--public-key', 'public.pem');
  assert.deepEqual([status, stderr], [0, '']);
  const named = ['alice', 'bob', 'dave'].map((party) => ({ party, recoveryKey: fingerprints.get(party) }));
  assert.deepEqual(stdout.trimEnd().split('\n'), [
    `✓ Together the backups rebuild the key ${hex} (epoch 1): alice + bob + dave`,
    '  checked against: public key',
    ...named.map(
      ({ party, recoveryKey }) =>
        `  the backup of ${party} opens with the recovery key SHA-256 ${recoveryKey}`,
    ),
  ]);
  const json = JSON.parse((await verify(...files, '--json')).stdout);
  assert.deepEqual(json, {
    ...{ verified: true, against: 'itself', quorum: ['alice', 'bob', 'dave'] },
    ...{ publicKey: hex, epoch: 1, recoveryKeys: named },
  });
});

test('verify says what is missing, and which file is wrong', async () => {
  const fails = async (status: number, message: RegExp, ...args: string[]) => {
    const ended = await command(['backup', 'verify', ...args], { cwd });
    assert.deepEqual([ended.status, ended.stdout], [status, '']);
    assert.match(ended.stderr, message);
  };
  await fails(
    5,
    /too few backups[\s\S]*\nhint: add the backups of charlie, of epoch 1/,
    ...backups('alice', 'bob'),
  );
  // Alter one digit of the last field `z`, so that the file is still well-formed but its proof is wrong.
  const text = readFileSync(pathOf('bob.backup'), 'latin1');
  const at = text.lastIndexOf('617a5820') + 20;
  const digit = text[at] === '0' ? '1' : '0';
  writeFileSync(pathOf('altered.backup'), `${text.slice(0, at)}${digit}${text.slice(at + 1)}`);
  await fails(5, /altered\.backup: the proof in the backup is wrong/, 'alice.backup', 'altered.backup');
  await fails(2, /are for one backup/, ...backups('alice', 'bob'), '--share-of', 'alice');
});

/** Runs `backup export` with `answer` as its standard input. */
const exportKey = (answer: string, ...args: string[]) =>
  command(['backup', 'export', ...args], { cwd, input: answer });

test('export writes the whole key, with which OpenSSL signs under the same public key', async () => {
  const out = ['--out', 'whole.pem'];
  const files = backups('dave', 'bob', 'charlie');
  const all = [...files, ...keys('bob', 'charlie', 'dave'), ...out];
  const { status, stdout, stderr } = await exportKey(`${digits}\n`, ...all);
  assert.equal(status, 0, stderr);
  assert.match(stderr, /Whoever has this file can sign alone, for ever/);
  assert.match(stdout, new RegExp(`^✓ The key ${toHex(keyId)} is in whole.pem\n.*extended private key.*\n$`));
  assert.equal(statSync(pathOf('whole.pem')).mode & 0o777, 0o600);

  const openssl = (...args: string[]): string =>
    execFileSync('openssl', args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  assert.equal(openssl('ec', '-in', 'whole.pem', '-pubout'), readFileSync(pathOf('public.pem'), 'utf8'));
  openssl('dgst', '-sha256', '-sign', 'whole.pem', '-out', 'signature', 'alice.backup');
  const verified = openssl(
    ...['dgst', '-sha256', '-verify', 'public.pem', '-signature', 'signature', 'alice.backup'],
  );
  assert.match(verified, /Verified OK/);

  const again = await exportKey(`${digits}\n`, ...all);
  assert.deepEqual([again.status, again.stdout], [2, '']);
  assert.match(again.stderr, /whole\.pem exists already/);
});

test('export writes nothing without the confirmation, a quorum of backups and all their recovery keys', async () => {
  const refused = async (answer: string, status: number, message: RegExp, ...args: string[]) => {
    const ended = await exportKey(answer, ...args, '--out', 'none.pem');
    assert.deepEqual([ended.status, ended.stdout], [status, ''], ended.stderr);
    assert.match(ended.stderr, message);
    assert.equal(existsSync(pathOf('none.pem')), false);
  };
  const files = backups('alice', 'bob', 'charlie');
  const theirs = keys('alice', 'bob', 'charlie');
  for (const answer of ['', 'yes\n', `${toHex(keyId).slice(0, 7)}\n`])
    await refused(answer, 2, /not confirmed; nothing was written/, ...files, ...theirs);
  await refused(`${digits}\n`, 5, /too few backups/, ...backups('alice', 'bob'), ...theirs);
  await refused(
    `${digits}\n`,
    5,
    /charlie\.backup: the recovery key of this backup is missing/,
    ...files,
    ...keys('alice', 'bob'),
  );
});
