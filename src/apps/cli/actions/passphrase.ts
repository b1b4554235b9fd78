/** `ecdsa-mpc passphrase change` and `ecdsa-mpc passphrase check`. */
import { dirname } from 'node:path';
import { MpcError } from '../../../core/errors.js';
import { changePassphrase } from '../../../signer/party/change-passphrase.js';
import {
  displayPath,
  isPlainFile,
  READ_HINT,
  syncFolder,
  withFile,
} from '../../../signer/storage/files/files.js';
import {
  checkStateFolder,
  type KeystoreOptions,
  unlockFolder,
} from '../../../signer/storage/keystore/opening.js';
import { checkNewPassphrase, readPassphrase } from '../../../signer/storage/keystore/passphrase.js';
import { findDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { partyFolder } from '../party-files.js';
import { terminalPrompt } from '../prompt.js';
import { printJson, printLine } from '../ui.js';

interface PassphraseChangeOptions extends SharedOptions {
  readonly newPassphraseFile?: string;
}

/** Checks the state folder and reads its passphrase. Returns the options for opening the key store. */
async function readAccess(
  options: SharedOptions,
  { signal }: CommandContext,
): Promise<KeystoreOptions & Disposable> {
  const party = requireSelf(options);
  const folder = partyFolder(options, party);
  checkStateFolder(folder);
  const file = options.passphraseFile;
  const prompt = terminalPrompt(signal);
  const passphrase = await readPassphrase({ environment: process.env, isNew: false, file, prompt });
  return { folder, party, passphrase, create: false, [Symbol.dispose]: () => passphrase.dispose() };
}

export async function check(options: SharedOptions, context: CommandContext): Promise<void> {
  using access = await readAccess(options, context);
  (await unlockFolder(access)).dispose();
  if (options.json) printJson({ event: 'passphrase-checked', party: access.party });
  else printLine(`✓ The passphrase opens ${displayPath(access.folder)}`);
}

export async function change(options: PassphraseChangeOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  if (await findDaemon(options, self).catch(() => undefined))
    throw new MpcError('FILE', `the daemon of ${self} is running`, {
      hint: 'stop it, and repeat the command',
    });
  const file = options.newPassphraseFile;
  const prompt = terminalPrompt(context.signal);
  if (file === undefined && prompt === undefined)
    throw new MpcError('USAGE', 'there is no terminal to ask for the new passphrase', {
      hint: 'give --new-passphrase-file',
    });
  using access = await readAccess(options, context);
  // Pass `isNew: false` if the passphrase comes from a file. With `isNew: true`, `readPassphrase` creates a
  // missing file with a random passphrase, so a mistyped file name would go unnoticed.
  using next = await readPassphrase({ environment: {}, isNew: file === undefined, file, prompt });
  checkNewPassphrase(next);
  // Flush the passphrase file to disk first. Otherwise a power cut could lose the new passphrase after the
  // state folder has been encrypted with it.
  if (file !== undefined && isPlainFile(file))
    withFile(file, READ_HINT, () => [file, dirname(file)].forEach(syncFolder));
  // An earlier run of this command may have been interrupted after it had changed the passphrase. So first
  // test whether the new passphrase already opens the state folder.
  using keyFromNewPassphrase = await unlockFolder({ ...access, passphrase: next }).catch(() => undefined);
  await changePassphrase(
    keyFromNewPassphrase ? { ...access, passphrase: next } : access,
    next,
    context.signal,
  );
  if (options.json)
    return printJson({
      event: 'passphrase-changed',
      party: self,
      already: keyFromNewPassphrase !== undefined,
    });
  printLine(
    `✓ ${displayPath(access.folder)} ${keyFromNewPassphrase ? 'already has this' : 'now has the new'} passphrase`,
  );
  printLine('  Give it to the daemon before its next start');
}
