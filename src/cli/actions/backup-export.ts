/** `ecdsa-mpc backup export`: the whole key, from the backups of a quorum. */

import { fromHex, Secret, toHex } from '../../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import type { CurveName, Point } from '../../crypto/curve/curve.js';
import { privateKeyPem } from '../../crypto/curve/pem.js';
import { reducedScalar } from '../../crypto/schnorr/seed.js';
import { recoverShare } from '../../protocol/backup/backup.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { isTrusteeBackup } from '../../protocol/backup/opening.js';
import { fingerprint, type RecipientPrivateKey } from '../../protocol/backup/recipient.js';
import { quorumOf, rebuildKey } from '../../protocol/backup/whole-key.js';
import { printId } from '../../protocol/key-share.js';
import { checkNewFile, SECRET, writeNewFile } from '../../storage/files/files.js';
import { Answers } from '../answers.js';
import type { SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { inFile, readBackup, readRecoveryKey } from './backup-files.js';
import { openWithTrustees } from './backup-open.js';

interface ExportOptions extends SharedOptions {
  readonly recoveryKey: readonly string[];
  readonly out: string;
}

export async function exportKey(
  files: readonly string[],
  { recoveryKey, out, json }: ExportOptions,
  signal: AbortSignal,
): Promise<void> {
  checkNewFile(out);
  const backups = await Promise.all(files.map((file) => inFile(file, () => readBackup(file))));
  const keys = recoveryKey.map((key) => readRecoveryKey(key));
  const quorum = quorumOf(backups);
  const { subject } = backups[0]!;
  const keyId = printId(subject.keyId);
  using answers = new Answers(signal);
  await confirm(keyId, out, answers);

  const shares = new Map<PartyName, Secret>();
  try {
    for (const party of quorum) {
      const index = backups.findIndex((backup) => backup.subject.party === party);
      shares.set(
        party,
        await inFile(files[index]!, () => openBackup(files[index]!, backups[index]!, keys, answers)),
      );
    }
    using x = rebuildKey(subject, shares);
    using file =
      subject.curve.name === 'Ed25519' ? scalarFile(x, subject.publicKey) : privateKeyPem(subject.curve, x);
    writeNewFile(out, file.bytes, SECRET);
  } finally {
    for (const share of shares.values()) share.dispose();
  }
  const network = subject.history?.network;
  const form = FORMS[subject.curve.name];
  if (json) return printJson({ exported: true, keyId, out, network, note: form });
  printLine(`✓ The key ${keyId} is in ${out}`);
  if (form !== undefined) printLine(`  ${form}`);
  if (network !== undefined)
    printLine(`  The file does not name the key's network: import it with --network ${network}`);
}

/** What the user must know of a file, by the curve of its key. */
const FORMS: Readonly<Partial<Record<CurveName, string>>> = {
  Ed25519:
    'The file has the scalar of the key in hex, little-endian. It is no seed: a program that reads it as one gets another key. ' +
    'Import it with --curve Ed25519 --scalar',
  'BIP-340':
    'The file has the internal key of Taproot, as a key on secp256k1. Import it with --curve BIP-340',
};

/** A key that parties have made has no seed, and a PEM file holds one. The file is read back as `import` reads it. */
function scalarFile(x: Secret, X: Point): Secret {
  using littleEndian = Secret.own(Uint8Array.from(x.bytes).reverse());
  const text = toHex(littleEndian.bytes);
  using written = Secret.own(fromHex(text)!);
  using read = reducedScalar(written.bytes);
  invariant(X.curve.multiplyBase(read.toBigint()).equals(X), 'the exported scalar is that of another key');
  return Secret.own(new TextEncoder().encode(`${text}\n`));
}

/** The share in the backup, opened with the matching key of `keys`, or by its trustees. */
async function openBackup(
  file: string,
  backup: Backup,
  keys: readonly RecipientPrivateKey[],
  answers: Answers,
): Promise<Secret> {
  if (isTrusteeBackup(backup)) return openWithTrustees(file, backup, answers);
  const wanted = fingerprint(backup.recipient);
  const key = keys.find(({ recipient }) => fingerprint(recipient) === wanted);
  if (key !== undefined) return recoverShare(backup, key);
  throw new MpcError('BACKUP', `the recovery key of this backup is missing: SHA-256 ${wanted}`, {
    hint: 'name the recovery keys of all backups with --recovery-key',
  });
}

/** Throws `USAGE` unless the user types how the key id begins. */
async function confirm(keyId: string, out: string, answers: Answers): Promise<void> {
  process.stderr.write(
    `This command puts the whole key ${keyId} into ${out}.\n` +
      'Whoever has this file can sign alone, for ever. No refresh and no resharing changes that.\n',
  );
  const answer = await answers.ask('To go on, type the first eight digits of the key id: ');
  if (answer === keyId.slice(0, 8)) return;
  throw new MpcError('USAGE', 'not confirmed; nothing was written', {
    hint: `to export the key, type ${keyId.slice(0, 8)}`,
  });
}
