/**
 * The stored keys of one party in use (docs/security/protocol.md §5, §9): participants agree on a sharing and a set-up, which
 * are loaded, made where they are missing, and shared by all operations of the process.
 *
 * A party tells its peers nothing before it has stored it, and erases nothing before all have confirmed what replaces
 * it. So this party, or any other, may end at any moment and go on later.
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
import type {
  ConfirmedSharing,
  Keystore,
  NewSetup,
  SetupInfo,
  SharingInfo,
  StoredKey,
} from '../storage/keystore/keystore.js';
import type { KeyTerms } from '../storage/keystore/terms.js';
import { lossesOf } from './backups/losses.js';
import { manifestsOf } from './backups/manifests.js';
import { ShareEraser } from './erasure.js';
import type { EventSink, PartyEvent } from './events.js';
import { Freezer } from './freezes/freezer.js';
import type { KeyLog } from './key-log.js';
import { LoadedSetups } from './loaded-setups.js';
import { openSession, type SessionContext } from './session.js';
import { isPending, usableOf } from './sharings.js';

/** What belongs to one operation. Nothing here outlives it: other operations may use what it has loaded. */
export interface OperationContext {
  readonly session: SessionContext;
  /** The prefix of the names of the operation's sessions. New in the process each time, and the same at all participants. */
  readonly name: string;
  readonly emit: EventSink;
  readonly clock: Clock;
}

/** What the participants are going to do with a key. */
export interface KeyUse {
  readonly operation: string;
  readonly parties: readonly PartyName[];
  /** What the participants must agree on besides. */
  readonly terms?: Descriptor | undefined;
  /**
   * Whether other operations may be using the key at the same time. Then nothing is done that would disturb them: if
   * a set-up or a confirmation is missing, all participants end with `NOT_ALONE`, and have changed nothing. They
   * agree beforehand on whether it is so.
   */
  readonly shared?: boolean | undefined;
}

/** A set-up that is kept loaded, so that what is made ahead for it is there when it is used. */
export interface WorkAhead extends Disposable {
  /** Whether the set-up is still stored. */
  readonly isOfUse: () => boolean;
  /** Makes ahead what `count` uses with each of the parties need. */
  readonly prepare: (work: IdleWork, count: number) => Promise<void>;
}

/** A process has one key ring for a key store, and several operations may use it at once. */
export class KeyRing {
  readonly store: Keystore;
  readonly freezer: Freezer;
  readonly #log: KeyLog;
  readonly #eraser: ShareEraser;
  readonly #setups: LoadedSetups;
  readonly #changed: (keyId: Uint8Array) => void;
  /** Keys of which this party may be confirming a sharing at this moment. */
  readonly #confirming = new Set<string>();

  /** `changed` is told of a key whose sharings, terms or freezes may have become others. */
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

  /** Throws `BUG` when this party does not have the key. */
  stored(keyId: Uint8Array): StoredKey {
    const key = this.store.key(keyId);
    invariant(key !== undefined, `there is no key ${printId(keyId)} here`);
    return key;
  }

  /** All parties have confirmed this sharing, which this party has stored or noted: what it replaces is erased. */
  confirm(sharing: Sharing, confirmation?: Confirmation): void {
    this.#recordHolders(sharing);
    this.#outdateTerms(sharing);
    this.#erasing(sharing.keyId, () => this.#eraser.replaced(sharing, confirmation));
  }

  /** The attributes in a recovered manifest count only as long as its sharing does: a thief may have an old share. */
  #outdateTerms({ keyId, shid }: Sharing): void {
    const present = this.store.key(keyId)?.sharings.find(({ confirmed }) => confirmed);
    if (present && !equalBytes(present.sharing.shid, shid)) lossesOf(this.store).outdate(printId(keyId));
  }

  /** Runs what may erase this party's last share of a key. */
  #erasing(keyId: Uint8Array, erase: () => void): void {
    erase();
    if (this.store.key(keyId) === undefined) lossesOf(this.store).setStage(printId(keyId), undefined);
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

  /** Puts a recovered sharing in force of which no confirmation has survived. Only an earlier confirmed sharing is erased for it. */
  useUnconfirmed(sharing: Sharing): void {
    const hasConfirmed = this.stored(sharing.keyId).sharings.some(({ confirmed }) => confirmed);
    this.#outdateTerms(sharing);
    if (hasConfirmed) this.#eraser.overruled(sharing);
    else this.store.preferSharing(sharing.keyId, sharing.shid);
    this.#changed(sharing.keyId);
  }

  /** Stores terms that this party has approved. */
  changeTerms(keyId: Uint8Array, terms: KeyTerms): void {
    this.#storeTerms(keyId, terms);
    lossesOf(this.store).agreed(printId(keyId));
    this.#changed(keyId);
  }

  /** Stores the terms of a recovered key, from its manifest or on the word of `parties`. The key is held until they are verified. */
  recoverTerms(keyId: Uint8Array, terms: KeyTerms, parties?: readonly PartyName[]): void {
    this.#storeTerms(keyId, terms, parties);
    lossesOf(this.store).setStage(printId(keyId), 'unverified');
    this.#changed(keyId);
  }

  /** Stores the attributes from the manifest of a sharing that this party does not hold. */
  recoverOutdatedTerms(keyId: Uint8Array, terms: KeyTerms): void {
    this.#storeTerms(keyId, terms);
    lossesOf(this.store).setStage(printId(keyId), 'outdated');
    this.#changed(keyId);
  }

  /** Changes some terms, but neither name nor kinds. A recovered key that lacks these goes on waiting for them. */
  changeState(keyId: Uint8Array, changed: Partial<Omit<KeyTerms, 'name' | 'kinds'>>): void {
    const { terms } = this.stored(keyId);
    // With the new number, the name and kinds of an old manifest would pass for current ones.
    const isUnverified = lossesOf(this.store).stageOf(printId(keyId)) === 'unverified';
    const { number = terms.number } = isUnverified ? terms : changed;
    this.#storeTerms(keyId, { ...terms, ...changed, number });
    this.#changed(keyId);
  }

  #storeTerms(keyId: Uint8Array, terms: KeyTerms, parties?: readonly PartyName[]): void {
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
    this.store.changeTerms(keyId, terms);
  }

  /** Erases this party's shares of a key that has other holders, on the command of its operator. */
  forget(proved: ConfirmedSharing): void {
    this.#erasing(proved.sharing.keyId, () => this.#eraser.forgotten(proved));
  }

  /** Erases this party's shares of a deleted key, which nothing may be using. `by`: who says that its days are over. */
  erase(keyId: Uint8Array, by: readonly PartyName[] | 'operator'): void {
    this.#erasing(keyId, () => this.#eraser.deleted(keyId, by));
  }

  /** The participants of `use` agree on what they do, and with which sharing and set-up of the key. */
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

  /** This party's share and set-up of the sharing that the participants agree on. The caller disposes them. */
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

  /** Makes a set-up of the sharing among `parties`, which replaces those that it covers. The caller disposes it. */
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
    // Its users share it as it is stored: another operation may have begun to use it already.
    using share = this.store.loadShare(keyId, shid);
    using made = await openSession(session, plan, (run) => confirmedSetup(run, multiplication, share, store));
    this.store.keepSetup(keyId, shid, made.sid);
    emit({ event: 'setup', party: this.self, peers: parties.length - 1 });
    return this.#setups.use(session, sharing, made.sid);
  }

  /**
   * Runs what may confirm one of several sharings of a key. Throws `USAGE` while another such operation runs: the two
   * could confirm different sharings, in another order at each party, and each party would erase what others keep.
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
   * The set-up that `parties` will use next, as far as this party knows, kept loaded for work ahead of its use.
   * Undefined where there is no set-up, or nothing to gain.
   */
  ahead(
    session: Omit<SessionContext, 'progress'>,
    keyId: Uint8Array,
    parties: readonly PartyName[],
  ): WorkAhead | undefined {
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

/** Tells that the participants have agreed on a sharing. */
export const agreedEvent = (party: PartyName, { keyId, epoch }: Sharing): PartyEvent => ({
  event: 'settled',
  party,
  keyId: printId(keyId),
  epoch,
});

/** A set-up in the form in which it is stored. */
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

/** Whether agreement among `parties` may confirm one of several sharings: all parties of the key take part. */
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
