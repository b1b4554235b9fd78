/** Saves the new share of a call, before and after the parties have confirmed it. */
import { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { type KeyShare, printId, type Sharing } from '../protocol/key-share.js';
import type { Run } from '../protocol/session/run.js';
import { messageOf } from './errors.js';
import { publicKeyOf, writeShare } from './share.js';
import type { Key, Save } from './types.js';

/**
 * The keys that a call may save, each with its holder's name. Two calls would overwrite each other's shares,
 * and could leave the parties without a sharing in common. The set belongs to the process, because a server
 * often has one party object for each connection.
 */
const locked = new Set<string>();

/** Names a key with its holders, because several users may import the same key. */
export const walletOf = ({ keyId, parties }: Sharing): string => `${printId(keyId)} ${parties}`;

export const keyOf = (share: KeyShare): Key => ({
  share: writeShare([share]),
  publicKey: publicKeyOf({ sharing: share.sharing, pending: false }),
});

/** What a caller must do after `UNDECIDED`. */
const REMEDIES = {
  refresh:
    'keep what save has stored, and call refresh with it; give up a new key only if a peer has no share',
  settle: 'keep what save has stored, and repeat the refresh with settle; until then older shares may sign',
  reshare: 'keep what save has stored, and repeat the reshare with it; until then the lost share may sign',
};

/** The saves of one call. It holds the lock of its key until it is disposed. */
export class Saving implements Disposable {
  readonly #save: Save;
  readonly #remedy: string;
  #lock: string | undefined;
  /** What the caller's storage holds. It is a copy, because the caller may wipe or transfer its own bytes. */
  #stored: Secret | undefined;

  constructor(save: Save, remedy: keyof typeof REMEDIES, stored?: Uint8Array) {
    this.#save = save;
    this.#remedy = REMEDIES[remedy];
    this.#stored = stored && Secret.own(Uint8Array.from(stored));
  }

  lock(self: PartyName, sharing: Sharing): void {
    const name = `${self} ${walletOf(sharing)}`;
    if (locked.has(name))
      throw new MpcError('NOT_ALONE', 'a keygen, import, reshare or refresh of this key is still running', {
        hint: 'call again when it has ended, with a new session id and the share that it has saved',
      });
    this.#lock = name;
    locked.add(name);
  }

  /** Saves what the storage holds once more. Only a save that has resolved is known to last. */
  again(): Promise<void> {
    return this.#store(this.#stored!.bytes.slice());
  }

  /** Call it before this party confirms the new share. From then on the peers may depend on that share. */
  async unconfirmed(run: Run, share: Key['share']): Promise<void> {
    await this.#store(share);
    run.onFailure((cause) => this.#undecided(cause));
  }

  /** Saves a share that all parties have confirmed, without the older ones. */
  settle(share: KeyShare): Promise<void> {
    return this.#store(writeShare([share]));
  }

  /** Like {@link settle}, but after the call's session has ended. */
  async confirmed(share: KeyShare): Promise<Key> {
    await this.settle(share).catch((error: MpcError) => Promise.reject(this.#undecided(error)));
    return keyOf(share);
  }

  [Symbol.dispose](): void {
    if (this.#lock !== undefined) locked.delete(this.#lock);
    this.#stored?.dispose();
  }

  async #store(share: Key['share']): Promise<void> {
    const save = this.#save;
    using previous = this.#stored;
    this.#stored = Secret.own(share.slice());
    try {
      await save(share, previous?.bytes.slice());
    } catch (cause) {
      const hint = 'repair the storage, and call again with what it holds';
      throw new MpcError('FILE', `save has failed: ${messageOf(cause)}`, { cause, hint });
    }
  }

  #undecided(cause: MpcError): MpcError {
    const message = `the peers may already use the new shares: ${cause.message}`;
    return new MpcError('UNDECIDED', message, { cause, culprits: cause.culprits, hint: this.#remedy });
  }
}
