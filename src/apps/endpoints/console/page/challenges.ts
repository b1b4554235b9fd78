/**
 * Fetches challenges before the tap that signs them. Safari before 17.4 shows a passkey prompt only in
 * response to a tap, and may forget the tap while the page waits for the network.
 */
import { ask } from './client.js';

/**
 * How long a fetched challenge is kept by default. Together with `PROMPT_MILLIS` of `passkeys.ts`, this must
 * stay below the daemon's `CHALLENGE_MILLIS`.
 */
export const KEEP_MILLIS = 4 * 60_000;

/** The challenges that one route of the daemon issues. At most one is kept ready. */
export class Challenges<C> {
  #ready: { readonly input: string; readonly until: number; readonly challenge: Promise<C> } | undefined;

  constructor(
    private readonly path: string,
    private readonly keepMillis = KEEP_MILLIS,
  ) {}

  /** Fetches the challenge for `input`, unless it is ready. A caller may ignore the promise. */
  prepare(input: object): Promise<C> {
    const text = JSON.stringify(input);
    // This needs the wall clock, because the monotonic one can stop while a phone sleeps.
    if (this.#ready?.input === text && Date.now() < this.#ready.until) return this.#ready.challenge;
    const challenge = ask<C>(this.path, input);
    this.#ready = { input: text, until: Date.now() + this.keepMillis, challenge };
    challenge.catch(() => {
      if (this.#ready?.challenge === challenge) this.#ready = undefined;
    });
    return challenge;
  }

  /** Passes a challenge to `submit`, once. If that fails, a new one is fetched for the next tap. */
  async use<T>(input: object, submit: (challenge: C) => Promise<T>): Promise<T> {
    const challenge = await this.prepare(input);
    this.#ready = undefined;
    try {
      return await submit(challenge);
    } catch (error) {
      void this.prepare(input);
      throw error;
    }
  }
}
