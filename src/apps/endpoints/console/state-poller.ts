/** Notifies open console windows of changes in the daemon's state, by long polling. */
import { pause } from '../../../core/clock.js';
import { AwaitedApprovers } from '../../../signer/service/approvers/awaited.js';
import type { Service } from '../../../signer/service/service.js';
import type { RequestListView } from './paging.js';
import { ConsoleSnapshot } from './state.js';

/** The longest time for which a poll waits before it is answered with an unchanged state. */
const WAIT_MILLIS = 25_000;
/** The interval at which the state is checked for changes while a poll is waiting. */
const CHECK_MILLIS = 1_000;

export class StatePoller {
  readonly #service: Service;
  readonly #awaited: AwaitedApprovers;
  /** The latest snapshot of the daemon, which all windows share. */
  #latest: { readonly at: number; readonly snapshot: Promise<ConsoleSnapshot> } | undefined;

  constructor(service: Service) {
    this.#service = service;
    this.#awaited = new AwaitedApprovers(service.context);
  }

  /**
   * Waits until the state has changed, but at most for {@link WAIT_MILLIS}. Returns the state as JSON,
   * together with the number `change`, which is derived from the state's hash. `seen` is the value of
   * `change` that the window received last. Rejects if `signal` is aborted or if `check` throws.
   */
  async after(seen: number, view: RequestListView, signal: AbortSignal, check: () => void): Promise<string> {
    const { clock } = this.#service.context;
    const end = clock.millis() + WAIT_MILLIS;
    for (;;) {
      if (this.#latest === undefined || clock.millis() - this.#latest.at >= CHECK_MILLIS)
        this.#latest = { at: clock.millis(), snapshot: ConsoleSnapshot.of(this.#service, this.#awaited) };
      const { change, json } = await (await this.#latest.snapshot).stateFor(view);
      check();
      if (change !== seen || clock.millis() >= end) return `{"change":${change},"state":${json()}}`;
      await pause(clock, CHECK_MILLIS, signal);
    }
  }
}
