/**
 * Which recovery key each holder of a new sharing gets (docs/security/protocol.md §9, the library). A sharing
 * records them. Every participant names those that it knows, and no two may differ. So a thief with one
 * device cannot replace a recovery key.
 */
import { z } from 'zod';
import { checkArgument } from '../../core/arguments.js';
import { equalBytes, toHex } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { NENC } from '../backup/hpke.js';
import { isPartyName, leaves, MAX_PARTIES, type Policy } from '../crypto/access/policy.js';
import type { PeerMap } from '../protocol/session/run.js';
import { UPGRADE } from './errors.js';
import { isRecoveryPublicKey } from './recovery-key.js';

/** A holder's public recovery key, or null if it has none. */
export const namedKeyField = z.strictObject({
  holder: z.string().refine(isPartyName, 'not a name'),
  key: bytesField(NENC).nullable(),
});

export type NamedKeys = readonly z.output<typeof namedKeyField>[];

/** In a message the keys are checked, because they are about to be used. */
export const namedKeysField: z.ZodType<NamedKeys> = z
  .array(namedKeyField.refine(({ key }) => key === null || isRecoveryPublicKey(key), 'not a key of P-256'))
  .max(MAX_PARTIES);

export const MAX_NAMED_BYTES = 128 * MAX_PARTIES;

/** The library's policies are thresholds, so the others can do without every holder, or without none. */
export const needsAll = (policy: Policy): boolean => policy.threshold === leaves(policy).length;

/** Returns undefined if `named` says nothing about `holder`. */
export const keyOfHolder = (named: NamedKeys, holder: PartyName): Uint8Array | null | undefined =>
  named.find((each) => each.holder === holder)?.key;

/** What a new holder names. It must not be silent about itself, or a peer could choose its recovery key. */
export const withOwnKey = (given: NamedKeys, self: PartyName): NamedKeys =>
  keyOfHolder(given, self) === undefined ? [...given, { holder: self, key: null }] : given;

/** A share that is replaced. */
export interface Predecessor {
  readonly sharing: { readonly parties: readonly PartyName[] };
  readonly recovery?: NamedKeys | undefined;
}

/**
 * Returns what this party names: the keys that its call gives, and otherwise those that `old` records. Throws
 * `USAGE` if the new key needs all its holders, and nobody has decided about a holder of `old`. Also throws
 * if the call would undo a change that one of the `newer` shares records, without naming that holder's key.
 */
export function keysToName(
  policy: Policy,
  given: NamedKeys,
  old: Predecessor,
  newer: readonly Predecessor[],
): NamedKeys {
  const holders = leaves(policy);
  const recorded = ({ recovery = [] }: Predecessor, holder: PartyName): Uint8Array | null =>
    keyOfHolder(recovery, holder) ?? null;
  const changed = holders.filter(
    (holder) =>
      keyOfHolder(given, holder) === undefined &&
      old.sharing.parties.includes(holder) &&
      newer.some(
        (each) =>
          each.sharing.parties.includes(holder) && !isSameKey(recorded(each, holder), recorded(old, holder)),
      ),
  );
  checkArgument(
    changed.length === 0,
    `a change of the recovery key of ${changed.join(', ')} was cut off`,
    'give the wanted key in recoveryPublicKeys, at every holder',
  );
  const known = [...given, ...(old.recovery ?? []).map(({ holder, key }) => ({ holder, key }))];
  const undecided = holders.filter(
    (each) => old.sharing.parties.includes(each) && keyOfHolder(known, each) === undefined,
  );
  checkArgument(
    undecided.length === 0 || !needsAll(policy),
    `the key needs all its holders, and its share records no recovery key for ${undecided.join(', ')}`,
    `give the same recoveryPublicKeys at every holder, with null for one that wants no backup; ${UPGRADE}`,
  );
  return [
    ...holders.flatMap((holder) => known.find((each) => each.holder === holder) ?? []),
    ...undecided.map((holder) => ({ holder, key: null })),
  ];
}

/**
 * Returns the keys that the new sharing records. A holder's lack of a key is a decision only where the others
 * cannot do without it, so elsewhere it is not recorded. Throws `DISAGREEMENT` if two participants differ.
 */
export function agreedKeys(policy: Policy, named: PeerMap<NamedKeys>): NamedKeys {
  return leaves(policy).flatMap((holder) => {
    const claims = [...named].flatMap(([party, keys]) => {
      const key = keyOfHolder(keys, holder);
      return key === undefined ? [] : [{ party, key }];
    });
    const [first] = claims;
    const other = claims.find(({ key }) => !isSameKey(key, first!.key));
    if (other !== undefined)
      throw new MpcError(
        'DISAGREEMENT',
        `${first!.party} names ${printed(first!.key)} as the recovery key of ${holder}, and ${other.party} ${printed(other.key)}: it changes only if every holder's call has the new one in recoveryPublicKeys`,
      );
    const key = first?.key ?? null;
    return key === null && !needsAll(policy) ? [] : [{ holder, key }];
  });
}

export const isSameKey = (a: Uint8Array | null, b: Uint8Array | null): boolean =>
  a === null || b === null ? a === b : equalBytes(a, b);

const printed = (key: Uint8Array | null): string => (key === null ? 'none' : `${toHex(key).slice(0, 16)}…`);
