import { equalBytes } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { printId, type Sharing } from '../../mpc/protocol/key-share.js';
import { SETUP_FORMS } from '../../mpc/protocol/multiplication/multiplication.js';
import { type PairwiseSetup, pairwiseSetup } from '../../mpc/protocol/setup.js';
import type { Keystore, SetupInfo } from '../storage/keystore/keystore.js';
import type { KeyLog } from './key-log.js';
import type { SessionContext } from './session.js';

/**
 * Loads pairwise setups from the key store. All operations of the process use the same loaded instance of a
 * setup.
 *
 * While a setup is in use, each party checks that its peers follow the protocol. If such a check fails, the
 * setup is invalid and must never be used again.
 */
export class LoadedSetups {
  readonly #store: Keystore;
  readonly #log: KeyLog;
  /** The pairwise setups in use, by id, each with a reference count. */
  readonly #loaded = new Map<string, { readonly setup: PairwiseSetup; users: number }>();
  /**
   * The ids of invalid pairwise setups that could not be erased. After a restart, the audit log provides
   * these ids.
   */
  readonly #invalidIds = new Set<string>();

  constructor(store: Keystore, log: KeyLog) {
    this.#store = store;
    this.#log = log;
  }

  /**
   * Returns a reference to the stored pairwise setup `id`. The caller must dispose of the reference. All
   * operations use the same instance, so a failed check in one operation stops the others before their next
   * message.
   */
  use(session: Pick<SessionContext, 'multiplication'>, sharing: Sharing, id: Uint8Array): PairwiseSetup {
    const key = printId(id);
    const loaded = this.#loaded.get(key) ?? { setup: this.#read(session, sharing, id), users: 0 };
    this.#loaded.set(key, loaded);
    loaded.users += 1;
    let isReferenced = true;
    const dispose = () => {
      if (!isReferenced) return;
      isReferenced = false;
      loaded.users -= 1;
      if (loaded.users > 0) return;
      this.#loaded.delete(key);
      loaded.setup[Symbol.dispose]();
    };
    return { ...loaded.setup, [Symbol.dispose]: dispose };
  }

  #read(
    { multiplication }: Pick<SessionContext, 'multiplication'>,
    { keyId, shid }: Sharing,
    id: Uint8Array,
  ): PairwiseSetup {
    // Another operation may have invalidated the setup since the participants chose it.
    const isStored = this.#stored(keyId, shid).some((each) => equalBytes(each.id, id));
    if (!isStored || this.#invalidIds.has(printId(id)))
      throw new MpcError('NOT_ALONE', `the pairwise setup of the key ${printId(keyId)} is no longer valid`, {
        hint: 'try again: the next use of the key runs a new pairwise setup',
      });
    using stored = this.#store.loadSetup(keyId, shid, id);
    const state = multiplication.restore(stored.state);
    // A failed check invalidates the setup. Store that before the failure has any other effect.
    state.beforeVoid = (peer) => this.#retire(keyId, shid, id, peer);
    const seeds = new Map([...stored.seeds].map(([peer, seed]) => [peer, seed.clone()]));
    return pairwiseSetup({ sid: id, parties: stored.info.parties, seeds, multiplication: state });
  }

  /**
   * Records that `peer` has failed a check, and erases the pairwise setup. Each failed check can tell the
   * peer something about this party's secrets, so the setup is no longer safe. Throws if either step fails.
   */
  #retire(keyId: Uint8Array, shid: Uint8Array, id: Uint8Array, peer: PartyName): void {
    const key = printId(keyId);
    const setup = printId(id);
    this.#invalidIds.add(setup);
    // The record comes first. Otherwise a crash could leave the setup missing, which tells the peer that its
    // guess was wrong, and no record that keeps it from guessing again.
    try {
      this.#record(key, setup, peer, true);
    } finally {
      try {
        this.#store.eraseSetup(keyId, shid, id);
        this.#invalidIds.delete(setup);
      } finally {
        const erased = !this.#invalidIds.has(setup);
        this.#log.emit({ event: 'setup-void', party: this.#store.party, keyId: key, peer, erased });
        if (!erased) this.#record(key, setup, peer, false);
      }
    }
  }

  /**
   * Records that `peer` has failed a check while the session `sid` made a pairwise setup, which is therefore
   * never stored. Throws if the record does not reach the disk.
   */
  recordFailedSetup(keyId: Uint8Array, sid: Uint8Array, peer: PartyName): void {
    const key = printId(keyId);
    try {
      this.#record(key, printId(sid), peer, true);
    } finally {
      this.#log.emit({ event: 'setup-void', party: this.#store.party, keyId: key, peer, erased: true });
    }
  }

  #record(key: string, setup: string, peer: PartyName, erased: boolean): void {
    this.#log.record({ event: 'setup-void', key, setup, peer, erased });
    this.#log.sync();
  }

  /**
   * Returns the peers that have failed a check, each with the ids of those keys. The audit log keeps a failed
   * check until its key is reshared or erased.
   */
  caughtPeers(): ReadonlyMap<PartyName, ReadonlySet<string>> {
    const caught = new Map<PartyName, Set<string>>();
    for (const { peer, key } of this.#log.audit.failedChecks())
      caught.set(peer, (caught.get(peer) ?? new Set<string>()).add(key));
    return caught;
  }

  /**
   * Erases the invalid setups of a key that a crash or a failing disk has left behind. Call it before writing
   * a record with which the audit log forgets them.
   */
  eraseInvalid(keyId: Uint8Array): void {
    for (const { sharing, setups } of this.#store.key(keyId)?.sharings ?? [])
      for (const { id } of setups)
        if (this.#log.audit.isVoid(printId(id))) this.#store.eraseSetup(keyId, sharing.shid, id);
  }

  /**
   * Returns the ids of a sharing's pairwise setups that `parties` can use under the current configuration,
   * newest first.
   */
  usable(
    { multiplication: { name }, cluster: { security } }: Pick<SessionContext, 'multiplication' | 'cluster'>,
    keyId: Uint8Array,
    shid: Uint8Array,
    parties: readonly PartyName[],
  ): readonly Uint8Array[] {
    const isVoid = (id: string): boolean =>
      name === 'ot' && (this.#invalidIds.has(id) || this.#log.audit.isVoid(id));
    return this.#stored(keyId, shid)
      .filter((setup) => isSetupUsableFor(setup, { multiplication: name, security, parties }))
      .map(({ id }) => id)
      .filter((id) => !isVoid(printId(id)));
  }

  #stored(keyId: Uint8Array, shid: Uint8Array): readonly SetupInfo[] {
    const sharings = this.#store.key(keyId)?.sharings ?? [];
    return sharings.find(({ sharing }) => equalBytes(sharing.shid, shid))?.setups ?? [];
  }
}

/**
 * Whether a pairwise setup has the wanted multiplication protocol and security level, and includes all the
 * wanted parties.
 */
export const isSetupUsableFor = (
  setup: SetupInfo,
  wanted: { readonly multiplication: keyof typeof SETUP_FORMS } & Pick<SetupInfo, 'security' | 'parties'>,
): boolean =>
  setup.multiplication === SETUP_FORMS[wanted.multiplication] &&
  setup.security === wanted.security &&
  wanted.parties.every((party) => setup.parties.includes(party));
