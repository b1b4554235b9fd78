/** Which terms the other holders of a recovered key agree on. Each holder can only claim its terms. */
import type { PartyName } from '../../core/errors.js';
import { isSatisfied } from '../../crypto/access/policy.js';
import { recoveredTerms } from '../../party/backups/recovered-terms.js';
import type { Sharing } from '../../protocol/key-share.js';
import type { KeyTerms } from '../../storage/keystore/terms.js';
import type { ControlBody } from '../control-messages.js';

export type Held = ControlBody<'terms-held'>['keys'][number]['held'];

export interface Agreement {
  readonly parties: readonly PartyName[];
  /** What each of them has told. All are the same but for numbers and times. */
  readonly told: readonly Held[];
}

const textOf = (held: string | { readonly terms: KeyTerms }): string =>
  typeof held === 'string'
    ? held
    : JSON.stringify([held.terms.name, held.terms.kinds.toSorted(), held.terms.state, !held.terms.deletedAt]);

/**
 * The holders that tell the same, if one of them must be honest: they are at least two, and could sign together or are all other
 * holders. The word of the peers that the operator has `trusted` counts, too. Undefined if no such group exists, or several.
 */
export function agreementOf(
  { curve, parties, policy }: Pick<Sharing, 'curve' | 'parties' | 'policy'>,
  self: PartyName,
  told: ReadonlyMap<PartyName, Held>,
  trusted: readonly PartyName[],
): Agreement | undefined {
  const others = parties.filter((name) => name !== self);
  // Where all holders have lost the terms, the default ones hold. Some may have found that out already.
  const isLost = (held?: Held): boolean =>
    held === 'lost' || (held !== undefined && textOf(held) === textOf({ terms: recoveredTerms(curve.name) }));
  const lost = others.filter((peer) => told.get(peer) === 'lost');
  const mayTell = others.length >= 2 || others.every((peer) => trusted.includes(peer));
  if (mayTell && lost.length > 0 && others.every((peer) => isLost(told.get(peer))))
    return { parties: others, told: ['lost'] };
  const groups = new Map<string, PartyName[]>();
  for (const peer of others.toSorted()) {
    const held = told.get(peer);
    if (held !== undefined) groups.set(textOf(held), [...(groups.get(textOf(held)) ?? []), peer]);
  }
  const isEnough = ([text, group]: readonly [string, readonly PartyName[]]): boolean => {
    const isAll = group.length === others.length;
    if (text === 'lost') return false;
    if (trusted.length > 0 && trusted.every((name) => group.includes(name))) return true;
    return group.length >= 2 && (isAll || isSatisfied(policy, new Set(group)));
  };
  const [only, another] = [...groups].filter(isEnough).map(([, group]) => group);
  return only && !another ? { parties: only, told: only.map((peer) => told.get(peer)!) } : undefined;
}
