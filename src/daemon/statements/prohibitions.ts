/**
 * The statements that parties sign: suspensions, the freezes of operators, and their liftings.
 *
 * Of each author and subject only the latest prohibition and the latest lifting are kept. So no author can fill the disk, a replay changes
 * nothing, and parties that were shown different liftings agree once they have relayed them.
 *
 * A signature becomes uncheckable when the cluster gets a new CA, or when its author leaves. A prohibition
 * must outlast both, so it then counts on the word of the peer that relays it. Anybody could invent such a
 * statement, so it never has more effect than that peer could have in its own name, except for one freeze
 * of a recovering party. An uncheckable lifting has no effect, and is deferred.
 */
import { liftingsIn, MAX_LIFTINGS, type PersonalApproval } from '../../approvals/assertion.js';
import { personField } from '../../approvals/people.js';
import { partiesOf } from '../../config/cluster.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';
import type { SignatureStatus } from '../../network/party-signature.js';
import { lossesOf } from '../../party/backups/losses.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import type { Table } from '../../storage/journal/journal.js';
import { holdersOfKey, policyOf, type StatementsContext } from './context.js';
import {
  covers,
  digestOf,
  type Entry,
  emptyEntry,
  entrySchema,
  holds,
  idOf,
  isLater,
  isUnlifted,
  type Lifting,
  type Prohibition,
  type Relayed,
  type Unsigned,
} from './prohibition-entry.js';
import type { Statement, StatementOf, StatementRules } from './statement.js';

type Signed = Prohibition | Lifting;
type ByParty = Signed | StatementOf<'relayed-suspension'>;

/** An author could fill the log by suspending and lifting in turn. So many changes are taken at once, and then one in each such time. */
const BURST = 32;
const CHANGE_MILLIS = 60_000;

/** Most subjects of one party that are stored while the approval policy does not name them, or the key is missing. */
export const MAX_UNKNOWN = { suspension: 256, 'operator-freeze': 10_000 } as const;

/** Most uncheckable suspensions of one approver from one peer: those that hold, and all that are remembered. */
export const MAX_RELAYED = { holding: 4, stored: 64 } as const;

const kindOf = (statement: ByParty): Entry['of'] =>
  statement.type === 'lifting'
    ? statement.of
    : statement.type === 'operator-freeze'
      ? statement.type
      : 'suspension';
const forbidden = (why: string): MpcError => new MpcError('FORBIDDEN', why);

interface Listeners {
  /** This party has signed a statement. */
  readonly signed: (statement: Signed) => void;
  readonly changed: (of: Entry['of']) => void;
  /** The statements about a subject that are deferred, by the peer that has sent them. */
  readonly deferred: (subject: string) => ReadonlyMap<PartyName, readonly Statement[]>;
}

export class Prohibitions {
  /** The suspended approvers whom the approval policy names. Without a policy, all who are suspended. */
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
  /** When each quota has its whole burst again, in milliseconds of the clock. */
  readonly #refilledAt = new Map<string, number>();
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
    take: (statement, sender) => {
      if (statement.type === 'relayed-suspension') return this.#takeRelayed(statement, sender);
      this.#compareSignatures(statement);
      return statement.type === 'lifting'
        ? this.#takeLifting(statement, sender)
        : this.#take(statement, sender);
    },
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
        });
      }
      sync();
    });
    const keys = [freezesOf(store).keys, lossesOf(store).keys, [...this.#entries['operator-freeze'].keys()]];
    for (const key of new Set(keys.flat())) this.keyChanged(key);
  }

  /** The statements of a type that this party relays: all, or those about one subject. */
  held(of: Entry['of'], subject?: string): ByParty[] {
    let certificate: string | undefined;
    const signedAgain = <S extends Signed>(statement: S): S => {
      if (statement.signed.certificate === certificate) return statement;
      const signed = this.#sign(statement);
      certificate = signed.signed.certificate;
      return signed;
    };
    return this.#all(of, subject).flatMap((entry) => {
      // The certificate may have been replaced. A statement that only bears this party's name may be a
      // thief's, so this party signs again only what it has given itself.
      if (entry.isGivenHere) entry.prohibition &&= signedAgain(entry.prohibition);
      if (
        entry.author === this.#context.self &&
        entry.lifting !== null &&
        entry.lifting.number <= entry.lifted
      )
        entry.lifting = signedAgain(entry.lifting);
      const { prohibition, lifting } = entry;
      // An overruled prohibition is passed on only while it proves itself. Otherwise it would count as this party's.
      const isRelayed = prohibition !== null && (holds(entry) || this.#statusOf(prohibition) !== 'invalid');
      return [
        ...(isRelayed ? [prohibition] : []),
        ...(of === 'suspension' ? this.#unsignedIn(entry) : []),
        ...(lifting !== null && this.#isMember(entry.author) ? [lifting] : []),
      ];
    });
  }

  /**
   * The parties on whose word the approver is suspended here, those of them that have only relayed a
   * suspension, those that are ignored, and the ids of the liftings that an approval must cover here or at a peer.
   */
  describe(person: string): Record<'suspendedBy' | 'relayedBy' | 'ignored' | 'liftings', string[]> {
    const all = this.#all('suspension', person);
    return {
      suspendedBy: all.filter((entry) => this.#suspends(entry)).map(({ author }) => author),
      relayedBy: all.filter((entry) => this.#suspends(entry) && !holds(entry)).map(({ author }) => author),
      ignored: all.filter(({ isIgnored }) => isIgnored).map(({ author }) => author),
      liftings: this.#liftingIds([person]),
    };
  }

  /** The parties that have given the approver's suspensions which hold here, or are said to have. */
  authorsOf(person: string): PartyName[] {
    return this.#all('suspension', person).flatMap((entry) =>
      [...(holds(entry) ? [entry] : []), ...this.#holdingIn(entry)].map(({ author }) => author),
    );
  }

  /** The suspended approvers whom the approval policy does not name. A policy that names them again does not lift that. */
  get unnamed(): string[] {
    return [...this.#entries.suspension.keys()].filter(
      (person) => !this.#isNamed(person) && this.authorsOf(person).length > 0,
    );
  }

  /** The liftings that a challenge covers. A console may not know who will sign, so these are everybody's, as far as they fit. */
  liftings(): readonly string[] {
    const everybody = this.#liftingIds([...policyOf(this.#context).people.keys()]);
    return [...new Set([...this.#liftingIds([this.#preferred]), ...everybody])].slice(0, MAX_LIFTINGS);
  }

  /** The next challenges cover this approver's liftings for certain. */
  prefer(person: string): void {
    this.#preferred = person;
  }

  /** Why a suspension or a lifting keeps a checked approval from counting. */
  whyVoid(approval: PersonalApproval): string | undefined {
    const { person } = approval;
    if (this.suspended.has(person)) return `${person} is suspended`;
    const later = this.#liftingsOf(person).find(
      (lifting) => !this.#isIgnored(person, lifting.author) && !liftingsIn(approval).includes(idOf(lifting)),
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
    if (!policyOf(this.#context).people.has(person) && (isOn || !this.#entries.suspension.has(person)))
      throw new MpcError('USAGE', `the approval policy names nobody called ${quoted(person, 40)}`, {
        hint: 'list its approvers: ecdsa-mpc approvals show',
      });
    // Peers that could still check these suspensions from a lost state folder accept their lifting.
    const earlier = this.#all('suspension', person)
      .flatMap((entry) => this.#holdingIn(entry))
      .flatMap(({ author, number }) => (author === self ? this.#plausible(number) : []));
    for (const peer of ignored) this.#store(this.#entry('suspension', person, peer), { isIgnored: true });
    for (const entry of this.#all('suspension', person)) {
      if (entry.author !== self && (isOn ? entry.isIgnored : holds(entry)))
        this.#store(entry, { overruled: entry.number, isIgnored: false });
      // Otherwise a suspension that has waited for room would take the place of the overruled ones.
      if (!isOn) this.#overrule(entry, this.#deferredClaims(person, entry.author));
    }
    const own = this.#entry('suspension', person, self);
    const hasOwn = earlier.length > 0 || own.number > Math.min(own.lifted, own.lifting?.number ?? 0);
    if (isOn) this.#prohibit(own);
    else if (hasOwn) this.#lift(own, Math.max(0, ...earlier));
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

  /** The approval policy may name other approvers. No change of it ends a suspension. */
  policyChanged(): void {
    for (const person of this.#entries.suspension.keys()) this.#update(person);
  }

  /** The file `freezes` says what this party's operator has frozen. The statements follow it. */
  keyChanged(key: string): void {
    const { self, store } = this.#context;
    if (lossesOf(store).isRecovering(key) && !this.#entry('operator-freeze', key, self).isRecovered)
      this.#store(this.#entry('operator-freeze', key, self), { isRecovered: true });
    this.#restoreFreeze(key);
    const own = this.#entry('operator-freeze', key, self);
    const isFrozen = freezesOf(store).byOperator(key) !== undefined;
    if (isFrozen && !isUnlifted(own)) this.#prohibit(own);
    else if (!isFrozen && isUnlifted(own)) this.#lift(own);
  }

  /** Signs the entry's next prohibition. */
  #next({ of: type, author, subject, number: last, lifting }: Entry, above: number): Prohibition {
    // With the time, the numbers of a new state folder follow those of a lost one.
    const number = Math.max(last, lifting?.number ?? 0, above, this.#seconds) + 1;
    return this.#sign({ type, author, subject, number });
  }

  #prohibit(entry: Entry, above = 0): void {
    const prohibition = this.#next(entry, above);
    this.#store(entry, { number: prohibition.number, prohibition, isGivenHere: true });
    this.#listeners.signed(prohibition);
  }

  /** Ends here what the entry's party has relayed, and what of it is `deferred`. */
  #overrule(entry: Entry, deferred: readonly ByParty[] = []): void {
    const all = [...entry.relayed, ...deferred].slice(-MAX_RELAYED.stored);
    if (all.length > 0)
      this.#store(entry, {
        relayed: all.map(({ author, number }) => ({ author, number, isOverruled: true })),
      });
  }

  #lift(entry: Entry, upTo = 0): void {
    const { of, author, subject } = entry;
    const number = Math.max(entry.number, (entry.lifting?.number ?? 0) + 1, upTo);
    const nonce = toHex(this.#context.random(16));
    const lifting = this.#sign({ type: 'lifting', of, author, subject, number, nonce });
    this.#store(entry, { lifted: number, lifting, prohibition: null, isGivenHere: false });
    this.#listeners.signed(lifting);
  }

  /** Handles a statement whose author has a newer certificate than the stored statement of that author has. */
  #compareSignatures(statement: Signed): void {
    const entry = this.#entry(kindOf(statement), statement.subject, statement.author);
    const { prohibition, lifting } = entry;
    const isNewerThan = ({ signed }: Signed): boolean =>
      signed.certificate !== statement.signed.certificate && this.#statusOf(statement) === 'current';
    const isRenewalOf = (stored: Signed | null): boolean =>
      stored !== null && toHex(digestOf(stored)) === toHex(digestOf(statement)) && isNewerThan(stored);
    // The same statement is relayed under the new certificate from now on.
    if (statement.type === 'lifting' ? isRenewalOf(lifting) : isRenewalOf(prohibition))
      this.#store(entry, statement.type === 'lifting' ? { lifting: statement } : { prohibition: statement });
    // After a new CA, a new state folder cannot check the liftings of the lost one, so its numbers may be
    // lower. Such a lifting gives way. Otherwise it would end prohibitions that were given after it.
    else if (
      lifting !== null &&
      statement.number <= lifting.number &&
      isNewerThan(lifting) &&
      this.#statusOf(lifting) === 'invalid'
    )
      this.#store(entry, { lifting: null, lifted: 0, number: prohibition?.number ?? 0 });
  }

  #take(prohibition: Prohibition, sender: PartyName): boolean {
    const { self, record } = this.#context;
    const { type, author, subject, number } = prohibition;
    const entry = this.#entry(type, subject, author);
    if (number <= Math.max(entry.lifted, entry.prohibition?.number ?? 0)) return false;
    const status = this.#statusOf(prohibition);
    if (status === 'invalid' && type === 'suspension') return this.#takeRelayed(prohibition, sender);
    if (status !== 'current' && type === 'operator-freeze' && author === self)
      return this.#takeFormerFreeze(prohibition, sender);
    this.#check(prohibition, status, sender);
    this.#pace(entry, holds(entry) || entry.isIgnored);
    if (type === 'operator-freeze' && author === self) this.#freezeAgain(entry, prohibition, [sender]);
    else this.#store(entry, { number, prohibition });
    if (type === 'operator-freeze' && author !== self) this.frozenByPeer(subject, author);
    if (type === 'suspension' && holds(entry))
      record({ event: 'suspension', person: subject, by: author, suspended: true });
    return true;
  }

  /** An uncheckable suspension counts as one by `sender`, under its quota. Any party can suspend anyway. */
  #takeRelayed(statement: ByParty, sender: PartyName): boolean {
    const { author, subject, number } = statement;
    const isSame = (other: Relayed): boolean => other.author === author && other.number === number;
    if (
      covers(this.#entry('suspension', subject, author), number) ||
      this.#all('suspension', subject).some(({ relayed }) => relayed.some(isSame)) ||
      [author, sender].some((party) => this.#isIgnored(subject, party))
    )
      return false;
    const entry = this.#entry('suspension', subject, sender);
    this.#checkSubject(entry, true);
    const holding = this.#holdingIn(entry);
    if (holding.length >= MAX_RELAYED.holding)
      throw forbidden(`${sender} has relayed too many suspensions of ${subject}`);
    // This quota is apart from the sender's own: an honest sender also relays what a dishonest one has invented.
    this.#count(`relayed by ${sender}`, sender, holding.length > 0);
    const ended = entry.relayed.filter((each) => !holding.includes(each));
    const relayed = [...ended, ...holding, { author, number, isOverruled: false }];
    this.#store(entry, { relayed: relayed.slice(-MAX_RELAYED.stored) });
    const reason = `relayed for ${author}, whose signature cannot be checked`;
    this.#context.record({ event: 'suspension', person: subject, by: sender, suspended: true, reason });
    return true;
  }

  /**
   * Takes a freeze in this party's name that lacks its current signature. The freeze may come from a lost
   * state folder, or be invented. So each peer is believed once for each key, and only during a recovery:
   * if this party has recovered the key, or does not have it yet.
   */
  #takeFormerFreeze({ author, subject, number }: Prohibition, sender: PartyName): boolean {
    const entry = this.#entry('operator-freeze', subject, sender);
    const isMissing = holdersOfKey(this.#context, subject).length === 0;
    const mayBeLost = isMissing || this.#entry('operator-freeze', subject, author).isRecovered;
    if (!mayBeLost || !lossesOf(this.#context.store).isUnheard(sender) || entry.relayed.length > 0)
      throw forbidden(`the freeze is not signed under the certificate of ${author}`);
    this.#checkSubject(entry, isMissing);
    this.#store(entry, { relayed: [{ author, number: this.#plausible(number), isOverruled: false }] });
    this.#restoreFreeze(subject);
    return false;
  }

  /** Puts the former freezes that peers have relayed in force, once the key is stored here. */
  #restoreFreeze(key: string): void {
    const { self, store } = this.#context;
    const claims = this.#all('operator-freeze', key).filter((entry) => this.#holdingIn(entry).length > 0);
    const [listed] = claims.length === 0 ? [] : store.list([fromHex(key)!]);
    if (listed === undefined) return;
    const own = this.#entry('operator-freeze', key, self);
    // A peer can learn the id of a new key before this party has stored it. No lost folder had that key.
    if (
      !own.isRecovered &&
      listed.sharings.some(({ origin }) => origin === 'keygen' || origin === 'import')
    ) {
      for (const entry of claims) this.#overrule(entry);
      return;
    }
    // Peers replace the former freeze only by one with a higher number.
    const prohibition = this.#next(own, Math.max(...claims.map(({ relayed }) => relayed[0]!.number)));
    this.#freezeAgain(
      own,
      prohibition,
      claims.map(({ author }) => author),
    );
    this.#listeners.signed(prohibition);
  }

  /** This party has lost its state folder, and `peers` have told it of its freeze. */
  #freezeAgain(own: Entry, prohibition: Prohibition, peers: readonly PartyName[]): void {
    const { keys, clock } = this.#context;
    // The file comes first: a stored entry without it would be lifted at the next start.
    this.#index(Object.assign(own, { number: prohibition.number, prohibition, isGivenHere: true }));
    keys.freezer.freeze(own.subject, clock.now(), peers);
    this.#store(own, {});
  }

  /** A lifting under a replaced certificate lifts nothing. It still voids approvals, as it does at the parties that took it in time. */
  #takeLifting(lifting: Lifting, sender: PartyName): boolean {
    const { of, author, subject, number } = lifting;
    const entry = this.#entry(of, subject, author);
    const isLatest = isLater(lifting, entry.lifting);
    const isStored = !isLatest && !isLater(entry.lifting!, lifting);
    if (isStored && number <= entry.lifted) return false;
    const status = this.#statusOf(lifting);
    // An uncheckable lifting is deferred even if it is older than the stored one: its sender may know no later one.
    const isDeferred = status === 'invalid' && !isStored;
    if (!isLatest && !isDeferred && (number <= entry.lifted || status !== 'current')) return false;
    this.#check(lifting, status, sender);
    this.#pace(entry, entry.number + (entry.lifting?.number ?? 0) > 0);
    if (entry.isGivenHere && number >= entry.number) this.#prohibit(entry, number);
    const lifted = Math.max(entry.lifted, status === 'current' ? number : 0);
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

  /** `invalid` stands for every signature that cannot be checked: it may be forged, or older than the CA. */
  #statusOf(statement: Signed): SignatureStatus {
    const { author, signed } = statement;
    const mayHaveSigned = signed.party === author && this.#isMember(author);
    return mayHaveSigned ? this.#context.identity.verify(signed, digestOf(statement)) : 'invalid';
  }

  /** Throws `FORBIDDEN` unless the statement counts as its author's. */
  #check(statement: Signed, status: SignatureStatus, sender: PartyName): void {
    const { self, clock } = this.#context;
    const { type, author, subject, number } = statement;
    // Honest numbers count seconds. So nobody can use up the numbers of a party.
    if (number > clock.now().getTime()) throw forbidden(`the number of the ${type} is too high`);
    if (status === 'invalid') throw forbidden(`the signature of ${author} on the ${type} cannot be checked`);
    const of = kindOf(statement);
    const mayComeLater = of === 'suspension' ? personField.safeParse(subject).success : author === self;
    this.#checkSubject(this.#entry(of, subject, author), mayComeLater);
    // The operator cannot ignore their own party, and the thief of its former TLS key must not stop it again and again.
    if (status === 'replaced' && author === self && this.#isIgnored(subject, sender))
      throw forbidden(`the ${type} is signed under a replaced certificate of ${self}`);
  }

  /**
   * Throws `FORBIDDEN` unless the entry may be stored. A subject that is unknown here `mayComeLater`: a
   * removed approver may be named again, and a lost key may come back.
   */
  #checkSubject({ of, subject, author }: Entry, mayComeLater: boolean): void {
    const isKnown =
      of === 'suspension' ? this.#isNamed(subject) : holdersOfKey(this.#context, subject).includes(author);
    const hasRoom = (): boolean =>
      this.#entries[of].size < MAX_UNKNOWN[of] ||
      this.#entries[of].get(subject)?.has(author) ||
      this.#all(of).filter((each) => each.author === author).length < MAX_UNKNOWN[of];
    if (!isKnown && !(mayComeLater && hasRoom()))
      throw forbidden(`the statement names an unknown ${subject}`);
  }

  /** Counts a change by the entry's author. Only a lifting or a repetition `mayWait`. */
  #pace({ of, author, subject }: Entry, mayWait: boolean): void {
    this.#count(of === 'suspension' ? author : `${author} ${subject}`, author, mayWait);
  }

  #count(quota: string, party: PartyName, mayWait: boolean): void {
    const now = this.#context.clock.millis();
    const refilledAt = Math.max(this.#refilledAt.get(quota) ?? now, now) + CHANGE_MILLIS;
    if (mayWait && refilledAt - now > BURST * CHANGE_MILLIS)
      throw forbidden(`${party} has made too many changes`);
    this.#refilledAt.set(quota, refilledAt);
  }

  /** The latest liftings of the approver's suspensions. A party that has left voids no approval: newer parties never learn its liftings. */
  #liftingsOf(person: string): Lifting[] {
    return this.#all('suspension', person).flatMap(({ author, lifting }) =>
      lifting !== null && this.#isMember(author) ? lifting : [],
    );
  }

  /**
   * The ids of the liftings that count here, and then of those that this party cannot check, since they may
   * count at their senders. The peers with the fewest come first, so a flood of invented ones displaces none.
   */
  #liftingIds(people: readonly string[]): string[] {
    const bySender = new Map<PartyName, Lifting[]>();
    for (const person of people)
      for (const [sender, statements] of this.#listeners.deferred(person)) {
        const liftings = statements.flatMap((each) =>
          each.type === 'lifting' && each.of === 'suspension' ? each : [],
        );
        bySender.set(sender, [...(bySender.get(sender) ?? []), ...liftings]);
      }
    const deferred = [...bySender.values()].toSorted((one, other) => one.length - other.length).flat();
    const checked = people.flatMap((person) => this.#liftingsOf(person));
    return [...new Set([...checked, ...deferred.filter(({ author }) => this.#isMember(author))].map(idOf))];
  }

  /** The uncheckable suspensions of the approver that `sender` has relayed beyond its quota. */
  #deferredClaims(person: string, sender: PartyName): ByParty[] {
    return (this.#listeners.deferred(person).get(sender) ?? []).flatMap((each) =>
      each.type === 'relayed-suspension' || (each.type === 'suspension' && this.#statusOf(each) === 'invalid')
        ? each
        : [],
    );
  }

  /** The uncheckable prohibitions that the entry's party has relayed, and that nothing has ended or replaced. */
  #holdingIn({ of, subject, relayed }: Entry): Relayed[] {
    return relayed.filter(
      ({ author, number, isOverruled }) => !isOverruled && !covers(this.#entry(of, subject, author), number),
    );
  }

  /** The entry's suspensions that hold here, and of which this party has no signature. */
  #unsignedIn(entry: Entry): StatementOf<'relayed-suspension'>[] {
    const own = entry.prohibition === null && holds(entry) ? [entry] : [];
    return [...own, ...this.#holdingIn(entry)].map(({ author, number }) => ({
      type: 'relayed-suspension',
      author,
      subject: entry.subject,
      number,
    }));
  }

  #suspends(entry: Entry): boolean {
    return holds(entry) || this.#holdingIn(entry).length > 0;
  }

  get #seconds(): number {
    return Math.floor(this.#context.clock.now().getTime() / 1000);
  }

  /** Limits a number that a peer has only claimed, so that the peer cannot use up this party's numbers. */
  #plausible(number: number): number {
    return Math.min(number, 2 * this.#seconds);
  }

  #sign<const S extends Unsigned>(statement: S): S & Pick<Signed, 'signed'> {
    return { ...statement, signed: this.#context.identity.sign(digestOf(statement)) };
  }

  #isMember(party: PartyName): boolean {
    return partiesOf(this.#context.cluster).includes(party);
  }

  #isNamed(person: string): boolean {
    return this.#context.policyApprovals.file.policy?.people.has(person) ?? false;
  }

  #isIgnored(person: string, party: PartyName): boolean {
    return this.#entry('suspension', person, party).isIgnored;
  }

  #all(of: Entry['of'], subject?: string): Entry[] {
    const subjects = subject === undefined ? [...this.#entries[of].keys()] : [subject];
    return subjects.flatMap((each) => [...(this.#entries[of].get(each)?.values() ?? [])]);
  }

  #entry(of: Entry['of'], subject: string, author: PartyName): Entry {
    return this.#entries[of].get(subject)?.get(author) ?? emptyEntry(of, subject, author);
  }

  #store(entry: Entry, changes: Partial<Entry>): void {
    this.#index(Object.assign(entry, changes));
    this.#table.put(`${entry.of} ${entry.subject} ${entry.author}`, entry);
  }

  #index(entry: Entry): void {
    const { of, subject, author } = entry;
    this.#entries[of].set(subject, (this.#entries[of].get(subject) ?? new Map()).set(author, entry));
    if (of === 'suspension') this.#update(subject);
    else freezesOf(this.#context.store).setByPeer(author, subject, isUnlifted(entry));
  }

  #update(person: string): void {
    const mayApprove = this.#context.policyApprovals.file.policy?.people.has(person) ?? true;
    if (mayApprove && this.authorsOf(person).length > 0) this.suspended.add(person);
    else this.suspended.delete(person);
  }
}
