/**
 * Simulates random "lives" of one key on six machines. In a life, the key is reshared repeatedly to different
 * holders, while machines are switched off, crash at any step, fail permanently, or are restored from an
 * earlier disk image.
 *
 * The key store and the succession rules are real, while sessions are replaced by function calls. The
 * simulation shows that the order of steps and the rules in src/mpc/protocol/succession.ts never lose the key,
 * and leave exactly one sharing of it.
 */
import { randomBytes, Secret } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import {
  allOf,
  formatPolicy,
  isSatisfied,
  leaves,
  type Policy,
  parsePolicy,
} from '#src/mpc/crypto/access/policy.js';
import { publicShares, share } from '#src/mpc/crypto/access/sharing.js';
import { curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { makeKeyShare, makeSharing, printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { checkSuccession, type KnownSharing } from '#src/mpc/protocol/succession.js';
import { knownSharingsOf, ownRecordOf, sharingsToReport } from '#src/signer/party/operations/reshare.js';
import { inForce } from '#src/signer/party/sharings.js';
import { folderInMemory, type SecretFolder } from '#src/signer/storage/files/folder.js';
import { Keystore, type StoredKey } from '#src/signer/storage/keystore/keystore.js';
import type { Dice } from './world.js';

/** A safety rule that a test can disable, to show why the rule is needed. */
export type Rule =
  /** All participants record the new sharing before any party stores a share of it. */
  | 'noted first'
  /** The holders that are absent from a resharing must not be able to use the key by themselves. */
  | 'the absent do not suffice'
  /** Old shares are erased only after all new shares are stored. */
  | 'confirmation first'
  /** A party that stops being a holder keeps the confirmation of the sharing that replaced its own. */
  | 'leavers keep the confirmation';

const curve = curveByName('P-256');
const x = curve.randomScalar(randomBytes);
/** Returns the same point in affine form, which is many times faster to encode. */
const affine = (point: Point): Point => curve.point(point.toBytes())!;
const publicKey = affine(curve.multiplyBase(x));
const confirmation = { sid: new Uint8Array(32), proofs: [] };
const NAMES = ['alice', 'bob', 'charlie', 'dave', 'erin', 'frank'];

/**
 * The shares of the key for each signing policy. They are dealt only once, because lives differ only in which
 * machine has which share, and when.
 */
const dealings = new Map<string, ReturnType<typeof deal>>();

function deal(policy: Policy) {
  const { shares, commitments } = share(curve, policy, x, randomBytes);
  const points = [...publicShares(curve, policy, commitments)];
  return { shares, publicShares: new Map(points.map(([party, point]) => [party, affine(point)])) };
}

function dealt(policy: Policy): ReturnType<typeof deal> {
  const name = formatPolicy(policy);
  const known = dealings.get(name) ?? deal(policy);
  dealings.set(name, known);
  return known;
}

const sharingFor = (policy: Policy, epoch: number, dice: Dice): Sharing =>
  makeSharing(
    { curve, policy, epoch, publicKey, publicShares: dealt(policy).publicShares },
    { sid: dice.bytes(32), chainCode: new Uint8Array(32), onceWhole: false },
  );

class Machine {
  isUp = true;
  isDead = false;
  #folder = folderInMemory();
  #image: SecretFolder | undefined;
  readonly #fileKey = new Uint8Array(32).fill(1);
  store: Keystore;

  constructor(readonly self: PartyName) {
    this.store = this.#open();
  }

  #open(): Keystore {
    return Keystore.inMemory(this.self, this.#folder, Secret.own(Uint8Array.from(this.#fileKey)));
  }

  get key(): StoredKey | undefined {
    return this.store.keys()[0];
  }

  holds({ keyId, shid }: Sharing): boolean {
    const id = printId(shid);
    return this.store.key(keyId)?.sharings.some(({ sharing }) => printId(sharing.shid) === id) ?? false;
  }

  keep(sharing: Sharing): void {
    const secret = Secret.fromBigint(dealt(sharing.policy).shares.get(this.self)!, 32);
    using held = makeKeyShare(sharing, this.self, secret);
    this.store.addSharing(held, 'reshare');
  }

  /** Saves an image of the disk, which `setBack` can restore later. */
  takeImage(): void {
    this.#image = copyOf(this.#folder);
  }

  setBack(): boolean {
    if (this.#image === undefined) return false;
    this.store[Symbol.dispose]();
    this.#folder = copyOf(this.#image);
    this.store = this.#open();
    return true;
  }
}

const copyOf = (folder: SecretFolder): SecretFolder => {
  const copy = folderInMemory();
  for (const name of folder.list()) copy.replace(name, folder.read(name, Number.MAX_SAFE_INTEGER, '')!);
  return copy;
};

/** Thrown when a resharing cannot start, or is interrupted by a simulated crash. */
class Cut extends Error {}

interface Change {
  readonly policy: Policy;
  readonly lost?: readonly PartyName[];
  /** The running machines that the initiator can reach. */
  readonly reached?: readonly PartyName[];
  /** The number of the step before which the resharing is interrupted. */
  readonly cutAt?: number | undefined;
}

/** A scripted life: the key's initial signing policy, and the resharings with their initiators. */
export interface Plan {
  readonly policy: Policy;
  readonly changes: readonly (readonly [initiator: PartyName, change: Change])[];
}

export class Life {
  readonly history: string[] = [];
  readonly #dice: Dice;
  readonly #without: Rule | undefined;
  readonly #machines: readonly Machine[] = NAMES.map((name) => new Machine(name));
  /**
   * All sharings so far, each with the machines that have failed permanently or been restored since its
   * creation.
   */
  readonly #made = new Map<Sharing, Set<PartyName>>();
  #liar: PartyName | undefined;

  constructor(dice: Dice, without?: Rule) {
    this.#dice = dice;
    this.#without = without;
  }

  /**
   * Runs a random life, or the given plan. Returns a description of the problem, or undefined if there was
   * none.
   */
  live(plan?: Plan): string | undefined {
    const first = sharingFor(plan?.policy ?? this.#policyOf(this.#some(NAMES)), 0, this.#dice);
    this.#made.set(first, new Set());
    for (const machine of this.#at(first.parties)) {
      machine.keep(first);
      machine.store.confirmSharing(first.keyId, first.shid, confirmation);
    }
    for (const [self, change] of plan?.changes ?? []) this.#try(this.#at([self])[0]!, change);
    if (plan !== undefined) return this.#settle();
    if (this.#dice.oneIn(8)) this.#lie();
    for (let steps = 3 + this.#dice.below(10); steps > 0; steps -= 1) {
      this.#happen();
      if (this.#usable().length === 0) return 'the key is lost';
    }
    return this.#settle();
  }

  dispose(): void {
    for (const { store } of this.#machines) store[Symbol.dispose]();
  }

  #happen(): void {
    const dice = this.#dice;
    const machine = dice.pick(this.#machines);
    switch (dice.below(8)) {
      case 0:
      case 1:
      case 2:
      case 3: {
        const policy = this.#policyOf(this.#some(this.#on().map(({ self }) => self)));
        const reached = dice.oneIn(2) ? NAMES : this.#some(NAMES);
        this.#try(machine, { policy, reached, cutAt: dice.oneIn(3) ? undefined : dice.below(16) });
        return;
      }
      case 4:
        machine.isUp = !machine.isDead && !machine.isUp;
        this.history.push(`${machine.self} is ${machine.isUp ? 'on' : 'off'}`);
        return;
      case 5:
        if (machine.isDead || !this.#canLose(machine)) return;
        if (dice.oneIn(2) && machine.setBack()) this.history.push(`${machine.self} is set back`);
        else {
          machine.isDead = true;
          machine.isUp = false;
          this.history.push(`${machine.self} dies`);
        }
        for (const gone of this.#made.values()) gone.add(machine.self);
        return;
      case 6:
        machine.takeImage();
        return;
      default:
        this.#handOn(machine, dice.pick(this.#machines));
    }
  }

  /**
   * Makes one machine dishonest. From then on, it hides the sharings that it knows of, and its shares count
   * as deleted even if it has confirmed them.
   */
  #lie(): void {
    const liar = this.#dice.pick(this.#machines);
    if (!this.#canLose(liar)) return;
    this.#liar = liar.self;
    this.history.push(`${liar.self} lies`);
  }

  /**
   * Whether every sharing still has an honest quorum without this machine. The simulation never loses more
   * machines than that.
   */
  #canLose({ self }: Machine): boolean {
    return [...this.#made].every(([{ policy }, gone]) =>
      isSatisfied(
        policy,
        new Set(NAMES.filter((name) => name !== self && name !== this.#liar && !gone.has(name))),
      ),
    );
  }

  #on(): Machine[] {
    return this.#machines.filter(({ isUp }) => isUp);
  }

  #at(names: readonly PartyName[]): Machine[] {
    return this.#machines.filter(({ self }) => names.includes(self));
  }

  #some(names: readonly PartyName[]): PartyName[] {
    const shuffled = names.map((name) => [this.#dice.below(1e9), name] as const).sort(([a], [b]) => a - b);
    const some = shuffled.slice(0, 2 + this.#dice.below(3)).map(([, name]) => name);
    return some.toSorted();
  }

  /**
   * Returns a random threshold policy over `names`, or over three default machines if `names` is too short.
   * The policy can be satisfied without the dishonest machine.
   */
  #policyOf(names: readonly PartyName[]): Policy {
    const liar = this.#liar !== undefined && names.includes(this.#liar) ? 1 : 0;
    if (names.length < 2 + liar) return this.#policyOf(NAMES.slice(0, 3));
    return parsePolicy({ threshold: 2 + this.#dice.below(names.length - 1 - liar), of: names }, names);
  }

  /** Returns the sharings for which the honest, surviving machines hold a quorum of shares. */
  #usable(): Sharing[] {
    const sound = this.#machines.filter(({ self, isDead }) => !isDead && self !== this.#liar);
    return [...this.#made.keys()].filter((sharing) =>
      isSatisfied(
        sharing.policy,
        new Set(sound.filter((each) => each.holds(sharing)).map(({ self }) => self)),
      ),
    );
  }

  #try(initiator: Machine, change: Change): boolean {
    this.history.push(`${initiator.self} reshares to ${JSON.stringify(change)}`);
    try {
      this.#reshare(initiator, change);
      this.history.push('  done');
      return true;
    } catch (error) {
      if (!(error instanceof Cut || error instanceof MpcError)) throw error;
      this.history.push(`  ${error.message}`);
      return false;
    }
  }

  /** Runs the steps of src/mpc/protocol/reshare.ts in the same order. */
  #reshare(
    initiator: Machine,
    { policy, lost = [], reached = NAMES, cutAt = Number.POSITIVE_INFINITY }: Change,
  ): void {
    const { key } = initiator;
    if (!initiator.isUp || key === undefined) throw new Cut('it has no share');
    const { sharing: old } = inForce(key);
    const then = this.#at(leaves(policy));
    if (!then.every(({ isUp }) => isUp)) throw new Cut('a new party is off');
    const here = this.#on().filter(
      (each) => [...reached, initiator.self].includes(each.self) || then.includes(each),
    );
    const holders = here.filter((each) => each.holds(old) && !lost.includes(each.self));
    if (!isSatisfied(old.policy, new Set(holders.map(({ self }) => self))))
      throw new Cut('too few are there');
    const tried = knownSharingsOf(key).flatMap(({ sharing }) => sharing.parties);
    const all = here.filter(
      (each) => holders.includes(each) || then.includes(each) || tried.includes(each.self),
    );

    const reported = all.flatMap((each): readonly KnownSharing[] =>
      each.self === this.#liar ? [] : sharingsToReport(each.store, old.keyId),
    );
    const names = (machines: readonly Machine[]) => machines.map(({ self }) => self);
    const ignored = this.#without === 'the absent do not suffice' ? NAMES : lost;
    checkSuccession({ old, policy, holders: names(holders), lost: ignored }, names(all), reported);
    const highest = Math.max(...reported.map(({ sharing }) => sharing.epoch));
    const next = sharingFor(policy, 1 + highest, this.#dice);
    this.#made.set(next, new Set());

    let steps = 0;
    const each = (machines: readonly Machine[], act: (machine: Machine) => void): void => {
      const first = this.#dice.below(machines.length);
      for (const machine of [...machines.slice(first), ...machines.slice(0, first)]) {
        if (steps++ === cutAt) throw new Cut('cut off');
        act(machine);
      }
    };
    const note = (): void =>
      each(all, (machine) => {
        if (machine.key !== undefined) machine.store.addSuccessor(next);
      });
    const confirm = (machine: Machine): void => {
      if (machine.key !== undefined) machine.store.confirmSharing(next.keyId, next.shid, confirmation);
    };
    const keep = (): void =>
      each(then, (machine) => {
        machine.keep(next);
        if (this.#without === 'confirmation first') confirm(machine);
      });
    for (const step of this.#without === 'noted first' ? [keep, note] : [note, keep]) step();
    each(then, confirm);
    each(
      all.filter((machine) => !then.includes(machine)),
      confirm,
    );
  }

  /** Mirrors what src/signer/daemon/keys/confirmations.ts does when `to` asks `from` for a confirmation. */
  #handOn(from: Machine, to: Machine): void {
    const own = to.isUp ? to.key : undefined;
    const found = from.isUp && own ? from.store.lastConfirmed(own.keyId) : undefined;
    if (found === undefined || own === undefined || from === to) return;
    if (this.#without === 'leavers keep the confirmation' && from.key === undefined) return;
    if (ownRecordOf(own, found.sharing, to.self)) this.#confirm(to, found.sharing);
  }

  #confirm({ store, self }: Machine, sharing: Sharing): void {
    if (!sharing.parties.includes(self)) store.addSuccessor(sharing);
    store.confirmSharing(sharing.keyId, sharing.shid, confirmation);
  }

  /**
   * Ends the life by switching on all surviving machines and letting their operators clean up. Returns a
   * problem unless exactly one sharing remains.
   */
  #settle(): string | undefined {
    for (const machine of this.#machines) machine.isUp = !machine.isDead;
    const meet = (act: (from: Machine, to: Machine) => void): void => {
      for (const from of this.#on()) for (const to of this.#on()) act(from, to);
    };
    // A machine forgets the key if a newer sharing excludes it, as with `keys forget`.
    const forget = (from: Machine, to: Machine): void => {
      const own = to.key;
      const newest = own && from.store.lastConfirmed(own.keyId)?.sharing;
      if (from === to || newest === undefined || own === undefined || newest.parties.includes(to.self))
        return;
      if (inForce(own).sharing.epoch < newest.epoch) this.#confirm(to, newest);
    };
    meet((...pair) => this.#handOn(...pair));
    meet(forget);
    const inForceNow = this.#usable().filter((sharing) =>
      this.#on().some(({ key }) =>
        key?.sharings.some((info) => info.confirmed && printId(info.sharing.shid) === printId(sharing.shid)),
      ),
    );
    if (inForceNow.length > 1 && this.#liar === undefined)
      return `${inForceNow.length} sharings are in force`;
    // The operators inspect the machines, and declare every machine without a share as lost.
    const lost = this.#machines
      .filter(({ isDead, key }) => isDead || key === undefined)
      .map(({ self }) => self);
    const isDone = this.#on().some((machine) => {
      const parties = machine.key === undefined ? [] : inForce(machine.key).sharing.parties;
      const alive = parties.filter((name) => !lost.includes(name));
      return alive.length > 1 && this.#try(machine, { policy: allOf(alive), lost });
    });
    if (!isDone) return 'nobody can give the key new shares';
    meet((...pair) => this.#handOn(...pair));
    meet(forget);
    const left = this.#usable();
    return left.length > 1 ? `${left.length} sharings live on` : undefined;
  }
}
