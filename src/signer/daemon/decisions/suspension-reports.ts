/**
 * Reports to the peers which approvers are suspended at this party, and stores the reports of the peers. The
 * approvals of a suspended approver do not count.
 *
 * The parties can disagree on who is suspended, because an operator can override a peer's suspension locally.
 * A request may then wait at some parties but not at others. The reports are not verified, and are used only
 * for display.
 */
import type { PartyName } from '../../../core/errors.js';
import type { ControlBody } from '../control-messages.js';
import { connectedPeers, PeerStates } from '../peer-states.js';
import { type DecisionsContext, peersIn } from './context.js';
import { MAX_REPORTED } from './decision-messages.js';
import type { Prohibitions } from './prohibitions.js';

type SuspensionReport = ControlBody<'suspended'>;

export class SuspensionReports {
  readonly #context: DecisionsContext;
  readonly #prohibitions: Prohibitions;
  readonly #peers: PeerStates<'suspended', SuspensionReport>;

  constructor(context: DecisionsContext, prohibitions: Prohibitions) {
    this.#context = context;
    this.#peers = new PeerStates(context, 'suspended');
    this.#prohibitions = prohibitions;
  }

  linkUp(peer: PartyName): void {
    this.#peers.update(peer, undefined);
    this.#sendReport(peer);
  }

  /**
   * Called when the set of suspended approvers may have changed. Sends updated reports to the connected
   * peers.
   */
  changed(): void {
    for (const peer of connectedPeers(this.#context)) this.#sendReport(peer);
  }

  received(peer: PartyName, report: SuspensionReport): void {
    this.#peers.latest.set(peer, report);
  }

  lost(peer: PartyName): void {
    this.#peers.latest.delete(peer);
  }

  /**
   * Returns the connected peers that report the approver as suspended.
   *
   * Pass `isLifted` if this party has just ended its own suspension of the approver. The peers' reports still
   * include that suspension (`byReceiver`), so it is then ignored.
   */
  peersWith(person: string, isLifted = false): PartyName[] {
    return peersIn(this.#context).filter((peer) => {
      const report = this.#reportOf(peer);
      return report?.byOthers.includes(person) || (!isLifted && report?.byReceiver.includes(person));
    });
  }

  /** The peers for which there is no current report. */
  get unreached(): PartyName[] {
    return peersIn(this.#context).filter((peer) => this.#reportOf(peer) === undefined);
  }

  #reportOf(peer: PartyName): SuspensionReport | undefined {
    return this.#context.isUp(peer) ? this.#peers.latest.get(peer) : undefined;
  }

  #sendReport(peer: PartyName): void {
    const prohibitions = this.#prohibitions;
    const people = [...prohibitions.suspended, ...prohibitions.unnamed];
    const report: SuspensionReport = { byReceiver: [], byOthers: [] };
    for (const person of [...new Set(people)].slice(0, MAX_REPORTED)) {
      const isByPeer = prohibitions.authorsOf(person).every((author) => author === peer);
      (isByPeer ? report.byReceiver : report.byOthers).push(person);
    }
    if (this.#peers.update(peer, report)) this.#context.post(peer, 'suspended', report);
  }
}
