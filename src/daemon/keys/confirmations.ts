/**
 * Passes the confirmations of sharings between parties (docs/security/protocol.md §9). A confirmation proves
 * that all parties of a new sharing have stored their shares. A sharing with this proof is *confirmed*. A
 * party keeps its old share until the new sharing is confirmed.
 *
 * A party that was disconnected during a refresh or resharing may have missed the confirmation. It asks its
 * peers with an `unconfirmed` message. Any peer can answer with a `certificate` message, which contains the
 * confirmation.
 */
import { partiesOf } from '../../config/cluster.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { Condition } from '../../core/condition.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { withHint } from '../../core/with-hint.js';
import type { TransportLogger } from '../../network/log.js';
import { ownRecordOf } from '../../party/operations/reshare.js';
import { inForce } from '../../party/sharings.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import { verifyConfirmation } from '../../protocol/share-proof.js';
import type { ConfirmedSharing, ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { BusyError } from '../busy-error.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';

type ConfirmationsContext = Pick<
  DaemonContext,
  'self' | 'store' | 'keys' | 'locks' | 'isUp' | 'post' | 'cluster' | 'signal' | 'clock'
>;

/** How long {@link Confirmations.forget} waits for a confirmation. */
const ANSWER_MILLIS = 10_000;

/**
 * Whether at least one sharing of the key is not confirmed yet. That includes the `successors`: unconfirmed
 * sharings from a resharing that gives this party no share.
 */
const lacksConfirmation = ({ sharings, successors }: ListedKey): boolean =>
  successors.length > 0 || sharings.some(({ confirmed }) => !confirmed);

/**
 * Whether a peer's sharing (the second parameter) removes this party from the key's holders. It must not list
 * this party, and must be newer than every confirmed sharing here.
 *
 * It must also have a `history`, which sharings from version 0.1.0 lack. Otherwise the peer could lie about
 * the parties or the epoch. A confirmation proves only the sharing's id, and only a `history` ties that id to
 * the other fields.
 */
const removesThisParty = (
  { sharings }: StoredKey,
  { history, parties, epoch }: Sharing,
  self: PartyName,
): boolean =>
  history !== undefined &&
  !parties.includes(self) &&
  sharings.every(({ confirmed, sharing }) => !confirmed || sharing.epoch < epoch);

export class Confirmations {
  readonly #context: ConfirmationsContext;
  readonly #logger: TransportLogger;
  /**
   * The questions that this party has sent and that have no answer yet. Each entry is a peer name followed by
   * a key id in hex. Only answers to these questions are verified, so a peer cannot make this party verify
   * proofs at will.
   */
  readonly #openQuestions = new Set<string>();
  /**
   * The peers that have asked this party for a confirmation, by key id in hex. The value is the id of this
   * party's last confirmed sharing at the time of the question.
   */
  readonly #askingPeers = new Map<string, Map<PartyName, string | undefined>>();
  /**
   * The ids (in hex) of the keys for which the command `keys forget` is running. With that command, the
   * operator agrees that this party's share may be erased.
   */
  readonly #keysBeingForgotten = new Set<string>();
  readonly #condition = new Condition();

  constructor(context: ConfirmationsContext, logger: TransportLogger) {
    this.#context = context;
    this.#logger = logger;
  }

  /** Asks a peer that has just connected about all keys that lack a confirmation. */
  linkUp(peer: PartyName): void {
    for (const key of this.#context.store.list()) if (lacksConfirmation(key)) this.#ask(peer, key);
  }

  /**
   * Called when an operation on the key has ended. If the key lacks a confirmation, asks all connected peers
   * for it.
   */
  ended(key: string | undefined): void {
    const [stored] = key === undefined ? [] : this.#context.store.list([fromHex(key)!]);
    if (stored !== undefined && lacksConfirmation(stored))
      for (const peer of this.#peersUp()) this.#ask(peer, stored);
  }

  /**
   * Handles a peer's request for a confirmation. `above` is the lowest epoch that the peer wants. Answers
   * only if this party's last confirmed sharing has at least that epoch. Also remembers the peer, so that
   * {@link changed} can send it the next confirmation.
   */
  asked(from: PartyName, { key, above }: ControlBody<'unconfirmed'>): void {
    const { store } = this.#context;
    try {
      const lastConfirmed = store.lastConfirmed(key);
      if (lastConfirmed !== undefined && lastConfirmed.sharing.epoch >= above)
        this.#sendConfirmation(from, lastConfirmed);
      if (store.key(key) === undefined) return;
      const askingPeers = this.#askingPeers.get(toHex(key)) ?? new Map();
      this.#askingPeers.set(
        toHex(key),
        askingPeers.set(from, lastConfirmed && printId(lastConfirmed.sharing.shid)),
      );
    } catch (error) {
      this.#reportDamagedKey(from, error);
    }
  }

  /**
   * Called when the key may have a new confirmed sharing. Sends the confirmation to the peers that asked
   * before this party had it.
   */
  changed(keyId: Uint8Array): void {
    const askingPeers = this.#askingPeers.get(toHex(keyId));
    const lastConfirmed = askingPeers && this.#context.store.lastConfirmed(keyId);
    if (askingPeers === undefined || lastConfirmed === undefined) return;
    for (const [peer, known] of askingPeers) {
      if (known === printId(lastConfirmed.sharing.shid)) continue;
      askingPeers.delete(peer);
      this.#sendConfirmation(peer, lastConfirmed);
    }
  }

  /**
   * Handles a confirmation from a peer, which proves that all parties of a sharing have stored their shares.
   */
  async received(from: PartyName, told: ControlBody<'certificate'>): Promise<void> {
    const { keyId } = told.sharing;
    if (!this.#openQuestions.has(questionOf(from, keyId))) return;
    try {
      if (this.#actionFor(from, told) === undefined) return;
      // Determine the action again, because the key may have changed while this party waited for the lock.
      await this.#withExclusiveLock(keyId, () => this.#actionFor(from, told)?.());
      this.#condition.changed();
    } catch (error) {
      this.#reportDamagedKey(from, error);
    }
  }

  /**
   * Verifies a confirmation from a peer, and returns a function that applies it. Returns undefined if the
   * confirmation is invalid, is already stored, or is for a sharing that this party does not know. There is
   * one exception while `keys forget` runs: an unknown sharing is then accepted if it removes this party from
   * the key's holders.
   */
  #actionFor(
    from: PartyName,
    { sharing: told, certificate: confirmation }: ControlBody<'certificate'>,
  ): (() => void) | undefined {
    const { store, self, keys } = this.#context;
    const stored = store.key(told.keyId);
    if (stored === undefined) return undefined;
    const isForgotten =
      this.#keysBeingForgotten.has(toHex(told.keyId)) && removesThisParty(stored, told, self);
    const sharing = isForgotten ? told : ownRecordOf(stored, told, self);
    if (sharing === undefined || sharing === store.lastConfirmed(told.keyId)?.sharing) return undefined;
    this.#openQuestions.delete(questionOf(from, told.keyId));
    if (verifyConfirmation(sharing, confirmation))
      return () =>
        isForgotten ? keys.forget({ sharing, confirmation }) : keys.confirm(sharing, confirmation);
    this.#logger.warn(
      { peer: from, reason: 'not all parties have proved their shares' },
      'a peer sent a false confirmation',
    );
    return undefined;
  }

  /**
   * Logs `error` if it reports a damaged key file, and rethrows any other error. The other keys are still
   * usable, so the daemon must not stop when a peer's message refers to the damaged key.
   */
  #reportDamagedKey(peer: PartyName, error: unknown): void {
    if (!(error instanceof MpcError && error.code === 'FILE')) throw error;
    this.#logger.warn({ peer, reason: withHint(error) }, 'a key cannot be used');
  }

  /**
   * Implements `keys forget`, for a key that was reshared to other holders without this party. Asks the peers
   * for the confirmation of that resharing, and erases this party's share when one arrives. Throws `USAGE` if
   * none arrives within {@link ANSWER_MILLIS}.
   */
  async forget(key: StoredKey, signal: AbortSignal): Promise<void> {
    const { store, self, clock } = this.#context;
    const id = toHex(key.keyId);
    const late = new AbortController();
    const unproved = new MpcError(
      'USAGE',
      `no other party proves that ${self} does not hold ${printId(key.keyId)} any more`,
      {
        hint: 'nothing was erased; to erase the key at all of its parties: ecdsa-mpc keys delete',
      },
    );
    using _timer = clock.after(ANSWER_MILLIS, () => late.abort(unproved));
    this.#keysBeingForgotten.add(id);
    try {
      for (const peer of this.#peersUp()) this.#ask(peer, key);
      await this.#condition.until(
        () => store.key(key.keyId) === undefined,
        AbortSignal.any([signal, late.signal]),
      );
    } finally {
      this.#keysBeingForgotten.delete(id);
    }
  }

  #peersUp(): readonly PartyName[] {
    const { self, cluster, isUp } = this.#context;
    return partiesOf(cluster).filter((peer) => peer !== self && isUp(peer));
  }

  #ask(peer: PartyName, key: ListedKey): void {
    const { keyId } = key;
    const { confirmed, sharing } = inForce(key);
    // `above` is the lowest epoch for which the peer should send a confirmation:
    //
    // - Normally it is the epoch of the confirmed sharing, plus one.
    // - If there is also an unconfirmed sharing, do not add one. Both sharings may have the same epoch.
    // - If no sharing is confirmed, it is the lowest epoch that is stored here.
    const above = confirmed
      ? sharing.epoch + (lacksConfirmation(key) ? 0 : 1)
      : key.sharings.at(-1)!.sharing.epoch;
    this.#openQuestions.add(questionOf(peer, keyId));
    this.#context.post(peer, 'unconfirmed', { key: keyId, above });
  }

  #sendConfirmation(peer: PartyName, { sharing, confirmation }: ConfirmedSharing): void {
    this.#context.post(peer, 'certificate', { sharing, certificate: confirmation });
  }

  /**
   * Runs `act` with an exclusive lock on the key. If another operation has reserved the key, `act` is
   * skipped. When that operation is over, {@link ended} asks for the confirmation again.
   */
  async #withExclusiveLock(keyId: Uint8Array, act: () => void): Promise<void> {
    const { locks, self, signal } = this.#context;
    const lock = locks.of(printId(keyId));
    const id = `confirmation ${printId(keyId)}`;
    try {
      await lock.reserve(id, self, signal);
      using _lock = await lock.exclusive(id, signal);
      act();
    } catch (error) {
      if (!(error instanceof BusyError) && !signal.aborted) throw error;
    } finally {
      lock.release(id, true);
    }
  }
}

const questionOf = (peer: PartyName, keyId: Uint8Array): string => `${peer} ${toHex(keyId)}`;
