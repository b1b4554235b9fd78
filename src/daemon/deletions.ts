/**
 * Erases the shares of deleted keys when their days of waiting are over. This party's clock alone does not decide that: one start
 * with a wrong date would destroy a key whose deletion could still be cancelled.
 */
import { MpcError, type PartyName } from '../core/errors.js';
import { checkDue } from '../party/choose-key.js';
import { printId } from '../protocol/key-share.js';
import type { ListedKey } from '../storage/keystore/keystore.js';
import { isDue, nameOf } from '../storage/keystore/terms.js';
import type { DaemonContext } from './context.js';

const LOOK_EVERY_MILLIS = 3_600_000;

/** For which the key is locked, in place of a request. */
const DELETION = 'deletion';

type DeletionsContext = Pick<DaemonContext, 'self' | 'store' | 'keys' | 'locks' | 'emit' | 'clock'>;

export class Deletions implements Disposable {
  readonly #context: DeletionsContext;
  readonly #failed: (error: MpcError) => void;
  #timer: Disposable | undefined;

  /** Looks now, and every hour while a key is to be deleted. `failed` is told why a share is not erased yet. */
  constructor(context: DeletionsContext, failed: (error: MpcError) => void) {
    this.#context = context;
    this.#failed = failed;
    this.#look();
  }

  /** The key may have other terms. */
  changed(keyId: Uint8Array): void {
    if (this.#context.store.list([keyId]).some(isDeleted)) this.#lookLater();
  }

  /** Erases the shares of a key, on the word of `by`. Throws `USAGE` unless its days are over by this party's clock. */
  async erase(
    { keyId, terms }: ListedKey,
    by: readonly PartyName[] | 'operator',
    signal: AbortSignal,
  ): Promise<void> {
    const { self, store, keys, locks, emit, clock } = this.#context;
    const key = printId(keyId);
    const lock = locks.of(key);
    try {
      await lock.reserve(DELETION, self, signal);
      using _alone = await lock.exclusive(DELETION, signal);
      const stored = store.key(keyId);
      if (stored === undefined) return;
      // The deletion may have been cancelled in the meantime.
      checkDue(stored, clock.now());
      keys.erase(keyId, by);
      emit({ event: 'key-erased', party: self, keyId: key, name: terms.name ?? undefined });
    } finally {
      lock.release(DELETION);
    }
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
  }

  #look(): void {
    const { store, clock } = this.#context;
    this.#timer = undefined;
    const deleted = store.list().filter(isDeleted);
    if (deleted.length > 0) this.#lookLater();
    for (const key of deleted) if (isDue(key.terms, clock.now())) this.#failed(waits(key));
  }

  #lookLater(): void {
    this.#timer ??= this.#context.clock.after(LOOK_EVERY_MILLIS, () => this.#look());
  }
}

const isDeleted = ({ terms }: ListedKey): boolean => terms.deletedAt !== null;

const waits = (key: ListedKey): MpcError =>
  new MpcError('USAGE', `the days of the key ${nameOf(key)} are over by the clock of this machine`, {
    hint: `if the date is right, run \`ecdsa-mpc keys erase ${nameOf(key)}\``,
  });
