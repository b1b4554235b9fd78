/** Tells the open windows of the console when what they show has changed. */
import { pause } from '../../core/clock.js';
import { asciiJson } from '../../core/untrusted.js';
import type { Service } from '../../service/service.js';
import type { View } from './paging.js';
import { stateOf } from './state.js';

/** The page asks for news, and gets an answer after so long at the latest. */
const WAIT_MILLIS = 25_000;
/** News are looked for so often while somebody waits for them. */
const LOOK_MILLIS = 1_000;
/** The states of so many views are kept. */
const MAX_VIEWS = 32;

/** The state of the daemon in one view, for all who look at it. */
interface Look {
  at: number;
  done: Promise<void>;
  /** The number of the state, so that a window can say what it has seen. */
  change: number;
  state: string;
}

export class News {
  readonly #service: Service;
  readonly #looks = new Map<string, Look>();
  #changes = 0;

  constructor(service: Service) {
    this.#service = service;
  }

  /**
   * The state once it is another than `seen`, or after {@link WAIT_MILLIS}. Rejects with the reason of `signal`, and when
   * `check` throws.
   */
  async after(seen: number, view: View, signal: AbortSignal, check: () => void): Promise<string> {
    const { clock } = this.#service.context;
    const end = clock.millis() + WAIT_MILLIS;
    const look = this.#lookAt(view);
    for (;;) {
      if (clock.millis() - look.at >= LOOK_MILLIS) {
        look.at = clock.millis();
        look.done = this.#renew(look, view);
      }
      await look.done;
      check();
      if (look.change !== seen || clock.millis() >= end)
        return `{"change":${look.change},"state":${look.state}}`;
      await pause(clock, LOOK_MILLIS, signal);
    }
  }

  #lookAt({ page, find }: View): Look {
    const name = `${page} ${find}`;
    const known = this.#looks.get(name);
    if (known !== undefined) return known;
    const [oldest = ''] = this.#looks.keys();
    if (this.#looks.size >= MAX_VIEWS) this.#looks.delete(oldest);
    const look: Look = { at: Number.NEGATIVE_INFINITY, done: Promise.resolve(), change: 0, state: '' };
    this.#looks.set(name, look);
    return look;
  }

  async #renew(look: Look, view: View): Promise<void> {
    const state = asciiJson(await stateOf(this.#service, view));
    if (state === look.state) return;
    this.#changes += 1;
    look.state = state;
    look.change = this.#changes;
  }
}
