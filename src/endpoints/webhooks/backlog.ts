/** The ids of the messages that are still to be posted to one webhook, and when. */

/** The pauses between attempts: 1 s, 2 s, 4 s, and so on up to an hour. */
const PAUSES: readonly number[] = Array.from({ length: 13 }, (_, step) =>
  Math.min(1_000 * 2 ** step, 3_600_000),
);

export class Backlog {
  /** The times at which ids are due: first the new ones, then those of each pause. So each map is in the order of its times. */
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

  /** Plans another attempt. The pause grows with the `age` of the end, in milliseconds, so a restart does not shorten it. */
  repeat(id: string, age: number, now: number): void {
    const step = Math.min(Math.floor(Math.log2(1 + Math.max(0, age) / 1_000)), PAUSES.length - 1);
    this.#steps[1 + step]!.set(id, now + PAUSES[step]!);
  }

  /** When the next id is due. Infinity if there is none. */
  get due(): number {
    return Math.min(...this.#steps.map(([first]) => first?.[1] ?? Number.POSITIVE_INFINITY));
  }

  /** Takes out an id that is due. New ends go first: those that a receiver refuses hold up no others. */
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
