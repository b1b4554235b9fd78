/**
 * Exchanges the time of the system clock with the peers, and warns when the clocks differ. The times of the
 * peers are passed to {@link SteadyClock}, which uses them to decide whether to believe a jump of the system
 * clock.
 */

import type { PartyName } from '../../core/errors.js';
import { timeField } from '../../core/time-fields.js';
import { partiesOf } from '../config/cluster.js';
import type { TransportLogger } from '../network/log.js';
import type { DaemonContext } from './context.js';
import type { ControlBody } from './control-messages.js';
import { PeerStates } from './peer-states.js';
import { AGREEMENT_MILLIS, SteadyClock } from './steady-clock.js';

/**
 * How often this party sends its time. One report is not enough, because clocks drift, and because a report
 * may be delayed on its way.
 */
const REPORT_MILLIS = 60_000;

export class ClockReports {
  readonly #context: DaemonContext;
  readonly #logger: TransportLogger;
  /**
   * Undefined if the daemon's clock is not a {@link SteadyClock}. Such a daemon trusts its clock, and sends
   * no reports.
   */
  readonly #clock: SteadyClock | undefined;
  readonly #peers: PeerStates<'time'>;
  readonly #warnedOf = new Set<PartyName>();
  #steppedAt: number | undefined;
  #reportedAt: number;

  constructor(context: DaemonContext, logger: TransportLogger) {
    this.#context = context;
    this.#peers = new PeerStates(context, 'time');
    this.#logger = logger;
    this.#clock = context.clock instanceof SteadyClock ? context.clock : undefined;
    this.#steppedAt = this.#clock?.system().steppedAt;
    this.#reportedAt = context.clock.millis();
  }

  /**
   * Sends this party's time to all connected peers if the system clock has jumped, or if the last report is a
   * minute old.
   */
  check(): void {
    const { clock } = this.#context;
    const steppedAt = this.#clock?.system().steppedAt;
    const hasStepped = steppedAt !== this.#steppedAt;

    if (!hasStepped && clock.millis() - this.#reportedAt < REPORT_MILLIS) return;
    this.#steppedAt = steppedAt;
    this.#reportedAt = clock.millis();
    for (const peer of this.#warnedOf) if (this.differenceTo(peer) === undefined) this.#warnedOf.delete(peer);
    const time = this.#time();
    if (time !== undefined)
      this.#peers.broadcast(partiesOf(this.#context.cluster), { time, wantsAnswer: hasStepped });
  }

  report(peer: PartyName): void {
    const time = this.#time();
    if (time !== undefined) this.#context.post(peer, 'time', { time, wantsAnswer: false });
  }

  #time(): number | undefined {
    return timeField.safeParse(this.#clock?.system().time).data;
  }

  receiveReport(peer: PartyName, { time, wantsAnswer }: ControlBody<'time'>): void {
    this.#clock?.setPeerTime(peer, time);
    if (wantsAnswer) this.report(peer);
    const seconds = this.differenceTo(peer);
    if (seconds === undefined || this.#warnedOf.has(peer)) return;
    this.#warnedOf.add(peer);
    const reason = `its clock is ${Math.abs(seconds)} s ${seconds > 0 ? 'ahead of' : 'behind'} this machine's: set the wrong one`;
    this.#logger.warn({ peer, reason }, 'the clocks differ');
  }

  lost(peer: PartyName): void {
    this.#clock?.forget(peer);
  }

  /**
   * Returns how many seconds the clock of `peer` is ahead (negative if it is behind). Returns undefined if
   * the difference is within `AGREEMENT_MILLIS`, or if the peer's time is unknown.
   */
  differenceTo(peer: PartyName): number | undefined {
    const lead = this.#clock?.leadOf(peer) ?? 0;
    return Math.abs(lead) > AGREEMENT_MILLIS ? Math.round(lead / 1000) : undefined;
  }
}
