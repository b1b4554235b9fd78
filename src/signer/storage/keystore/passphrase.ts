/**
 * Reads the passphrase of a state folder from the first of these sources that exists:
 *
 * - a file, whose path is given on the command line or in an environment variable
 * - a systemd credential
 * - a prompt
 *
 * The passphrase itself is never taken from the command line or the environment, because other users can see
 * those.
 */
import { join } from 'node:path';
import { equalBytes, Secret } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { cleanPassphrase } from '../../../core/saved-passphrase.js';
import { displayPath, exists, readBytes, SECRET, withFile, writeNewFile } from '../files/files.js';
import { isOpenToOthers, permissionsHint } from '../files/private.js';

export const PASSPHRASE_VARIABLE = 'ECDSA_MPC_PASSPHRASE_FILE';
export const CREDENTIAL = 'ecdsa-mpc-passphrase';
/** The environment variable in which systemd passes the path of the folder that holds the credentials. */
export const CREDENTIALS_FOLDER = 'CREDENTIALS_DIRECTORY';
const MAX_BYTES = 4096;
const HINT = 'name a file that holds the passphrase and that this user may read';
/** The minimum length of the passphrase for a new folder, in characters. */
const MIN_CHARACTERS = 8;
/** The alphabet of a random passphrase: 64 characters, so 6 bits each. */
const ALPHABET = new TextEncoder().encode('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_');
const RANDOM_CHARACTERS = 32;

export interface PassphraseSources {
  /** The value of `--passphrase-file`. */
  readonly file?: string | undefined;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /**
   * Prompts on the terminal without echo. Undefined if there is no terminal. The caller must dispose of the
   * answer.
   */
  readonly prompt?: ((question: string) => Promise<Secret>) | undefined;
  /**
   * Whether the passphrase is for a new folder. If so, the prompt asks twice, and the minimum length applies.
   * If `file` does not exist, it is created with a random passphrase.
   */
  readonly isNew: boolean;
  /** Called if a passphrase file was created. */
  readonly made?: ((file: string) => void) | undefined;
}

/**
 * Returns the passphrase from the first source that exists. The caller must dispose of it. Throws `USAGE` if
 * there is no source, and `FILE` if the file cannot be used.
 */
export async function readPassphrase(sources: PassphraseSources): Promise<Secret> {
  const passphrase = fromFile(sources) ?? (await fromPrompt(sources));
  try {
    if (sources.isNew) checkNewPassphrase(passphrase);
    return passphrase;
  } catch (error) {
    passphrase.dispose();
    throw error;
  }
}

/** Throws `USAGE` for a passphrase that is too short for a new folder. */
export function checkNewPassphrase(passphrase: Secret): void {
  using clean = cleanPassphrase(passphrase);
  // In UTF-8 each character has exactly one byte that is not a continuation byte.
  const characters = clean.bytes.reduce((count, byte) => count + ((byte & 0xc0) === 0x80 ? 0 : 1), 0);
  if (characters >= MIN_CHARACTERS) return;
  throw new MpcError('USAGE', `the passphrase has fewer than ${MIN_CHARACTERS} characters`, {
    hint: 'choose a longer passphrase: anyone who steals the folder can make unlimited guesses',
  });
}

function fromFile({ file, environment, isNew, made }: PassphraseSources): Secret | undefined {
  const path = file ?? (environment[PASSPHRASE_VARIABLE] || undefined);
  if (path !== undefined) {
    if (isNew && file !== undefined && !exists(path)) {
      createPassphraseFile(path);
      made?.(path);
    }
    if (withFile(path, HINT, () => isOpenToOthers(path)))
      throw new MpcError('FILE', `${displayPath(path)} is open to other users`, {
        hint: permissionsHint(path),
      });
    return readLine(path);
  }
  const folder = environment[CREDENTIALS_FOLDER] || undefined;
  const credential = folder === undefined ? undefined : join(folder, CREDENTIAL);
  // Do not check the file's mode. systemd controls who can read a credential, and the mode does not reflect
  // that.
  return credential !== undefined && exists(credential) ? readLine(credential) : undefined;
}

/** Creates a file with a random passphrase. Throws `FILE` on failure. */
function createPassphraseFile(path: string): void {
  using text = Secret.random(RANDOM_CHARACTERS);
  text.bytes.forEach((byte, index) => {
    text.bytes[index] = ALPHABET[byte % ALPHABET.length]!;
  });
  writeNewFile(path, text.bytes, SECRET);
}

/**
 * Returns the bytes of the file without a final newline. Text encodings are handled later, in
 * core/saved-passphrase.ts.
 */
function readLine(path: string): Secret {
  const bytes = readBytes(path, { hint: HINT });
  const end = bytes.length - (bytes.at(-1) !== 0x0a ? 0 : bytes.at(-2) === 0x0d ? 2 : 1);
  try {
    if (end > 0 && end <= MAX_BYTES) return Secret.own(bytes.slice(0, end));
    throw new MpcError('FILE', `${displayPath(path)} has ${end} bytes, not 1 to ${MAX_BYTES}`, {
      hint: 'name the file of the passphrase',
    });
  } finally {
    bytes.fill(0);
  }
}

async function fromPrompt({ prompt, isNew }: PassphraseSources): Promise<Secret> {
  if (prompt === undefined)
    throw new MpcError(
      'USAGE',
      'the passphrase of the stored keys is needed, and there is no terminal to ask on',
      {
        hint: `write the passphrase into a file and name the file with --passphrase-file or $${PASSPHRASE_VARIABLE}, or give the service a credential ${CREDENTIAL}`,
      },
    );
  if (!isNew) return await prompt('passphrase of the stored keys');
  const first = await prompt('new passphrase for the stored keys');
  try {
    using second = await prompt('the same passphrase again');
    if (equalBytes(first.bytes, second.bytes)) return first;
    throw new MpcError('USAGE', 'the two passphrases differ', { hint: 'run the command again' });
  } catch (error) {
    first.dispose();
    throw error;
  }
}
