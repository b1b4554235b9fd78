/** Tests backups that are encrypted to trustees, from the list of their keys to the recovered share. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { toHex } from '#src/core/bytes.js';
import { backupToText } from '#src/mpc/backup/backup-file.js';
import { recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import type { CurveName } from '#src/mpc/crypto/curve/names.js';
import { publicKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { readRecipientText } from '#src/signer/party/backups/recipient-text.js';
import { SHORT_PROOFS } from '../../support/backups/short-proofs.js';
import { wrapped } from '../../support/input/saved-forms.js';
import { command, LAUNCHER } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { allShares, backupOf, type Shared } from '../../support/protocol/backups.js';
import { either } from '../../support/torture.js';

reuseProcesses();

const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-trustees-'));
after(() => rmSync(cwd, { recursive: true }));
const NAMES = ['ann', 'ben', 'cleo'];
const BOTH = parsePolicy({ and: ['alice', 'bob'] }, ['alice', 'bob']);
const [shared, sharedOfBob] = allShares('P-256', BOTH) as [Shared, Shared];

before(async () => {
  for (const name of NAMES) {
    const type = name === 'ben' ? 'rsa-3072' : 'p256';
    await command(['backup', 'keygen', `--type=${type}`, `--out=${name}`], { cwd });
  }
  const keys = Object.fromEntries(NAMES.map((name) => [name, `${name}.pub.pem`]));
  writeFileSync(join(cwd, 'trustees.json'), JSON.stringify({ policy: { threshold: 2, of: NAMES }, keys }));
  const trustees = recipientFromText(readRecipientText(join(cwd, 'trustees.json')));
  writeFileSync(join(cwd, 'alice.backup'), backupToText(backupOf(shared, trustees)));
  const ann = recipientFromText(readRecipientText(join(cwd, 'ann.pub.pem')));
  writeFileSync(join(cwd, 'bob.backup'), backupToText(backupOf(sharedOfBob, ann)));
});

test('anybody can verify the backup and see who its trustees are', async () => {
  const verified = await command(['backup', 'verify', 'alice.backup'], { cwd });
  assert.equal(verified.status, 0, verified.stderr);
  assert.match(verified.stdout, /^✓ The backup opens to alice's share/);
  const { stdout } = await command(['backup', 'inspect', 'alice.backup'], { cwd });
  assert.match(stdout, /\nTrustees: +2 of 3 \(ann, ben, cleo\)\n/);
  assert.equal(stdout.match(/\nTrustee: +SHA-256 [0-9a-f]{64} \((ann|ben|cleo)\)/g)?.length, 3);
});

/**
 * Runs `backup open` as the trustee `name`. By default it uses the trustee's private key file; `key` gives
 * other flags.
 */
const open = (
  name: string,
  request: string,
  confirmation = 'yes\n',
  key: readonly string[] = ['--recovery-key', `${name}.key.pem`],
  file = 'alice.backup',
) => command(['backup', 'open', file, ...key, '--request', request], { cwd, input: confirmation });

/**
 * Runs `backup` with `args` and the initial `input`, and lets `help` answer the request that the command
 * prints.
 */
async function withTrustees(
  args: readonly string[],
  input: string,
  help: (request: string) => Promise<string | Buffer>,
) {
  const machine = spawn(process.execPath, [SHORT_PROOFS, LAUNCHER, 'backup', ...args], { cwd });
  let shown = '';
  const ended = new Promise((resolve) => machine.once('close', resolve));
  machine.stdin.write(input);
  const request = await new Promise<string>((resolve, reject) => {
    machine.stderr.setEncoding('utf8').on('data', (text) => {
      shown += text;
      const found = /--request ([0-9a-f]{132})\n/.exec(shown)?.[1];
      if (found !== undefined) resolve(found);
    });
    void ended.then(() => reject(new Error(`ended without a request: ${shown}`)));
  });
  machine.stdin.write(await help(request));
  assert.equal(await ended, 0, shown);
  return shown;
}

test('two trustees open the backup, each with one command that shows what they are decrypting', async () => {
  const oneTimeKeys: string[] = [];
  const help = async (request: string): Promise<string> => {
    const refused = await open('ann', request, 'no\n');
    assert.deepEqual([refused.status, refused.stdout], [2, '']);
    const answers: string[] = [];
    for (const name of ['ann', 'cleo']) {
      const { status, stdout, stderr } = await open(name, request);
      assert.equal(status, 0, stderr);
      assert.match(
        stderr,
        /^Party: +alice\nPublic key: +04[0-9a-f]{128}\nEpoch: +1\nLabel: +backup-alice-1\n/,
      );
      assert.match(stderr, new RegExp(`\nYour key: +SHA-256 [0-9a-f]{64} \\(${name}\\)\n`));
      oneTimeKeys.push(/\nAnswer to: +SHA-256 ([0-9a-f]{64});/.exec(stderr)![1]!);
      answers.push(stdout);
    }
    return `something else\n${answers.join('')}`;
  };
  const shown = await withTrustees(['recover', 'alice.backup', '--out', 'alice.share'], '', help);
  assert.match(shown, /That line is not an answer[\s\S]*✓ ann has answered[\s\S]*✓ cleo has answered/);
  for (const key of oneTimeKeys) assert.ok(shown.includes(key), 'both sides show the one-time key');
  assert.equal(readFileSync(join(cwd, 'alice.share'), 'utf8'), `${toHex(shared.x)}\n`);
});

for (const curve of either<readonly CurveName[]>([], ['Ed25519', 'BIP-340']))
  test(`trustees open the backup of a share on ${curve}`, async () => {
    const [share] = allShares(curve, BOTH) as [Shared];
    const trustees = recipientFromText(readRecipientText(join(cwd, 'trustees.json')));
    const file = `${curve}.backup`;
    writeFileSync(join(cwd, file), backupToText(backupOf(share, trustees)));
    await withTrustees(['recover', file, '--out', `${curve}.share`], '', async (request) => {
      const answer = async (name: string) => (await open(name, request, 'yes\n', undefined, file)).stdout;
      return (await answer('ann')) + (await answer('ben'));
    });
    assert.equal(readFileSync(join(cwd, `${curve}.share`), 'utf8'), `${toHex(share.x)}\n`);
  });

test('opens a backup whose file, keys, request and answers were reformatted by Windows and email', async () => {
  const wide = (text: string): Buffer => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
  const saved = (name: string, change: (text: string) => string): string => {
    writeFileSync(join(cwd, `saved-${name}`), wide(change(readFileSync(join(cwd, name), 'utf8'))));
    return `saved-${name}`;
  };
  const answer = async (name: string, request: string): Promise<string> => {
    const key = ['--recovery-key', saved(`${name}.key.pem`, (pem) => pem.replace(/^/gm, '  '))];
    const { status, stdout, stderr } = await open(
      name,
      `0x${wrapped(request.toUpperCase(), 72)}`,
      'yes\r\n',
      key,
    );
    assert.equal(status, 0, stderr);
    return `\n${wrapped(
      stdout.replace(/ .*/, (hex) => hex.toUpperCase()),
      72,
    )}`;
  };
  const backup = saved('alice.backup', (text) => wrapped(text.toUpperCase(), 76));
  const shown = await withTrustees(['recover', backup, '--out', 'saved.share'], '', async (request) =>
    wide((await answer('ann', request)) + (await answer('cleo', request))),
  );
  assert.doesNotMatch(shown, /That line is not an answer/);
  assert.equal(readFileSync(join(cwd, 'saved.share'), 'utf8'), `${toHex(shared.x)}\n`);
});

/**
 * Writes a script that uses OpenSSL to imitate an HSM with the private key of `name`. Returns the flags that
 * use the script.
 */
function programOf(name: string): readonly string[] {
  const key = createPublicKey(readFileSync(join(cwd, `${name}.pub.pem`)));
  const does =
    key.asymmetricKeyType === 'rsa'
      ? '-decrypt -pkeyopt rsa_padding_mode:oaep -pkeyopt rsa_oaep_md:sha256 -pkeyopt rsa_mgf1_md:sha256'
      : '-derive -peerkey /dev/stdin -peerform DER';
  const text = `#!/bin/sh\ncat | openssl pkeyutl ${does} -inkey ${name}.key.pem\n`;
  writeFileSync(join(cwd, `${name}.sh`), text, { mode: 0o755 });
  return ['--recovery-key', `${name}.pub.pem`, '--decrypt-with', `./${name}.sh`];
}

test('works with private keys that stay in an HSM', async () => {
  const help = async (request: string): Promise<string> => {
    const failed = await open('ann', request, 'yes\n', [
      '--recovery-key',
      'ann.pub.pem',
      '--decrypt-with',
      'false',
    ]);
    assert.match(
      failed.stderr,
      /the --decrypt-with command did not decrypt: the command exited with status 1/,
    );
    let answers = '';
    for (const name of NAMES) {
      const { status, stdout, stderr } = await open(name, request, 'yes\n', programOf(name));
      assert.equal(status, 0, stderr);
      answers += stdout;
    }
    return answers;
  };
  await withTrustees(['recover', 'alice.backup', '--check'], '', help);
  const alone = ['backup', 'recover', 'bob.backup', '--check', ...programOf('ann')];
  const { status, stderr } = await command(alone, { cwd });
  assert.equal(status, 0, stderr);
});

test('export asks the trustees of one backup, and uses recovery keys for the other backups', async () => {
  const args = [
    'export',
    'alice.backup',
    'bob.backup',
    '--recovery-key',
    'ann.key.pem',
    '--out',
    'whole.pem',
  ];
  const digits = toHex(shared.subject.keyId).slice(0, 8);
  await withTrustees(
    args,
    `${digits}\n`,
    async (request) => (await open('ben', request)).stdout + (await open('cleo', request)).stdout,
  );
  const made = createPublicKey(readFileSync(join(cwd, 'whole.pem'))).export({ type: 'spki', format: 'pem' });
  assert.equal(made, publicKeyPem(shared.subject.curve, shared.subject.publicKey));
});

test('recovery ends with an error when too few trustees answer', async () => {
  const { status, stderr } = await command(['backup', 'recover', 'alice.backup', '--check'], { cwd });
  assert.equal(status, 5);
  assert.match(stderr, /too few trustees have answered: nobody; the backup needs 2 of /);
});

test('refuses --recovery-key for a backup that has trustees', async () => {
  const args = ['backup', 'recover', 'alice.backup', '--check', '--recovery-key', 'ann.key.pem'];
  const { status, stderr } = await command(args, { cwd });
  assert.equal(status, 2);
  assert.match(stderr, /this backup has trustees/);
});
