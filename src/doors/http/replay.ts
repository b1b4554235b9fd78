/**
 * Signed requests that change something are carried out once. A signature is valid for some minutes, and without TLS somebody
 * on the way could send the request again. Repeated requests for a signature need no guard: they get the first answer
 * (clients/requests.ts).
 */
import type { Clock } from '../../core/clock.js';
import { Room } from '../../service/clients/room.js';
import { AuthenticationError, MAX_SKEW_MILLIS, type Signed } from './authenticate.js';

/** Most signatures that are remembered, of all clients together. */
const MAX_REMEMBERED = 100_000;

export class ReplayGuard {
  readonly #clock: Clock;
  /** What was signed before may have been carried out by the last daemon. */
  readonly #since: Date;
  readonly #used = new Set<string>();
  readonly #room: Room;

  constructor(clock: Clock, count = MAX_REMEMBERED) {
    this.#room = new Room({ count, bytes: 0 });
    this.#clock = clock;
    // A signature tells its time in whole seconds.
    this.#since = new Date(Math.floor(clock.now().getTime() / 1000) * 1000);
  }

  /**
   * Throws {@link AuthenticationError} for a request that may have been carried out before, and `UNREACHABLE` when `client` has
   * made too many.
   */
  use(client: string, { signature, time }: Signed): void {
    // A new text: a part of the header would keep the whole header in memory.
    const name = Buffer.from(signature, 'hex').toString('base64');
    if (time < this.#since || this.#used.has(name))
      throw new AuthenticationError(
        'InvalidSignatureException',
        'the request may have been carried out before',
        'sign the request anew, and see that the clocks of both machines agree',
      );
    const place = this.#room.take(client, 0);
    this.#used.add(name);
    this.#clock.after(2 * MAX_SKEW_MILLIS, () => {
      this.#used.delete(name);
      place[Symbol.dispose]();
    });
  }
}
