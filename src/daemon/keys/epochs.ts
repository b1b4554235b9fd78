/**
 * Finds parties whose shares are stale, such as after a state folder came back from an old copy. Daemons tell each other the
 * epochs of their shares when a link comes up. A peer can only claim its epochs, so a claim changes nothing on the disk.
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
type Told = ControlBody<'epochs'>['keys'][number];
/** The lowest and the highest epoch of a party's shares of a key; `null`: the party has none. */
type Held = Told['held'];

/** So many claims of a peer are kept that are about keys which this party lacks. */
const MAX_UNKNOWN = 1_000;

/** A party that cannot sign with a key. */
export interface StaleShare {
  /** The key id, hex. */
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
  /** By peer and key id in hex: the claims that did not fit this party's shares when they came. */
  readonly #claims = new Map<PartyName, Map<string, Held>>();
  /** By peer and key id in hex: its names of the keys in those claims. */
  readonly #names = new Map<PartyName, Map<string, string>>();
  /** By key id in hex: what the holders were told of a key that has changed. */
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
        keys: keys.slice(at, at + MAX_EPOCHS).map(toldOf),
      });
  }

  lost(peer: PartyName): void {
    this.#claims.delete(peer);
    this.#names.delete(peer);
  }

  /** This party may have another share of the key: tells the other holders. */
  changed(keyId: Uint8Array): void {
    const { self, isUp, post } = this.#context;
    const key = this.#listed(keyId);
    if (key === undefined || !isInUse(key)) return;
    const told = toldOf(key);
    const text = JSON.stringify(told.held);
    if (this.#announced.get(printId(keyId)) === text) return;
    this.#announced.set(printId(keyId), text);
    for (const peer of inForce(key).sharing.parties)
      if (peer !== self && isUp(peer)) post(peer, 'epochs', { isAnswer: false, keys: [told] });
  }

  /** `peer` tells its epochs. It is answered where they do not fit: this party would not tell it of all such keys otherwise. */
  told(peer: PartyName, { isAnswer, keys }: ControlBody<'epochs'>): void {
    const claims = this.#claims.get(peer) ?? new Map<string, Held>();
    this.#claims.set(peer, claims);
    const answers: Told[] = [];
    const names = this.#names.get(peer) ?? new Map<string, string>();
    this.#names.set(peer, names);
    for (const { key: keyId, held, name } of keys) {
      const key = this.#listed(keyId);
      const own = heldOf(key);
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

  /** Whether `peer` and this party have no sharing of the key in common, as far as the peer has told. `key` is the id in hex. */
  differs(peer: PartyName, key: string): boolean {
    const held = this.#claims.get(peer)?.get(key);
    if (held === undefined) return false;
    const own = heldOf(this.#listed(fromHex(key)!));
    return isBehind(own, held) || isBehind(held, own);
  }

  /** Whether {@link differs} holds for some key. */
  differsInAny(peer: PartyName): boolean {
    const claims = this.#claims.get(peer);
    for (const key of claims?.keys() ?? []) {
      if (this.differs(peer, key)) return true;
      claims?.delete(key);
      this.#names.get(peer)?.delete(key);
    }
    return false;
  }

  /** The first `most` stale shares of the keys that `isWanted` accepts, this party's own among them. */
  stale(most: number, isWanted: (key: string) => boolean = () => true): StaleShare[] {
    const found: StaleShare[] = [];
    const ids = [...new Set([...this.#claims.values()].flatMap((claims) => [...claims.keys()]))];
    // Keys that a single peer has made up must not hide the others.
    const weightOf = (id: string): number =>
      this.#listed(fromHex(id)!)
        ? MAX_PARTIES
        : [...this.#claims.values()].filter((each) => each.has(id)).length;
    const weights = new Map(ids.map((id) => [id, weightOf(id)]));
    for (const id of ids.toSorted((a, b) => weights.get(b)! - weights.get(a)!)) {
      if (found.length >= most) break;
      if (isWanted(id)) found.push(...this.#staleOf(id));
    }
    return found.slice(0, most);
  }

  /** Throws `DISAGREEMENT` when so many holders report newer shares than this party's that the rest cannot sign. */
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
    const own = heldOf(key);
    const claims = [...this.#claims].flatMap(([peer, byKey]) => {
      const held = byKey.get(id);
      return held === undefined ? [] : [{ peer, held }];
    });
    const told = new Set(claims.map(({ peer }) => this.#names.get(peer)?.get(id)));
    const name =
      key === undefined ? (told.size === 1 ? [...told][0] : undefined) : (key.terms.name ?? undefined);
    const stale = (party: PartyName, held: Held, newer: string): StaleShare => ({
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

/** Holders store a new key, and erase a deleted one, at different moments. */
const isInUse = (key: ListedKey): boolean => !isPending(inForce(key)) && key.terms.deletedAt === null;

function heldOf(key: ListedKey | undefined): Held {
  if (key === undefined) return null;
  const epochs = key.sharings.map(({ sharing }) => sharing.epoch);
  // A recovered share without a confirmation may be of a failed refresh, and proves nobody stale.
  const { confirmed, origin } = inForce(key);
  return { oldest: origin === 'backup' && !confirmed ? 0 : Math.min(...epochs), newest: Math.max(...epochs) };
}

function toldOf(key: ListedKey): Told {
  const told = { key: key.keyId, held: heldOf(key) };
  return key.terms.name === null ? told : { ...told, name: key.terms.name };
}

/** Whether all shares of `one` are older than those that `other` has kept. */
const isBehind = (one: Held, other: Held): boolean => other !== null && (one?.newest ?? -1) < other.oldest;
