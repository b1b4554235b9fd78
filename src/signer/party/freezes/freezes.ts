/**
 * This folder implements key freezes at one party (docs/operate/incidents.md).
 *
 * This file holds the state: the encrypted file `freezes` in the state folder, and the freezes that peers
 * have reported. There are two kinds of freeze:
 *
 * - An operator's freeze stops only the operator's own party.
 * - An approver's freeze applies at all parties. Only an approved request can end ("lift") it.
 *
 * The *proof* of a lifting consists of that request's approvals and gate records. A gate record is a party's
 * signed confirmation that it has committed to the request.
 */
import { z } from 'zod';
import { Secret } from '../../../core/bytes.js';
import { decode, decodeAs, encodeAs, UndecodableError } from '../../../core/codec.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import {
  approverFreezeSchema,
  type FreezeLifting,
  type FreezeName,
  freezeNameSchema,
  liftingSchema,
  textOfName,
} from '../../approvals/people/freeze.js';
import { displayPath } from '../../storage/files/files.js';
import { checkFileVersion } from '../../storage/files/folder-version.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';
import { CONTENT_MAX_BYTES } from '../../storage/keystore/sealed.js';

/**
 * The limits on active freezes by approvers:
 *
 * - `onKey`: by one approver, on one key.
 * - `ofPerson`: by one approver, on all keys.
 * - `inAll`: by all approvers, on all keys.
 */
export const FREEZE_LIMITS = { onKey: 4, ofPerson: 256, inAll: 2_048 } as const;

/**
 * The maximum total number of lifted freezes that a party may have after a resharing. A new holder takes over
 * the key's lifted freezes, and refuses the resharing if it would exceed this limit. That leaves space for
 * new freezes in the file `freezes`.
 */
export const MAX_INHERITED_LIFTED = 20_000;

/**
 * The proofs of the latest liftings are kept, so that they can be sent to parties that were offline.
 * Together, these proofs may contain at most this many approvals.
 */
export const MAX_KEPT_APPROVALS = 512;

/**
 * A message between parties reports at most this many freezes by approvers for one key. Leaving out the rest
 * is safe, because one freeze is enough to stop the key.
 */
export const MAX_REPORTED_FREEZES = 32;

const since = z.iso.datetime();

export const freezesSchema = z.strictObject({
  version: z.literal(2),
  /** The freezes of this party's operator. */
  operator: z.array(z.strictObject({ key: freezeNameSchema.shape.key, since })),
  /** The active freezes by approvers. `since` is when this party learned of the freeze. */
  standing: z.array(z.strictObject({ freeze: approverFreezeSchema, since })),
  /** The freezes that were lifted. They are kept forever. */
  lifted: z.array(freezeNameSchema),
  /** The proofs of the latest liftings, oldest first. */
  proofs: z.array(liftingSchema),
});
type FreezesFile = z.output<typeof freezesSchema>;
export type ActiveFreeze = FreezesFile['standing'][number];

const NOTHING: FreezesFile = { version: 2, operator: [], standing: [], lifted: [], proofs: [] };

type FreezesStore = Pick<PublicStore, 'folder' | 'readOwn' | 'writeOwn'>;

/**
 * The freezes of one party. Keys are identified by their ids in hex. A change takes effect in this process
 * even if {@link write} fails.
 */
export class Freezes {
  /**
   * The peers that have sent this party their complete list of freezes (see
   * signer/daemon/decisions/signed-decisions.ts). Always empty without a daemon.
   */
  readonly reconciled = new Set<PartyName>();
  /** Called when the freezes have changed, before they are written. */
  changed: () => void = () => {};
  /** The freezes by the operators of peers. Each entry is the peer's name, a space, and the key id. */
  readonly #byPeers = new Set<string>();
  /**
   * The approvers' freezes that each peer has reported as active, by peer and then by key. Each freeze is
   * identified by `textOfName`.
   */
  readonly #heldBy = new Map<PartyName, Map<string, Set<string>>>();
  readonly #store: FreezesStore;
  /** The time at which this party's operator froze a key, by key. */
  readonly #operator: Map<string, string>;
  /** The active freezes by approvers, by key. No list is empty. */
  readonly #active = new Map<string, readonly ActiveFreeze[]>();
  /** The lifted freezes, indexed by `textOfName`. */
  readonly #lifted: Map<string, FreezeName>;
  #proofs: readonly FreezeLifting[];

  /** Throws `FILE` when the file cannot be read. */
  constructor(store: FreezesStore) {
    const { operator, standing, lifted, proofs } = readFile(store);
    this.#store = store;
    this.#operator = new Map(operator.map(({ key, since }) => [key, since]));
    for (const each of standing) this.add(each);
    this.#lifted = new Map(lifted.map((name) => [textOfName(name), name]));
    this.#proofs = proofs;
  }

  /** Whether the key is frozen at this party. If so, this party sends no partial signature for the key. */
  isFrozen(key: string): boolean {
    return this.#operator.has(key) || this.#active.has(key);
  }

  /** The keys that are frozen here. */
  get keys(): readonly string[] {
    return [...new Set([...this.#operator.keys(), ...this.#active.keys()])];
  }

  /**
   * Returns the time at which this party's operator froze the key, or undefined if there is no such freeze.
   */
  byOperator(key: string): string | undefined {
    return this.#operator.get(key);
  }

  /** Returns the active freezes of the key by approvers, oldest first. */
  byApprovers(key: string): readonly ActiveFreeze[] {
    return this.#active.get(key) ?? [];
  }

  /** Whether `peer` has reported that the key is frozen there. */
  isFrozenAt(peer: PartyName, key: string): boolean {
    // Ignore a reported freeze that this party knows to be lifted. The peer may have missed the lifting while
    // it was offline, but it applies the lifting as soon as it is back.
    const held = [...(this.#heldBy.get(peer)?.get(key) ?? [])];
    return this.isByPeer(peer, key) || held.some((name) => !this.#lifted.has(name));
  }

  /** Whether the operator of `peer` has frozen the key. */
  isByPeer(peer: PartyName, key: string): boolean {
    return this.#byPeers.has(`${peer} ${key}`);
  }

  setByPeer(peer: PartyName, key: string, isFrozen: boolean): void {
    this.#byPeers[isFrozen ? 'add' : 'delete'](`${peer} ${key}`);
  }

  isHeldBy(peer: PartyName, name: FreezeName): boolean {
    return this.#heldBy.get(peer)?.get(name.key)?.has(textOfName(name)) ?? false;
  }

  setHeldBy(peer: PartyName, name: FreezeName, isHeld: boolean): void {
    const keys = this.#heldBy.get(peer) ?? new Map<string, Set<string>>();
    const names = keys.get(name.key) ?? new Set();
    if (!isHeld) names.delete(textOfName(name));
    else if (names.size < MAX_REPORTED_FREEZES)
      this.#heldBy.set(peer, keys.set(name.key, names.add(textOfName(name))));
  }

  forgetHeldBy(peer: PartyName): void {
    this.#heldBy.delete(peer);
  }

  isActive({ key, person, id }: FreezeName): boolean {
    return this.byApprovers(key).some(({ freeze }) => freeze.id === id && freeze.person === person);
  }

  isLifted(name: FreezeName): boolean {
    return this.#lifted.has(textOfName(name));
  }

  /** The lifted freezes of the key, the oldest first. */
  liftedOf(key: string): readonly FreezeName[] {
    return [...this.#lifted.values()].filter((name) => name.key === key);
  }

  /** The proofs of the latest liftings. */
  get proofs(): readonly FreezeLifting[] {
    return this.#proofs;
  }

  /** The number of active freezes by approvers. */
  get size(): number {
    return this.#all.length;
  }

  get liftedCount(): number {
    return this.#lifted.size;
  }

  /**
   * Returns the reason why no more freezes by this approver can be stored, or undefined if no limit is
   * reached.
   */
  limitReachedBy({ key, person }: FreezeName): string | undefined {
    const all = this.#all;
    const own = all.filter(({ freeze }) => freeze.person === person);
    if (own.filter(({ freeze }) => freeze.key === key).length >= FREEZE_LIMITS.onKey)
      return `${person} has frozen this key ${FREEZE_LIMITS.onKey} times already`;
    if (own.length >= FREEZE_LIMITS.ofPerson)
      return `${FREEZE_LIMITS.ofPerson} freezes by ${person} are already active`;
    return all.length >= FREEZE_LIMITS.inAll
      ? `${FREEZE_LIMITS.inAll} freezes by approvers are already active`
      : undefined;
  }

  /** Sets the operator's freeze, or lifts it if `since` is undefined. */
  setByOperator(key: string, since: string | undefined): void {
    if (since === undefined) this.#operator.delete(key);
    else this.#operator.set(key, since);
  }

  add(standing: ActiveFreeze): void {
    const { key } = standing.freeze;
    this.#active.set(key, [...this.byApprovers(key), standing]);
  }

  /** Lifts a freeze permanently, even if this party has not yet received that freeze. */
  lift({ key, person, id }: FreezeName, proof?: FreezeLifting): void {
    const name = { key, person, id };
    const rest = this.byApprovers(key).filter(({ freeze }) => textOfName(freeze) !== textOfName(name));
    if (rest.length === 0) this.#active.delete(key);
    else this.#active.set(key, rest);
    this.#lifted.set(textOfName(name), name);
    if (proof !== undefined) this.#proofs = latestOf([...this.#proofs, proof]);
  }

  /** The content of the file `freezes`. */
  get content(): FreezesFile {
    return {
      version: 2,
      operator: Array.from(this.#operator, ([key, since]) => ({ key, since })),
      standing: this.#all,
      lifted: [...this.#lifted.values()],
      proofs: [...this.#proofs],
    };
  }

  /** Puts all changes on the disk. Throws `FILE` when it cannot. */
  write(): void {
    this.changed();
    using content = Secret.own(encodeAs(freezesSchema, this.content));
    this.#store.writeOwn('freezes', content);
  }

  get #all(): ActiveFreeze[] {
    return [...this.#active.values()].flat();
  }
}

/**
 * Returns the freezes of an open key store. The file is read on first use. Throws `FILE` if it cannot be
 * read.
 */
export const freezesOf = memoized((store: FreezesStore) => new Freezes(store));

/**
 * Returns as many of the latest `liftings` as fit within {@link MAX_KEPT_APPROVALS}. The size of a lifting is
 * the number of its approvals or of its gate records, whichever is larger.
 */
export function latestOf(liftings: readonly FreezeLifting[]): readonly FreezeLifting[] {
  let approvals = 0;
  const tooOld = liftings.findLastIndex((each) => {
    approvals += Math.max(each.approvals.length, each.gateRecords?.length ?? 0);
    return approvals > MAX_KEPT_APPROVALS;
  });
  return liftings.slice(tooOld + 1);
}

function readFile(store: FreezesStore): Omit<FreezesFile, 'version'> {
  using content = store.readOwn('freezes');
  if (content === undefined) return NOTHING;
  try {
    return decodeAs(freezesSchema, content.bytes, CONTENT_MAX_BYTES, Infinity);
  } catch (cause) {
    if (!(cause instanceof UndecodableError)) throw cause;
    checkFileVersion(
      store.folder,
      'freezes',
      decode(content.bytes, CONTENT_MAX_BYTES, Infinity),
      NOTHING.version,
    );
    const what = `the file freezes in ${displayPath(store.folder)} was written by a newer version of ecdsa-mpc`;
    throw new MpcError('FILE', what, { hint: 'update ecdsa-mpc', cause });
  }
}
