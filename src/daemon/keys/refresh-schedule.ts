/**
 * The setting `refreshEvery`: the daemon asks for a refresh of the keys whose shares are older. The request is an ordinary one, which each
 * party decides. All keys that are due go into one request, and only one is open at a time.
 *
 * The time of day only says what is due. Pauses run on the clock that nobody sets, and no timer is longer than a minute.
 */
import { equalBytes } from '../../core/bytes.js';
import { asMpcError, type MpcError, type PartyName } from '../../core/errors.js';
import { printable } from '../../core/untrusted.js';
import { lossesOf } from '../../party/backups/losses.js';
import { inForce, isPending } from '../../party/key-ring.js';
import { sharesSince } from '../../party/share-age.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import { nameOf } from '../../storage/keystore/terms.js';
import type { DaemonContext } from '../context.js';

const DAY_MILLIS = 86_400_000;

/** The daemon looks ten times in a period, within these limits. */
const LOOK_MILLIS = { least: 200, most: 60_000 } as const;

/** Each holder asks so much later than the one before it, and sees the request of that one by then. */
const TURN_MILLIS = 3_000;

/** Most keys in one request. */
const MAX_KEYS = 1_000;

export interface ScheduleOptions {
  readonly context: Pick<DaemonContext, 'self' | 'store' | 'settings' | 'backups' | 'isUp' | 'clock'>;
  /** Asks for one refresh of the keys with these ids in hex. Rejects with what ends the request. */
  readonly refresh: (keys: readonly string[]) => Promise<unknown>;
  /** The ids of the keys that open requests of their holders give new shares. */
  readonly underWay: () => ReadonlySet<string>;
  /** Whether `peer` has no share that fits this party's. */
  readonly differs: (peer: PartyName, key: string) => boolean;
  readonly warn: (reason: string) => void;
}

export interface ScheduleStatus {
  readonly everySeconds: number;
  /** How many keys have shares that are too old, and when the next key will. */
  readonly due: number;
  readonly next?: string | undefined;
  readonly problems: string[];
}

/** The refreshes of a key's sharing that have failed in a row, and the time of the next one, in milliseconds of the clock. */
interface Retry {
  readonly sharing: string;
  readonly failures: number;
  readonly at: number;
}

export const NO_BACKUPS =
  '`refreshEvery` is set without `backup.folder`: each refresh makes all backups void, and this party makes no new ones; add "backup": {"to": "FILE", "folder": "FOLDER"} to the settings';

export class RefreshSchedule implements Disposable {
  readonly #options: ScheduleOptions;
  /** Both by key id in hex. The second: since when the key is due and can be refreshed. */
  readonly #retries = new Map<string, Retry>();
  #ready = new Map<string, number>();
  #failure: string | undefined;
  #restUntil = 0;
  #isAsking = false;
  #isOver = false;
  #timer: Disposable | undefined;

  constructor(options: ScheduleOptions) {
    this.#options = options;
  }

  /** Begins, or goes on with new settings. These may allow what has failed, so the pauses end. */
  start(): void {
    const { context, warn } = this.#options;
    if (context.settings.refreshEveryMillis !== undefined && context.backups.folder === undefined)
      warn(NO_BACKUPS);
    this.#retries.clear();
    this.#look();
  }

  status(): ScheduleStatus | undefined {
    const { settings, backups, clock } = this.#options.context;
    const period = settings.refreshEveryMillis;
    if (period === undefined) return undefined;
    const keys = this.#keys().map((key) => ({ key, left: period - this.#ageOf(key) }));
    const due = keys.filter(({ left }) => left <= 0).map(({ key }) => key);
    const soonest = keys.reduce((least, { left }) => (left > 0 ? Math.min(least, left) : least), Infinity);
    const held = new Map<string, string[]>();
    for (const key of due) {
      const why = this.#whyNot(key);
      if (why !== undefined) held.set(why, [...(held.get(why) ?? []).slice(0, 10), nameOf(key)]);
    }
    const retry = due.reduce((least, key) => Math.min(least, this.#retryOf(key)?.at ?? Infinity), Infinity);
    const timeIn = (millis: number): string =>
      new Date(clock.now().getTime() + Math.max(0, millis)).toISOString();
    return {
      everySeconds: period / 1000,
      due: due.length,
      next: soonest === Infinity ? undefined : timeIn(soonest),
      problems: [
        ...(backups.folder === undefined ? [NO_BACKUPS] : []),
        ...Array.from(held, ([why, names]) => {
          return `not refreshed, since ${why}: ${names.slice(0, 10).join(', ')}${names.length > 10 ? ', and more' : ''}`;
        }),
        ...(this.#failure === undefined || retry === Infinity || this.#isAsking
          ? []
          : [
              `the last refresh has failed: ${this.#failure}; the next try is at ${timeIn(retry - clock.millis())}`,
            ]),
      ],
    };
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
    this.#timer?.[Symbol.dispose]();
  }

  #look(): void {
    const { context, warn } = this.#options;
    const period = context.settings.refreshEveryMillis;
    this.#timer?.[Symbol.dispose]();
    if (period === undefined || this.#isOver) return;
    let pause = Math.min(Math.max(period / 10, LOOK_MILLIS.least), LOOK_MILLIS.most);
    try {
      if (!this.#isAsking) pause = Math.min(pause, this.#askIfDue(period));
    } catch (error) {
      warn(asMpcError(error).message);
    }
    this.#timer = context.clock.after(pause, () => this.#look());
  }

  /** Returns the milliseconds until it is this party's turn, if keys wait for that. */
  #askIfDue(period: number): number {
    const { self, clock } = this.#options.context;
    const now = clock.millis();
    const underWay = this.#options.underWay();
    // Keys that are nearly due come along, so that people are asked once.
    const old = this.#keys().filter((key) => this.#ageOf(key) >= 0.9 * period);
    // Should the request of another fail, this party does not ask the same people again at once.
    for (const key of old)
      if (underWay.has(printId(key.keyId))) this.#putOff(key, period / 30, period, false);
    const possible = old.filter(
      (key) => now >= (this.#retryOf(key)?.at ?? 0) && this.#whyNot(key) === undefined,
    );
    const due = possible.filter((key) => this.#ageOf(key) >= period);
    this.#ready = new Map(due.map(({ keyId }) => [printId(keyId), this.#ready.get(printId(keyId)) ?? now]));
    const turn = due.reduce((earliest, key) => {
      const place = inForce(key).sharing.parties.toSorted().indexOf(self);
      return Math.min(
        earliest,
        this.#ready.get(printId(key.keyId))! + place * Math.min(TURN_MILLIS, period / 4),
      );
    }, Infinity);
    const wait = Math.max(turn, this.#restUntil) - now;
    if (wait > 0) return wait;
    // The parties of one request hold all of its keys.
    const holdersOf = (key: ListedKey): string => inForce(key).sharing.parties.toSorted().join();
    void this.#ask(
      possible.filter((key) => holdersOf(key) === holdersOf(due[0]!)).slice(0, MAX_KEYS),
      period,
    );
    return Infinity;
  }

  async #ask(keys: readonly ListedKey[], period: number): Promise<void> {
    const { context, refresh, warn } = this.#options;
    const began = context.clock.millis();
    this.#isAsking = true;
    try {
      await refresh(keys.map(({ keyId }) => printId(keyId)));
      this.#failure = undefined;
    } catch (cause) {
      if (this.#isOver) return;
      const error = asMpcError(cause);
      this.#failure = printable(error.message, 300);
      warn(this.#failure);
      for (const key of keys) this.#putOff(key, period / (isRefusal(error) ? 30 : 720), period, true);
    } finally {
      // However short the period is, signatures get half of the time.
      const now = context.clock.millis();
      this.#restUntil = now + Math.min(now - began, LOOK_MILLIS.most);
      this.#ready.clear();
      this.#isAsking = false;
    }
  }

  /** Pauses double with each failure, from `first` to a quarter of the period. Short periods have from 5 seconds to 5 minutes. */
  #putOff(key: ListedKey, first: number, period: number, hasFailed: boolean): void {
    const failures = this.#retryOf(key)?.failures ?? 0;
    const pause = Math.min(Math.max(first, 5_000) * 2 ** failures, Math.max(period / 4, 300_000));
    this.#retries.set(printId(key.keyId), {
      sharing: printId(inForce(key).sharing.shid),
      failures: failures + Number(hasFailed),
      at: this.#options.context.clock.millis() + pause,
    });
  }

  #retryOf(key: ListedKey): Retry | undefined {
    const retry = this.#retries.get(printId(key.keyId));
    return retry?.sharing === printId(inForce(key).sharing.shid) ? retry : undefined;
  }

  #keys(): readonly ListedKey[] {
    return this.#options.context.store
      .list()
      .filter((key) => !isPending(inForce(key)) && key.terms.deletedAt === null);
  }

  /** Shares from more than a day in the future were made by a wrong clock, and may have any age. */
  #ageOf(key: ListedKey): number {
    const { store, clock } = this.#options.context;
    const age = clock.now().getTime() - sharesSince(store, key).getTime();
    return age < -DAY_MILLIS ? Infinity : age;
  }

  /** Why a request for this key would fail, or do harm. */
  #whyNot(key: ListedKey): string | undefined {
    const { context, differs } = this.#options;
    const { self, store, backups, isUp } = context;
    const id = printId(key.keyId);
    const { parties, shid } = inForce(key).sharing;
    const peers = parties.filter((name) => name !== self);
    const down = peers.find((peer) => !isUp(peer));
    if (down !== undefined) return `${down} is down`;
    const stale = peers.find((peer) => differs(peer, id));
    if (stale !== undefined) return `the shares of ${self} and ${stale} do not fit together`;
    if (lossesOf(store).isHeld(id)) return 'name and kinds have not come back';
    const isBackedUp = key.backups.some((backup) => equalBytes(backup.shid, shid));
    return isBackedUp && backups.folder === undefined
      ? 'no new backup would replace the valid one'
      : undefined;
  }
}

/** Whether people or rules have said no, or nobody has answered. */
const isRefusal = ({ code }: MpcError): boolean => code === 'REJECTED' || code === 'TIMEOUT';
