import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { saveBackup } from '#src/apps/cli/actions/run.js';
import { Secret } from '#src/core/bytes.js';

const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-run-'));
before(() => process.chdir(folder));
after(() => rmSync(folder, { recursive: true }));

const secret = (text: string): Secret => Secret.own(new TextEncoder().encode(text));

test('saves a backup next to its recovery key, and keeps an earlier pair under other names', async () => {
  using first = secret('first key');
  const { backup, recoveryKey } = saveBackup('alice', { backupHex: 'first\n', recoveryKeyPem: first });
  assert.deepEqual([backup, recoveryKey], ['backup-alice.hex', 'backup-alice.key.pem']);
  assert.equal(readFileSync('backup-alice.hex', 'utf8'), 'first\n');
  assert.equal(readFileSync('backup-alice.key.pem', 'utf8'), 'first key');
  assert.equal(statSync('backup-alice.key.pem').mode & 0o777, 0o600);

  // This backup is for an external recovery key, so there is no private key to save. The old key file must
  // not stay next to the new backup.
  const { kept = [], ...saved } = saveBackup('alice', { backupHex: 'second\n' });
  assert.deepEqual([saved.backup, saved.recoveryKey], ['backup-alice.hex', undefined]);
  assert.equal(readFileSync('backup-alice.hex', 'utf8'), 'second\n');
  assert.deepEqual(readdirSync('.').sort(), [...kept, 'backup-alice.hex'].sort());
  assert.match(
    kept.join(' '),
    /^backup-alice-until-\d{8}T\d{6}Z\.hex backup-alice-until-\d{8}T\d{6}Z\.key\.pem$/,
  );
  assert.deepEqual(
    kept.map((name) => readFileSync(name, 'utf8')),
    ['first\n', 'first key'],
  );
  assert.equal(statSync(kept[1]!).mode & 0o777, 0o600);
});

/**
 * A script that saves a backup, and is killed after it has written a temporary file but before that file gets
 * its final name.
 */
const KILLED = `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  fs.linkSync = () => process.kill(process.pid, 'SIGKILL');
  syncBuiltinESMExports();
  const { saveBackup } = await import(${JSON.stringify(import.meta.resolve('#src/apps/cli/actions/run.js'))});
  const { Secret } = await import(${JSON.stringify(import.meta.resolve('#src/core/bytes.js'))});
  const recoveryKeyPem = Secret.own(new TextEncoder().encode('killed'));
  saveBackup('bob', { backupHex: 'killed', recoveryKeyPem });
`;

test('the next run removes the temporary files of a killed process, and no other files', async () => {
  const { signal } = spawnSync(process.execPath, ['--input-type=module', '--eval', KILLED]);
  assert.equal(signal, 'SIGKILL');
  const [left, ...more] = readdirSync('.').filter((name) => name.endsWith('.tmp'));
  assert.match(left ?? '', /^\.backup-bob\.key\.pem\.[0-9a-f-]{36}\.tmp$/);
  assert.deepEqual([more, readFileSync(left!, 'utf8'), statSync(left!).mode & 0o777], [[], 'killed', 0o600]);
  const other = `.backup-bob.hex.old.${randomUUID()}.tmp`;
  writeFileSync(other, '');

  using key = secret('another key');
  saveBackup('charlie', { backupHex: 'another\n', recoveryKeyPem: key });
  assert.ok(readdirSync('.').includes(left!), "another party's stays");
  saveBackup('bob', { backupHex: 'another\n', recoveryKeyPem: key });
  assert.deepEqual(
    readdirSync('.').filter((name) => name.endsWith('.tmp')),
    [other],
  );
});
