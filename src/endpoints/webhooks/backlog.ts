/** The retry schedule of one webhook: the ids of the undelivered messages, and when each is due. */

/** The pauses between attempts: 1 s, 2 s, 4 s, and so on up to an hour. */
const PAUSES: readonly number[] = Array.from({ length: 13 }, (_, step) =>
  Math.min(1_000 * 2 ** step, 3_600_000),
);

export class RetrySchedule {
  /**
   * One map for new messages, and then one map for each of the `PAUSES`. A map gives the time at which each
   * message id is due. All messages in one map have the same pause, so the first entry is due first.
   */
  readonly #steps = [0, ...PAUSES].map(() => new Map<string, number>());

  get size(): number {
    return this.#steps.reduce((sum, { size }) => sum + size, 0);
  }

  add(id: string): void {
    this.#steps[0]!.set(id, Number.NEGATIVE_INFINITY);
  }

  delete(id: string): void {
    for (const step of this.#steps) step.delete(id);
  }

  /**
   * Schedules a retry. The pause grows with the message's `age`, which is in milliseconds. It is not based on
   * the number of attempts, because a restart would reset that number.
   */
  repeat(id: string, age: number, now: number): void {
    // Choose the longest pause that is at most `age` plus one second.
    const step = Math.min(Math.floor(Math.log2(1 + Math.max(0, age) / 1_000)), PAUSES.length - 1);
    this.#steps[1 + step]!.set(id, now + PAUSES[step]!);
  }

  /** The time at which the next message is due, or Infinity if there are no messages. */
  get due(): number {
    return Math.min(...this.#steps.map(([first]) => first?.[1] ?? Number.POSITIVE_INFINITY));
  }

  /**
   * Removes and returns the id of a message that is due. New messages come before retries. Otherwise messages
   * that the receiver keeps refusing could delay new ones.
   */
  take(now: number): string | undefined {
    for (const step of this.#steps) {
      const [first] = step;
      if (first === undefined || first[1] > now) continue;
      step.delete(first[0]);
      return first[0];
    }
    return undefined;
  }
}
