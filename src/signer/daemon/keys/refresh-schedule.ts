/**
 * Implements the setting `refreshEvery`, whose value is called the *period*. A key is *due* when its shares
 * are older than the period. The daemon then requests a refresh. This is an ordinary request, on which each
 * party decides as usual.
 *
 * This party has at most two such requests at a time: one for keys whose refresh needs approvers, and one for
 * the other keys. A key is left out if a holder's approval policy denies its refresh.
 *
 * The wall clock decides only which keys are due. All pauses use the monotonic clock.
 */

import { groupBy } from '../../../core/collections.js';
import { asMpcError, type MpcError, type PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isDeletionDue, nameOf } from '../../../policy/key-attributes.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { sharesSince } from '../../party/share-age.js';
import { inForce, isPending } from '../../party/sharings.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { PublicContext } from '../context.js';

const DAY_MILLIS = 86_400_000;

/**
 * The shortest and the longest interval between checks for due keys. Within these limits, the interval is a
 * tenth of the period.
 */
const CHECK_MILLIS = { least: 200, most: 60_000 } as const;

/**
 * The holders of a key take turns in the order of their names, so that they do not all request the same
 * refresh. A turn lasts this long, but at most a quarter of the period. That gives one holder's request time
 * to reach the next holder.
 */
const TURN_MILLIS = 3_000;

/** The maximum number of keys in one request. */
const MAX_KEYS = 1_000;

/**
 * When an approval hook rejects a request for many keys, the request is split in half and retried. The
 * retries stop after this many rejections. That is enough to find one rejected key among {@link MAX_KEYS}.
 */
const MAX_REJECTIONS = 12;

/**
 * Limits both the number of keys that one problem message names, and the number of messages about failed
 * refreshes.
 */
const MAX_NAMED = 10;

export interface RefreshScheduleOptions {
  readonly context: Pick<PublicContext, 'self' | 'store' | 'settings' | 'isUp' | 'clock'>;
  readonly preview: (keys: readonly Uint8Array[], holders: readonly PartyName[]) => Promise<RefreshPreview>;
  /**
   * Requests one refresh of the keys with these ids (in hex). The promise rejects with the error that ended
   * the request. If the request covers several keys, `failed` is called for each key that fails.
   */
  readonly refresh: (
    keys: readonly string[],
    failed: (key: string, reason: string) => void,
  ) => Promise<unknown>;
  /**
   * Returns the ids of the keys for which a holder has already requested new shares, in a request that has
   * not finished.
   */
  readonly underWay: () => ReadonlySet<string>;
  /** Whether the share of `peer` is missing, or does not match this party's share of the key. */
  readonly differs: (peer: PartyName, key: string) => boolean;
  /**
   * Returns why a holder might get no new backup after a refresh of the key. Returns undefined if no such
   * problem is known.
   */
  readonly whyNoBackups: (key: ListedKey) => string | undefined;
  readonly warn: (reason: string) => void;
}

export interface ScheduleStatus {
  readonly everySeconds: number;
  /**
   * `due` is the number of keys whose shares are too old. `next` is the time at which the next key becomes
   * due.
   */
  readonly due: number;
  readonly next?: string | undefined;
  readonly problems: string[];
}

/**
 * The retry state of one key. It applies only while the key's current sharing has the id `sharing`.
 * `failures` counts the consecutive failed refreshes. `at` is the time of the next attempt, on the monotonic
 * clock.
 */
interface RefreshRetry {
  readonly sharing: string;
  readonly failures: number;
  readonly at: number;
  /** The reason why the last attempt did not refresh the key. */
  readonly problem: string | undefined;
}

export class RefreshSchedule implements Disposable {
  readonly #options: RefreshScheduleOptions;
  /** The retry state of each key, by key id in hex. */
  readonly #retries = new Map<string, RefreshRetry>();
  /**
   * For each key id in hex, the time at which the key became ready: it was due, and nothing prevented its
   * refresh.
   */
  #readySince = new Map<string, number>();
  /**
   * The ids of the keys whose refresh this party has requested, and which need approvers. The ids stay here
   * until that request ends. Keys that need no approvers can be refreshed in the meantime.
   */
  #awaitingApprovers = new Set<string>();
  #restUntil = 0;
  #isAsking = false;
  #isDisposed = false;
  #timer: Disposable | undefined;

  constructor(options: RefreshScheduleOptions) {
    this.#options = options;
  }

  /**
   * Starts the schedule, or restarts it with new settings. All retry pauses are cleared, because the new
   * settings may allow a refresh that failed before.
   */
  start(): void {
    this.#retries.clear();
    this.#check();
  }

  status(): ScheduleStatus | undefined {
    const { settings, clock } = this.#options.context;
    const period = settings.refreshEveryMillis;
    if (period === undefined) return undefined;
    const keys = this.#keys().map((key) => ({ key, left: period - this.#ageOf(key) }));
    const due = keys.filter(({ left }) => left <= 0).map(({ key }) => key);
    const soonest = keys.reduce((least, { left }) => (left > 0 ? Math.min(least, left) : least), Infinity);
    const timeIn = (millis: number): string =>
      new Date(clock.now().getTime() + Math.max(0, millis)).toISOString();
    const blocked = groupBy(due, (key) => this.#whyCannotRefresh(key));
    const failed = groupBy(due, (key) =>
      this.#awaitingApprovers.has(printId(key.keyId)) ? undefined : this.#retryOf(key)?.problem,
    );
    return {
      everySeconds: period / 1000,
      due: due.length,
      next: soonest === Infinity ? undefined : timeIn(soonest),
      problems: [
        ...Array.from(blocked, ([why, group]) => `not refreshed, since ${why}: ${namesOf(group)}`),
        ...[...failed].slice(0, MAX_NAMED).map(([why, group]) => {
          const retry = group.reduce((least, key) => Math.min(least, this.#retryOf(key)!.at), Infinity);
          return `not refreshed: ${namesOf(group)}; ${why}; the next try is at ${timeIn(retry - clock.millis())}`;
        }),
      ],
    };
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#timer?.[Symbol.dispose]();
  }

  #check(): void {
    const { context, warn } = this.#options;
    const period = context.settings.refreshEveryMillis;
    this.#timer?.[Symbol.dispose]();
    if (period === undefined || this.#isDisposed) return;
    let pause = Math.min(Math.max(period / 10, CHECK_MILLIS.least), CHECK_MILLIS.most);
    try {
      if (!this.#isAsking) pause = Math.min(pause, this.#askIfDue(period));
    } catch (error) {
      warn(asMpcError(error).message);
    }
    this.#timer = context.clock.after(pause, () => this.#check());
  }

  /**
   * Requests a refresh if keys are due and it is this party's turn. If the turn has not come yet, returns the
   * milliseconds until then. Otherwise returns `Infinity`.
   */
  #askIfDue(period: number): number {
    const { self, clock } = this.#options.context;
    const now = clock.millis();
    const underWay = this.#options.underWay();
    // Include keys that are nearly due. Otherwise those keys would need a request of their own soon
    // afterwards, and the approvers would be asked twice.
    const old = this.#keys().filter(
      (key) => this.#ageOf(key) >= 0.9 * period && !this.#awaitingApprovers.has(printId(key.keyId)),
    );
    // Postpone the keys that another request is already refreshing. Otherwise, if the approvers rejected that
    // request, this party would immediately ask them again.
    for (const key of old)
      if (underWay.has(printId(key.keyId))) this.#postpone(key, period / 30, period, false);
    // Put keys that have just failed last. The first due key decides which set of holders is served (see
    // `holdersOf` below). If a key that always fails stayed first, keys with other holders would never be
    // refreshed.
    const retryAt = (key: ListedKey): number => this.#retryOf(key)?.at ?? 0;
    const possible = old
      .filter((key) => now >= retryAt(key) && this.#whyCannotRefresh(key) === undefined)
      .toSorted((one, other) => retryAt(one) - retryAt(other));
    const due = possible.filter((key) => this.#ageOf(key) >= period);
    this.#readySince = new Map(
      due.map(({ keyId }) => [printId(keyId), this.#readySince.get(printId(keyId)) ?? now]),
    );
    const turn = due.reduce((earliest, key) => {
      const position = inForce(key).sharing.parties.toSorted().indexOf(self);
      return Math.min(
        earliest,
        this.#readySince.get(printId(key.keyId))! + position * Math.min(TURN_MILLIS, period / 4),
      );
    }, Infinity);
    const wait = Math.max(turn, this.#restUntil) - now;
    if (wait > 0) return wait;
    // Put only keys with the same holders into one request, so that every party that decides on the request
    // holds all of its keys.
    const holdersOf = (key: ListedKey): string => inForce(key).sharing.parties.toSorted().join();
    void this.#ask(
      possible.filter((key) => holdersOf(key) === holdersOf(due[0]!)).slice(0, MAX_KEYS),
      period,
    );
    return Infinity;
  }

  /**
   * Requests the refresh of `keys`, which all have the same holders. Makes one request for the keys that need
   * approvers, and one for the other keys. Resolves without waiting for the request that needs approvers.
   */
  async #ask(keys: readonly ListedKey[], period: number): Promise<void> {
    const { preview, underWay, warn } = this.#options;
    this.#isAsking = true;
    try {
      const { keys: verdicts, batchHooks } = await preview(
        keys.map(({ keyId }) => keyId),
        inForce(keys[0]!).sharing.parties,
      );
      const taken = underWay();
      const [automatic, needingApprovers, newlyDenied]: [ListedKey[], ListedKey[], ListedKey[]] = [
        [],
        [],
        [],
      ];
      for (const [at, key] of keys.entries()) {
        const { deniedBy, needsApprovers } = verdicts[at]!;
        if (deniedBy.length > 0) {
          const problem = `no rule allows the refresh at ${deniedBy.join(', ')}`;
          if (this.#retryOf(key)?.problem !== problem) newlyDenied.push(key);
          this.#postpone(key, period / 720, period, false, problem);
        } else if (!taken.has(printId(key.keyId))) (needsApprovers ? needingApprovers : automatic).push(key);
      }
      if (newlyDenied.length > 0) warn(`no rule allows the refresh of ${namesOf(newlyDenied)}`);
      if (this.#awaitingApprovers.size > 0)
        for (const key of needingApprovers) this.#postpone(key, period / 720, period, false);
      else {
        this.#awaitingApprovers = new Set(needingApprovers.map(({ keyId }) => printId(keyId)));
        void this.#refresh(needingApprovers, batchHooks, period)
          .catch((error: unknown) => warn(asMpcError(error).message))
          .finally(() => this.#awaitingApprovers.clear());
      }
      await this.#refresh(automatic, batchHooks, period);
    } catch (error) {
      if (!this.#isDisposed) warn(asMpcError(error).message);
    } finally {
      this.#readySince.clear();
      this.#isAsking = false;
    }
  }

  /**
   * Refreshes the keys in one batch, if at least one of them is due. When an approval hook rejects a batch,
   * it does not say which key is the cause. So the batch is then split in half, and each half is retried.
   */
  async #refresh(
    keys: readonly ListedKey[],
    batchHooks: readonly PartyName[],
    period: number,
  ): Promise<void> {
    if (!keys.some((key) => this.#ageOf(key) >= period)) return;
    const { context, refresh, warn } = this.#options;
    const began = context.clock.millis();
    // Try the keys with the fewest earlier failures first. Otherwise keys that are always rejected could use
    // up {@link MAX_REJECTIONS} before the other keys are tried.
    const failuresOf = (key: ListedKey): number => this.#retryOf(key)?.failures ?? 0;
    const batches = [keys.toSorted((one, other) => failuresOf(one) - failuresOf(other))];
    for (let rejections = 0; batches.length > 0 && rejections < MAX_REJECTIONS && !this.#isDisposed;) {
      const batch = batches.shift()!;
      const reasons = new Map<string, string>();
      try {
        await refresh(
          batch.map(({ keyId }) => printId(keyId)),
          (key, reason) => reasons.set(key, reason),
        );
      } catch (cause) {
        if (this.#isDisposed) return;
        const error = asMpcError(cause);
        warn(legible(error.message, 300));
        const isByHook =
          error.code === 'REJECTED' && error.culprits.some((name) => batchHooks.includes(name));
        const isSplit = isByHook && batch.length > 1 && reasons.size === batch.length;
        for (const key of batch) {
          const problem = `the last refresh has failed: ${legible(reasons.get(printId(key.keyId)) ?? error.message, 300)}`;
          this.#postpone(key, period / (isRefusal(error) ? 30 : 720), period, !isSplit, problem);
        }
        if (!isByHook) break;
        rejections += 1;
        if (isSplit) batches.unshift(batch.slice(0, batch.length >> 1), batch.slice(batch.length >> 1));
      }
    }
    // Before the next refresh, rest for as long as this one took, up to a minute. Otherwise, with a very
    // short period, refreshes would run all the time and leave no time for signing.
    const now = context.clock.millis();
    this.#restUntil = now + Math.min(now - began, CHECK_MILLIS.most);
  }

  /**
   * Postpones the next attempt for a key. The pause starts at `first` milliseconds (at least 5 seconds), and
   * doubles with each failure. Its upper limit is a quarter of the period or 5 minutes, whichever is longer.
   */
  #postpone(
    key: ListedKey,
    first: number,
    period: number,
    hasFailed: boolean,
    problem = this.#retryOf(key)?.problem,
  ): void {
    const failures = this.#retryOf(key)?.failures ?? 0;
    const pause = Math.min(Math.max(first, 5_000) * 2 ** failures, Math.max(period / 4, 300_000));
    this.#retries.set(printId(key.keyId), {
      sharing: printId(inForce(key).sharing.shid),
      failures: failures + Number(hasFailed),
      at: this.#options.context.clock.millis() + pause,
      problem,
    });
  }

  #retryOf(key: ListedKey): RefreshRetry | undefined {
    const retry = this.#retries.get(printId(key.keyId));
    return retry?.sharing === printId(inForce(key).sharing.shid) ? retry : undefined;
  }

  /**
   * A deletion can be cancelled, so its key is refreshed like any other. That ends when the deletion is due,
   * because some holders may then have erased their shares.
   */
  #keys(): readonly ListedKey[] {
    const { store, clock } = this.#options.context;
    return store.list().filter((key) => !isPending(inForce(key)) && !isDeletionDue(key.terms, clock.now()));
  }

  /**
   * Returns the age of the key's shares. Shares that are dated more than a day in the future were created
   * under a wrong clock. Their real age is unknown, so they count as due.
   */
  #ageOf(key: ListedKey): number {
    const { clock } = this.#options.context;
    const age = clock.now().getTime() - sharesSince(key).getTime();
    return age < -DAY_MILLIS ? Infinity : age;
  }

  /**
   * Returns the reason why a refresh of this key would fail or do harm at the moment, or undefined if it can
   * go ahead.
   */
  #whyCannotRefresh(key: ListedKey): string | undefined {
    const { context, differs, whyNoBackups } = this.#options;
    const { self, store, isUp } = context;
    const id = printId(key.keyId);
    const { parties } = inForce(key).sharing;
    const peers = parties.filter((name) => name !== self);
    const down = peers.find((peer) => !isUp(peer));
    if (down !== undefined) return `${down} is down`;
    const stale = peers.find((peer) => differs(peer, id));
    if (stale !== undefined) return `the shares of ${self} and ${stale} do not fit together`;
    if (recoveryStateOf(store).isRecovering(id)) return 'the recovery is not complete';
    return whyNoBackups(key);
  }
}

const namesOf = (keys: readonly ListedKey[]): string =>
  `${keys.slice(0, MAX_NAMED).map(nameOf).join(', ')}${keys.length > MAX_NAMED ? ', and more' : ''}`;

/** Whether the request was rejected, or timed out because nobody decided on it. */
const isRefusal = ({ code }: MpcError): boolean => code === 'REJECTED' || code === 'TIMEOUT';

export interface RefreshPreview {
  /**
   * For each key, how its holders are expected to decide on a refresh. The order is that of the keys passed
   * to `preview`.
   */
  readonly keys: readonly { readonly deniedBy: readonly PartyName[]; readonly needsApprovers: boolean }[];
  /**
   * The holders at which an approval hook decides on a request for many keys. Such a hook approves or rejects
   * all of the keys together.
   */
  readonly batchHooks: readonly PartyName[];
}
