/** Copies of the state folders that releases have written, and what they hold. */
import { readdirSync, readFileSync, utimesSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after } from 'node:test';
import { z } from 'zod';
import { fromHex, type Secret, toHex } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import { prepareMigration } from '#src/signer/migrations/migrate.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { growingFolderOnDisk } from '#src/signer/storage/files/growing-folder.js';
import { Journal } from '#src/signer/storage/journal/journal.js';
import { Keystore, OWN_FILES } from '#src/signer/storage/keystore/keystore.js';
import { isKeyFile } from '#src/signer/storage/keystore/manifest.js';
import { unlockFolder } from '#src/signer/storage/keystore/opening.js';
import { open } from '#src/signer/storage/keystore/sealed.js';
import { testIdentity } from '../../support/daemons/identity.js';
import { JOURNAL_TABLES } from '../../support/released/journal-tables.js';
import { FIXTURES } from '../../support/released/released-formats.js';
import { restoreState } from '../../support/released/state-folders.js';
import { PASSPHRASE, secretOf, temporaryFolder } from '../../support/storage/stored-keys.js';

/** All state folders among the fixtures, such as `release-0.2.0/alice`. */
export const RELEASED_FOLDERS: readonly string[] = readdirSync(FIXTURES, {
  recursive: true,
  encoding: 'utf8',
})
  .filter((path) => path.endsWith('/keystore.json'))
  .map(dirname)
  .toSorted();

/** The date of every file in a copy. */
export const COPIED_AT = new Date('2026-05-06T07:08:09.000Z');

const { folder: root, remove } = temporaryFolder();
after(remove);

/** Deriving a key from the passphrase is slow, so it is done once for each fixture. */
const fileKeys = new Map<string, Secret>();

function passphraseOf(fixture: string): string {
  const readme = readFileSync(join(FIXTURES, fixture.split('/')[0]!, 'README.md'), 'utf8');
  return /passphrase is ["`](.+?)["`]/.exec(readme)?.[1] ?? PASSPHRASE;
}

export class OldFolder {
  static #count = 0;

  private constructor(
    readonly fixture: string,
    readonly path: string,
    readonly party: string,
    readonly fileKey: Secret,
  ) {}

  static async copyOf(fixture: string): Promise<OldFolder> {
    const folder = join(root, String(OldFolder.#count++));
    restoreState(join(FIXTURES, fixture), folder);
    for (const name of readdirSync(folder)) utimesSync(join(folder, name), COPIED_AT, COPIED_AT);
    const { party } = JSON.parse(readFileSync(join(folder, 'keystore.json'), 'utf8'));
    using passphrase = secretOf(passphraseOf(fixture));
    if (!fileKeys.has(fixture))
      fileKeys.set(fixture, await unlockFolder({ folder, party, passphrase, create: false }));
    return new OldFolder(fixture, folder, party, fileKeys.get(fixture)!);
  }

  /** Opens the key store without a lock, and converts nothing. */
  openStore(): Keystore {
    return Keystore.inMemory(this.party, folderOnDisk(this.path), this.fileKey.clone());
  }

  /** The journal's clock stands in 1970, so that no value has expired. */
  openJournal(store: Keystore): Journal {
    return Journal.open({
      folder: growingFolderOnDisk(this.path),
      deriveKey: (purpose) => store.deriveKey(purpose),
      clock: { ...systemClock, now: () => new Date(0) },
      pause: async () => {},
      warn() {},
    });
  }

  /** Migrates as a daemon's start does. `run` gets the part that writes, and its result is returned. */
  async migrate<T = void>(run: (write: () => void) => T = (write) => write() as T): Promise<T> {
    using store = this.openStore();
    using journal = this.openJournal(store);
    const migrate = await prepareMigration(store, journal);
    return run(() => migrate(testIdentity(this.party).sign));
  }

  /** Puts the fixture's version of these files back. */
  putBack(...names: readonly string[]): void {
    for (const name of names)
      folderOnDisk(this.path).replace(name, readFileSync(join(FIXTURES, this.fixture, name)));
  }

  names(pattern = /./): string[] {
    const entries = readdirSync(this.path, { withFileTypes: true });
    return entries
      .flatMap((entry) => (entry.isFile() && pattern.test(entry.name) ? [entry.name] : []))
      .toSorted();
  }

  bytes(): Record<string, string> {
    return Object.fromEntries(this.names().map((name) => [name, readFileSync(join(this.path, name), 'hex')]));
  }

  /** Every file and every table of the journal, decrypted, and without the random id of the folder. */
  contents(): object {
    using store = this.openStore();
    using journal = this.openJournal(store);
    const tables = Object.keys(JOURNAL_TABLES).map((name) => {
      const table = journal.table(name, z.unknown());
      return [name, table.keys().map((key) => [key, table.get(key), table.keptUntil(key)])];
    });
    const files = this.names(/^(?!journal-)/).map((name) => [name, this.#contentOf(name)]);
    return { files: Object.fromEntries(files), tables: Object.fromEntries(tables) };
  }

  #contentOf(file: string): unknown {
    const bytes = readFileSync(join(this.path, file));
    if (file === 'spending.json') return { ...JSON.parse(bytes.toString()), identity: undefined };
    if (!isKeyFile(file) && !OWN_FILES.some((name) => name === file)) return toHex(bytes);
    const keyId = isKeyFile(file) ? fromHex(file.split('.')[0]!)! : new Uint8Array(0);
    using content = open(this.fileKey, { party: this.party, keyId, file }, bytes)!.content;
    return toHex(content.bytes);
  }
}
