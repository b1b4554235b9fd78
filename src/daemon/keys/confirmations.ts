/**
 * Hands on the confirmations of sharings (docs/security/protocol.md §9): a party that was cut off while the shares of a key were replaced
 * learns from any other that all new ones are stored, and erases its old one.
 */
import { partiesOf } from '../../config/cluster.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { Condition } from '../../core/condition.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { withHint } from '../../core/with-hint.js';
import type { TransportLogger } from '../../network/log.js';
import { expectedAs } from '../../party/operations/reshare.js';
import { inForce } from '../../party/sharings.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import { verifyConfirmation } from '../../protocol/share-proof.js';
import type { ConfirmedSharing, ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import { BusyError } from '../requests/key-lock.js';

type ConfirmationsContext = Pick<
  DaemonContext,
  'self' | 'store' | 'keys' | 'locks' | 'isUp' | 'post' | 'cluster' | 'signal' | 'clock'
>;

/** How long {@link Confirmations.forget} waits for a confirmation. */
const ANSWER_MILLIS = 10_000;

/** Whether something of the key waits for its confirmation. */
const isOpen = ({ sharings, successors }: ListedKey): boolean =>
  successors.length > 0 || sharings.some(({ confirmed }) => !confirmed);

/**
 * Whether `told` gives the key to others, after all that this party has seen confirmed. The party has no record of its own to
 * compare it with. So only one counts whose shid is recomputed: proofs are bound to the shid alone.
 */
const hasLeft = ({ sharings }: StoredKey, { history, parties, epoch }: Sharing, self: PartyName): boolean =>
  history !== undefined &&
  !parties.includes(self) &&
  sharings.every(({ confirmed, sharing }) => !confirmed || sharing.epoch < epoch);

export class Confirmations {
  readonly #context: ConfirmationsContext;
  readonly #logger: TransportLogger;
  /** Questions that are open: key ids in hex, after the name of the peer. Nobody else can make this party verify anything. */
  readonly #asked = new Set<string>();
  /** By key id in hex: peers that have asked about a key of this party, and the shid that was confirmed here then. */
  readonly #askers = new Map<string, Map<PartyName, string | undefined>>();
  /** Keys whose user agrees that others hold them now. */
  readonly #forgotten = new Set<string>();
  readonly #condition = new Condition();

  constructor(context: ConfirmationsContext, logger: TransportLogger) {
    this.#context = context;
    this.#logger = logger;
  }

  /** Asks `peer` about all keys of which something waits for its confirmation. */
  linkUp(peer: PartyName): void {
    for (const key of this.#context.store.list()) if (isOpen(key)) this.#ask(peer, key);
  }

  /** Asks all peers about this key, if something of it waits for its confirmation: an operation on it has ended. */
  ended(key: string | undefined): void {
    const [stored] = key === undefined ? [] : this.#context.store.list([fromHex(key)!]);
    if (stored !== undefined && isOpen(stored)) for (const peer of this.#peersUp()) this.#ask(peer, stored);
  }

  /** `from` asks for the confirmation of a sharing of the epoch `above`, or a higher one. */
  asked(from: PartyName, { key, above }: ControlBody<'unconfirmed'>): void {
    const { store } = this.#context;
    try {
      const proved = store.lastConfirmed(key);
      if (proved !== undefined && proved.sharing.epoch >= above) this.#tell(from, proved);
      if (store.key(key) === undefined) return;
      const askers = this.#askers.get(toHex(key)) ?? new Map();
      this.#askers.set(toHex(key), askers.set(from, proved && printId(proved.sharing.shid)));
    } catch (error) {
      this.#tellDamage(from, error);
    }
  }

  /** Another sharing of the key may be in force. A peer that was cut off may have asked for its confirmation too early. */
  changed(keyId: Uint8Array): void {
    const askers = this.#askers.get(toHex(keyId));
    const proved = askers && this.#context.store.lastConfirmed(keyId);
    if (askers === undefined || proved === undefined) return;
    for (const [peer, known] of askers) {
      if (known === printId(proved.sharing.shid)) continue;
      askers.delete(peer);
      this.#tell(peer, proved);
    }
  }

  /** `from` proves that all parties of a sharing have stored their shares. */
  async received(from: PartyName, told: ControlBody<'certificate'>): Promise<void> {
    const { keyId } = told.sharing;
    if (!this.#asked.has(questionOf(from, keyId))) return;
    try {
      if (this.#actionFor(from, told) === undefined) return;
      // The key may have changed while this party waited for it.
      await this.#alone(keyId, () => this.#actionFor(from, told)?.());
      this.#condition.changed();
    } catch (error) {
      this.#tellDamage(from, error);
    }
  }

  /** What this party does because of a confirmation. Undefined: it is no news here, or it is false. */
  #actionFor(
    from: PartyName,
    { sharing: told, certificate: confirmation }: ControlBody<'certificate'>,
  ): (() => void) | undefined {
    const { store, self, keys } = this.#context;
    const stored = store.key(told.keyId);
    if (stored === undefined) return undefined;
    const isForgotten = this.#forgotten.has(toHex(told.keyId)) && hasLeft(stored, told, self);
    const sharing = isForgotten ? told : expectedAs(stored, told, self);
    if (sharing === undefined || sharing === store.lastConfirmed(told.keyId)?.sharing) return undefined;
    this.#asked.delete(questionOf(from, told.keyId));
    if (verifyConfirmation(sharing, confirmation))
      return () =>
        isForgotten ? keys.forget({ sharing, confirmation }) : keys.confirm(sharing, confirmation);
    this.#logger.warn(
      { peer: from, reason: 'not all parties have proved their shares' },
      'a peer sent a false confirmation',
    );
    return undefined;
  }

  /** A damaged key must not let a message of a peer end the daemon, which serves other keys, too. */
  #tellDamage(peer: PartyName, error: unknown): void {
    if (!(error instanceof MpcError && error.code === 'FILE')) throw error;
    this.#logger.warn({ peer, reason: withHint(error) }, 'a key cannot be used');
  }

  /**
   * Erases this party's share of a key that others hold now, as one of them proves. Throws `USAGE` when nobody does within some
   * seconds.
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
    this.#forgotten.add(id);
    try {
      for (const peer of this.#peersUp()) this.#ask(peer, key);
      await this.#condition.until(
        () => store.key(key.keyId) === undefined,
        AbortSignal.any([signal, late.signal]),
      );
    } finally {
      this.#forgotten.delete(id);
    }
  }

  #peersUp(): readonly PartyName[] {
    const { self, cluster, isUp } = this.#context;
    return partiesOf(cluster).filter((peer) => peer !== self && isUp(peer));
  }

  #ask(peer: PartyName, key: ListedKey): void {
    const { keyId } = key;
    const { confirmed, sharing } = inForce(key);
    // What waits for its confirmation may have the same epoch as the sharing in force.
    const above = confirmed ? sharing.epoch + (isOpen(key) ? 0 : 1) : key.sharings.at(-1)!.sharing.epoch;
    this.#asked.add(questionOf(peer, keyId));
    this.#context.post(peer, 'unconfirmed', { key: keyId, above });
  }

  #tell(peer: PartyName, { sharing, confirmation }: ConfirmedSharing): void {
    this.#context.post(peer, 'certificate', { sharing, certificate: confirmation });
  }

  /** Runs `act` when nothing else uses the key. If others want it alone, this party asks again when they have ended. */
  async #alone(keyId: Uint8Array, act: () => void): Promise<void> {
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
