// `ecdsa-mpc backup` with backups of the wallet library.
import assert from 'node:assert/strict';
import { createHash, createPublicKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { toHex } from '#src/core/bytes.js';
import { readBackup, writeBackup } from '#src/mpc/library/backup-format.js';
import {
  backupOf,
  createParty,
  createRecoveryKey,
  memoryTransports,
  recoveryPublicKey,
} from '#src/mpc/library/protocol.js';
import { recipientOf } from '#src/mpc/library/recovery-key.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { REPOSITORY } from '../../support/repository.js';

reuseProcesses();

const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-library-backup-'));
after(() => rmSync(cwd, { recursive: true }));

function saved(name: string, content: string | Uint8Array): string {
  writeFileSync(join(cwd, name), content);
  return name;
}

const run = (...args: string[]) => command(['backup', ...args], { cwd });

async function assertFails(args: string[], code: 'BACKUP' | 'USAGE', message: RegExp): Promise<void> {
  const { status, stderr } = await run(...args);
  assert.equal(status, { BACKUP: 5, USAGE: 2 }[code], stderr);
  assert.match(stderr, message);
}

const recoveryKey = createRecoveryKey();
const [own, other] = [recoveryPublicKey(recoveryKey), recoveryPublicKey(createRecoveryKey())];
const parties = ['phone', 'server'] as const;
const transports = memoryTransports(parties);
const both = parties.map((self) => createParty({ self, transport: transports[self] }));
const keys = await Promise.all(
  both.map((party, k) =>
    party.keygen({
      session: 'key',
      curve: 'secp256k1',
      parties,
      recoveryPublicKey: k === 0 ? own : null,
      save(_share, _previous) {},
    }),
  ),
);
const backup = backupOf(keys[1]!.share, 'phone');
const publicKey = toHex(keys[1]!.publicKey);
const file = saved('phone.backup', backup);
const spki = Buffer.from(recipientOf(own).encoded);
const fingerprint = createHash('sha256').update(spki).digest('hex');

test('verify names the holder, the key and the recovery key, however the backup is saved', async () => {
  const hex = toHex(backup);
  const wrapped = `\ufeff0x${hex.toUpperCase().replace(/.{64}/g, '$&\r\n')}`;
  for (const content of [
    backup,
    Buffer.from(wrapped, 'utf16le'),
    ` \\x${hex}\n`,
    btoa(String.fromCharCode(...backup)),
  ]) {
    const { stdout, stderr } = await run('verify', saved('copy', content), '--json');
    assert.deepEqual(
      JSON.parse(stdout),
      {
        verified: true,
        against: 'itself',
        party: 'phone',
        recoveryKey: fingerprint,
        recoveryPublicKey: toHex(own),
        publicKey,
        epoch: 0,
        label: 'library',
        earlier: [],
      },
      stderr,
    );
  }
});

test('verify compares with the options, and takes the recovery key as hex, bytes or PEM', async () => {
  const pem = createPublicKey({ key: spki, format: 'der', type: 'spki' }).export({
    format: 'pem',
    type: 'spki',
  });
  for (const key of [
    toHex(own),
    saved('key.hex', `${toHex(own)}\n`),
    saved('key.bin', own),
    saved('key.pem', pem),
  ]) {
    const options = ['--share-of=phone', `--public-key=${publicKey}`, '--recovery-key', toHex(other), key];
    const { status, stdout, stderr } = await run('verify', file, ...options);
    assert.equal(status, 0, stderr);
    assert.match(stdout, new RegExp(`checked against: public key\n.* SHA-256 ${fingerprint}\n`));
  }
  const generator = '0279be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798';
  for (const [option, code, message] of [
    ['--share-of=server', 'BACKUP', /of another party/],
    [`--public-key=${generator}`, 'BACKUP', /of another key/],
    [`--public-share=${generator}`, 'BACKUP', /of another share/],
    [`--recovery-key=${toHex(other)}`, 'BACKUP', /is encrypted to the recovery key/],
    [
      `--recovery-key=${toHex(recoveryKey)}`,
      'USAGE',
      /--recovery-key is not a public key of P-256 in 65 bytes$/m,
    ],
  ] as const)
    await assertFails(['verify', file, option], code, message);
});

test('verify refuses a backup that is cut short, or forged', async () => {
  await assertFails(['verify', saved('short', backup.subarray(0, -1))], 'BACKUP', /checksum is wrong/);
  const { version: _version, ...content } = readBackup(backup);
  content.sharings[0]!.ciphertext.salt[0]! ^= 1;
  await assertFails(['verify', saved('forged', writeBackup(content))], 'BACKUP', /wrong proof/);
});

test('verify names the earlier recovery key after a change that was cut off', async () => {
  const saves: Uint8Array[] = [];
  await Promise.all(
    both.map((party, k) =>
      party.refresh({
        session: 'change',
        share: keys[k]!.share,
        recoveryPublicKeys: { phone: other },
        save: (share) => k === 1 && saves.push(share),
      }),
    ),
  );
  const { stdout } = await run('verify', saved('cut-off', backupOf(saves[0]!, 'phone')), '--json');
  const { recoveryPublicKey: newest, earlier } = JSON.parse(stdout);
  assert.equal(newest, toHex(other));
  assert.deepEqual(earlier, [{ epoch: 0, recoveryKey: fingerprint, recoveryPublicKey: toHex(own) }]);
});

test('verify reads the backups of version 0.7', async () => {
  const fixture = join(REPOSITORY, 'test/fixtures/library-backups-0.7.0.json');
  for (const each of JSON.parse(readFileSync(fixture, 'utf8'))) {
    const options = [`--public-key=${each.publicKey}`, `--recovery-key=${each.recoveryPublicKey}`];
    const { status, stderr } = await run('verify', saved('old', each.backup), ...options);
    assert.equal(status, 0, stderr);
  }
});

test('the commands for the backups of daemons say whose file it is', async () => {
  for (const args of [
    ['inspect', file],
    ['inspect', saved('phone.hex', toHex(backup))],
    ['verify', file, 'phone.hex'],
    ['export', file, '--out=key'],
    ['recover', file, '--check'],
  ])
    await assertFails(args, 'BACKUP', /this is a backup of the wallet library/);
});
