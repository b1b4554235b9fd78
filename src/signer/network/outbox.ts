/**
 * The queue of messages to one peer. They are numbered from 1, and kept until the peer acknowledges them. The
 * queue does no I/O.
 */

export interface NumberedMessage {
  readonly number: number;
  readonly body: Uint8Array;
}

/**
 * The memory that Node.js needs for a small array in addition to its contents. It is added to the size of
 * each message. Otherwise a peer could make this party queue a huge number of tiny messages, which would use
 * far more memory than `bytes` reports.
 */
const OVERHEAD_BYTES = 512;

const cost = (body: Uint8Array): number => body.length + OVERHEAD_BYTES;

export class Outbox {
  /** The messages that are not acknowledged yet. The first one has the number `#acknowledged + 1`. */
  #bodies: Uint8Array[] = [];
  #bytes = 0;
  #acknowledged = 0;
  /** The number of the last message that was handed to the current connection. */
  #taken = 0;
  /** The number of the last message that was handed to any connection. */
  #sent = 0;

  /** Whether every message has been acknowledged. */
  get empty(): boolean {
    return this.#bodies.length === 0;
  }

  /** The total size of the unacknowledged messages, including `OVERHEAD_BYTES` for each. */
  get bytes(): number {
    return this.#bytes;
  }

  add(body: Uint8Array): void {
    this.#bodies.push(body);
    this.#bytes += cost(body);
  }

  /** Returns the next message to write to the current connection, or undefined if all have been taken. */
  take(): NumberedMessage | undefined {
    const body = this.#bodies[this.#taken - this.#acknowledged];
    if (body === undefined) return undefined;
    this.#taken += 1;
    this.#sent = Math.max(this.#sent, this.#taken);
    return { number: this.#taken, body };
  }

  /**
   * Removes all messages up to `number`, and returns how many were removed. Returns undefined and changes
   * nothing if `number` is below an earlier acknowledgement, or names a message that was never sent.
   */
  acknowledge(number: number): number | undefined {
    if (number < this.#acknowledged || number > this.#taken) return undefined;
    const gone = this.#bodies.splice(0, number - this.#acknowledged);
    this.#acknowledged = number;
    for (const body of gone) this.#bytes -= cost(body);
    return gone.length;
  }

  /**
   * Prepares for a new connection. `number` names the last message that the peer has received, so `take`
   * continues with message `number + 1`. Returns false if `number` is below an earlier acknowledgement, or
   * names a message that was never sent.
   */
  resume(number: number): boolean {
    // The last connection may have taken less than an earlier one, if the peer had already abandoned it.
    if (number < this.#acknowledged || number > this.#sent) return false;
    this.#taken = number;
    this.acknowledge(number);
    return true;
  }

  /** Removes everything and starts at number 1 again. */
  clear(): void {
    this.#bodies = [];
    this.#bytes = 0;
    this.#acknowledged = 0;
    this.#taken = 0;
    this.#sent = 0;
  }
}
