/** Saves the new share of a key generation or refresh, before and after the parties have confirmed it. */
import { Secret } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { type KeyShare, printId } from '../../protocol/key-share.js';
import type { Run } from '../../protocol/session/run.js';
import { messageOf } from './errors.js';
import { publicKeyOf, writeShare } from './share.js';
import type { Key, Save } from './types.js';

/**
 * The keys that a call may save, each with its holder's name. Two calls would overwrite each other's shares,
 * and could leave the parties without a sharing in common. The set belongs to the process, because a server
 * often has one party object for each connection.
 */
const locked = new Set<string>();

/** The saves of one call. It holds the lock of its key until it is disposed. */
export class Saving implements Disposable {
  readonly #save: Save;
  #lock: string | undefined;
  /** What the caller's storage holds. It is a copy, because the caller may wipe or transfer its own bytes. */
  #stored: Secret | undefined;

  constructor(save: Save, stored?: Uint8Array) {
    this.#save = save;
    this.#stored = stored && Secret.own(Uint8Array.from(stored));
  }

  lock({ self, sharing }: KeyShare): void {
    const name = `${self} ${printId(sharing.keyId)}`;
    if (locked.has(name))
      throw new MpcError('NOT_ALONE', 'a keygen or refresh of this key is still running', {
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
    run.onFailure(undecided);
  }

  /** Saves a share that all parties have confirmed, without the older ones. */
  async confirmed(share: KeyShare): Promise<Key> {
    await this.#store(writeShare([share])).catch((error: MpcError) => Promise.reject(undecided(error)));
    return { share: writeShare([share]), publicKey: publicKeyOf({ sharing: share.sharing, pending: false }) };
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
}

const undecided = (cause: MpcError): MpcError =>
  new MpcError('UNDECIDED', `the peers may already use the new shares: ${cause.message}`, {
    cause,
    culprits: cause.culprits,
    hint: 'keep what save has stored, and call refresh with it; give up a new key only if a peer has no share',
  });
