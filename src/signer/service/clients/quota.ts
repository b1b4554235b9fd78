/**
 * Limits the memory that all clients use together. Each stored item, such as an open request, takes one slot
 * and some bytes.
 *
 * A client may hold at most as much as stays free. For example, of 100 slots, the first client can take 50,
 * and a second client can then take 25. So no single client can use up the whole capacity.
 */
import { MpcError } from '../../../core/errors.js';

export interface QuotaLimits {
  /** The maximum number of slots and of bytes, for all clients together. */
  readonly count: number;
  readonly bytes: number;
  /**
   * An additional limit on the slots of one client. No client can get more than half of `count` anyway, so
   * only a lower value has an effect.
   */
  readonly ofClient?: number;
}

/** A slot in a quota. It stays reserved until it is disposed, which must happen only once. */
export interface QuotaSlot extends Disposable {
  /** Reserves `bytes` more bytes. Throws like {@link Quota.take}. */
  grow(bytes: number): void;
}

interface QuotaUsage {
  count: number;
  bytes: number;
}

export class Quota {
  readonly #limits: Required<QuotaLimits>;
  readonly #all: QuotaUsage = { count: 0, bytes: 0 };
  /** The usage of each client that holds at least one slot. */
  readonly #clients = new Map<string, QuotaUsage>();

  constructor({ count, bytes, ofClient = count }: QuotaLimits) {
    this.#limits = { count, bytes, ofClient };
  }

  /** Reserves a slot of `bytes` bytes. Throws `UNREACHABLE` if `client` would exceed its quota. */
  take(client: string, bytes: number): QuotaSlot {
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
    const all = this.#all;
    const limits = this.#limits;
    const own = this.#clients.get(client) ?? { count: 0, bytes: 0 };
    // After the change, the client holds `own + count`, and `limit - (all + count)` remains free. The first
    // amount must not exceed the second. The same applies to bytes.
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
