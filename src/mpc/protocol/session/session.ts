/**
 * Opens a session: the participants exchange hellos, check that they agree, and derive the session's
 * identifier.
 *
 * This folder implements the sessions in which all protocols run (docs/security/protocol.md §1).
 */

import { whenAborted } from '../../../core/abort-signal.js';
import type { Random } from '../../../core/bytes.js';
import { asMpcError, invariant, type PartyName } from '../../../core/errors.js';
import type { Channel, ChannelOptions } from './channel.js';
import { type HelloFrame, MAX_SHARINGS, NONCE_BYTES, PROTOCOL_VERSION } from './frames.js';
import type { AnyRound, Compute, HeldSharing, Progress, Run } from './run.js';
import { SessionRun } from './session-run.js';

/**
 * A value in a descriptor. It is printable, because error messages show both values when they differ. Bytes
 * are given in hex.
 */
export type DescriptorValue = string | number;

/** Everything that the participants must agree on. Errors list differences in the order of the fields. */
export type Descriptor = Readonly<Record<string, DescriptorValue>>;

/** Connects a session to the network. */
export interface Router {
  open(options: ChannelOptions): Channel;
  /** Gives a new channel the frames that have arrived for it. */
  deliverEarly(channel: Channel): void;
  end(channel: Channel): void;
}

export interface SessionOptions {
  /**
   * The name that distinguishes this operation from concurrent ones. It must be new to the router,
   * and consist of at most 128 printable ASCII characters.
   */
  readonly operation: string;
  /** Participants, this party included. The session takes them in the order of their names. */
  readonly parties: readonly PartyName[];
  /** The values that the participants must agree on. The session adds the field `parties`. */
  readonly descriptor: Descriptor;
  /** Sharings held, newest first; absent or empty where there is no key yet. */
  readonly sharings?: readonly HeldSharing[];
  /** All rounds of the session, in the order in which they run. */
  readonly rounds: readonly AnyRound[];
  /** The bytes that {@link Run.encrypt} adds to each part of a message. */
  readonly tagBytes?: number | undefined;
  readonly signal: AbortSignal;
  readonly random: Random;
  readonly compute: Compute;
  readonly progress?: Progress;
}

/**
 * Opens a session, runs `body` in it, and returns what `body` returns.
 *
 * The first failure, here or at a peer, ends the session: everything that `body` waits for is rejected with
 * that failure, the peers are notified, and the failure is thrown. Errors: `DISAGREEMENT` when descriptors
 * differ, `EQUIVOCATION` when the participants received different hellos, `PEER_LEFT`, `PEER_ABORTED`,
 * `PROTOCOL` and `TIMEOUT` as in docs/security/protocol.md §11, and any error that `body` threw. A failure
 * after `body` has received its last message does not affect the result.
 */
export async function withSession<T>(
  router: Router,
  options: SessionOptions,
  body: (run: Run) => Promise<T>,
): Promise<T> {
  const { rounds, tagBytes, signal, random, compute, progress = () => {} } = options;
  const parties = options.parties.toSorted();
  const channel = router.open({ parties, rounds, tagBytes, hello: helloOf(options, parties) });
  const stopListening = whenAborted(signal, (reason) => channel.giveUp(reason));
  let run: SessionRun | undefined;
  try {
    const opening = channel.open();
    router.deliverEarly(channel);
    run = new SessionRun({ channel, agreement: await opening, random, compute, progress });
    const result = await body(run);
    await run.finished();
    return result;
  } catch (cause) {
    const failure = channel.fail(asMpcError(cause));
    channel.sendAbort(failure);
    await run?.idle();
    throw run?.describe(failure) ?? failure;
  } finally {
    stopListening();
    router.end(channel);
  }
}

function helloOf(options: SessionOptions, parties: readonly PartyName[]): HelloFrame {
  invariant(
    options.descriptor.parties === undefined,
    'the descriptor’s field parties is added by the session',
  );
  return {
    kind: 'hello',
    operation: options.operation,
    version: PROTOCOL_VERSION,
    descriptor: { ...options.descriptor, parties: parties.join(', ') },
    sharings: listed(options.sharings ?? []).map(({ epoch, shid }) => ({ epoch, shid })),
    nonce: options.random(NONCE_BYTES),
  };
}

/**
 * The sharings that the hello lists: the newest ones and always the oldest, which all parties have confirmed.
 * After many interrupted refreshes it may be the only one that all hold.
 */
const listed = (held: readonly HeldSharing[]): readonly HeldSharing[] =>
  held.length <= MAX_SHARINGS ? held : [...held.slice(0, MAX_SHARINGS - 1), ...held.slice(-1)];
