/** Tells the open windows of the console when what they show has changed. */
import { pause } from '../../core/clock.js';
import type { Service } from '../../service/service.js';
import { Awaited } from './awaited.js';
import type { View } from './paging.js';
import { Snapshot } from './state.js';

/** The page asks for news, and gets an answer after so long at the latest. */
const WAIT_MILLIS = 25_000;
/** News are looked for so often while somebody waits for them. */
const LOOK_MILLIS = 1_000;

export class News {
  readonly #service: Service;
  readonly #awaited: Awaited;
  /** One look at the daemon serves all windows. */
  #look: { readonly at: number; readonly snapshot: Promise<Snapshot> } | undefined;

  constructor(service: Service) {
    this.#service = service;
    this.#awaited = new Awaited(service.context);
  }

  /**
   * The state once it is another than `seen`, or after {@link WAIT_MILLIS}. Rejects with the reason of `signal`, and when
   * `check` throws.
   */
  async after(seen: number, view: View, signal: AbortSignal, check: () => void): Promise<string> {
    const { clock } = this.#service.context;
    const end = clock.millis() + WAIT_MILLIS;
    for (;;) {
      if (this.#look === undefined || clock.millis() - this.#look.at >= LOOK_MILLIS)
        this.#look = { at: clock.millis(), snapshot: Snapshot.of(this.#service, this.#awaited) };
      const { change, json } = await (await this.#look.snapshot).stateFor(view);
      check();
      if (change !== seen || clock.millis() >= end) return `{"change":${change},"state":${json()}}`;
      await pause(clock, LOOK_MILLIS, signal);
    }
  }
}
