/**
 * Lets a refresh run alone on its key. Two refreshes would overwrite each other's saved shares, and the
 * parties could be left without a sharing in common.
 *
 * The table belongs to the process, because a server often has one party object for each connection.
 */
import { Condition } from '../../core/condition.js';
import { MpcError } from '../../core/errors.js';
import { type KeyShare, printId } from '../../protocol/key-share.js';

interface Users {
  signings: number;
  /** A refresh has `begun` once all its parties have joined it. */
  refresh: 'none' | 'waiting' | 'begun';
  /** Includes the signings that wait for the refresh. */
  all: number;
  readonly changes: Condition;
}

const usersOfKeys = new Map<string, Users>();

export class KeyUse implements Disposable {
  readonly #name: string;
  readonly #users: Users;
  #role: 'none' | 'signing' | 'refresh' = 'none';

  constructor({ self, sharing }: KeyShare) {
    this.#name = `${self} ${printId(sharing.keyId)}`;
    this.#users = usersOfKeys.get(this.#name) ?? {
      signings: 0,
      refresh: 'none',
      all: 0,
      changes: new Condition(),
    };
    this.#users.all += 1;
    usersOfKeys.set(this.#name, this.#users);
  }

  /**
   * Waits for a refresh that has begun, and throws `NOT_ALONE` for one that has not: a peer's refresh may be
   * waiting for this very signing.
   */
  async toSign(signal: AbortSignal): Promise<void> {
    const users = this.#users;
    await users.changes.until(() => {
      if (users.refresh === 'waiting') throw notAlone();
      if (users.refresh === 'begun') return false;
      users.signings += 1;
      this.#role = 'signing';
      return true;
    }, signal);
  }

  /** Waits for the running signings. Throws `NOT_ALONE` if there is another refresh. */
  async toRefresh(signal: AbortSignal): Promise<void> {
    const users = this.#users;
    if (users.refresh !== 'none') throw notAlone();
    users.refresh = 'waiting';
    this.#role = 'refresh';
    await users.changes.until(() => users.signings === 0, signal);
  }

  refreshHasBegun(): void {
    this.#users.refresh = 'begun';
  }

  [Symbol.dispose](): void {
    const users = this.#users;
    if (this.#role === 'signing') users.signings -= 1;
    if (this.#role === 'refresh') users.refresh = 'none';
    users.all -= 1;
    if (users.all === 0) usersOfKeys.delete(this.#name);
    users.changes.changed();
  }
}

const notAlone = (): MpcError =>
  new MpcError('NOT_ALONE', 'a refresh of this key is running', {
    hint: 'call again when it has ended, with a new session id and the share that it has saved',
  });
