// Runs the test vectors of the package through our own verifier and through examples/verify-backup.mjs, which
// follows the specification alone. That one also verifies fresh backups, and those of earlier releases.
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { createBackup, statementOf, verifyBackup } from '#src/mpc/backup/backup.js';
import { backupToText, parseBackup } from '#src/mpc/backup/backup-file.js';
import { infoHash } from '#src/mpc/backup/pve.js';
import { fingerprint, privateKeyFromPem, SCHEMES, TRUSTEE_SCHEMES } from '#src/mpc/backup/recipient.js';
import { CURVE_NAMES } from '#src/mpc/crypto/curve/names.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import {
  hexOf,
  VECTORS_PATH,
  type Vector,
  type VectorResult,
  type Vectors,
} from '../support/backups/vectors.js';
import { command, type Ended, start } from '../support/processes/command.js';
import { assertPrinted, Transcript } from '../support/programs/transcript.js';
import { newRecoveryKey, sharedKey } from '../support/protocol/backups.js';
import { REPOSITORY } from '../support/repository.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';

const compute = inlineCompute(randomBytes);
const EXAMPLE = join(REPOSITORY, 'examples', 'verify-backup.mjs');
const FIXTURES = join(REPOSITORY, 'test', 'fixtures');
const all: Vectors = JSON.parse(readFileSync(VECTORS_PATH, 'utf8'));
const valid = all.vectors
  .filter(({ result }) => result === 'valid')
  .map((each) => parseBackup(hexOf(all, each)));
const { folder, remove } = temporaryFolder();
after(remove);

function runExample(content: string | Uint8Array, ...expected: string[]): Promise<Ended> {
  writeFileSync(join(folder, 'backup'), content);
  return start(process.execPath, [EXAMPLE, 'backup', ...expected], { cwd: folder }).ended;
}

/** Returns `valid`, or the name of the check that has failed. */
function resultOf({ status, stdout, stderr }: Ended): string | undefined {
  if (status === 0) return /^VERIFIED: /.test(stdout) ? 'valid' : undefined;
  assert.deepEqual([status, stdout], [1, '']);
  return /^NOT VERIFIED \(([\w-]+)\): .+\n$/.exec(stderr)?.[1];
}

/** All our refusals have one code, so only the message tells which check has failed. */
const MESSAGES: Readonly<Record<Exclude<VectorResult, 'valid'>, RegExp>> = {
  encoding: /is not a backup: (?!keyId|history: not that)/,
  'key-id': /keyId: not that of the public key/,
  'sharing-id': /history: not that of the sharing/,
  'public-key': /is of the public key/,
  party: /is of the share of/,
  'recovery-key': /is encrypted to the/,
  'public-shares': /public shares in the backup do not add up/,
  proof: /the proof in the backup is wrong/,
};

async function verifyOurselves(vector: Vector): Promise<string> {
  const backup = parseBackup(hexOf(all, vector));
  const known = [backup, ...valid];
  const { subject } = known.find(
    (each) => toHex(each.subject.publicKey.toUncompressed()) === vector.publicKey,
  )!;
  const { recipient } = known.find((each) => fingerprint(each.recipient) === vector.recoveryKey)!;
  const publicKey = backup.subject.curve.point(subject.publicKey.toBytes());
  await verifyBackup(compute, backup, { publicKey, shareOf: vector.party, recipient });
  return toHex(infoHash(statementOf(backup.subject, recipient), backup.ciphertext.salt));
}

test('the vectors cover every curve, scheme, version and check', () => {
  const sorted = (values: readonly unknown[]): unknown[] => [...new Set(values)].sort();
  assert.deepEqual(sorted(valid.map(({ subject }) => subject.curve.name)), sorted(CURVE_NAMES));
  assert.deepEqual(
    sorted(valid.map(({ recipient }) => recipient.scheme)),
    sorted([...SCHEMES, ...TRUSTEE_SCHEMES]),
  );
  assert.deepEqual(sorted(valid.map(({ version }) => version)), [1, 2, 3]);
  assert.deepEqual(
    sorted(all.vectors.map(({ result }) => result)),
    sorted(['valid', ...Object.keys(MESSAGES)]),
  );
});

for (const vector of all.vectors)
  test(`both verifiers agree with the vector: ${vector.name}`, async () => {
    const { file, result, publicKey, party, recoveryKey } = vector;
    if (result === 'valid') assert.equal(await verifyOurselves(vector), vector.info);
    else await assert.rejects(verifyOurselves(vector), { code: 'BACKUP', message: MESSAGES[result] });
    const ended = await runExample(hexOf(all, vector), publicKey, party, recoveryKey);
    assert.equal(resultOf(ended), file.startsWith('trustees') ? 'unsupported' : result, ended.stderr);
  });

test('the example verifies fresh backups on every curve, and names the recovery key', async () => {
  const { recipient: p256 } = await newRecoveryKey('hpke-p256');
  const { recipient: rsa } = privateKeyFromPem(readFileSync(join(FIXTURES, 'backup-v1', 'rsa-oaep.key.pem')));
  for (const [curve, recipient] of [
    ...CURVE_NAMES.map((name) => [name, p256] as const),
    ['P-256', rsa] as const,
  ]) {
    const { subject, x } = sharedKey(curve);
    using share = Secret.own(x);
    const text = backupToText(await createBackup(compute, subject, share, recipient));
    const key = createPublicKey({ key: Buffer.from(recipient.encoded), format: 'der', type: 'spki' });
    writeFileSync(join(folder, 'recovery.pem'), key.export({ format: 'pem', type: 'spki' }));
    const ended = await runExample(text, toHex(subject.publicKey.toUncompressed()), 'alice', 'recovery.pem');
    assert.equal(resultOf(ended), 'valid', ended.stderr);
    assert.ok(ended.stdout.includes(`Recovery key: SHA-256 ${fingerprint(recipient)}`));
  }
  const { publicKey, party } = all.vectors[0]!;
  const other = await runExample(all.files.secp256k1!, publicKey, party, 'recovery.pem');
  assert.equal(resultOf(other), 'recovery-key');
});

test('the example verifies backups of the first and the last release', async () => {
  for (const path of ['backups-0.1.0/bob/bob-1.backup', 'release-0.7.0/bob.backup']) {
    const text = readFileSync(join(FIXTURES, path), 'utf8');
    const { subject, recipient } = parseBackup(text);
    const ended = await runExample(
      text,
      toHex(subject.publicKey.toUncompressed()),
      'bob',
      fingerprint(recipient),
    );
    assert.equal(resultOf(ended), 'valid', `${path}: ${ended.stderr}`);
  }
});

test('the commands of docs/security/verifiable-backups.md print what the page shows', async () => {
  const { subject, recipient } = valid[0]!;
  const key = createPublicKey({ key: Buffer.from(recipient.encoded), format: 'der', type: 'spki' });
  writeFileSync(join(folder, 'recovery-alice.pub.pem'), key.export({ format: 'pem', type: 'spki' }));
  writeFileSync(join(folder, 'alice.backup'), all.files.secp256k1!);
  const page = new Transcript('docs/security/verifiable-backups.md');
  const [ours, theirs] = [page.next('ecdsa-mpc backup verify'), page.next('node examples/verify-backup.mjs')];
  const wordsOf = (line: string): string[] =>
    line.replace('KEY', toHex(subject.publicKey.toUncompressed())).split(' ');
  assertPrinted((await command(wordsOf(ours.command).slice(1), { cwd: folder })).stdout, ours.output);
  const ended = await start(process.execPath, [EXAMPLE, ...wordsOf(theirs.command).slice(2)], { cwd: folder })
    .ended;
  assertPrinted(ended.stdout, theirs.output);
});

test('the example refuses other input with one line', async () => {
  const { publicKey, party, recoveryKey } = all.vectors[0]!;
  const [library] = JSON.parse(readFileSync(join(FIXTURES, 'library-backups-0.7.0.json'), 'utf8'));
  for (const [content, result] of [
    [library.backup, 'unsupported'],
    [Buffer.from(library.backup, 'hex'), 'unsupported'],
    [all.files.secp256k1!.replace(/(?<=6776657273696f6e)02/, '04'), 'unsupported'],
    [`${all.files.secp256k1} and more`, 'encoding'],
    ['', 'encoding'],
    ['f6', 'encoding'],
  ])
    assert.equal(resultOf(await runExample(content, publicKey, party, recoveryKey)), result);
  for (const args of [[], [publicKey, party, 'missing.pem']])
    assert.equal(resultOf(await runExample(all.files.secp256k1!, ...args)), 'usage');
});

test('the example imports nothing of ours', () => {
  const imports = readFileSync(EXAMPLE, 'utf8').match(/(?<=from ')[^']+/g) ?? [];
  assert.deepEqual(
    new Set(imports.map((name) => name.split(/[:/]/)[0])),
    new Set(['node', '@noble', 'cborg']),
  );
});
