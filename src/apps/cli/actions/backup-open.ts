/**
 * Opens a backup that is encrypted to *trustees*. Trustees are several people, each with their own recovery
 * key, and enough of them must help to open the backup. The machine that recovers the share prints a request,
 * and each trustee sends back an answer.
 *
 * This file has both sides: `ecdsa-mpc backup open`, which each trustee runs, and the code that collects the
 * answers on the recovering machine.
 */

import { randomBytes, type Secret, toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import {
  answerRequest,
  areEnough,
  isTrusteeBackup,
  Opening,
  type OpeningRequest,
  requestFromText,
  requestToText,
  type TrusteeBackup,
  trusteeOf,
} from '../../../mpc/backup/opening.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { checkOwner } from '../../../signer/party/backups/stored-backup.js';
import { readBackup } from '../../../signer/party/recovery/files.js';
import { isFolder } from '../../../signer/storage/files/files.js';
import { Answers } from '../answers.js';
import { printJson, printLine } from '../ui.js';
import { type BackupOpenOptions, readRecoveryKey } from './backup-files.js';
import { answerFolder, say, trusteesInWords } from './backup-trustees.js';

export async function answer(file: string, options: BackupOpenOptions, signal: AbortSignal): Promise<void> {
  if (isFolder(file)) return await answerFolder(file, options, signal);
  const backup = readBackup(file);
  if (options.shareOf !== undefined) checkOwner(backup.subject, options.shareOf);
  if (!isTrusteeBackup(backup))
    throw new MpcError('USAGE', 'this backup is encrypted to a single recovery key, not to trustees', {
      hint: 'open the backup with `ecdsa-mpc backup recover --recovery-key`',
    });
  const request = requestFromText(backup, options.request);
  const key = readRecoveryKey(options.recoveryKey, options.decryptWith);
  const trustee = trusteeOf(backup, key.recipient);
  const { party, publicKey, epoch, label } = backup.subject;
  const facts = [
    ['Party', party],
    ['Public key', toHex(publicKey.toUncompressed())],
    ['Epoch', String(epoch)],
    ['Label', label],
    ['Trustees', trusteesInWords(backup)],
    ['Your key', `SHA-256 ${fingerprint(key.recipient)} (${trustee})`],
    ['Answer to', `SHA-256 ${fingerprint(request.to)}; the recovering machine shows the same`],
  ];
  for (const [name, value] of facts) process.stderr.write(`${`${name}:`.padEnd(12)} ${value}\n`);
  using answers = new Answers(signal);
  if ((await answers.ask('Type "yes" to decrypt your part: ')) !== 'yes')
    throw new MpcError('USAGE', 'not confirmed; nothing was decrypted', { hint: 'type yes to help' });
  const text = answerRequest(backup, request, key, randomBytes);
  if (options.json) printJson({ trustee, answer: text });
  else printLine(text);
}

/**
 * Prints instructions for the trustees on standard error, and reads their answers. Returns the 32-byte share
 * once enough trustees have answered.
 */
export async function openWithTrustees(
  file: string,
  backup: TrusteeBackup,
  answers: Answers,
): Promise<Secret> {
  using opening = await Opening.start(backup);
  showRequest(file, backup, opening.request);
  for (;;) {
    const line = await nextAnswer(answers, opening);
    if (line === undefined) throw tooFew(backup, opening.answered);
    const trustee = line === 'next' ? undefined : opening.take(line);
    if (trustee !== undefined) {
      say(`✓ ${trustee} has answered`);
      if (!areEnough(backup, opening.answered)) continue;
      const share = opening.open();
      if (share !== undefined) return share;
      if (opening.answered.size < backup.recipient.keys.size) {
        say(
          'These answers do not give the share. Ask another trustee, or type "next" to ask about another row.',
        );
        continue;
      }
    } else if (line !== 'next') {
      say('That line is not an answer to this request. Copy the whole line that the trustee was shown.');
      continue;
    }
    // A backup contains several encryptions of the share, called "rows". The trustees are asked about one row
    // at a time. The current row could not be decrypted, so try the next one.
    if (!opening.nextRow())
      throw new MpcError('BACKUP', 'no row of the backup opens with the answers of the trustees', {
        hint: 'use another copy or an older backup; `ecdsa-mpc backup verify` finds a valid backup',
      });
    say('Ask all trustees again, about another row.');
    showRequest(file, backup, opening.request);
  }
}

/**
 * Reads the next answer. An answer may span several lines, because an email program may have wrapped it.
 * Returns undefined at the end of the input.
 */
async function nextAnswer(answers: Answers, opening: Opening): Promise<string | undefined> {
  let text = '';
  do {
    const line = await answers.ask(text === '' ? 'answer: ' : 'the rest of that answer: ');
    if (line === undefined) return undefined;
    const joined = `${text} ${line}`.trim();
    // Only a line of hex digits continues the current answer. Any other line starts a new answer.
    text = /^(?:0x)?[0-9a-f]*$/i.test(line) ? joined : line;
  } while (text === '' || opening.isBegun(text));
  return text;
}

function showRequest(file: string, backup: TrusteeBackup, request: OpeningRequest): void {
  process.stderr.write(
    `This backup opens with ${trusteesInWords(backup)}. Give each trustee the file, and have them run:\n  ecdsa-mpc backup open ${file} ` +
      `--recovery-key YOUR.key.pem --request ${requestToText(request)}\nEach trustee will see the one-time key SHA-256 ${fingerprint(request.to)}.\nEnter ` +
      'their answers here, one per line. Keep this command running: only this process has the key that ' +
      'decrypts the answers.\n',
  );
}

function tooFew(backup: TrusteeBackup, answered: ReadonlySet<string>): MpcError {
  const who = [...answered].join(' + ') || 'nobody';
  return new MpcError(
    'BACKUP',
    `too few trustees have answered: ${who}; the backup needs ${trusteesInWords(backup)}`,
    {
      hint: 'run the command again, and ask all trustees again: each run has a key of its own',
    },
  );
}
