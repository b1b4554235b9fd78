/**
 * Detects parties with stale (outdated) shares, for example after a state folder was restored from an old
 * copy. When two daemons connect, they send each other the epochs of their shares. What a peer sends for one
 * key is called a claim. A claim cannot be verified, so it never changes anything on disk.
 */
import { fromHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isSatisfied, MAX_PARTIES } from '../../crypto/access/policy.js';
import { inForce, isPending } from '../../party/sharings.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, MAX_EPOCHS } from '../control-messages.js';

type EpochsContext = Pick<DaemonContext, 'self' | 'store' | 'isUp' | 'post'>;
type EpochClaim = ControlBody<'epochs'>['keys'][number];
/** The lowest and the highest epoch of a party's shares of a key, or `null` if the party has no share. */
type EpochRange = EpochClaim['held'];

/**
 * Once this many claims of one peer are stored, that peer's further claims about unknown keys are dropped.
 */
const MAX_UNKNOWN = 1_000;

/** A party that cannot sign with a key, because its share is stale or missing. */
export interface StaleShare {
  /** The key id, in hex. */
  readonly key: string;
  readonly name?: string | undefined;
  readonly party: PartyName;
  /** The epoch of the party's newest share. Missing when the party has none. */
  readonly epoch?: number | undefined;
  readonly message: string;
  readonly hint: string;
}

export class Epochs {
  readonly #context: EpochsContext;
  /**
   * The peers' claims, by peer and then by key id in hex. A claim is stored only if it did not match this
   * party's shares when it arrived.
   */
  readonly #claims = new Map<PartyName, Map<string, EpochRange>>();
  /** The key names that came with the claims in `#claims`, by peer and then by key id in hex. */
  readonly #names = new Map<PartyName, Map<string, string>>();
  /** The epochs that were last announced to the holders after a change, keyed by key id in hex. */
  readonly #announced = new Map<string, string>();

  constructor(context: EpochsContext) {
    this.#context = context;
  }

  linkUp(peer: PartyName): void {
    const keys = this.#context.store
      .list()
      .filter((key) => isInUse(key) && inForce(key).sharing.parties.includes(peer));
    for (let at = 0; at < keys.length; at += MAX_EPOCHS)
      this.#context.post(peer, 'epochs', {
        isAnswer: false,
        keys: keys.slice(at, at + MAX_EPOCHS).map(epochClaimOf),
      });
  }

  lost(peer: PartyName): void {
    this.#claims.delete(peer);
    this.#names.delete(peer);
  }

  /**
   * Called when this party's shares of the key may have changed. Sends the new epochs to the other holders.
   */
  changed(keyId: Uint8Array): void {
    const { self, isUp, post } = this.#context;
    const key = this.#listed(keyId);
    if (key === undefined || !isInUse(key)) return;
    const claimed = epochClaimOf(key);
    const text = JSON.stringify(claimed.held);
    if (this.#announced.get(printId(keyId)) === text) return;
    this.#announced.set(printId(keyId), text);
    for (const peer of inForce(key).sharing.parties)
      if (peer !== self && isUp(peer)) post(peer, 'epochs', { isAnswer: false, keys: [claimed] });
  }

  /**
   * Handles a peer's `epochs` message. For each key whose epochs do not match, replies with this party's own
   * epochs. Otherwise this party could have lost a key without the peer noticing, because only keys that a
   * party has are announced.
   */
  received(peer: PartyName, { isAnswer, keys }: ControlBody<'epochs'>): void {
    const claims = this.#claims.get(peer) ?? new Map<string, EpochRange>();
    this.#claims.set(peer, claims);
    const answers: EpochClaim[] = [];
    const names = this.#names.get(peer) ?? new Map<string, string>();
    this.#names.set(peer, names);
    for (const { key: keyId, held, name } of keys) {
      const key = this.#listed(keyId);
      const own = epochRangeOf(key);
      claims.delete(printId(keyId));
      names.delete(printId(keyId));
      if (!isBehind(own, held) && !isBehind(held, own)) continue;
      if (key !== undefined || claims.size < MAX_UNKNOWN) claims.set(printId(keyId), held);
      if (name !== undefined && claims.has(printId(keyId))) names.set(printId(keyId), name);
      answers.push({ key: keyId, held: own });
    }
    if (!isAnswer && answers.length > 0)
      this.#context.post(peer, 'epochs', { isAnswer: true, keys: answers });
  }

  /**
   * Whether `peer` and this party have no sharing of the key in common, according to the peer's claim. `key`
   * is the key id in hex.
   */
  differs(peer: PartyName, key: string): boolean {
    const held = this.#claims.get(peer)?.get(key);
    if (held === undefined) return false;
    const own = epochRangeOf(this.#listed(fromHex(key)!));
    return isBehind(own, held) || isBehind(held, own);
  }

  /** Whether {@link differs} is true for any key. */
  differsInAny(peer: PartyName): boolean {
    const claims = this.#claims.get(peer);
    for (const key of claims?.keys() ?? []) {
      if (this.differs(peer, key)) return true;
      claims?.delete(key);
      this.#names.get(peer)?.delete(key);
    }
    return false;
  }

  /**
   * Returns up to `limit` stale shares, both of peers and of this party. `isWanted` selects the keys by their
   * ids in hex.
   */
  stale(limit: number, isWanted: (key: string) => boolean = () => true): StaleShare[] {
    const found: StaleShare[] = [];
    const ids = [...new Set([...this.#claims.values()].flatMap((claims) => [...claims.keys()]))];
    // Start with the keys that this party holds, and continue with the keys that the most peers report.
    // Otherwise one peer could fill the list with invented keys, and hide the real ones.
    const weightOf = (id: string): number =>
      this.#listed(fromHex(id)!)
        ? MAX_PARTIES
        : [...this.#claims.values()].filter((each) => each.has(id)).length;
    const weights = new Map(ids.map((id) => [id, weightOf(id)]));
    for (const id of ids.toSorted((a, b) => weights.get(b)! - weights.get(a)!)) {
      if (found.length >= limit) break;
      if (isWanted(id)) found.push(...this.#staleOf(id));
    }
    return found.slice(0, limit);
  }

  /**
   * Throws `DISAGREEMENT` if this party cannot sign with the key because its own share is stale. Both of
   * these must be true:
   *
   * - A peer reports a newer share.
   * - Too few holders still have this party's epoch to form a quorum.
   */
  checkOwn(id: string): void {
    const { self, store } = this.#context;
    if (![...this.#claims.values()].some((claims) => claims.has(id))) return;
    const own = this.#staleOf(id).find(({ party }) => party === self);
    const key = store.key(fromHex(id)!);
    if (own === undefined || key === undefined) return;
    const { parties, policy } = inForce(key).sharing;
    if (isSatisfied(policy, new Set(parties.filter((party) => !this.differs(party, id))))) return;
    throw new MpcError('DISAGREEMENT', own.message, {
      culprits: [self],
      hint: `ask at another party, and ${own.hint}`,
    });
  }

  #staleOf(id: string): StaleShare[] {
    const { self } = this.#context;
    const key = this.#listed(fromHex(id)!);
    if (key !== undefined && !isInUse(key)) return [];
    const own = epochRangeOf(key);
    const claims = [...this.#claims].flatMap(([peer, byKey]) => {
      const held = byKey.get(id);
      return held === undefined ? [] : [{ peer, held }];
    });
    const claimed = new Set(claims.map(({ peer }) => this.#names.get(peer)?.get(id)));
    const name =
      key === undefined ? (claimed.size === 1 ? [...claimed][0] : undefined) : (key.terms.name ?? undefined);
    const stale = (party: PartyName, held: EpochRange, newer: string): StaleShare => ({
      key: id,
      name,
      party,
      epoch: held?.newest,
      message: `${party} has ${held === null ? 'no share' : `a share of epoch ${held.newest}`} of the key ${name ?? id}, and ${newer}`,
      hint:
        `recover the newest backups at ${party} with \`ecdsa-mpc backup recover FOLDER\`, or give ${party} new shares with \`ecdsa-mpc reshare --all --lost ${party}\`; ` +
        'delete nothing before that works: perhaps its state folder comes from an old copy',
    });
    const ahead = claims.filter(({ held }) => isBehind(own, held));
    const reports = ahead.map(({ peer, held }) => `${peer} reports epoch ${held!.oldest}`);
    const holders = key === undefined ? [] : inForce(key).sharing.parties;
    return [
      ...(ahead.length === 0 ? [] : [stale(self, own, reports.toSorted().join(', '))]),
      ...claims
        .filter(({ peer, held }) => holders.includes(peer) && isBehind(held, own))
        .map(({ peer, held }) => stale(peer, held, `${self} has epoch ${own!.oldest}`)),
    ];
  }

  #listed(keyId: Uint8Array): ListedKey | undefined {
    return this.#context.store.list([keyId])[0];
  }
}

/**
 * False for a key that is still being created or is pending deletion. A mismatch is normal for such a key,
 * because its holders do not all store it or erase it at the same moment.
 */
const isInUse = (key: ListedKey): boolean => !isPending(inForce(key)) && key.terms.deletedAt === null;

function epochRangeOf(key: ListedKey | undefined): EpochRange {
  if (key === undefined) return null;
  const epochs = key.sharings.map(({ sharing }) => sharing.epoch);
  // A recovered backup may come from a refresh that later failed. Its epoch is then higher than the epoch in
  // use, and the other holders would wrongly look stale. So report 0 as the oldest epoch, unless all holders
  // are known to have stored the sharing (`confirmed`).
  const { confirmed, origin } = inForce(key);
  return { oldest: origin === 'backup' && !confirmed ? 0 : Math.min(...epochs), newest: Math.max(...epochs) };
}

function epochClaimOf(key: ListedKey): EpochClaim {
  const claimed = { key: key.keyId, held: epochRangeOf(key) };
  return key.terms.name === null ? claimed : { ...claimed, name: key.terms.name };
}

/**
 * Whether all shares in the range `one` are older than the oldest share in the range `other`. Also true if
 * `one` has no share and `other` has one.
 */
const isBehind = (one: EpochRange, other: EpochRange): boolean =>
  other !== null && (one?.newest ?? -1) < other.oldest;
