/**
 * Two-party multiplication from oblivious transfer (docs/security/protocol.md §7, `ot`). The arithmetic is in
 * ot-extension.ts and ot-products.ts, and runs on worker threads.
 *
 * The pairwise setup (ot-setup.ts) gives each ordered pair 128 base transfers, in which the multiplication's
 * sender has chosen by its secret Δ.
 *
 * Use, for a batch of presignatures: the receiver extends them to the correlated transfers that it needs
 * (message 1). Both parties derive pads from them. The sender sends the differences of its pads, corrected by
 * its inputs (message 2). Weighted sums of the pads are the shares c and d.
 *
 * Whether a check fails depends on secrets of the party that checks: for message 1 on Δ, which stays the same
 * for the lifetime of the setup, for message 2 on the β_j of this use. So a failed check invalidates the
 * whole setup:
 *
 * - Nobody gets a second try. `#judge` decides in one step whether this check has passed and none has failed
 *   before.
 * - The setup is erased before anybody learns about the failure.
 * - The check of message 1 counts as soon as it is done, even if other messages are missing or the session
 *   has ended. Otherwise a peer could end its sessions in time and try again, and learn bits of Δ from how
 *   long this party computes.
 * - The check of message 2 counts when the caller asks for the result: the β_j are gone when the session
 *   ends.
 *
 * A pair uses its keys once in a step of a session. Two uses would have the same t_i and pads, and their
 * masks would cancel. The sid of a session is new, because this party's own nonce is in it.
 */
import { z } from 'zod';
import { whenAborted } from '../../../core/abort-signal.js';
import { concatBytes, Secret } from '../../../core/bytes.js';
import { bytesField, decodeAs, encodeAs, listField, UndecodableError } from '../../../core/codec.js';
import { asMpcError, MpcError, type PartyName, throwIfAborted } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { type Curve, SCALAR_BYTES } from '../../crypto/curve/curve.js';
import { scalarField, scalarsField } from '../../crypto/curve/fields.js';
import { ofPeer, type PeerMap } from '../session/run.js';
import {
  type Multiplication,
  type MultiplicationSetup,
  type OnFailedCheck,
  type Opened,
  type ScalarPair,
  scalarBytes,
  scalarsIn,
  sessionSecret,
  takePairs,
  type Use,
} from './multiplication.js';
import { type OtContext, RECEIVER_BYTES, SENDER_BYTES } from './ot-base.js';
import { type Extension, TRANSFERS } from './ot-extension.js';
import * as jobs from './ot-jobs.js';
import { CORRECTIONS, type Correction } from './ot-products.js';
import { extensionField, otSetupRounds, runOtSetup } from './ot-setup.js';

/**
 * Length of the state that this party keeps for one peer: its state as receiver, then its state as sender
 * (ot-base.ts).
 */
const PEER_BYTES = RECEIVER_BYTES + SENDER_BYTES;

/** The state that the receiver keeps between its two messages. */
interface OtOpened extends Opened {
  /** The receiver's state of ot-jobs.ts. */
  readonly state: Secret;
}

/** One party's keys for all its peers. */
export class OtSetup implements MultiplicationSetup {
  beforeVoid: OnFailedCheck | undefined;
  readonly #voiding = new AbortController();
  /** The states of uses that are not finished. */
  readonly #opened = new Set<Secret>();

  constructor(
    private readonly curve: Curve,
    private readonly peers: PeerMap<Secret>,
  ) {}

  get voided(): AbortSignal {
    return this.#voiding.signal;
  }

  async open(use: Use): Promise<OtOpened> {
    const { extension, secret } = await use.run.compute(jobs.open, {
      context: this.#context(use, use.run.self),
      sids: use.sids,
      secret: { kept: this.#keptFor(use).subarray(0, RECEIVER_BYTES) },
    });
    using chi = Secret.own(secret.chi);
    const state = this.#keep(secret.state, use.run.signal);
    return { message1: extension, chi: scalarsIn(chi.bytes), state };
  }

  async respond(use: Use, message1: unknown, inputs: readonly ScalarPair[]) {
    using a = Secret.own(scalarBytes(inputs.flat()));
    const answer = await use.run.compute(
      jobs.respond,
      {
        context: this.#context(use, use.peer),
        sids: use.sids,
        extension: message1 as Extension,
        secret: { kept: this.#keptFor(use).subarray(RECEIVER_BYTES), a: a.bytes },
      },
      { toTheEnd: true },
    );
    const c = this.#judge(use.peer, answer && sessionSecret(use.run, answer.secret.c));
    return c && { message2: answer!.corrections, c: () => takePairs(c) };
  }

  async finish(use: Use, opened: Opened, message2: unknown) {
    throwIfAborted(this.voided);
    using state = (opened as OtOpened).state;
    this.#opened.delete(state);
    const result = await use.run.compute(jobs.finish, {
      context: this.#context(use, use.run.self),
      sids: use.sids,
      corrections: message2 as readonly Correction[],
      secret: { state: state.bytes },
    });
    const d = result && sessionSecret(use.run, result.secret.d);
    return () => {
      const valid = this.#judge(use.peer, d);
      return valid && takePairs(valid);
    };
  }

  /**
   * Returns the keys for every peer, followed by the peers' names. All names together are shorter than the
   * keys for one peer, so the total length determines the number of peers.
   */
  save(): Secret {
    throwIfAborted(this.voided);
    const keys = [...this.peers.values()].map(({ bytes }) => bytes);
    return Secret.own(concatBytes(...keys, encodeAs(savedNames, [...this.peers.keys()])));
  }

  [Symbol.dispose](): void {
    for (const secret of [...this.peers.values(), ...this.#opened]) secret.dispose();
    this.#opened.clear();
  }

  /**
   * Passes on the result of a check of `peer`'s message, which is undefined if the check has failed. A
   * failure invalidates the setup. After the first failure this method throws for every result, in whatever
   * order the threads finish.
   */
  #judge(peer: PartyName, result: Secret | undefined): Secret | undefined {
    if (this.voided.aborted) result?.dispose();
    throwIfAborted(this.voided);
    if (result === undefined) this.#void(peer);
    return result;
  }

  #void(peer: PartyName): void {
    let failure: MpcError | undefined;
    try {
      this.beforeVoid?.(peer);
    } catch (cause) {
      failure = asMpcError(cause);
    }
    this.#voiding.abort(voidError(peer, failure));
    this[Symbol.dispose]();
  }

  /** Keeps the state of a use until the use is finished, its session fails, or the setup is wiped. */
  #keep(bytes: Uint8Array, signal: AbortSignal): Secret {
    const state = Secret.own(bytes);
    if (this.voided.aborted) state.dispose();
    throwIfAborted(this.voided);
    this.#opened.add(state);
    whenAborted(signal, () => {
      this.#opened.delete(state);
      state.dispose();
    });
    return state;
  }

  #keptFor({ peer }: Use): Uint8Array {
    throwIfAborted(this.voided);
    return ofPeer(this.peers, peer).bytes;
  }

  #context({ run, step, peer }: Use, receiver: PartyName): OtContext {
    const sender = receiver === peer ? run.self : peer;
    return { sid: run.sid, step, curve: this.curve.name, receiver, sender };
  }
}

/**
 * The error that ends all sessions of a setup after the check of a message from `peer` has failed. `failure`
 * is set if the stored setup could not be erased, and gives the reason. It appears only in the hint, which is
 * not sent to peers, because a cheating peer must not learn that it could try again.
 */
const voidError = (peer: PartyName, failure: MpcError | undefined): MpcError =>
  new MpcError(
    'PROTOCOL',
    `${peer} broke the protocol: the check of its oblivious transfers fails, which invalidates the pairwise setup`,
    {
      culprits: [peer],
      hint: failure
        ? `the pairwise setup remains invalid; repair the disk and refresh the key, since erasing it failed: ${failure.message}`
        : 'find out what happened on that machine before you use the key again; its next use runs a new pairwise setup',
      cause: failure,
    },
  );

const savedNames = z.array(z.string());

function restore(curve: Curve, { bytes }: Secret): OtSetup {
  const count = Math.floor(bytes.length / PEER_BYTES);
  try {
    const names = decodeAs(savedNames, bytes.subarray(count * PEER_BYTES), PEER_BYTES);
    if (names.length !== count || new Set(names).size !== count)
      throw new UndecodableError('not as many names as keys');
    const keys = (at: number) => Secret.own(bytes.slice(at * PEER_BYTES, (at + 1) * PEER_BYTES));
    return new OtSetup(curve, new Map(names.map((name, at) => [name, keys(at)])));
  } catch (cause) {
    if (!(cause instanceof UndecodableError)) throw cause;
    throw new MpcError('FILE', 'a stored pairwise setup of oblivious transfers is damaged', { cause });
  }
}

/**
 * The multiplication by oblivious transfer for a curve. It has no security levels: it is as secure as the
 * curve.
 */
export const otMultiplication = memoized(
  (curve: Curve): Multiplication => ({
    name: 'ot',
    curve,
    worksAhead: false,
    setupRounds: otSetupRounds,
    messages: (count) => ({
      message1: extensionField(count * TRANSFERS),
      message2: listField(
        z.strictObject({
          a: scalarsField(curve, CORRECTIONS),
          eta: scalarField(curve),
          mu: bytesField(32),
        }),
        count,
      ),
      maxBytes: 64 + count * (128 + CORRECTIONS * SCALAR_BYTES),
    }),
    setup: async (run, onFailedCheck) => new OtSetup(curve, await runOtSetup(run, curve, onFailedCheck)),
    restore: (saved) => restore(curve, saved),
  }),
);
