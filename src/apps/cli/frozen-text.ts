/** Describes the freezes of a key for the command line. */
import type { FrozenDescription } from '../../signer/api/freeze-schemas.js';

/**
 * Returns one line for each operator or approver who has frozen the key, and a last line that says whether
 * the key can still sign. `at` lists the parties at which the key is frozen, and `others` lists the other
 * holders.
 */
export function frozenLines({ operators, people, at, others, othersCanSign }: FrozenDescription): string[] {
  const elsewhere = at.filter((party) => !operators.includes(party));
  return [
    ...operators.map((party) => `at ${party}, by its operator`),
    ...people.map(({ person, id, since }) => `by ${person}, since ${since}, id ${id}`),
    ...(elsewhere.length === 0 || people.length > 0
      ? []
      : [`at ${elsewhere.join(', ')}, by an approver: see \`ecdsa-mpc keys\` there`]),
    othersCanSign
      ? `${others.join(', ')} can still sign without ${at.join(', ')}`
      : `nobody can sign: no quorum is left without ${at.join(', ')}`,
  ];
}
