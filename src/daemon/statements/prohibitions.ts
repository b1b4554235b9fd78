/**
 * The statements that parties sign: suspensions, the freezes of operators, and their liftings.
 *
 * Of each author and subject only the latest prohibition and the latest lifting are kept. So no author can fill the disk, a replay changes
 * nothing, and parties that were shown different liftings agree once they have relayed them.
 */
import { z } from 'zod';
import {
  LIFTING_ID_BYTES,
  liftingsIn,
  MAX_LIFTINGS,
  type PersonalApproval,
} from '../../approvals/assertion.js';
import { personField } from '../../approvals/people.js';
import { partiesOf } from '../../config/cluster.js';
import { toHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { quoted } from '../../core/untrusted.js';
import { lossesOf } from '../../party/backups/losses.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import type { Table } from '../../storage/journal/journal.js';
import { holdersOfKey, policyOf, type StatementsContext } from './context.js';
import { partyLiftingSchema, prohibitionSchema, type StatementOf, type StatementRules } from './statement.js';

type Prohibition = StatementOf<'suspension' | 'operator-freeze'>;
type Lifting = StatementOf<'lifting'>;
type ByParty = Prohibition | Lifting;
export type Unsigned = Omit<Prohibition, 'signed'> | Omit<Lifting, 'signed'>;

/** An author could fill the log by suspending and lifting in turn. So many changes are taken at once, and then one in each such time. */
const BURST = 32;
const CHANGE_MILLIS = 60_000;

/** Most subjects of one author that a party takes while it lacks the approval policy, or the key. */
export const MAX_UNKNOWN = { suspension: 256, 'operator-freeze': 10_000 } as const;

/** What one author has said of one subject. */
export const entrySchema = z.strictObject({
  of: partyLiftingSchema.shape.of,
  author: z.string(),
  subject: z.string(),
  /** The number of the latest prohibition, and the highest number that has ended. */
  number: z.int(),
  lifted: z.int(),
  /** `null` also for a peer's suspension from version 0.3, until that peer has signed it. */
  prohibition: prohibitionSchema.nullable(),
  lifting: partyLiftingSchema.nullable(),
  /** The number that this party's operator has overruled with `--off`, and whether `--ignore` was given. */
  overruled: z.int(),
  isIgnored: z.boolean(),
  /** Whether the prohibition was given in this state folder. Then no lifting from an earlier one ends it. */
  isGivenHere: z.boolean(),
  /** Whether the approval policy has named the approver. Only then its silence is a removal. */
  wasNamed: z.boolean(),
});
type Entry = z.output<typeof entrySchema>;

/** What the author signs. It is also the id of the statement. */
export function digestOf(statement: Unsigned): Uint8Array {
  const { type, author, subject, number } = statement;
  const [of, nonce] = type === 'lifting' ? [statement.of, statement.nonce] : [type, ''];
  return hash('statement', [type, of, author, subject, BigInt(number), nonce]);
}

const idOf = (lifting: Lifting): string => toHex(digestOf(lifting).subarray(0, LIFTING_ID_BYTES));
const kindOf = (statement: ByParty): Entry['of'] =>
  statement.type === 'lifting' ? statement.of : statement.type;
const isUnlifted = ({ number, lifted }: Entry): boolean => number > lifted;
const holds = (entry: Entry): boolean =>
  isUnlifted(entry) && entry.number !== entry.overruled && !entry.isIgnored;
const isLater = (one: Lifting, other: Lifting | null): boolean =>
  other === null || one.number > other.number || (one.number === other.number && one.nonce > other.nonce);
const forbidden = (why: string): MpcError => new MpcError('FORBIDDEN', why);

interface Listeners {
  /** This party has signed a statement. */
  readonly signed: (statement: ByParty) => void;
  readonly changed: (of: Entry['of']) => void;
}

export class Prohibitions {
  /** The approvers whose approvals do not count. */
  readonly suspended = new Set<string>();
  /** Called when the operator of a peer has frozen a key. The audit log has no record of that. */
  frozenByPeer: (key: string, peer: PartyName) => void = () => {};
  readonly #context: StatementsContext;
  readonly #listeners: Listeners;
  readonly #table: Table<Entry>;
  /** By type, subject and author. */
  readonly #entries: Record<Entry['of'], Map<string, Map<PartyName, Entry>>> = {
    suspension: new Map(),
    'operator-freeze': new Map(),
  };
  /** When each author has its whole burst again, in milliseconds of the clock. */
  readonly #restedAt = new Map<string, number>();
  #preferred = '';

  constructor(context: StatementsContext, listeners: Listeners) {
    this.#context = context;
    this.#listeners = listeners;
    this.#table = context.journal.table('prohibitions', entrySchema);
    for (const key of this.#table.keys()) this.#index(this.#table.get(key)!);
  }

  readonly rules: StatementRules<ByParty> = {
    subject: ({ subject }) => subject,
    slot: (statement) => `${kindOf(statement)} ${statement.author}`,
    take: (statement, sender) =>
      statement.type === 'lifting' ? this.#takeLifting(statement, sender) : this.#take(statement, sender),
    audience: (statement, sender) =>
      (kindOf(statement) === 'suspension'
        ? partiesOf(this.#context.cluster)
        : holdersOfKey(this.#context, statement.subject)
      ).filter((peer) => peer !== sender),
    apply: (statement, isNew) => isNew && this.#listeners.changed(kindOf(statement)),
  };

  /** Signs what version 0.3, or a command without a daemon, has left unsigned. */
  start(): void {
    const { self, policyApprovals, store, sync } = this.#context;
    policyApprovals.people.moveSuspensions((suspensions) => {
      for (const { person, by, times, state } of suspensions) {
        // Author and peers give a suspension the same number, so one that was overruled stays so.
        const number = state === 'stands' ? Math.max(1, times) : 0;
        const own = by === self && number > 0;
        this.#store(this.#entry('suspension', person, by), {
          number: own ? number : Math.min(1, number),
          prohibition: own ? this.#sign({ type: 'suspension', author: by, subject: person, number }) : null,
          overruled: state === 'lifted' ? times : 0,
          isIgnored: state === 'ignored',
          isGivenHere: own,
          wasNamed: true,
        });
      }
      sync();
    });
    this.policyChanged();
    for (const key of [...freezesOf(store).keys, ...this.#entries['operator-freeze'].keys()])
      this.keyChanged(key);
  }

  /** All statements of a type, or those about one subject. This party's own are signed again if its certificate was replaced. */
  held(of: Entry['of'], subject?: string): ByParty[] {
    let certificate: string | undefined;
    const renewed = <S extends ByParty>(statement: S | null): S | null => {
      if (statement?.author !== this.#context.self || statement.signed.certificate === certificate)
        return statement;
      const signed = this.#sign(statement);
      certificate = signed.signed.certificate;
      return signed;
    };
    return this.#all(of, subject).flatMap((entry) => {
      if (of === 'suspension' && !this.#mayBeNamed(entry.subject)) return [];
      entry.prohibition = renewed(entry.prohibition);
      if (entry.lifting !== null && entry.lifting.number <= entry.lifted)
        entry.lifting = renewed(entry.lifting);
      return [entry.prohibition ?? [], entry.lifting ?? []].flat();
    });
  }

  /** The parties whose suspensions of the approver hold here, those that are ignored, and the ids of the latest liftings. */
  describe(person: string): { suspendedBy: PartyName[]; ignored: PartyName[]; liftings: string[] } {
    const all = this.#all('suspension', person);
    return {
      suspendedBy: all.filter(holds).map(({ author }) => author),
      ignored: all.filter(({ isIgnored }) => isIgnored).map(({ author }) => author),
      liftings: all.flatMap(({ lifting }) => (lifting === null ? [] : idOf(lifting))),
    };
  }

  /** The liftings that a challenge covers. A console may not know who will sign, so these are everybody's, as far as they fit. */
  liftings(): readonly string[] {
    const people = new Set([this.#preferred, ...policyOf(this.#context).people.keys()]);
    return [...people].flatMap((person) => this.describe(person).liftings).slice(0, MAX_LIFTINGS);
  }

  /** The next challenges cover this approver's liftings for certain. */
  prefer(person: string): void {
    this.#preferred = person;
  }

  /** Why a suspension or a lifting keeps a checked approval from counting. */
  whyVoid(approval: PersonalApproval): string | undefined {
    const { person } = approval;
    if (this.suspended.has(person)) return `${person} is suspended`;
    const later = this.#all('suspension', person).find(
      ({ lifting, isIgnored }) =>
        lifting !== null && !isIgnored && !liftingsIn(approval).includes(idOf(lifting)),
    );
    return (
      later && `it does not cover the latest lifting of their suspension by ${later.author}; approve again`
    );
  }

  /**
   * Suspends an approver. Or lifts this party's suspension, and overrules here those of all peers, and later ones of the peers `ignored`.
   * Throws `USAGE` for an unknown name.
   */
  suspend(person: string, isOn: boolean, ignored: readonly PartyName[] = [], reason?: string): void {
    const { self, record, sync } = this.#context;
    if (!policyOf(this.#context).people.has(person))
      throw new MpcError('USAGE', `the approval policy names nobody called ${quoted(person, 40)}`, {
        hint: 'list its approvers: ecdsa-mpc approvals show',
      });
    for (const peer of ignored) this.#store(this.#entry('suspension', person, peer), { isIgnored: true });
    for (const entry of this.#all('suspension', person))
      if (entry.author !== self && (isOn ? entry.isIgnored : holds(entry)))
        this.#store(entry, { overruled: entry.number, isIgnored: false });
    const own = this.#entry('suspension', person, self);
    const hasOwn = own.number > Math.min(own.lifted, own.lifting?.number ?? 0);
    if (isOn) this.#prohibit(own);
    else if (hasOwn) this.#lift(own);
    record({
      event: 'suspension',
      person,
      by: self,
      suspended: isOn,
      lifting: !isOn && hasOwn ? idOf(own.lifting!) : undefined,
      ignored: ignored.length > 0 ? [...ignored] : undefined,
      reason,
    });
    sync();
    this.#listeners.changed('suspension');
  }

  /**
   * A suspension rests while its approver is removed. Its author lifts it when the name comes back. No other party may end it: one that
   * catches up can pass through a removal that is older than the suspension. Returns the approvers who are named again.
   */
  policyChanged(): readonly string[] {
    const { self, record } = this.#context;
    const namedAgain = new Set<string>();
    for (const person of this.#entries.suspension.keys()) {
      const all = this.#all('suspension', person);
      const resting = this.#mayBeNamed(person) ? [] : all.filter(({ wasNamed }) => wasNamed);
      const reason = 'the approval policy no longer names this approver';
      if (resting.some(holds)) record({ event: 'suspension', person, by: self, suspended: false, reason });
      for (const entry of resting) this.#store(entry, { isIgnored: false, wasNamed: false });
      for (const entry of this.#isNamed(person) ? all.filter(({ wasNamed }) => !wasNamed) : []) {
        namedAgain.add(person);
        const { author: by, isGivenHere } = entry;
        if (isGivenHere) this.#lift(entry);
        else this.#store(entry, {});
        if (isGivenHere)
          record({ event: 'suspension', person, by, suspended: false, lifting: idOf(entry.lifting!) });
        else if (holds(entry)) record({ event: 'suspension', person, by, suspended: true });
      }
      this.#index(all[0]!);
    }
    return [...namedAgain];
  }

  /** The file `freezes` says what this party's operator has frozen. The statements follow it. */
  keyChanged(key: string): void {
    const { self, store } = this.#context;
    const own = this.#entry('operator-freeze', key, self);
    const isFrozen = freezesOf(store).byOperator(key) !== undefined;
    if (isFrozen && !isUnlifted(own)) this.#prohibit(own);
    else if (!isFrozen && isUnlifted(own)) this.#lift(own);
  }

  #prohibit(entry: Entry, above = entry.lifting?.number ?? 0): void {
    const { of: type, author, subject } = entry;
    // With the time, the numbers of a new state folder follow those of a lost one.
    const seconds = Math.floor(this.#context.clock.now().getTime() / 1000);
    const number = Math.max(entry.number, above, seconds) + 1;
    const prohibition = this.#sign({ type, author, subject, number });
    this.#store(entry, { number, prohibition, isGivenHere: true });
    this.#listeners.signed(prohibition);
  }

  #lift(entry: Entry): void {
    const { of, author, subject } = entry;
    const number = Math.max(entry.number, (entry.lifting?.number ?? 0) + 1);
    const nonce = toHex(this.#context.random(16));
    const lifting = this.#sign({ type: 'lifting', of, author, subject, number, nonce });
    this.#store(entry, { lifted: number, lifting, prohibition: null, isGivenHere: false });
    this.#listeners.signed(lifting);
  }

  #take(prohibition: Prohibition, sender: PartyName): boolean {
    const { self, keys, clock, record } = this.#context;
    const { type, author, subject, number } = prohibition;
    const entry = this.#entry(type, subject, author);
    if (number <= Math.max(entry.lifted, entry.prohibition?.number ?? 0)) return false;
    this.#check(prohibition, sender);
    this.#pace(entry, holds(entry) || entry.isIgnored);
    if (type === 'operator-freeze' && author === self) {
      // This party has lost its state folder. The file comes first: an entry without it would be lifted at the next start.
      this.#index(Object.assign(entry, { number, prohibition, isGivenHere: true }));
      keys.freezer.freeze(subject, clock.now());
    }
    this.#store(entry, { number, prohibition });
    if (type === 'operator-freeze' && author !== self) this.frozenByPeer(subject, author);
    if (type === 'suspension' && holds(entry))
      record({ event: 'suspension', person: subject, by: author, suspended: true });
    return true;
  }

  /** A lifting under a replaced certificate lifts nothing. It still voids approvals, as it does at the parties that took it in time. */
  #takeLifting(lifting: Lifting, sender: PartyName): boolean {
    const { of, author, subject, number } = lifting;
    const entry = this.#entry(of, subject, author);
    const isLatest = isLater(lifting, entry.lifting);
    if (!isLatest && number <= entry.lifted) {
      // Relay it under the author's new certificate from now on.
      const isRenewed =
        entry.lifting!.signed.certificate !== lifting.signed.certificate && !isLater(entry.lifting!, lifting);
      if (isRenewed && this.#check(lifting, sender)) entry.lifting = lifting;
      return false;
    }
    const isCurrent = this.#check(lifting, sender);
    if (!isLatest && !isCurrent) return false;
    this.#pace(entry, entry.number + (entry.lifting?.number ?? 0) > 0);
    if (entry.isGivenHere && number >= entry.number) this.#prohibit(entry, number);
    const lifted = Math.max(entry.lifted, isCurrent ? number : 0);
    const latest = entry.lifting !== null && isLater(entry.lifting, lifting) ? entry.lifting : lifting;
    this.#store(entry, {
      lifted,
      lifting: latest,
      prohibition: entry.number > lifted ? entry.prohibition : null,
    });
    if (of === 'suspension' && !entry.isIgnored)
      this.#context.record({
        event: 'suspension',
        person: subject,
        by: author,
        suspended: holds(entry),
        lifting: idOf(latest),
      });
    return true;
  }

  /** Returns whether the author's current certificate has signed. Throws `FORBIDDEN`. */
  #check(statement: ByParty, sender: PartyName): boolean {
    const { self, clock, store, identity } = this.#context;
    const { type, author, subject, number, signed } = statement;
    const of = kindOf(statement);
    // Honest numbers count seconds. So nobody can use up the numbers of a party.
    if (number > clock.now().getTime()) throw forbidden(`the number of the ${type} is too high`);
    const [isKnown, mayComeLater] =
      of === 'suspension'
        ? [this.#isNamed(subject), this.#mayBeNamed(subject) && personField.safeParse(subject).success]
        : [holdersOfKey(this.#context, subject).includes(author), author === self];
    const hasRoom = (): boolean =>
      this.#entries[of].size < MAX_UNKNOWN[of] ||
      this.#all(of).filter((each) => each.author === author).length < MAX_UNKNOWN[of];
    if (!isKnown && !(mayComeLater && hasRoom())) throw forbidden(`the ${type} names an unknown ${subject}`);
    const signer = signed.party === author ? identity.verify(signed, digestOf(statement)) : 'invalid';
    if (signer === 'invalid') throw forbidden(`${author} has not signed the ${type}`);
    if (signer === 'current' || author !== self) return signer === 'current';
    // The operator cannot ignore their own party, and the thief of its former TLS key must not stop it again and again.
    const isHeard =
      of === 'suspension'
        ? !this.#entry(of, subject, sender).isIgnored
        : type === 'lifting' || lossesOf(store).isUnheard(sender);
    if (isHeard) return false;
    throw forbidden(`the ${type} is signed under a replaced certificate of ${self}`);
  }

  /** Counts a change. Only a lifting or a repetition `mayWait`. */
  #pace({ of, author, subject }: Entry, mayWait: boolean): void {
    const name = of === 'suspension' ? author : `${author} ${subject}`;
    const now = this.#context.clock.millis();
    const restedAt = Math.max(this.#restedAt.get(name) ?? now, now) + CHANGE_MILLIS;
    if (mayWait && restedAt - now > BURST * CHANGE_MILLIS)
      throw forbidden(`${author} has made too many changes`);
    this.#restedAt.set(name, restedAt);
  }

  #sign<const S extends Unsigned>(statement: S): S & Pick<ByParty, 'signed'> {
    return { ...statement, signed: this.#context.identity.sign(digestOf(statement)) };
  }

  #isNamed(person: string): boolean {
    return this.#context.policyApprovals.file.policy?.people.has(person) ?? false;
  }

  #mayBeNamed(person: string): boolean {
    return this.#context.policyApprovals.file.policy?.people.has(person) ?? true;
  }

  #all(of: Entry['of'], subject?: string): Entry[] {
    const subjects = subject === undefined ? [...this.#entries[of].keys()] : [subject];
    return subjects.flatMap((each) => [...(this.#entries[of].get(each)?.values() ?? [])]);
  }

  #entry(of: Entry['of'], subject: string, author: PartyName): Entry {
    return this.#entries[of].get(subject)?.get(author) ?? { of, subject, author, ...EMPTY };
  }

  #store(entry: Entry, changes: Partial<Entry>): void {
    entry.wasNamed ||= this.#isNamed(entry.subject);
    this.#index(Object.assign(entry, changes));
    this.#table.put(`${entry.of} ${entry.subject} ${entry.author}`, entry);
  }

  #index(entry: Entry): void {
    const { of, subject, author } = entry;
    this.#entries[of].set(subject, (this.#entries[of].get(subject) ?? new Map()).set(author, entry));
    if (of === 'operator-freeze')
      freezesOf(this.#context.store).setByPeer(author, subject, isUnlifted(entry));
    else if (this.#mayBeNamed(subject) && this.#all(of, subject).some(holds)) this.suspended.add(subject);
    else this.suspended.delete(subject);
  }
}

const EMPTY = {
  number: 0,
  lifted: 0,
  prohibition: null,
  lifting: null,
  overruled: 0,
  isIgnored: false,
  isGivenHere: false,
  wasNamed: false,
} as const;
