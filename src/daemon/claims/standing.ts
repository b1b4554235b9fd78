/**
 * Decides whether a holder that may lack claims has copied enough of them to vote again. It may lack claims
 * after it has lost its state folder, and after a resharing has changed the holders.
 */
import type { PartyName } from '../../core/errors.js';
import type { Standing } from './claim-messages.js';
import { majorityOf } from './votes.js';

const isSame = (a: readonly PartyName[], b: readonly PartyName[]): boolean => a.join() === b.join();

export interface StandingInputs {
  readonly self: PartyName;
  readonly own: Standing;
  /** The standing of each peer whose claims this party has copied to the end. */
  readonly copied: ReadonlyMap<PartyName, Standing>;
  readonly connected: readonly PartyName[];
  /** Whether the operator has given a party up, so that its claims are not waited for. */
  readonly isGivenUp: (party: PartyName) => boolean;
}

/**
 * Returns the parties whose claims this party still needs. It may vote once the list is empty.
 *
 * A chosen binding is stored at a majority of the holders that have voted on it. So for each set of voters,
 * those that have not been copied from must be fewer than a majority. A party that has gaps itself counts as
 * not copied from. If only such parties are left, there is nothing more to get.
 */
export function awaitedParties({ self, own, copied, connected, isGivenUp }: StandingInputs): PartyName[] {
  const earlier = [own, ...copied.values()].map(({ basis }) => basis).filter((each) => each.length > 0);
  const sets = [
    ...(own.hasGaps ? [own.holders] : []),
    ...earlier.filter((each) => !isSame(each, own.holders)),
  ];
  const awaited = sets.flatMap((voters) => {
    const standingOf = (party: PartyName): Standing | undefined => {
      const standing = party === self ? own : copied.get(party);
      // A party that has not noticed the resharing could still vote among the earlier holders.
      return standing && isSame(standing.holders, voters) === isSame(own.holders, voters)
        ? standing
        : undefined;
    };
    const missing = voters.filter((party) => standingOf(party)?.hasGaps !== false);
    return missing.length < majorityOf(voters) ? [] : missing.filter((party) => !standingOf(party));
  });
  // A new holder learns only from its peers who the earlier holders were.
  const unasked = own.hasGaps && own.basis.length === 0 ? connected.filter((peer) => !copied.has(peer)) : [];
  return [...new Set([...awaited, ...unasked])].filter((party) => !isGivenUp(party));
}
