/**
 * Handles the statements that parties sign: prohibitions and their liftings. A prohibition is the suspension
 * of an approver, or an operator's freeze of a key. Its subject is that approver or key, and its author is
 * the party that signed it.
 *
 * For each author and subject, only the latest prohibition and the latest lifting are stored. As a result, no
 * author can fill the disk, and a replayed statement changes nothing. Parties that received different
 * liftings also agree once they have relayed them to each other.
 *
 * A signature cannot be verified after the cluster gets a new CA, or after its author leaves the cluster. A
 * prohibition must survive both events, so it is then attributed to the peer that relays it. Anybody could
 * invent an unverifiable statement, so it never has more effect than a statement that the peer could sign
 * itself. The only exception is that each peer may restore one former freeze per key of a party that is
 * recovering. An unverifiable lifting has no effect, and is deferred.
 */
import { liftingsIn, MAX_LIFTINGS, type PasskeyApproval } from '../../approvals/assertion.js';
import { approverField } from '../../approvals/enrolments.js';
import { partiesOf } from '../../config/cluster.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';
import type { SignatureStatus } from '../../network/party-signature.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import type { JournalTable } from '../../storage/journal/journal.js';
import { holdersOfKey, policyOf, type StatementsContext } from './context.js';
import {
  covers,
  digestOf,
  emptyEntry,
  idOf,
  isLater,
  isProhibitionInForce,
  isUnlifted,
  type Lifting,
  type Prohibition,
  type ProhibitionEntry,
  prohibitionEntrySchema,
  type RelayedProhibition,
  type UnsignedStatement,
} from './prohibition-entry.js';
import type { Statement, StatementOf, StatementRules } from './statement.js';

type SignedStatement = Prohibition | Lifting;
type PartyStatement = SignedStatement | StatementOf<'relayed-suspension'>;

/**
 * A rate limit, because an author could otherwise fill the audit log by alternately suspending and lifting.
 * `BURST` changes are accepted at once, and after that one change per `CHANGE_MILLIS`.
 */
const BURST = 32;
const CHANGE_MILLIS = 60_000;

/**
 * The maximum number of unknown subjects that are stored per author. A subject is unknown if the approval
 * policy does not name the approver, or if the key is not stored here.
 */
export const MAX_UNKNOWN = { suspension: 256, 'operator-freeze': 10_000 } as const;

/**
 * Limits on the unverifiable suspensions of one approver that one peer relays: how many may be in force
 * (`holding`), and how many are stored in total (`stored`).
 */
export const MAX_RELAYED = { holding: 4, stored: 64 } as const;

const prohibitionTypeOf = (statement: PartyStatement): ProhibitionEntry['of'] =>
  statement.type === 'lifting'
    ? statement.of
    : statement.type === 'operator-freeze'
      ? statement.type
      : 'suspension';
const forbidden = (why: string): MpcError => new MpcError('FORBIDDEN', why);

interface ProhibitionListeners {
  /** Called when this party has signed a statement. */
  readonly signed: (statement: SignedStatement) => void;
  readonly changed: (of: ProhibitionEntry['of']) => void;
  /** Returns the deferred statements about a subject, grouped by the peer that sent them. */
  readonly deferred: (subject: string) => ReadonlyMap<PartyName, readonly Statement[]>;
}

export class Prohibitions {
  /**
   * The suspended approvers whom the approval policy names. If no policy is installed, all suspended
   * approvers.
   */
  readonly suspended = new Set<string>();
  /** Called when the operator of a peer freezes a key. This party's audit log does not record that event. */
  frozenByPeer: (key: string, peer: PartyName) => void = () => {};
  readonly #context: StatementsContext;
  readonly #listeners: ProhibitionListeners;
  readonly #table: JournalTable<ProhibitionEntry>;
  /** The stored entries, keyed by prohibition type, subject and author. */
  readonly #entries: Record<ProhibitionEntry['of'], Map<string, Map<PartyName, ProhibitionEntry>>> = {
    suspension: new Map(),
    'operator-freeze': new Map(),
  };
  /** For each rate limit, the time on the monotonic clock at which its full burst is available again. */
  readonly #refilledAt = new Map<string, number>();
  #preferred = '';

  constructor(context: StatementsContext, listeners: ProhibitionListeners) {
    this.#context = context;
    this.#listeners = listeners;
    this.#table = context.journal.table('prohibitions', prohibitionEntrySchema);
    for (const key of this.#table.keys()) this.#index(this.#table.get(key)!);
  }

  readonly rules: StatementRules<PartyStatement> = {
    subject: ({ subject }) => subject,
    slot: (statement) => `${prohibitionTypeOf(statement)} ${statement.author}`,
    take: (statement, sender) => {
      if (statement.type === 'relayed-suspension') return this.#takeRelayed(statement, sender);
      this.#compareSignatures(statement);
      return statement.type === 'lifting'
        ? this.#takeLifting(statement, sender)
        : this.#take(statement, sender);
    },
    audience: (statement, sender) =>
      (prohibitionTypeOf(statement) === 'suspension'
        ? partiesOf(this.#context.cluster)
        : holdersOfKey(this.#context, statement.subject)
      ).filter((peer) => peer !== sender),
    apply: (statement, isNew) => isNew && this.#listeners.changed(prohibitionTypeOf(statement)),
  };

  /**
   * Runs at startup. Signs the suspensions that version 0.3 stored without a signature, and the freezes that
   * commands changed while no daemon was running.
   */
  start(): void {
    const { self, policyApprovals, store, sync } = this.#context;
    policyApprovals.people.moveSuspensions((suspensions) => {
      for (const { person, by, times, state } of suspensions) {
        // The author and its peers derive the same number for a migrated suspension, so an overruled
        // suspension stays overruled.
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
    const keys = [
      freezesOf(store).keys,
      recoveryStateOf(store).keys,
      [...this.#entries['operator-freeze'].keys()],
    ];
    for (const key of new Set(keys.flat())) this.keyChanged(key);
  }

  /**
   * Returns the statements of one type that this party relays: all of them, or only those about one subject.
   */
  held(of: ProhibitionEntry['of'], subject?: string): PartyStatement[] {
    let certificate: string | undefined;
    const signedAgain = <S extends SignedStatement>(statement: S): S => {
      if (statement.signed.certificate === certificate) return statement;
      const signed = this.#sign(statement);
      certificate = signed.signed.certificate;
      return signed;
    };
    return this.#all(of, subject).flatMap((entry) => {
      // Sign this party's statements again, in case its certificate has been replaced. But do so only for
      // statements that it issued itself. A statement that merely has this party's name may come from the
      // thief of a TLS key.
      if (entry.isGivenHere) entry.prohibition &&= signedAgain(entry.prohibition);
      if (
        entry.author === this.#context.self &&
        entry.lifting !== null &&
        entry.lifting.number <= entry.lifted
      )
        entry.lifting = signedAgain(entry.lifting);
      const { prohibition, lifting } = entry;
      // Relay an overruled prohibition only while its signature can be verified. Otherwise the receivers
      // would attribute it to this party, which has overruled it.
      const isRelayed =
        prohibition !== null && (isProhibitionInForce(entry) || this.#statusOf(prohibition) !== 'invalid');
      return [
        ...(isRelayed ? [prohibition] : []),
        ...(of === 'suspension' ? this.#unsignedIn(entry) : []),
        ...(lifting !== null && this.#isMember(entry.author) ? [lifting] : []),
      ];
    });
  }

  /**
   * Describes the suspension state of an approver:
   *
   * - `suspendedBy`: the parties because of which the approver is suspended here.
   * - `relayedBy`: the parties in `suspendedBy` that have only relayed a suspension.
   * - `ignored`: the parties whose suspensions of this approver are ignored.
   * - `liftings`: the ids of the liftings that an approval must include to be valid here or at a peer.
   */
  describe(person: string): Record<'suspendedBy' | 'relayedBy' | 'ignored' | 'liftings', string[]> {
    const all = this.#all('suspension', person);
    return {
      suspendedBy: all.filter((entry) => this.#suspends(entry)).map(({ author }) => author),
      relayedBy: all
        .filter((entry) => this.#suspends(entry) && !isProhibitionInForce(entry))
        .map(({ author }) => author),
      ignored: all.filter(({ isIgnored }) => isIgnored).map(({ author }) => author),
      liftings: this.#liftingIds([person]),
    };
  }

  /**
   * Returns the authors of the approver's suspensions that are in force here. For a relayed suspension, this
   * is the claimed author.
   */
  authorsOf(person: string): PartyName[] {
    return this.#all('suspension', person).flatMap((entry) =>
      [...(isProhibitionInForce(entry) ? [entry] : []), ...this.#relayedInForce(entry)].map(
        ({ author }) => author,
      ),
    );
  }

  /**
   * The suspended approvers whom the approval policy does not name. They remain suspended if a later policy
   * names them again.
   */
  get unnamed(): string[] {
    return [...this.#entries.suspension.keys()].filter(
      (person) => !this.#isNamed(person) && this.authorsOf(person).length > 0,
    );
  }

  /**
   * Returns the lifting ids to include in a passkey challenge. The console may not know which approver will
   * sign, so the list has the liftings of all approvers, up to `MAX_LIFTINGS`.
   */
  liftings(): readonly string[] {
    const everybody = this.#liftingIds([...policyOf(this.#context).people.keys()]);
    return [...new Set([...this.#liftingIds([this.#preferred]), ...everybody])].slice(0, MAX_LIFTINGS);
  }

  /**
   * Ensures that the next challenges include this approver's liftings, even if the liftings of all approvers
   * do not fit.
   */
  prefer(person: string): void {
    this.#preferred = person;
  }

  /**
   * Returns the reason why a suspension or a lifting invalidates a correctly signed approval, or undefined if
   * the approval is valid.
   */
  whyApprovalInvalid(approval: PasskeyApproval): string | undefined {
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
   * If `isOn` is true, suspends an approver. Otherwise lifts this party's suspension of the approver, and
   * overrules the suspensions of all peers, at this party only. Future suspensions of the approver by the
   * peers in `ignored` are overruled too. Throws `USAGE` if the approver is unknown.
   */
  suspend(person: string, isOn: boolean, ignored: readonly PartyName[] = [], reason?: string): void {
    const { self, record, sync } = this.#context;
    if (!policyOf(this.#context).people.has(person) && (isOn || !this.#entries.suspension.has(person)))
      throw new MpcError('USAGE', `the approval policy names nobody called ${quoted(person, 40)}`, {
        hint: 'list its approvers: ecdsa-mpc approvals show',
      });
    // Find the suspensions that peers attribute to a lost state folder of this party. The lifting must cover
    // their numbers too, so that it ends them at the peers that had verified them.
    const earlier = this.#all('suspension', person)
      .flatMap((entry) => this.#relayedInForce(entry))
      .flatMap(({ author, number }) => (author === self ? this.#capClaimedNumber(number) : []));
    for (const peer of ignored) this.#store(this.#entry('suspension', person, peer), { isIgnored: true });
    for (const entry of this.#all('suspension', person)) {
      if (entry.author !== self && (isOn ? entry.isIgnored : isProhibitionInForce(entry)))
        this.#store(entry, { overruled: entry.number, isIgnored: false });
      // Also overrule the suspensions that were deferred because of the quota. Otherwise one of them would
      // take effect in place of those just overruled.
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

  /**
   * Updates {@link suspended}, because the new approval policy may name different approvers. A policy change
   * never lifts a suspension.
   */
  policyChanged(): void {
    for (const person of this.#entries.suspension.keys()) this.#update(person);
  }

  /**
   * Brings this party's signed statements about the key in line with the file `freezes`, which is the source
   * of truth for the operator's freezes.
   */
  keyChanged(key: string): void {
    const { self, store } = this.#context;
    if (recoveryStateOf(store).isRecovering(key) && !this.#entry('operator-freeze', key, self).isRecovered)
      this.#store(this.#entry('operator-freeze', key, self), { isRecovered: true });
    this.#restoreFreeze(key);
    const own = this.#entry('operator-freeze', key, self);
    const isFrozen = freezesOf(store).byOperator(key) !== undefined;
    if (isFrozen && !isUnlifted(own)) this.#prohibit(own);
    else if (!isFrozen && isUnlifted(own)) this.#lift(own);
  }

  /** Signs the next prohibition for the entry, with a number higher than `above`. */
  #signNextProhibition(
    { of: type, author, subject, number: last, lifting }: ProhibitionEntry,
    above: number,
  ): Prohibition {
    // The number is at least the current time in seconds, so that the numbers of a new state folder are
    // higher than those of a lost one.
    const number = Math.max(last, lifting?.number ?? 0, above, this.#seconds) + 1;
    return this.#sign({ type, author, subject, number });
  }

  #prohibit(entry: ProhibitionEntry, above = 0): void {
    const prohibition = this.#signNextProhibition(entry, above);
    this.#store(entry, { number: prohibition.number, prohibition, isGivenHere: true });
    this.#listeners.signed(prohibition);
  }

  /**
   * Overrules, at this party, the prohibitions that the entry's author has relayed. `deferred` contains
   * further ones from that peer that are not stored yet.
   */
  #overrule(entry: ProhibitionEntry, deferred: readonly PartyStatement[] = []): void {
    const all = [...entry.relayed, ...deferred].slice(-MAX_RELAYED.stored);
    if (all.length > 0)
      this.#store(entry, {
        relayed: all.map(({ author, number }) => ({ author, number, isOverruled: true })),
      });
  }

  #lift(entry: ProhibitionEntry, upTo = 0): void {
    const { of, author, subject } = entry;
    const number = Math.max(entry.number, (entry.lifting?.number ?? 0) + 1, upTo);
    const nonce = toHex(this.#context.random(16));
    const lifting = this.#sign({ type: 'lifting', of, author, subject, number, nonce });
    this.#store(entry, { lifted: number, lifting, prohibition: null, isGivenHere: false });
    this.#listeners.signed(lifting);
  }

  /**
   * Updates the stored entry if `statement` is signed under a newer certificate of its author than the stored
   * statement is.
   */
  #compareSignatures(statement: SignedStatement): void {
    const entry = this.#entry(prohibitionTypeOf(statement), statement.subject, statement.author);
    const { prohibition, lifting } = entry;
    const isNewerThan = ({ signed }: SignedStatement): boolean =>
      signed.certificate !== statement.signed.certificate && this.#statusOf(statement) === 'current';
    const isRenewalOf = (stored: SignedStatement | null): boolean =>
      stored !== null && toHex(digestOf(stored)) === toHex(digestOf(statement)) && isNewerThan(stored);
    // The same statement was signed again. Store the new signature, so that it is relayed under the new
    // certificate.
    if (statement.type === 'lifting' ? isRenewalOf(lifting) : isRenewalOf(prohibition))
      this.#store(entry, statement.type === 'lifting' ? { lifting: statement } : { prohibition: statement });
    // The stored lifting has become unverifiable, so discard it. After a new CA, the author's new state
    // folder cannot verify the liftings of the lost folder, and may therefore use lower numbers. If the old
    // lifting were kept, it would end prohibitions that were issued after it.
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
    this.#rateLimit(entry, isProhibitionInForce(entry) || entry.isIgnored);
    if (type === 'operator-freeze' && author === self) this.#freezeAgain(entry, prohibition, [sender]);
    else this.#store(entry, { number, prohibition });
    if (type === 'operator-freeze' && author !== self) this.frozenByPeer(subject, author);
    if (type === 'suspension' && isProhibitionInForce(entry))
      record({ event: 'suspension', person: subject, by: author, suspended: true });
    return true;
  }

  /**
   * Accepts an unverifiable suspension as if `sender` had issued it, and counts it against a quota of
   * `sender`. This gives the sender no extra power, because any party can suspend an approver anyway.
   */
  #takeRelayed(statement: PartyStatement, sender: PartyName): boolean {
    const { author, subject, number } = statement;
    const isSame = (other: RelayedProhibition): boolean => other.author === author && other.number === number;
    if (
      covers(this.#entry('suspension', subject, author), number) ||
      this.#all('suspension', subject).some(({ relayed }) => relayed.some(isSame)) ||
      [author, sender].some((party) => this.#isIgnored(subject, party))
    )
      return false;
    const entry = this.#entry('suspension', subject, sender);
    this.#checkSubject(entry, true);
    const holding = this.#relayedInForce(entry);
    if (holding.length >= MAX_RELAYED.holding)
      throw forbidden(`${sender} has relayed too many suspensions of ${subject}`);
    // Use a rate limit that is separate from the one for the sender's own statements, because an honest
    // sender also relays suspensions that a dishonest party has invented.
    this.#count(`relayed by ${sender}`, sender, holding.length > 0);
    const ended = entry.relayed.filter((each) => !holding.includes(each));
    const relayed = [...ended, ...holding, { author, number, isOverruled: false }];
    this.#store(entry, { relayed: relayed.slice(-MAX_RELAYED.stored) });
    const reason = `relayed for ${author}, whose signature cannot be checked`;
    this.#context.record({ event: 'suspension', person: subject, by: sender, suspended: true, reason });
    return true;
  }

  /**
   * Handles a freeze that names this party as its author, but is not signed under this party's current
   * certificate. The freeze may come from a lost state folder, or it may be invented. So each peer is
   * believed only once per key, and only during a recovery, that is, if this party has recovered the key or
   * does not have it yet.
   */
  #takeFormerFreeze({ author, subject, number }: Prohibition, sender: PartyName): boolean {
    const entry = this.#entry('operator-freeze', subject, sender);
    const isMissing = holdersOfKey(this.#context, subject).length === 0;
    const mayBeLost = isMissing || this.#entry('operator-freeze', subject, author).isRecovered;
    if (
      !mayBeLost ||
      !recoveryStateOf(this.#context.store).awaitsAnswerFrom(sender) ||
      entry.relayed.length > 0
    )
      throw forbidden(`the freeze is not signed under the certificate of ${author}`);
    this.#checkSubject(entry, isMissing);
    this.#store(entry, { relayed: [{ author, number: this.#capClaimedNumber(number), isOverruled: false }] });
    this.#restoreFreeze(subject);
    return false;
  }

  /** Restores this party's former freezes that peers have relayed, once the key is stored here. */
  #restoreFreeze(key: string): void {
    const { self, store } = this.#context;
    const claims = this.#all('operator-freeze', key).filter(
      (entry) => this.#relayedInForce(entry).length > 0,
    );
    const [listed] = claims.length === 0 ? [] : store.list([fromHex(key)!]);
    if (listed === undefined) return;
    const own = this.#entry('operator-freeze', key, self);
    // A peer can learn the id of a new key before this party stores it, and could claim a former freeze. If
    // the key was generated or imported in this state folder, no lost folder can have frozen it, so reject
    // such claims.
    if (
      !own.isRecovered &&
      listed.sharings.some(({ origin }) => origin === 'keygen' || origin === 'import')
    ) {
      for (const entry of claims) this.#overrule(entry);
      return;
    }
    // Use a number above all claimed ones, because peers replace the former freeze only with one that has a
    // higher number.
    const prohibition = this.#signNextProhibition(
      own,
      Math.max(...claims.map(({ relayed }) => relayed[0]!.number)),
    );
    this.#freezeAgain(
      own,
      prohibition,
      claims.map(({ author }) => author),
    );
    this.#listeners.signed(prohibition);
  }

  /**
   * Freezes the key again after this party lost its state folder. `peers` are the peers that reported the
   * former freeze.
   */
  #freezeAgain(own: ProhibitionEntry, prohibition: Prohibition, peers: readonly PartyName[]): void {
    const { keys, clock } = this.#context;
    // Write the file `freezes` before the journal entry. After a crash in between, a journal entry without a
    // freeze in the file would be lifted at the next start.
    this.#index(Object.assign(own, { number: prohibition.number, prohibition, isGivenHere: true }));
    keys.freezer.freeze(own.subject, clock.now(), peers);
    this.#store(own, {});
  }

  /**
   * Verifies and stores a lifting. A lifting that is signed under a replaced certificate does not end any
   * prohibition. It still invalidates earlier approvals, as it does at the parties that received it before
   * the certificate was replaced.
   */
  #takeLifting(lifting: Lifting, sender: PartyName): boolean {
    const { of, author, subject, number } = lifting;
    const entry = this.#entry(of, subject, author);
    const isLatest = isLater(lifting, entry.lifting);
    const isStored = !isLatest && !isLater(entry.lifting!, lifting);
    if (isStored && number <= entry.lifted) return false;
    const status = this.#statusOf(lifting);
    // An unverifiable lifting is deferred even if it is older than the stored one. It may be the latest
    // lifting that its sender knows, so challenges must still include it.
    const isDeferred = status === 'invalid' && !isStored;
    if (!isLatest && !isDeferred && (number <= entry.lifted || status !== 'current')) return false;
    this.#check(lifting, status, sender);
    this.#rateLimit(entry, entry.number + (entry.lifting?.number ?? 0) > 0);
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
        suspended: isProhibitionInForce(entry),
        lifting: idOf(latest),
      });
    return true;
  }

  /**
   * Verifies the statement's signature. `invalid` covers every signature that cannot be verified, whether it
   * is forged or was made under an earlier CA.
   */
  #statusOf(statement: SignedStatement): SignatureStatus {
    const { author, signed } = statement;
    const mayHaveSigned = signed.party === author && this.#isMember(author);
    return mayHaveSigned ? this.#context.identity.verify(signed, digestOf(statement)) : 'invalid';
  }

  /** Throws `FORBIDDEN` unless the statement can be accepted as issued by its author. */
  #check(statement: SignedStatement, status: SignatureStatus, sender: PartyName): void {
    const { self, clock } = this.#context;
    const { type, author, subject, number } = statement;
    // Honest numbers are close to the time in seconds. Rejecting numbers above the time in milliseconds
    // ensures that nobody can exhaust a party's numbers.
    if (number > clock.now().getTime()) throw forbidden(`the number of the ${type} is too high`);
    if (status === 'invalid') throw forbidden(`the signature of ${author} on the ${type} cannot be checked`);
    const of = prohibitionTypeOf(statement);
    const mayComeLater = of === 'suspension' ? approverField.safeParse(subject).success : author === self;
    this.#checkSubject(this.#entry(of, subject, author), mayComeLater);
    // A thief with this party's former TLS key could suspend approvers in its name again and again, and the
    // operator cannot ignore their own party. So refuse such a statement if the operator ignores its sender.
    if (status === 'replaced' && author === self && this.#isIgnored(subject, sender))
      throw forbidden(`the ${type} is signed under a replaced certificate of ${self}`);
  }

  /**
   * Throws `FORBIDDEN` unless the entry may be stored. An unknown subject is accepted, up to a quota, if
   * `mayComeLater` is true. This is needed because a removed approver may be added again, and a lost key may
   * be recovered.
   */
  #checkSubject({ of, subject, author }: ProhibitionEntry, mayComeLater: boolean): void {
    const isKnown =
      of === 'suspension' ? this.#isNamed(subject) : holdersOfKey(this.#context, subject).includes(author);
    const hasQuota = (): boolean =>
      this.#entries[of].size < MAX_UNKNOWN[of] ||
      this.#entries[of].get(subject)?.has(author) ||
      this.#all(of).filter((each) => each.author === author).length < MAX_UNKNOWN[of];
    if (!isKnown && !(mayComeLater && hasQuota()))
      throw forbidden(`the statement names an unknown ${subject}`);
  }

  /**
   * Counts a change against the rate limit of the entry's author. The limit can delay a change only if
   * `mayWait` is true, which callers set only for a lifting or a repeated prohibition.
   */
  #rateLimit({ of, author, subject }: ProhibitionEntry, mayWait: boolean): void {
    this.#count(of === 'suspension' ? author : `${author} ${subject}`, author, mayWait);
  }

  #count(quota: string, party: PartyName, mayWait: boolean): void {
    const now = this.#context.clock.millis();
    const refilledAt = Math.max(this.#refilledAt.get(quota) ?? now, now) + CHANGE_MILLIS;
    if (mayWait && refilledAt - now > BURST * CHANGE_MILLIS)
      throw forbidden(`${party} has made too many changes`);
    this.#refilledAt.set(quota, refilledAt);
  }

  /**
   * Returns each party's latest lifting for the approver. The liftings of a party that has left the cluster
   * are excluded and invalidate no approval, because parties that joined later never receive them.
   */
  #liftingsOf(person: string): Lifting[] {
    return this.#all('suspension', person).flatMap(({ author, lifting }) =>
      lifting !== null && this.#isMember(author) ? lifting : [],
    );
  }

  /**
   * Returns the ids of the verified liftings, followed by the ids of the unverifiable ones, which may be
   * valid at their senders. The senders with the fewest unverifiable liftings come first, so that one peer
   * cannot displace the liftings of others with a flood of invented ones.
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

  /**
   * Returns the unverifiable suspensions of the approver that `sender` has relayed, and that were deferred
   * because they exceed its quota.
   */
  #deferredClaims(person: string, sender: PartyName): PartyStatement[] {
    return (this.#listeners.deferred(person).get(sender) ?? []).flatMap((each) =>
      each.type === 'relayed-suspension' || (each.type === 'suspension' && this.#statusOf(each) === 'invalid')
        ? each
        : [],
    );
  }

  /**
   * Returns the unverifiable prohibitions that the entry's author has relayed and that are still in force,
   * that is, not overruled, lifted or superseded.
   */
  #relayedInForce({ of, subject, relayed }: ProhibitionEntry): RelayedProhibition[] {
    return relayed.filter(
      ({ author, number, isOverruled }) => !isOverruled && !covers(this.#entry(of, subject, author), number),
    );
  }

  /**
   * Returns the entry's suspensions that are in force here but have no stored signature, as
   * `relayed-suspension` statements.
   */
  #unsignedIn(entry: ProhibitionEntry): StatementOf<'relayed-suspension'>[] {
    const own = entry.prohibition === null && isProhibitionInForce(entry) ? [entry] : [];
    return [...own, ...this.#relayedInForce(entry)].map(({ author, number }) => ({
      type: 'relayed-suspension',
      author,
      subject: entry.subject,
      number,
    }));
  }

  #suspends(entry: ProhibitionEntry): boolean {
    return isProhibitionInForce(entry) || this.#relayedInForce(entry).length > 0;
  }

  get #seconds(): number {
    return Math.floor(this.#context.clock.now().getTime() / 1000);
  }

  /** Caps an unverified number from a peer, so that the peer cannot exhaust this party's numbers. */
  #capClaimedNumber(number: number): number {
    return Math.min(number, 2 * this.#seconds);
  }

  #sign<const S extends UnsignedStatement>(statement: S): S & Pick<SignedStatement, 'signed'> {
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

  #all(of: ProhibitionEntry['of'], subject?: string): ProhibitionEntry[] {
    const subjects = subject === undefined ? [...this.#entries[of].keys()] : [subject];
    return subjects.flatMap((each) => [...(this.#entries[of].get(each)?.values() ?? [])]);
  }

  #entry(of: ProhibitionEntry['of'], subject: string, author: PartyName): ProhibitionEntry {
    return this.#entries[of].get(subject)?.get(author) ?? emptyEntry(of, subject, author);
  }

  #store(entry: ProhibitionEntry, changes: Partial<ProhibitionEntry>): void {
    this.#index(Object.assign(entry, changes));
    this.#table.put(`${entry.of} ${entry.subject} ${entry.author}`, entry);
  }

  #index(entry: ProhibitionEntry): void {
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
