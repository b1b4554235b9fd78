/**
 * Holds what this party knows about the spend totals of all parties, and answers how much of a limit is used.
 * It reads the party's own totals and the reports of the others, and changes none of them.
 */

import { bisect } from '../../../core/collections.js';
import type { PartyName } from '../../../core/errors.js';
import { larger } from '../../../policy/content/amount.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import {
  countsAt,
  endOf,
  entriesFor,
  limitOf,
  PERIOD_MILLIS,
  type SpendEntry,
  type TotalKey,
} from '../../../policy/spending/spend-entries.js';
import type { StoredTotals } from '../../approvals/spending/spending-file.js';
import {
  breakdownOf,
  type Figure,
  type FolderFigures,
  figuresOf,
  type IsWitness,
  type QuorumFigure,
  totalOf,
  without,
} from './figures.js';
import { membersOf } from './quorum-labels.js';
import type { Report } from './report.js';
import { isLive } from './stored-reports.js';

/** Totals are computed as of the beginning of each minute, and cached for that minute. */
const CACHE_MILLIS = 60_000;

export interface TotalsSources {
  readonly self: PartyName;
  readonly own: () => StoredTotals;
  /** The reports of all other state folders, without those of ignored parties. */
  readonly reports: () => readonly Report[];
  /** The id of a party's current state folder. Undefined if the party applies no rules, or is unknown. */
  readonly folderOf: (party: PartyName) => string | undefined;
  readonly isWitness: IsWitness;
  /** Returns the time until which this total may lack payments that only an absent peer knows of. */
  readonly unknownUntil: (policy: ApprovalPolicy, key: TotalKey) => number;
}

export interface TotalOptions {
  /** Amounts that are not counted yet, by the party that has reserved them. */
  readonly reserved?: ReadonlyMap<PartyName, readonly SpendEntry[]> | undefined;
  /**
   * The request that is being checked, and its signers. An earlier attempt may have counted its messages, so
   * they are subtracted from the figures, and the caller adds them once. They stay in this party's own figure
   * for the same signers, because signing again would add them to that figure a second time.
   */
  readonly atHand?: { readonly digest: () => string; readonly signers: readonly PartyName[] | undefined };
}

/** How much of a limit is used. Amounts are in the units of `unitsOf`. */
export interface LimitUse {
  readonly limit: bigint;
  readonly used: bigint;
  /** Whether the limit counts as used up, because this party waits for reports after a loss. */
  readonly isUnknown: boolean;
  /** The next time at which more of the limit becomes available, and by how much `used` falls until then. */
  readonly next: { readonly at: number; readonly freed: bigint } | undefined;
  readonly quorums: readonly QuorumFigure[];
}

interface CachedFigures {
  readonly policy: ApprovalPolicy;
  readonly time: number;
  readonly entries: readonly SpendEntry[];
  readonly byKey: Map<string, ReadonlyMap<string, Figure>>;
}

export class ClusterTotals {
  readonly #sources: TotalsSources;
  /** A payment is evaluated many times, and each evaluation would otherwise add up hundreds of entries. */
  readonly #cache = new WeakMap<StoredTotals | Report, CachedFigures>();

  constructor(sources: TotalsSources) {
    this.#sources = sources;
  }

  /** Returns how much the cluster has used of a limit at `time`. */
  used(policy: ApprovalPolicy, key: TotalKey, time: number, options: TotalOptions = {}): bigint {
    return this.#orUnknown(totalOf(this.#folders(policy, key, time, options)), policy, key, time, options);
  }

  describe(policy: ApprovalPolicy, key: TotalKey, time: number): LimitUse {
    const { self, own, reports, isWitness, unknownUntil } = this.#sources;
    const used = this.used(policy, key, time);
    const quorums = breakdownOf(this.#folders(policy, key, time, {}), self, isWitness);
    const reported = reports().flatMap(({ lines }) => [...lines.values()]);
    const entries = entriesFor([...own().entries, ...reported.map(({ entry }) => entry)], policy, key);
    const exceptions = [
      unknownUntil(policy, key),
      ...entries.flatMap(({ noticed }) => (noticed === undefined ? [] : noticed + PERIOD_MILLIS[key.period])),
      ...reported.flatMap(({ entry, latestEnd }) => (latestEnd < endOf(entry) ? latestEnd : [])),
    ];
    const ends = [...entries.map(endOf), ...exceptions].map(
      (end) => Math.ceil(end / CACHE_MILLIS) * CACHE_MILLIS,
    );
    const limit = limitOf(policy, key);
    // `used` can exceed the limit, for example after the limit was lowered. Nothing becomes available until
    // it has fallen below the limit.
    const times = [...new Set(ends)].filter((end) => end > time).sort((a, b) => a - b);
    // A peer can report thousands of times, which are too many to try each.
    const at = times[bisect(times, (end) => this.used(policy, key, end) < (used < limit ? used : limit))];
    return {
      limit,
      used,
      isUnknown: time < unknownUntil(policy, key),
      next: at === undefined ? undefined : { at, freed: used - this.used(policy, key, at) },
      quorums,
    };
  }

  /** While a total is unknown, the limit counts as used up, and the party's own reservations come on top. */
  #orUnknown(
    units: bigint,
    policy: ApprovalPolicy,
    key: TotalKey,
    time: number,
    options: TotalOptions,
  ): bigint {
    if (time >= this.#sources.unknownUntil(policy, key)) return units;
    const reserved = figuresOf(entriesFor(options.reserved?.get(this.#sources.self) ?? [], policy, key));
    return larger(
      units,
      [...reserved.values()].reduce((sum, figure) => sum + figure.units, limitOf(policy, key)),
    );
  }

  #folders(
    policy: ApprovalPolicy,
    key: TotalKey,
    time: number,
    { reserved, atHand }: TotalOptions,
  ): FolderFigures[] {
    const { self, own, reports, folderOf } = this.#sources;
    const minute = time - (time % CACHE_MILLIS);
    const stored = own();
    const figuresIn = (source: StoredTotals | Report): ReadonlyMap<string, Figure> => {
      const figures = this.#figures(source, policy, key, minute);
      if (atHand === undefined) return figures;
      return withoutRequest(figures, atHand.digest, source === stored ? atHand.signers : undefined);
    };
    const folders: FolderFigures[] = [
      { party: self, folder: stored.identity.id, via: [], figures: figuresIn(stored) },
      ...reports().map((report) => ({
        party: report.party,
        folder: report.folder,
        via: report.via,
        figures: figuresIn(report),
      })),
    ];
    if (reserved === undefined) return folders;
    return folders.map((each) => {
      const entries = each.folder === folderOf(each.party) ? reserved.get(each.party) : undefined;
      if (entries === undefined || entries.length === 0) return each;
      return { ...each, figures: plus(each.figures, figuresOf(entriesFor(entries, policy, key))) };
    });
  }

  #figures(
    source: StoredTotals | Report,
    policy: ApprovalPolicy,
    key: TotalKey,
    time: number,
  ): ReadonlyMap<string, Figure> {
    let cached = this.#cache.get(source);
    if (cached?.policy !== policy || cached.time !== time) {
      const entries =
        'lines' in source
          ? [...source.lines.values()].filter((line) => isLive(line, time)).map(({ entry }) => entry)
          : [...source.entries, ...source.parts].filter((entry) => countsAt(entry, time));
      cached = { policy, time, entries, byKey: new Map() };
      this.#cache.set(source, cached);
    }
    const name = `${key.sum} ${key.period} ${key.rule}`;
    return cached.byKey.getOrInsertComputed(name, () => figuresOf(entriesFor(cached.entries, policy, key)));
  }
}

/** Takes the messages with this digest out of the figures, other than those for the signers `except`. */
function withoutRequest(
  figures: ReadonlyMap<string, Figure>,
  digest: () => string,
  except: readonly PartyName[] | undefined,
): ReadonlyMap<string, Figure> {
  if (![...figures.values()].some(({ parts }) => parts.size > 0 && parts.has(digest()))) return figures;
  const isExcepted = (label: string): boolean =>
    [...membersOf(label).keys()].join() === except?.toSorted().join();
  return new Map(
    Array.from(figures, ([label, figure]) => [label, isExcepted(label) ? figure : without(figure, digest())]),
  );
}

function plus(one: ReadonlyMap<string, Figure>, other: ReadonlyMap<string, Figure>): Map<string, Figure> {
  const sums = new Map(one);
  for (const [label, { units, parts }] of other) {
    const before = one.get(label);
    const allParts = new Map(before?.parts);
    for (const [digest, part] of parts) allParts.set(digest, (allParts.get(digest) ?? 0n) + part);
    sums.set(label, { units: (before?.units ?? 0n) + units, parts: allParts });
  }
  return sums;
}
