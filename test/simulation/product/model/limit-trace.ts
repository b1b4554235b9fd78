/** The types of the model's observations about limits, and about the conditions under which they hold. */

export interface LimitObservations {
  /** The connection between two parties has come up or gone down. `party` is the first in the alphabet. */
  link: { peer: string; isUp: boolean };
  /**
   * Until the time `until`, the party may take two seconds or longer to answer `peer`. Without `peer`, its
   * disk is the cause, so this applies to all peers.
   */
  slow: { peer?: string | undefined; until: number };
  /** The party's approval policy has denied the request. */
  denied: { id: string; reason: string };
  /** A dishonest party begins to report more than was signed. */
  overstates: object;
  /** The operator has told the party to ignore the spend totals of `peer`. */
  ignores: { peer: string };
  /** A signed message was signed again at this party. `rise` is what that has added to its spend totals. */
  'failed-over': { rise: number };
  /** The party runs on an old copy of its state folder, and `status` says this about limits. */
  restored: { problems: readonly string[]; servesClients?: boolean | undefined };
  /**
   * After all faults have stopped, the party shows this much of a limit as used. The unit is that of the
   * message's field `sum`.
   */
  figure: { rule: string; sum: 'amount' | 'fee'; period: 'day' | 'month'; used: number };
}
