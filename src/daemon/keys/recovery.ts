/**
 * Gets back from the peers what a party has lost beside its shares (docs/protocol.md §12): the terms of its keys, its sums, and its own
 * suspensions and freezes. Terms can allow something, so holders must agree on them. The rest only forbids, so one peer's word counts.
 */
import { equalBytes, fromHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { type Losses, lossesOf } from '../../party/backups/losses.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import { inForce, newestOf } from '../../party/key-ring.js';
import { highestNumber } from '../../party/operations/terms.js';
import { sharesSince } from '../../party/share-age.js';
import { printId } from '../../protocol/key-share.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import { type Agreement, agreementOf, type Held } from './agreed-terms.js';
import { lostSumsOf, SUMS_MILLIS } from './lost-sums.js';
import { MAX_ASKED, MAX_FROZEN_KEYS, MAX_SUMS } from './recovery-messages.js';

type RecoveryContext = Pick<
  DaemonContext,
  'self' | 'store' | 'keys' | 'policyApprovals' | 'isUp' | 'post' | 'clock'
>;

/** A key that its other holders have erased is erased here after the usual days of waiting, if they still say so then. */
const DELETION_MILLIS = 30 * 86_400_000;

export class Recovery {
  readonly #context: RecoveryContext;
  readonly #losses: Losses;
  /** By key id in hex: what the other holders have told. */
  readonly #told = new Map<string, Map<PartyName, Held>>();
  /** By key id in hex: the holders that have asked for the terms. They are told of each change. */
  readonly #askers = new Map<string, Set<PartyName>>();
  /** The peers that have not answered yet what they remember. */
  readonly #asked = new Map<PartyName, () => void>();
  #awaitedSums: readonly PartyName[] = [];

  /** Throws `FILE` when the file of losses cannot be read. */
  constructor(context: RecoveryContext) {
    this.#context = context;
    this.#losses = lossesOf(context.store);
    this.#useSums();
  }

  /**
   * Asks `peer`, and calls `greet`. A greeting without this party's former suspensions and freezes would lift them at the peer. So
   * `greet` waits until the peer has told them.
   */
  linkUp(peer: PartyName, greet: () => void): void {
    const { store, post } = this.#context;
    const { folder } = this.#losses;
    const isUnheard = folder !== null && !Object.hasOwn(folder.sums, peer);
    if (isUnheard) this.#asked.set(peer, greet);
    else greet();
    const keys = store
      .list(this.#losses.keys.map((key) => fromHex(key)!))
      .filter((key) => newestOf(key).sharing.parties.includes(peer))
      .map(({ keyId }) => keyId);
    if (isUnheard) post(peer, 'recovering', { keys: [], folder: true });
    for (let at = 0; at < keys.length; at += MAX_ASKED)
      post(peer, 'recovering', { keys: keys.slice(at, at + MAX_ASKED), folder: false });
  }

  /** `peer` has recovered shares. */
  asked(peer: PartyName, { keys, folder }: ControlBody<'recovering'>): void {
    const { store, policyApprovals, post, clock } = this.#context;
    if (folder) {
      const frozen = [...(freezesOf(store).told.get(peer) ?? [])].filter(([, { operator }]) => operator);
      post(peer, 'remembered', {
        suspended: policyApprovals.people.suspensions
          .filter(({ by }) => by === peer)
          .map((each) => each.person),
        frozen: frozen.slice(0, MAX_FROZEN_KEYS).map(([key]) => fromHex(key)!),
        sums: [...policyApprovals.spending.recent(clock.now(), MAX_SUMS)],
      });
    }
    for (const { keyId } of store.list(keys))
      this.#askers.set(printId(keyId), (this.#askers.get(printId(keyId)) ?? new Set<PartyName>()).add(peer));
    if (keys.length > 0) this.#tell(peer, keys);
  }

  /** The key may have other terms. */
  changed(keyId: Uint8Array): void {
    for (const peer of this.#askers.get(printId(keyId)) ?? [])
      if (this.#context.isUp(peer)) this.#tell(peer, [keyId]);
  }

  /** `peer` tells its terms. */
  told(peer: PartyName, { keys }: ControlBody<'terms-held'>): void {
    for (const { key: keyId, held } of keys) {
      const key = printId(keyId);
      if (!this.#losses.lacksTerms(key)) continue;
      this.#told.set(key, (this.#told.get(key) ?? new Map<PartyName, Held>()).set(peer, held));
      const stored = this.#stored(keyId);
      const agreement = stored && this.#agreementOn(stored);
      if (stored && agreement) this.#take(stored, agreement);
    }
  }

  /** `peer` tells what it remembers of this party. Its word is taken once. */
  remembered(peer: PartyName, { suspended, frozen, sums }: ControlBody<'remembered'>): void {
    const { store, keys, policyApprovals, clock } = this.#context;
    const greet = this.#asked.get(peer);
    const { folder } = this.#losses;
    if (greet === undefined || folder === null) return;
    this.#asked.delete(peer);
    for (const key of store.list(frozen))
      if (newestOf(key).sharing.parties.includes(peer)) keys.freezer.freeze(printId(key.keyId), clock.now());
    policyApprovals.suspendAgain(suspended);
    // No peer can make an amount count for more than a day.
    const latest = folder.at + SUMS_MILLIS - 86_400_000;
    const earlier = sums.filter(({ until }) => until <= clock.now().getTime() + SUMS_MILLIS);
    this.#losses.heard(
      peer,
      earlier.map((entry) => ({ ...entry, until: Math.min(entry.until, latest) })),
    );
    this.#useSums();
    greet();
  }

  /** What has not come back, and what to do, in sentences. */
  problems(): string[] {
    const { self, store, clock } = this.#context;
    const byReason = new Map<string, string[]>();
    for (const { keyId } of store.list(this.#losses.keys.map((key) => fromHex(key)!))) {
      const stored = this.#stored(keyId);
      const reason = stored && this.#whyLacking(stored);
      if (reason) byReason.set(reason, [...(byReason.get(reason) ?? []), printId(keyId).slice(0, 8)]);
    }
    const problems = Array.from(byReason, ([reason, ids]) => {
      const named = `${ids.slice(0, 10).join(', ')}${ids.length > 10 ? `, and ${ids.length - 10} more` : ''}`;
      return `${self} lacks name and kinds of ${ids.length === 1 ? '1 key' : `${ids.length} keys`} (${named}): ${reason}`;
    });
    const isHeld = clock.now().getTime() < (this.#losses.folder?.at ?? 0) + SUMS_MILLIS;
    if (isHeld && this.#awaitedSums.length > 0)
      problems.push(
        `limits per day count as used up for a day, or until more of ${this.#awaitedSums.join(', ')} have told their sums`,
      );
    return problems;
  }

  #whyLacking(stored: StoredKey): string {
    const { self } = this.#context;
    const agreed = this.#agreementOn(stored)?.told[0];
    if (agreed === 'none')
      return 'the other holders have erased their shares, so the share here is to be deleted, too';
    if (agreed === 'lost') return 'all holders have lost them; give them with `ecdsa-mpc keys terms`';
    if (typeof agreed === 'object')
      return `another key has the name ${agreed.terms.name} here; rename that key, and restart the daemon`;
    const told = this.#told.get(printId(stored.keyId));
    const silent = newestOf(stored).sharing.parties.filter((name) => name !== self && !told?.has(name));
    const why =
      silent.length > 0
        ? `no answer from ${silent.join(', ')}; start their daemons`
        : 'too few holders tell the same; run `ecdsa-mpc keys terms` at another party';
    return `${why}, or repeat \`ecdsa-mpc backup recover\` with --trust and the holders that you believe`;
  }

  /** A damaged key has errors of its own, and must not let a message of a peer end the daemon. */
  #stored(keyId: Uint8Array): StoredKey | undefined {
    try {
      return this.#context.store.key(keyId);
    } catch (error) {
      if (error instanceof MpcError && error.code === 'FILE') return undefined;
      throw error;
    }
  }

  #agreementOn(stored: StoredKey): Agreement | undefined {
    const told = this.#told.get(printId(stored.keyId)) ?? new Map();
    return agreementOf(newestOf(stored).sharing, this.#context.self, told, this.#losses.trusted);
  }

  #take(stored: StoredKey, { parties, told }: Agreement): void {
    const { store, keys, clock } = this.#context;
    const { keyId } = stored;
    const now = clock.now();
    if (told[0] === 'lost') return void this.#takeDefaults(stored, parties);
    const held = told.filter((each) => typeof each === 'object');
    if (held[0] === undefined) {
      if (stored.terms.deletedAt !== null) return;
      const deletedAt = new Date(now.getTime() + DELETION_MILLIS).toISOString();
      // The holders may be about to recover their own shares, so the key goes on waiting for its terms.
      this.#losses.hold(printId(keyId), stored.terms.state === 'enabled');
      return void keys.changeState(keyId, { state: 'pending-deletion', deletedAt }, parties);
    }
    const { name } = held[0].terms;
    const namesake = name === null ? undefined : store.find(name).find((each) => each.terms.name === name);
    if (namesake !== undefined && !equalBytes(namesake.keyId, keyId)) return;
    // Of numbers and times that differ, those count that do least harm.
    const number = Math.max(0, Math.min(highestNumber(now), ...held.map(({ terms }) => terms.number)));
    const latest = held.toSorted(
      (a, b) => Date.parse(b.terms.deletedAt ?? '') - Date.parse(a.terms.deletedAt ?? ''),
    );
    for (const { shid, since } of held) store.backdateSharing(keyId, shid, since);
    keys.changeTerms(keyId, { ...latest[0]!.terms, number }, parties);
    this.#told.delete(printId(keyId));
  }

  /** All holders have lost the terms. On Ed25519 the kind `bytes` can pay, so such a key goes on waiting for `keys terms`. */
  #takeDefaults({ keyId, terms, curve }: StoredKey, parties: readonly PartyName[]): void {
    const { keys } = this.#context;
    const key = printId(keyId);
    // Holders that had not recovered their shares yet have looked as if they had erased them.
    const revived = this.#losses.seemsErased(key) && ({ state: 'enabled', deletedAt: null } as const);
    if (curve.name !== 'Ed25519') return void keys.changeTerms(keyId, { ...terms, ...revived }, parties);
    if (revived) keys.changeState(keyId, revived, parties);
    if (this.#losses.isHeld(key)) this.#losses.release(key);
  }

  #tell(peer: PartyName, keyIds: readonly Uint8Array[]): void {
    const { store, post } = this.#context;
    const keys = keyIds.flatMap((key): ControlBody<'terms-held'>['keys'] => {
      const [listed] = store.list([key]);
      // A key that cannot be read is on no list, and may be this one.
      if (listed === undefined) return store.faults.length > 0 ? [] : [{ key, held: 'none' }];
      const { shid, parties } = inForce(listed).sharing;
      if (!parties.includes(peer)) return [{ key, held: 'none' }];
      if (this.#losses.lacksTerms(printId(key))) return [{ key, held: 'lost' }];
      return [{ key, held: { terms: listed.terms, shid, since: sharesSince(store, listed).toISOString() } }];
    });
    post(peer, 'terms-held', { keys });
  }

  #useSums(): void {
    const { store, policyApprovals, clock } = this.#context;
    const end = (this.#losses.folder?.at ?? 0) + SUMS_MILLIS;
    if (clock.now().getTime() >= end) return;
    const { entries, awaited } = lostSumsOf(
      store,
      store.list().flatMap(({ keyId }) => this.#stored(keyId) ?? []),
    );
    this.#awaitedSums = awaited;
    policyApprovals.spending.inherit(entries, awaited.length > 0 ? end : 0);
  }
}
