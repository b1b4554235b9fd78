/**
 * Lets trustees open a whole folder of backups at once. *Trustees* are several people, each with their own
 * recovery key. Enough of them must help to open a backup.
 *
 * The machine that recovers the shares prints one request. Each trustee confirms once, and sends back one
 * line for each backup. A line has the form `TAG:ANSWER`, where the tag identifies the backup.
 */
import { randomBytes, type Secret, toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { terminalSafe } from '../../../core/untrusted.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import {
  answerRequest,
  areEnough,
  isTrusteeBackup,
  Opening,
  requestFromText,
  requestToText,
  type TrusteeBackup,
  trusteeOf,
} from '../../../mpc/backup/opening.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { formatPolicy } from '../../../mpc/crypto/access/policy.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import { allOf, noBackups, readBackupFolder } from '../../../signer/party/recovery/folder.js';
import { Answers } from '../answers.js';
import { printJson, printLine } from '../ui.js';
import { type BackupOpenOptions, readRecoveryKey } from './backup-files.js';

export const say = (text: string): boolean => process.stderr.write(`${terminalSafe(text)}\n`);

/**
 * Returns the tag that identifies a backup. It is taken from the salt, which is different in every backup.
 */
const tagOf = ({ ciphertext }: Backup): string => toHex(ciphertext.salt).slice(0, 12);

/** `ecdsa-mpc backup open FOLDER`: prints one trustee's answers for all backups of one party. */
export async function answerFolder(
  folder: string,
  options: BackupOpenOptions,
  signal: AbortSignal,
): Promise<void> {
  const party = options.shareOf ?? onlyParty(folder);
  const found = readBackupFolder(folder, party);
  if (found.keys.length === 0) throw noBackups(folder, party, found);
  const key = readRecoveryKey(options.recoveryKey, options.decryptWith);
  const own = fingerprint(key.recipient);
  const backups = found.keys
    .flatMap(allOf)
    .map(({ backup }) => backup)
    .filter(isTrusteeBackup)
    .filter(({ recipient }) => [...recipient.keys.values()].some((each) => fingerprint(each) === own));
  const [first] = backups;
  if (first === undefined)
    throw new MpcError('BACKUP', `the recovery key is not that of a trustee of any backup of ${party} here`, {
      hint: '`ecdsa-mpc backup inspect` shows the fingerprint of each trustee',
    });
  const request = requestFromText(first, options.request);
  const trustee = trusteeOf(first, key.recipient);
  const field = (name: string, value: string): boolean => say(`${`${name}:`.padEnd(12)} ${value}`);
  field('Party', party);
  for (const { subject } of backups) field('Key', `${toHex(subject.keyId)}, epoch ${subject.epoch}`);
  for (const policy of policiesOf(backups)) field('Trustees', policy);
  field('Your key', `SHA-256 ${own} (${trustee})`);
  field('Answer to', `SHA-256 ${fingerprint(request.to)}; the recovering machine shows the same`);
  using answers = new Answers(signal);
  if ((await answers.ask(`Type "yes" to decrypt your part of ${backups.length} backups: `)) !== 'yes')
    throw new MpcError('USAGE', 'not confirmed; nothing was decrypted', { hint: 'type yes to help' });
  const failures: MpcError[] = [];
  const lines = backups.flatMap((backup) => {
    try {
      return [`${tagOf(backup)}:${answerRequest(backup, request, key, randomBytes)}`];
    } catch (error) {
      if (!(error instanceof MpcError && error.code === 'BACKUP')) throw error;
      failures.push(error);
      say(`key ${toHex(backup.subject.keyId)}: ${error.message}`);
      return [];
    }
  });
  if (lines.length === 0) throw failures[0];
  if (options.json) printJson({ trustee, answer: lines.join('\n') });
  else lines.forEach(printLine);
}

/**
 * Returns the party whose backups are in the folder. Throws `USAGE` unless there is exactly one such party.
 * The backups of several parties must not be opened together, because their shares could be enough to rebuild
 * whole keys.
 */
export function onlyParty(folder: string, flag = '--share-of'): PartyName {
  const found = readBackupFolder(folder, '');
  // A party's own folder also has copies of its peers' backups.
  const others = found.owners.length > 0 ? found.owners : found.others;
  if (others.length === 1) return others[0]!;
  const what = others.length === 0 ? 'no backup that can be read' : `backups of ${others.join(', ')}`;
  throw new MpcError('USAGE', `the folder holds ${what}`, {
    hint: `name the folder of one party, or the party with ${flag}`,
  });
}

export const trusteesInWords = ({ recipient }: TrusteeBackup): string =>
  policyWords(formatPolicy(recipient.policy));

const policiesOf = (backups: readonly TrusteeBackup[]): readonly string[] => [
  ...new Set(backups.map(trusteesInWords)),
];

/**
 * Prints instructions for the trustees, and passes each share to `take` as soon as enough trustees have
 * answered. Returns when no backup is left to open, when the user types "done", or when the input ends.
 */
export async function openAllWithTrustees(
  folder: string,
  backups: readonly TrusteeBackup[],
  answers: Answers,
  take: (backup: TrusteeBackup, share: Secret) => void,
): Promise<void> {
  const byTag = new Map(backups.map((backup) => [tagOf(backup), backup]));
  const openings = await Opening.startAll([...byTag.values()]);
  const unopened = new Map([...byTag].map(([tag, backup], at) => [tag, { backup, opening: openings[at]! }]));
  const showRequest = (): void => {
    const { backup, opening } = [...unopened.values()][0]!;
    say(
      `These ${unopened.size} backups open with ${policiesOf(backups).join(' or ')}. Give each trustee the folder, and have them run:`,
    );
    say(
      `  ecdsa-mpc backup open ${folder} --share-of ${backup.subject.party} --recovery-key YOUR.key.pem --request ${requestToText(opening.request)}`,
    );
    say(`Each trustee will see the one-time key SHA-256 ${fingerprint(opening.request.to)}.`);
    say(
      'Enter all lines of their answers here. Keep this command running: only this process has the key that decrypts them.',
    );
  };
  const heard = new Set<PartyName>();
  try {
    showRequest();
    // Collect each answer in `text`, because an email program may have wrapped the answer into several lines.
    let tag = '';
    let text = '';
    while (unopened.size > 0) {
      const line = await answers.ask(heard.size === 0 ? 'answers: ' : '');
      if (line === undefined || line === 'done') return;
      if (line === 'next') {
        // A backup contains several encryptions of the share, called "rows". The trustees are asked to
        // decrypt one row at a time. Move each backup to its next row, and drop a backup that has no row
        // left.
        for (const [each, { opening }] of unopened) if (!opening.nextRow()) unopened.delete(each);
        heard.clear();
        if (unopened.size > 0) showRequest();
        continue;
      }
      const [, newTag, rest = ''] = /^([0-9a-f]{12}):(.*)$/.exec(line) ?? [];
      if (newTag !== undefined) [tag, text] = [newTag, rest];
      else if (/^[0-9a-f]*$/i.test(line)) text = text && `${text} ${line}`;
      else {
        say('That line is not an answer to this request. Copy all lines that the trustee was shown.');
        continue;
      }
      // `unopened` may not have this tag, because a trustee also answers for backups that are not needed.
      const { backup, opening } = unopened.get(tag) ?? {};
      if (backup === undefined || opening === undefined || text === '' || opening.isBegun(text)) continue;
      const trustee = opening.take(text);
      text = '';
      if (trustee === undefined)
        say(`The answer ${tag} is not for this request. Have the trustee run the command above.`);
      else if (!heard.has(trustee)) say(`✓ ${trustee} has answered`);
      if (trustee === undefined) continue;
      heard.add(trustee);
      if (!areEnough(backup, opening.answered)) continue;
      using share = opening.open();
      if (share === undefined)
        say(
          `The answers ${tag} give no share. Ask another trustee, type "next" to ask about another row, or "done" to leave it.`,
        );
      else {
        unopened.delete(tag);
        take(backup, share);
      }
    }
  } finally {
    for (const opening of openings) opening[Symbol.dispose]();
  }
}
