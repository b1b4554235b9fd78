/**
 * What a party has lost beside the shares that it has recovered: the sealed file `losses` in its state folder. `backup recover` notes
 * the losses, and the daemon asks its peers for what they know of them (daemon/keys/recovery.ts).
 */
import { z } from 'zod';
import { entrySchema } from '../../approvals/spending.js';
import { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { displayPath, jsonIn } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';

export const lossesSchema = z.strictObject({
  version: z.literal(1),
  /**
   * The keys whose terms have not come back, by id in hex. Until they have, only a `usable` key signs at the daemon. An `erased` key was
   * enabled here, and is to be deleted only since its other holders have no shares.
   */
  terms: z.record(z.string(), z.enum(['held', 'usable', 'erased'])),
  /** The peers whose common word is enough, as the operator has said for the last recovery. */
  trusted: z.array(z.string()),
  /** Set when the whole state folder was lost. */
  folder: z
    .strictObject({
      /** When the first share was recovered, milliseconds since 1970. */
      at: z.int(),
      /** Whether the limits per day count as used up while too few peers have told their sums. */
      isHeld: z.boolean(),
      /** The peers that have answered, with their sums. */
      sums: z.record(z.string(), z.array(entrySchema)),
    })
    .nullable(),
});
type LossesFile = Readonly<z.output<typeof lossesSchema>>;

export class Losses {
  readonly #store: Keystore;
  #file: LossesFile;

  /** Throws `FILE` when the file cannot be read. */
  constructor(store: Keystore) {
    this.#store = store;
    using content = store.readOwn('losses');
    const read = content && lossesSchema.safeParse(jsonIn(new TextDecoder().decode(content.bytes), 'losses'));
    if (read?.success === false)
      throw new MpcError('FILE', `the file losses in ${displayPath(store.folder)} is of a newer version`, {
        hint: 'install the newest version of ecdsa-mpc',
      });
    this.#file = read?.data ?? { version: 1, terms: {}, trusted: [], folder: null };
  }

  get keys(): readonly string[] {
    return Object.keys(this.#file.terms);
  }

  get trusted(): readonly PartyName[] {
    return this.#file.trusted;
  }

  get folder(): LossesFile['folder'] {
    return this.#file.folder;
  }

  /** Whether the terms of the key with this id in hex have not come back. */
  lacksTerms(key: string): boolean {
    return this.#file.terms[key] !== undefined;
  }

  isHeld(key: string): boolean {
    return this.lacksTerms(key) && this.#file.terms[key] !== 'usable';
  }

  seemsErased(key: string): boolean {
    return this.#file.terms[key] === 'erased';
  }

  /** The other holders of the key have no shares. */
  hold(key: string, wasEnabled: boolean): void {
    this.#change({ terms: { ...this.#file.terms, [key]: wasEnabled ? 'erased' : 'held' } });
  }

  /** The key may sign, though its terms have not come back. */
  release(key: string): void {
    this.#change({ terms: { ...this.#file.terms, [key]: 'usable' } });
  }

  /** A share of the key is about to be recovered. The first share in a state folder shows that the folder was lost. */
  note(key: string, isHeld: boolean, now: Date): void {
    const { terms, folder } = this.#file;
    const isFirst = this.#store.list().length + this.#store.faults.length === 0;
    this.#change({
      terms: { ...terms, [key]: this.isHeld(key) ? terms[key]! : isHeld ? 'held' : 'usable' },
      trusted: [],
      folder: isFirst ? { at: now.getTime(), isHeld, sums: {} } : folder,
    });
  }

  trust(peers: readonly PartyName[]): void {
    this.#change({ trusted: [...peers] });
  }

  /** The key has terms again. */
  settle(key: string): void {
    const { [key]: lacking, ...terms } = this.#file.terms;
    if (lacking !== undefined) this.#change({ terms });
  }

  /** `peer` has told what it knows of the lost state folder. */
  heard(peer: PartyName, entries: readonly z.output<typeof entrySchema>[]): void {
    const { folder } = this.#file;
    if (folder !== null)
      this.#change({ folder: { ...folder, sums: { ...folder.sums, [peer]: [...entries] } } });
  }

  #change(fields: Partial<LossesFile>): void {
    const file = { ...this.#file, ...fields };
    using content = Secret.own(new TextEncoder().encode(JSON.stringify(file)));
    this.#store.writeOwn('losses', content);
    this.#file = file;
  }
}

/** The losses of the party whose store this is. */
export const lossesOf = memoized((store: Keystore) => new Losses(store));

/** Throws `DISAGREEMENT` if the key must not be used before its terms have come back. `key` is the id in hex. */
export function checkTermsBack(store: Keystore, key: string): void {
  if (!lossesOf(store).isHeld(key)) return;
  throw new MpcError(
    'DISAGREEMENT',
    `${store.party} has recovered the key ${key}, and waits until its other holders agree on its name and kinds`,
    { hint: `see what is missing: ecdsa-mpc status --self ${store.party}` },
  );
}
