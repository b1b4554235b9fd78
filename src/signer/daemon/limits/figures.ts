/**
 * Computes how much the whole cluster has signed under one limit, from what its parties report.
 *
 * A *figure* is the amount that one party has counted for one quorum of which it is a member. An honest
 * member has counted all that its quorum has signed, but nobody knows which member is honest. So the largest
 * figure of each quorum counts, and the cluster's total is the sum of those.
 */

import type { PartyName } from '../../../core/errors.js';
import { larger } from '../../../policy/content/amount.js';
import { type SpendEntry, unitsIn } from '../../../policy/spending/spend-entries.js';
import { membersOf, NO_QUORUM } from './quorum-labels.js';

/** What one party has counted for one quorum. `parts` maps digests of messages to their share of `units`. */
export interface Figure {
  readonly units: bigint;
  readonly parts: ReadonlyMap<string, bigint>;
}

/** The figures of one state folder, by the label of the quorum. */
export interface FolderFigures {
  readonly party: PartyName;
  readonly folder: string;
  readonly figures: ReadonlyMap<string, Figure>;
  /** The parties that have passed the figures on, if they are unverified (see `Report`). */
  readonly via: readonly PartyName[];
}

/** Adds up entries and named parts by quorum. The caller has selected those that count for the limit. */
export function figuresOf(entries: readonly SpendEntry[]): Map<string, Figure> {
  const figures = new Map<string, { units: bigint; parts: Map<string, bigint> }>();
  for (const entry of entries) {
    const { quorum = NO_QUORUM, digest } = entry;
    const figure = figures.getOrInsertComputed(quorum, () => ({ units: 0n, parts: new Map() }));
    if (digest === undefined) figure.units += unitsIn(entry);
    else figure.parts.set(digest, (figure.parts.get(digest) ?? 0n) + unitsIn(entry));
  }
  return figures;
}

/** Returns a copy of `figure` without the messages that have this digest. */
export function without(figure: Figure, digest: string): Figure {
  const part = figure.parts.get(digest);
  if (part === undefined) return figure;
  const parts = new Map(figure.parts);
  parts.delete(digest);
  return { units: larger(0n, figure.units - part), parts };
}

/** A figure, with the state folder that reports it. */
interface Claim extends Figure, Pick<FolderFigures, 'party' | 'folder' | 'via'> {}

/**
 * Whether `party` can have signed under this label. A quorum has at least two parties, and nobody could
 * contradict the figure for a quorum of one.
 */
function isSignerIn(label: string, party: PartyName): boolean {
  const members = membersOf(label);
  return label === NO_QUORUM || (members.has(party) && members.size > 1);
}

/** Groups the figures by quorum. A party's figure for a quorum without that party is left out. */
function claimsOf(folders: readonly FolderFigures[]): Map<string, Claim[]> {
  const claims = new Map<string, Claim[]>();
  for (const { party, folder, via, figures } of folders)
    for (const [label, { units, parts }] of figures)
      if (isSignerIn(label, party))
        claims.set(label, [...(claims.get(label) ?? []), { party, folder, via, units, parts }]);
  return claims;
}

/**
 * Sums the largest figure of each quorum. Messages that several quorums have signed count once: their named
 * parts are subtracted from the figures, and the largest of those parts is added to the sum.
 *
 * False named parts do no harm. They lower only the liar's figure, and not that of an honest member. Nor can
 * they raise the total, because it is capped at the plain sum of the largest figures.
 */
function sumOf(quorums: readonly (readonly Figure[])[]): bigint {
  const firstNamedIn = new Map<string, readonly Figure[]>();
  const shared = new Map<string, bigint>();
  if (quorums.length > 1)
    for (const figures of quorums)
      for (const { parts } of figures)
        for (const digest of parts.keys())
          if (!firstNamedIn.has(digest)) firstNamedIn.set(digest, figures);
          else if (firstNamedIn.get(digest) !== figures) shared.set(digest, 0n);
  let total = 0n;
  let plain = 0n;
  for (const figures of quorums) {
    plain += figures.reduce((most, { units }) => larger(most, units), 0n);
    let largest = 0n;
    for (const { units, parts } of figures) {
      let rest = units;
      if (shared.size > 0)
        for (const [digest, part] of parts) {
          if (!shared.has(digest)) continue;
          rest -= part;
          shared.set(digest, larger(shared.get(digest)!, part));
        }
      largest = larger(largest, rest);
    }
    total += largest;
  }
  for (const part of shared.values()) total += part;
  return total < plain ? total : plain;
}

/**
 * Returns the cluster's total. It is an upper bound if each quorum has an honest member that has reported.
 */
export const totalOf = (folders: readonly FolderFigures[]): bigint => sumOf([...claimsOf(folders).values()]);

/** Whether `party` still uses this state folder, and is not ignored. Only then can it contradict a figure. */
export type IsWitness = (party: PartyName, folder: string) => boolean;

/** One quorum's share of the cluster's total. */
export interface QuorumFigure {
  /** The signers. Empty for the totals of version 0.4. */
  readonly signers: readonly PartyName[];
  /** The largest figure, and the party that reports it or, if it is unverified, has passed it on. */
  readonly units: bigint;
  readonly party: PartyName;
  /** The other parties that could have invented an unverified figure, its author first. */
  readonly sources: readonly PartyName[];
  /** Set if another member has a lower figure. */
  readonly contradiction?: { readonly party: PartyName; readonly units: bigint } | undefined;
}

const byUnits = (a: Figure, b: Figure): number => Number(b.units > a.units) - Number(b.units < a.units);

/** Returns what each quorum adds to the total. Among equal figures, this party's own is shown. */
export function breakdownOf(
  folders: readonly FolderFigures[],
  self: PartyName,
  isWitness: IsWitness,
): QuorumFigure[] {
  return Array.from(claimsOf(folders), ([label, claims]): QuorumFigure => {
    const distance = ({ party, via }: Claim): number => via.length + Number(party !== self);
    claims.sort((a, b) => byUnits(a, b) || distance(a) - distance(b));
    const [{ party, units, via }] = claims as [Claim];
    const members = membersOf(label);
    const witnesses = [...members].flatMap(([name, folder]) => {
      const claim = claims.find((each) => each.party === name && each.folder === folder);
      return folder !== undefined && isWitness(name, folder)
        ? { party: name, units: claim?.units ?? 0n }
        : [];
    });
    const contradiction = witnesses.find((each) => each.units < units);
    const sources = [party, ...via];
    return { signers: [...members.keys()], units, party: sources.pop()!, sources, contradiction };
  }).filter(({ units }) => units > 0n);
}
