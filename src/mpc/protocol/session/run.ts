/**
 * The interface between a protocol and its session: rounds of messages, reliable broadcast, checks that name
 * the culprits, jobs on worker threads, and progress (docs/security/protocol.md §1 and §11).
 */
import type { z } from 'zod';
import type { Random } from '../../../core/bytes.js';
import { bytesField } from '../../../core/codec.js';
import { invariant, type MpcError, type PartyName } from '../../../core/errors.js';

/** One value for each peer, in the order of their names. */
export type PeerMap<T> = ReadonlyMap<PartyName, T>;

export const peerMap = <T>(peers: Iterable<PartyName>, value: (peer: PartyName) => T): PeerMap<T> =>
  new Map(Array.from(peers, (peer) => [peer, value(peer)]));

export const toEach = <T>(peers: Iterable<PartyName>, message: T): PeerMap<T> =>
  peerMap(peers, () => message);

/** Like {@link peerMap}, but waits for all values, which are computed concurrently. */
export async function peerMapAsync<T>(
  peers: Iterable<PartyName>,
  value: (peer: PartyName) => Promise<T>,
): Promise<PeerMap<T>> {
  return new Map(await Promise.all(Array.from(peers, async (peer) => [peer, await value(peer)] as const)));
}

/**
 * How the participants compare a round's broadcast parts (docs/security/protocol.md §1, reliable broadcast):
 * - `own`: by an exchange of hashes that follows the round at once.
 * - `rides`: by a hash in the frames of the next round, in which everybody must send to everybody. That round
 *   ends only if all hashes agree. What a party sends in it, or stores before it, must be safe even if the
 *   parties have received different broadcasts.
 * - `none`: the round has no broadcast part.
 */
export type Echo = 'own' | 'rides' | 'none';

/**
 * One round: its names, the schemas of its broadcast part `B` and its direct part `D`, and its size limit.
 */
export interface Round<B, D> {
  readonly step: string;
  readonly name: string;
  readonly broadcast?: z.ZodType<B>;
  readonly direct?: z.ZodType<D>;
  /**
   * Maximum size of both encoded parts together, in bytes. Longer messages are refused before they are
   * decoded.
   */
  readonly maxBytes: number;
  readonly echo: Echo;
}

export type AnyRound = Round<unknown, unknown>;

/** The message that a party receives from each peer in a round `R`: the round's only part, or both parts. */
export type MessageOf<R> =
  R extends Round<infer B, infer D>
    ? [D] extends [never]
      ? B
      : [B] extends [never]
        ? D
        : { readonly broadcast: B; readonly direct: D }
    : never;

interface RoundHeader {
  readonly step: string;
  readonly name: string;
  readonly maxBytes: number;
}

/** A round in which each party sends the same message to all. */
export const broadcastRound = <B>(
  header: RoundHeader & { readonly broadcast: z.ZodType<B>; readonly echo?: 'own' | 'rides' },
): Round<B, never> => ({ echo: 'own', ...header });

/** A round in which each party sends every peer a message of its own. */
export const directRound = <D>(header: RoundHeader & { readonly direct: z.ZodType<D> }): Round<never, D> => ({
  ...header,
  echo: 'none',
});

/** A round whose messages have two parts: one is the same for all peers, the other is for one peer. */
export const mixedRound = <B, D>(
  header: RoundHeader & {
    readonly broadcast: z.ZodType<B>;
    readonly direct: z.ZodType<D>;
    readonly echo?: 'own' | 'rides';
  },
): Round<B, D> => ({ echo: 'own', ...header });

/** Size of an echo or confirmation in bytes: one transcript hash. */
export const DIGEST_BYTES = 32;

/** A round for {@link Run.confirm}: each party sends a hash of what it holds. */
export const confirmRound = (step: string, name: string): Round<never, Uint8Array> =>
  directRound({ step, name, maxBytes: DIGEST_BYTES + 8, direct: bytesField(DIGEST_BYTES) });

/** Names a sharing of the key that a party holds (docs/security/protocol.md §9). */
export interface HeldSharing {
  readonly epoch: number;
  readonly shid: Uint8Array;
}

/** Called when `done` of `total` parts of a stage are finished. */
export type Progress = (stage: string, done: number, total: number) => void;

export interface JobContext {
  readonly random: Random;
  /** Returns true once nobody needs the result any more. Long jobs call it between their parts. */
  readonly aborted: () => boolean;
}

/**
 * A function that can run on a worker thread; made by `defineJob` in mpc/protocol/compute/job.ts. Input and
 * output are plain data that structured cloning supports. Secrets are byte arrays under a key `secret`, at
 * any depth: one array, or an array or object of them. They are copied for the job, never cloned between
 * threads, and wiped when the job ends.
 */
export interface Job<I, O> {
  readonly name: string;
  /** URL of the module that defines the job. */
  readonly module: string;
  readonly run: (input: I, context: JobContext) => O | Promise<O>;
}

/** Runs a job. Rejects with the job's error, or with the reason of `signal` as soon as that is aborted. */
export type Compute = <I, O>(
  job: Job<I, O>,
  input: I,
  options?: { readonly signal?: AbortSignal },
) => Promise<O>;

/** Authenticated encryption between this party and each peer. No `label` occurs twice for one sender. */
export interface Cipher {
  seal(peer: PartyName, label: string, associated: Uint8Array, plaintext: Uint8Array): Uint8Array;
  /** Returns undefined unless `peer` has sealed these bytes for this party, with the same other values. */
  open(peer: PartyName, label: string, associated: Uint8Array, sealed: Uint8Array): Uint8Array | undefined;
}

/**
 * An open session, as one party's protocol code uses it. The protocol runs all rounds in the order in which
 * the session declares them. After the session's first failure every method throws that failure. A promise
 * that nobody awaits does not become an unhandled rejection.
 */
export interface Run {
  readonly self: PartyName;
  /** Participants in the order of their names, this party included. */
  readonly parties: readonly PartyName[];
  /** Participants without this party. */
  readonly peers: readonly PartyName[];
  readonly sid: Uint8Array;
  /** H("hello echo"; sid, all hellos). Unlike `sid`, it covers the sharings that each participant lists. */
  readonly hellos: Uint8Array;
  /** The newest sharing that every participant holds; `undefined` when the hellos listed none. */
  readonly sharing?: HeldSharing | undefined;
  /** The highest epoch of a sharing that each participant lists in its hello, or 0 if it lists none. */
  readonly epochs: PeerMap<number>;
  /** Aborted when the session fails or its caller cancels it. */
  readonly signal: AbortSignal;
  readonly random: Random;

  /**
   * Sends `message` to all and returns every peer's. Compares the echoes too if the round's echo is `own`.
   */
  broadcast<B>(round: Round<B, never>, message: B): Promise<PeerMap<B>>;

  /**
   * Sends each peer in `messages` its message and returns the messages of the peers in `from` (default: all).
   * Not every pair has to exchange messages, but no party may get two rounds ahead of another.
   */
  exchange<D>(round: Round<never, D>, messages: PeerMap<D>, from?: readonly PartyName[]): Promise<PeerMap<D>>;

  /** Sends `message` to all, and to each peer its own part from `direct`. */
  broadcastAndExchange<B, D>(
    round: Round<B, D>,
    message: B,
    direct: PeerMap<D>,
  ): Promise<PeerMap<{ readonly broadcast: B; readonly direct: D }>>;

  /**
   * Starts `work` on each peer's message of a later `round` as soon as the message has arrived and is
   * decoded, while others are missing. A message whose echo differs gets no work. Call the returned function
   * when the round is complete, to get the result for a peer: then the order of arrival has no effect.
   * Several callbacks for one round start in the order in which they were registered, and may use the results
   * of earlier ones. A failed session waits for all work that has started.
   */
  onArrival<R extends AnyRound, T>(
    round: R,
    work: (peer: PartyName, message: MessageOf<R>) => T | Promise<T>,
  ): (peer: PartyName) => Promise<T>;

  /**
   * Encrypts the messages of all later rounds, for a network that others can read. The session must have been
   * opened with `tagBytes`.
   */
  encrypt(cipher: Cipher): void;

  /** H("echo"; sid, step, round, all broadcast parts) of a completed round. */
  echo(round: Round<unknown, unknown>): Uint8Array;

  /** Throws `EQUIVOCATION`, naming nobody, if a peer's value for `what` is not `own`. */
  compare(what: string, own: Uint8Array, theirs: (peer: PartyName) => Uint8Array): void;

  /** Exchanges `digest` with all. Throws `EQUIVOCATION`, naming nobody, if one differs. */
  confirm(round: Round<never, Uint8Array>, digest: Uint8Array): Promise<void>;

  /** Runs `verify` for every peer, then throws `PROTOCOL` naming all peers for whom it returned false. */
  check(name: string, verify: (peer: PartyName) => boolean | Promise<boolean>): Promise<void>;

  /** Throws `EQUIVOCATION` for a failure that any participant may have caused. */
  fail(reason: string): never;

  /**
   * Runs `job` and returns its output. Rejects at once when the session fails, unless `toTheEnd` is set: then
   * a job that has started still returns its output, for callers whose conclusions outlive the session.
   */
  compute<I, O>(job: Job<I, O>, input: I, options?: { readonly toTheEnd?: boolean }): Promise<O>;

  /**
   * From this call on, if the session fails, its caller gets the error that `describe` returns. Peers still
   * receive the original failure.
   */
  onFailure(describe: (failure: MpcError) => MpcError): void;

  readonly progress: Progress;
}

/** Returns a function that reports one more finished part of a stage at each call. */
export function progressOf({ progress }: Pick<Run, 'progress'>, stage: string, total: number): () => void {
  let done = 0;
  return () => {
    done += 1;
    progress(stage, done, total);
  };
}

/** The value for `peer`. Throws `BUG` when there is none. */
export function ofPeer<T>(map: PeerMap<T>, peer: PartyName): T {
  const value = map.get(peer);
  invariant(value !== undefined, `no value for ${peer}`);
  return value;
}
