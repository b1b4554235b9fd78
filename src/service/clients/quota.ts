/**
 * Memory that all clients share, by count and by bytes. A client gets at most as much as stays free: so one client gets half,
 * and others find room however much it asks for.
 */
import { MpcError } from '../../core/errors.js';

export interface QuotaLimits {
  /** Places and bytes of all clients together. */
  readonly count: number;
  readonly bytes: number;
  /** Places of one client, if that is to be less than half. */
  readonly ofClient?: number;
}

/** Taken until it is disposed, once. */
export interface Place extends Disposable {
  /** Takes so many bytes more. Throws as {@link Quota.take} does. */
  grow(bytes: number): void;
}

interface Use {
  count: number;
  bytes: number;
}

export class Quota {
  readonly #limits: Required<QuotaLimits>;
  readonly #all: Use = { count: 0, bytes: 0 };
  /** Of the clients that have a place. */
  readonly #clients = new Map<string, Use>();

  constructor({ count, bytes, ofClient = count }: QuotaLimits) {
    this.#limits = { count, bytes, ofClient };
  }

  /** A place of so many bytes. Throws `UNREACHABLE` when `client` has its share. */
  take(client: string, bytes: number): Place {
    this.#add(client, 1, bytes);
    let taken = bytes;
    return {
      grow: (more) => {
        this.#add(client, 0, more);
        taken += more;
      },
      [Symbol.dispose]: () => this.#add(client, -1, -taken),
    };
  }

  #add(client: string, count: number, bytes: number): void {
    const [all, limits] = [this.#all, this.#limits];
    const own = this.#clients.get(client) ?? { count: 0, bytes: 0 };
    const isTooMany = own.count + all.count + 2 * count > limits.count || own.count + count > limits.ofClient;
    const isTooLarge = own.bytes + all.bytes + 2 * bytes > limits.bytes;
    if ((count > 0 && isTooMany) || (bytes > 0 && isTooLarge))
      throw new MpcError('UNREACHABLE', `the client ${client} has asked for too much at a time`, {
        hint: 'ask again in a few minutes',
      });
    for (const use of [own, all]) {
      use.count += count;
      use.bytes += bytes;
    }
    if (own.count > 0) this.#clients.set(client, own);
    else this.#clients.delete(client);
  }
}
