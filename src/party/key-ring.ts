/**
 * Gives operations access to one party's stored keys (docs/security/protocol.md §5, §9). The participants of
 * an operation first agree on a sharing and a pairwise setup. These are then loaded, and shared by all
 * operations of the process. A missing pairwise setup is created.
 *
 * A party reports nothing to its peers before it has stored it, and erases nothing before all parties have
 * confirmed the replacement. Any party can therefore exit at any moment and continue later.
 */

import { equalBytes } from '../core/bytes.js';
import type { Clock } from '../core/clock.js';
import { invariant, MpcError, type PartyName } from '../core/errors.js';
import { formatPolicy } from '../crypto/access/policy.js';
import {
  type AgreedSharing,
  agreeOnSharing,
  agreeOnSharingRounds,
  type StoredSharing,
} from '../protocol/agree-on-sharing.js';
import type { Confirmation } from '../protocol/key-share.js';
import { printId, type Sharing } from '../protocol/key-share.js';
import { type IdleWork, SETUP_FORMS } from '../protocol/multiplication/multiplication.js';
import { type SharingState, sharingState } from '../protocol/refresh.js';
import type { Descriptor } from '../protocol/session/session.js';
import { confirmedSetup, confirmedSetupRounds, type PairwiseSetup } from '../protocol/setup.js';
import type { KeyAttributes } from '../storage/keystore/attributes.js';
import type {
  ConfirmedSharing,
  Keystore,
  NewSetup,
  SetupInfo,
  SharingInfo,
  StoredKey,
} from '../storage/keystore/keystore.js';
import { recoveryStateOf } from './backups/losses.js';
import { manifestsOf } from './backups/manifests.js';
import { ShareEraser } from './erasure.js';
import type { EventSink, PartyEvent } from './events.js';
import { Freezer } from './freezes/freezer.js';
import type { KeyLog } from './key-log.js';
import { LoadedSetups } from './loaded-setups.js';
import { openSession, type SessionContext } from './session.js';
import { isPending, usableOf } from './sharings.js';

/**
 * The state of one operation. Loaded secrets must not keep a reference to it, because other operations may
 * still use them after this one has ended.
 */
export interface OperationContext {
  readonly session: SessionContext;
  /**
   * The prefix for the names of the operation's sessions. It is unique within the process, and the same at
   * all participants.
   */
  readonly name: string;
  readonly emit: EventSink;
  readonly clock: Clock;
}

/** A description of what the participants are going to do with a key. */
export interface KeyUse {
  readonly operation: string;
  readonly parties: readonly PartyName[];
  /** Further parameters on which the participants must agree. */
  readonly terms?: Descriptor | undefined;
  /**
   * Whether other operations may be using the key at the same time. The participants must agree on this
   * value. If it is true, nothing is done that could disturb those operations: if a pairwise setup or a
   * confirmation is missing, all participants fail with `NOT_ALONE` and change nothing.
   */
  readonly shared?: boolean | undefined;
}

/**
 * A pairwise setup that is kept loaded, so that values precomputed for it are still in memory when it is
 * used.
 */
export interface PrecomputingSetup extends Disposable {
  /** Whether the pairwise setup is still stored. */
  readonly isOfUse: () => boolean;
  /** Precomputes the values for `count` uses with each peer. */
  readonly prepare: (work: IdleWork, count: number) => Promise<void>;
}

/**
 * Manages the stored keys that are in use. A process has one key ring for each key store, and several
 * operations may use it at the same time.
 */
export class KeyRing {
  readonly store: Keystore;
  readonly freezer: Freezer;
  readonly #log: KeyLog;
  readonly #eraser: ShareEraser;
  readonly #setups: LoadedSetups;
  readonly #changed: (keyId: Uint8Array) => void;
  /** The keys for which this party may currently be confirming a sharing. */
  readonly #confirming = new Set<string>();

  /** `changed` is called with the id of a key whose sharings, attributes or freezes may have changed. */
  constructor(store: Keystore, log: KeyLog, changed: (keyId: Uint8Array) => void = () => {}) {
    this.store = store;
    this.freezer = new Freezer(store, log, changed);
    this.#log = log;
    this.#eraser = new ShareEraser(store, log);
    this.#setups = new LoadedSetups(store, log);
    this.#changed = (keyId) => {
      manifestsOf(store).changed(keyId);
      changed(keyId);
    };
  }

  get self(): PartyName {
    return this.store.party;
  }

  /** Returns a stored key. Throws `BUG` if this party does not have it. */
  stored(keyId: Uint8Array): StoredKey {
    const key = this.store.key(keyId);
    invariant(key !== undefined, `there is no key ${printId(keyId)} here`);
    return key;
  }

  /**
   * Records that all parties have confirmed `sharing`, and erases the shares that it replaces. This party
   * must have stored or noted the sharing.
   */
  confirm(sharing: Sharing, confirmation?: Confirmation): void {
    this.#recordHolders(sharing);
    this.#outdateAttributes(sharing);
    this.#erasing(sharing.keyId, () => this.#eraser.replaced(sharing, confirmation));
  }

  /**
   * Marks recovered attributes as outdated if another sharing comes into force. They count only while the
   * sharing of their manifest does, because a thief with an old share could have signed that manifest.
   */
  #outdateAttributes({ keyId, shid }: Sharing): void {
    const present = this.store.key(keyId)?.sharings.find(({ confirmed }) => confirmed);
    if (present && !equalBytes(present.sharing.shid, shid))
      recoveryStateOf(this.store).outdate(printId(keyId));
  }

  /**
   * Runs `erase`, which may erase this party's last share of a key. If it does, also ends any recovery of
   * that key.
   */
  #erasing(keyId: Uint8Array, erase: () => void): void {
    erase();
    if (this.store.key(keyId) === undefined) recoveryStateOf(this.store).setStage(printId(keyId), undefined);
    this.#changed(keyId);
  }

  /** Records who holds a new or reshared key, before this party can use its share. */
  #recordHolders({ keyId, shid, epoch, parties, policy, history }: Sharing): void {
    const key = this.store.key(keyId);
    const info = key?.sharings.find(({ sharing }) => equalBytes(sharing.shid, shid));
    if (key === undefined || info === undefined || info.confirmed) return;
    const { origin } = info;
    if (origin === 'refresh' || origin === 'backup') return;
    const { name, kinds } = key.terms;
    this.#log.record({
      event: 'holders',
      key: printId(keyId),
      origin,
      name: name ?? undefined,
      kinds: [...kinds],
      network: history?.network,
      epoch,
      holders: [...parties],
      policy: formatPolicy(policy),
    });
    this.#log.sync();
  }

  /**
   * Puts a recovered sharing in force although no confirmation of it has survived. Shares are erased only if
   * an earlier sharing is confirmed.
   */
  useUnconfirmed(sharing: Sharing): void {
    const hasConfirmed = this.stored(sharing.keyId).sharings.some(({ confirmed }) => confirmed);
    this.#outdateAttributes(sharing);
    if (hasConfirmed) this.#eraser.overruled(sharing);
    else this.store.preferSharing(sharing.keyId, sharing.shid);
    this.#changed(sharing.keyId);
  }

  /** Stores attributes that this party has approved. */
  changeAttributes(keyId: Uint8Array, terms: KeyAttributes): void {
    this.#storeAttributes(keyId, terms);
    recoveryStateOf(this.store).markAttributesApproved(printId(keyId));
    this.#changed(keyId);
  }

  /**
   * Stores the attributes of a recovered key, which come from its manifest or were reported by `parties`. The
   * key is on hold until they are verified.
   */
  recoverAttributes(keyId: Uint8Array, terms: KeyAttributes, parties?: readonly PartyName[]): void {
    this.#storeAttributes(keyId, terms, parties);
    recoveryStateOf(this.store).setStage(printId(keyId), 'unverified');
    this.#changed(keyId);
  }

  /** Stores the attributes from the manifest of a sharing that this party does not hold. */
  recoverOutdatedAttributes(keyId: Uint8Array, terms: KeyAttributes): void {
    this.#storeAttributes(keyId, terms);
    recoveryStateOf(this.store).setStage(printId(keyId), 'outdated');
    this.#changed(keyId);
  }

  /**
   * Changes attributes other than the name and the message types. A recovered key that lacks those two keeps
   * waiting for them.
   */
  changeState(keyId: Uint8Array, changed: Partial<Omit<KeyAttributes, 'name' | 'kinds'>>): void {
    const { terms } = this.stored(keyId);
    // Keep the old revision number while the attributes are unverified. With a new number, the name and
    // message types from an old manifest would look current.
    const isUnverified = recoveryStateOf(this.store).stageOf(printId(keyId)) === 'unverified';
    const { number = terms.number } = isUnverified ? terms : changed;
    this.#storeAttributes(keyId, { ...terms, ...changed, number });
    this.#changed(keyId);
  }

  #storeAttributes(keyId: Uint8Array, terms: KeyAttributes, parties?: readonly PartyName[]): void {
    const { name, kinds, state, deletedAt } = terms;
    const former = this.stored(keyId).terms.name;
    this.#log.record({
      event: 'terms',
      key: printId(keyId),
      name: name ?? undefined,
      formerName: former === null || former === name ? undefined : former,
      kinds: [...kinds],
      state,
      deletedAt: deletedAt ?? undefined,
      parties: parties && [...parties],
    });
    this.#log.sync();
    this.store.changeAttributes(keyId, terms);
  }

  /** Erases this party's shares of a key that has moved to other holders, on its operator's command. */
  forget(proved: ConfirmedSharing): void {
    this.#erasing(proved.sharing.keyId, () => this.#eraser.forgotten(proved));
  }

  /**
   * Erases this party's shares of a deleted key. No operation may be using the key. `by` says who confirms
   * that the waiting period is over.
   */
  erase(keyId: Uint8Array, by: readonly PartyName[] | 'operator'): void {
    this.#erasing(keyId, () => this.#eraser.deleted(keyId, by));
  }

  /**
   * Runs the session in which the participants of `use` agree on the operation, and on the sharing and the
   * pairwise setup to use.
   */
  async agree(
    { session, name }: Pick<OperationContext, 'session' | 'name'>,
    keyId: Uint8Array,
    use: KeyUse,
  ): Promise<AgreedSharing & { readonly sharing: Sharing }> {
    const key = this.stored(keyId);
    const { operation, parties, terms, shared } = use;
    const sharings = usableOf(key).map(
      (info): StoredSharing => ({
        epoch: info.sharing.epoch,
        shid: info.sharing.shid,
        parties: info.sharing.parties,
        confirmed: info.confirmed,
        pending: isPending(info),
        setups: this.#setups.usable(session, info, parties).map(({ id }) => id),
        loadShare: () => this.store.loadShare(keyId, info.sharing.shid),
      }),
    );
    const agreed = await openSession(
      session,
      {
        id: name,
        operation,
        parties,
        rounds: agreeOnSharingRounds(session.curve),
        keyId,
        sharings,
        terms: shared ? { ...terms, alone: 'no' } : terms,
      },
      (run) => agreeOnSharing(run, session.curve, sharings, shared),
    );
    if (shared && (agreed.outstanding || agreed.setup === undefined)) throw notAlone(keyId);
    const { sharing } = sharingOf(key, agreed.shid);
    if (agreed.confirmed) this.confirm(sharing, agreed.confirmation);
    return { ...agreed, sharing };
  }

  /**
   * Agrees on a sharing with the participants, and returns this party's share and pairwise setup for it. The
   * caller must dispose of the result.
   */
  async open(context: OperationContext, keyId: Uint8Array, use: KeyUse): Promise<SharingState> {
    const agree = () => this.agree(context, keyId, use);
    const mayConfirm = !use.shared && mayConfirmOneOf(this.stored(keyId), use.parties);
    const { sharing, setup } = await (mayConfirm ? this.confirming(keyId, agree) : agree());
    context.emit(agreedEvent(this.self, sharing));
    const pairwise = setup
      ? this.#setups.use(context.session, sharing, setup)
      : await this.setUp(context, sharing, use.parties);
    try {
      return sharingState(this.store.loadShare(keyId, sharing.shid), pairwise);
    } catch (error) {
      pairwise[Symbol.dispose]();
      throw error;
    }
  }

  /**
   * Creates a pairwise setup of the sharing among `parties`, and erases the older setups that it replaces.
   * The caller must dispose of the result.
   */
  async setUp(
    { session, name, emit }: OperationContext,
    sharing: Sharing,
    parties: readonly PartyName[],
  ): Promise<PairwiseSetup> {
    const { multiplication } = session;
    const { keyId, shid } = sharing;
    const store = async (setup: PairwiseSetup): Promise<void> => {
      using stored = toStore(session, setup);
      this.store.addSetup(keyId, shid, stored);
    };
    const plan = {
      id: `${name} setup`,
      operation: 'setup',
      parties,
      keyId,
      sharings: [sharing],
      rounds: confirmedSetupRounds(multiplication),
    };
    // Do not return the setup that the session creates. Return the stored one, which all operations share,
    // because another operation may already have started to use it.
    using share = this.store.loadShare(keyId, shid);
    using made = await openSession(session, plan, (run) => confirmedSetup(run, multiplication, share, store));
    this.store.eraseSupersededSetups(keyId, shid, made.sid);
    emit({ event: 'setup', party: this.self, peers: parties.length - 1 });
    return this.#setups.use(session, sharing, made.sid);
  }

  /**
   * Runs `act`, which may confirm one of several sharings of a key. Throws `USAGE` if another such operation
   * is running. Two of them could confirm different sharings in a different order at each party, and each
   * party would then erase a share that the others keep.
   */
  async confirming<T>(keyId: Uint8Array, act: () => Promise<T>): Promise<T> {
    const key = printId(keyId);
    if (this.#confirming.has(key))
      throw new MpcError('USAGE', `a new sharing of the key ${key} is being confirmed`, {
        hint: 'wait until the confirmation has ended, and start again',
      });
    this.#confirming.add(key);
    try {
      return await act();
    } finally {
      this.#confirming.delete(key);
    }
  }

  /**
   * Loads the pairwise setup that `parties` are expected to use next, and keeps it loaded for precomputation.
   * Returns undefined if there is no such setup, or if the multiplication has nothing to precompute.
   */
  loadForPrecomputation(
    session: Omit<SessionContext, 'progress'>,
    keyId: Uint8Array,
    parties: readonly PartyName[],
  ): PrecomputingSetup | undefined {
    if (!session.multiplication.worksAhead) return undefined;
    const info = this.stored(keyId).sharings.find(({ confirmed }) => confirmed);
    const [usable] = info === undefined ? [] : this.#setups.usable(session, info, parties);
    if (info === undefined || usable === undefined) return undefined;
    const { id } = usable;
    const setup = this.#setups.use(session, info.sharing, id);
    const { multiplication } = setup;
    const peers = parties.filter((name) => name !== this.self);
    const isThis = (stored: SetupInfo): boolean => equalBytes(stored.id, id);
    return {
      isOfUse: () => this.store.key(keyId)?.sharings.some(({ setups }) => setups.some(isThis)) ?? false,
      prepare: async (work, count) => {
        for (const peer of peers) await multiplication.prepare?.(work, peer, count);
      },
      [Symbol.dispose]: () => setup[Symbol.dispose](),
    };
  }
}

/** Returns the event that reports that the participants have agreed on a sharing. */
export const agreedEvent = (party: PartyName, { keyId, epoch }: Sharing): PartyEvent => ({
  event: 'settled',
  party,
  keyId: printId(keyId),
  epoch,
});

/** Converts a pairwise setup to the form in which it is stored. */
export function toStore(
  { multiplication: { name }, cluster: { security } }: SessionContext,
  { sid, parties, seeds, multiplication }: PairwiseSetup,
): NewSetup & Disposable {
  const state = multiplication.save();
  return {
    info: { id: sid, parties, multiplication: SETUP_FORMS[name], security },
    seeds,
    state,
    [Symbol.dispose]: () => state.dispose(),
  };
}

/**
 * Whether an agreement among `parties` may confirm one of several sharings. That requires all parties of a
 * usable sharing to take part.
 */
const mayConfirmOneOf = (key: StoredKey, parties: readonly PartyName[]): boolean =>
  key.sharings.length > 1 &&
  usableOf(key).some(({ sharing }) => sharing.parties.every((party) => parties.includes(party)));

const notAlone = (keyId: Uint8Array): MpcError =>
  new MpcError(
    'NOT_ALONE',
    `the key ${printId(keyId)} needs a pairwise setup or a confirmation, which cannot run while other operations use it`,
    { hint: 'start again when nothing else uses the key' },
  );

function sharingOf({ sharings }: StoredKey, shid: Uint8Array): SharingInfo {
  const info = sharings.find(({ sharing }) => equalBytes(sharing.shid, shid));
  invariant(info, 'a sharing has gone from the store');
  return info;
}
