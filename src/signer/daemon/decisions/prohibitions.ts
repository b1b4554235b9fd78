/**
 * Handles suspensions of approvers, and operators' freezes of keys. Both are called *prohibitions*. The
 * terms:
 *
 * - The *subject* of a prohibition is the approver or the key.
 * - Its *author* is the party that signed it with its TLS key. Each author gives rising numbers to its
 *   prohibitions of a subject.
 * - A *lifting* ends its author's prohibitions of a subject, up to a given number.
 * - A *decision* is a prohibition or a lifting. Daemons relay decisions to each other.
 * - A decision that cannot be accepted yet is *deferred*: it is kept in memory and tried again later.
 * - An operator can *overrule* a peer's suspension. It then has no effect at that operator's party.
 *
 * An approval from before a suspension must stay invalid after the lifting. So an approval must include the
 * ids of the latest liftings for its approver. These ids are part of the challenge that the passkey signs.
 *
 * For each author and subject, only the latest prohibition and the latest lifting are stored. So no author
 * can fill the disk, and a replayed decision changes nothing.
 *
 * A decision becomes *unverifiable* when the cluster gets a new certificate authority (CA), or when the
 * author leaves the cluster. A prohibition must survive both events. But anybody could invent an unverifiable
 * decision, so its effect is limited:
 *
 * - An unverifiable suspension counts as issued by the peer that relays it. That peer could suspend the
 *   approver anyway.
 * - An unverifiable lifting ends no prohibition, and is deferred.
 * - An unverifiable freeze has no effect, unless it may be a *former freeze*: one that this party issued
 *   before it lost its state folder. See `#takeFormerFreeze`.
 */

import { fromHex, toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import { shortFingerprint } from '../../../policy/passkey-id.js';
import { userOf, usersOf } from '../../../policy/users.js';
import { liftingsIn, MAX_LIFTINGS, type PasskeyApproval } from '../../approvals/people/assertion.js';
import { approverField } from '../../approvals/people/enrolments.js';
import { partiesOf } from '../../config/cluster.js';
import type { SignatureStatus } from '../../network/party-signature.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import {
  covers,
  digestOf,
  emptyEntry,
  entryKey,
  idOf,
  isLater,
  isProhibitionInForce,
  isUnlifted,
  type Lifting,
  type Prohibition,
  type ProhibitionEntry,
  prohibitionsIn,
  type RelayedProhibition,
  type UnsignedDecision,
} from '../../party/freezes/prohibition-entry.js';
import type { JournalTable } from '../../storage/journal/journal.js';
import { type DecisionsContext, holdersOfKey, policyOf } from './context.js';
import type { DecisionOf, DecisionRules, SignedDecision } from './decision-messages.js';

type SignedByParty = Prohibition | Lifting;
type PartyDecision = SignedByParty | DecisionOf<'relayed-suspension'>;

/**
 * The rate limit on an author's decisions. Without it, an author could fill the audit log by suspending an
 * approver and lifting the suspension, again and again. Up to `BURST` changes are accepted without delay, and
 * after that one change per `CHANGE_MILLIS`.
 */
const BURST = 32;
const CHANGE_MILLIS = 60_000;

/**
 * Limits how many prohibitions of unknown subjects are stored for one author. An approver is unknown if the
 * approval policy does not name them. A key is unknown if it is not stored here.
 */
export const MAX_UNKNOWN = { suspension: 256, 'operator-freeze': 10_000 } as const;

/**
 * Limits on the unverifiable suspensions that one peer may relay for one approver. `holding` is how many may
 * be in force at once. `stored` is how many are stored in total, including those that have ended.
 */
export const MAX_RELAYED = { holding: 4, stored: 64 } as const;

const prohibitionTypeOf = (decision: PartyDecision): ProhibitionEntry['of'] =>
  decision.type === 'lifting'
    ? decision.of
    : decision.type === 'operator-freeze'
      ? decision.type
      : 'suspension';
const forbidden = (why: string): MpcError => new MpcError('FORBIDDEN', why);

interface ProhibitionListeners {
  readonly signed: (decision: SignedByParty) => void;
  readonly changed: (of: ProhibitionEntry['of']) => void;
  /** Returns the deferred decisions about a subject, grouped by the peer that sent them. */
  readonly deferred: (subject: string) => ReadonlyMap<PartyName, readonly SignedDecision[]>;
}

export class Prohibitions {
  /**
   * The approvers who are suspended at this party. Only approvers that the approval policy names are
   * included, unless no policy is installed.
   */
  readonly suspended = new Set<string>();
  /**
   * Called when the operator of a peer freezes a key, or lifts that freeze. This party's audit log has no
   * record for a peer's freeze, so the event is reported through this callback.
   */
  frozenByPeer: (key: string, peer: PartyName, isFrozen: boolean) => void = () => {};
  stored: () => void = () => {};
  readonly #context: DecisionsContext;
  readonly #listeners: ProhibitionListeners;
  readonly #table: JournalTable<ProhibitionEntry>;
  /** The stored entries, keyed by prohibition type, subject and author. */
  readonly #entries: Record<ProhibitionEntry['of'], Map<string, Map<PartyName, ProhibitionEntry>>> = {
    suspension: new Map(),
    'operator-freeze': new Map(),
  };
  /** For each rate limit, the time (`clock.millis`) at which it allows a full `BURST` of changes again. */
  readonly #refilledAt = new Map<string, number>();
  #preferredApprover = '';

  constructor(context: DecisionsContext, listeners: ProhibitionListeners) {
    this.#context = context;
    this.#listeners = listeners;
    this.#table = prohibitionsIn(context.journal);
    for (const key of this.#table.keys()) this.#index(this.#table.get(key)!);
  }

  readonly rules: DecisionRules<PartyDecision> = {
    subject: ({ subject }) => subject,
    slot: (decision) => `${prohibitionTypeOf(decision)} ${decision.author}`,
    take: (decision, sender) => {
      if (decision.type === 'relayed-suspension') return this.#takeRelayed(decision, sender);
      this.#compareSignatures(decision);
      return decision.type === 'lifting' ? this.#takeLifting(decision, sender) : this.#take(decision, sender);
    },
    audience: (decision, sender) =>
      (prohibitionTypeOf(decision) === 'suspension'
        ? partiesOf(this.#context.cluster)
        : holdersOfKey(this.#context, decision.subject)
      ).filter((peer) => peer !== sender),
    apply: (decision, isNew) => isNew && this.#listeners.changed(prohibitionTypeOf(decision)),
  };

  /** Signs the missing decisions: the operator may have frozen or unfrozen keys while no daemon ran. */
  start(): void {
    const { store } = this.#context;
    const keys = [
      freezesOf(store).keys,
      recoveryStateOf(store).keys,
      [...this.#entries['operator-freeze'].keys()],
    ];
    for (const key of new Set(keys.flat())) this.keyChanged(key);
  }

  /**
   * Returns the decisions that this party relays for one type of prohibition, including the liftings. If
   * `subject` is given, returns only the decisions about that subject.
   */
  held(of: ProhibitionEntry['of'], subject?: string): PartyDecision[] {
    let certificate: string | undefined;
    const signedAgain = <S extends SignedByParty>(decision: S): S => {
      if (decision.signed.certificate === certificate) return decision;
      const signed = this.#sign(decision);
      certificate = signed.signed.certificate;
      return signed;
    };
    return this.#all(of, subject).flatMap((entry) => {
      // Sign this party's decisions again, in case its certificate has been replaced. Skip a decision that
      // names this party as its author, but that it has not issued (`isGivenHere`, `lifted`). A thief of this
      // party's TLS key may have made it.
      if (entry.isGivenHere) entry.prohibition &&= signedAgain(entry.prohibition);
      if (
        entry.author === this.#context.self &&
        entry.lifting !== null &&
        entry.lifting.number <= entry.lifted
      )
        entry.lifting = signedAgain(entry.lifting);
      const { prohibition, lifting } = entry;
      // Do not relay an overruled suspension if it is unverifiable. The peers would count it as issued by
      // this party, although this party has overruled it.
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
   * - `suspendedBy`: the parties that have issued or relayed a suspension that is in force here.
   * - `relayedBy`: those parties in `suspendedBy` that have only relayed a suspension.
   * - `ignored`: the parties whose suspensions of this approver are ignored.
   * - `liftings`: the ids of the liftings that an approval must include, so that it is valid here and at the
   *   peers.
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
   * Returns the authors of the approver's suspensions that are in force here. For an unverifiable suspension,
   * returns the author that it claims to have, not the peer that relayed it.
   */
  authorsOf(person: string): PartyName[] {
    return this.#all('suspension', person).flatMap((entry) =>
      [...(isProhibitionInForce(entry) ? [entry] : []), ...this.#relayedInForce(entry)].map(
        ({ author }) => author,
      ),
    );
  }

  /**
   * Returns the short fingerprints of the passkeys that a suspended approver may have lost. Nobody tells the
   * daemon which one is lost, so these are all that the approver had when suspended, until one is removed.
   */
  suspectPasskeys(person: string): string[] {
    const listed = this.#passkeysOf(person) ?? [];
    const suspects = this.#all('suspension', person)
      .filter((entry) => this.#suspends(entry))
      .flatMap(({ passkeys = listed }) => (passkeys.every((each) => listed.includes(each)) ? passkeys : []));
    return [...new Set(suspects)];
  }

  #passkeysOf(person: string): string[] | undefined {
    const passkeys = userOf(this.#context.policyApprovals.file.policy, person)?.passkeys;
    return passkeys?.map((each) => shortFingerprint(person, each));
  }

  /** Returns the field that a new suspension stores for {@link suspectPasskeys}. */
  #passkeysFor({ of, subject }: ProhibitionEntry): Pick<ProhibitionEntry, 'passkeys'> {
    const passkeys = of === 'suspension' ? this.#passkeysOf(subject) : undefined;
    return passkeys === undefined ? {} : { passkeys };
  }

  /**
   * The suspended approvers who are not in the approval policy. If a later policy adds them again, they are
   * still suspended.
   */
  get unnamed(): string[] {
    return [...this.#entries.suspension.keys()].filter(
      (person) => !this.#isNamed(person) && this.authorsOf(person).length > 0,
    );
  }

  /**
   * Returns the lifting ids to include in a passkey challenge. When the console creates a challenge, it may
   * not know which approver will sign it. So the list has the liftings of all approvers, up to
   * `MAX_LIFTINGS`.
   */
  liftings(): readonly string[] {
    const everybody = this.#liftingIds([...policyOf(this.#context).people.keys()]);
    return [...new Set([...this.#liftingIds([this.#preferredApprover]), ...everybody])].slice(
      0,
      MAX_LIFTINGS,
    );
  }

  /**
   * Puts this approver's liftings first in the next challenges. They are then included even if a challenge
   * has no room for the liftings of all approvers.
   */
  prefer(person: string): void {
    this.#preferredApprover = person;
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
   * Suspends an approver, a viewer or a clerk if `isOn` is true. Throws `USAGE` if the name is unknown.
   *
   * If `isOn` is false, lifts this party's own suspension of the approver, and overrules the suspensions that
   * peers have issued. For the peers in `ignored`, future suspensions of this approver are overruled too.
   */
  suspend(person: string, isOn: boolean, ignored: readonly PartyName[] = [], reason?: string): void {
    const { self, record, sync } = this.#context;
    if (!usersOf(policyOf(this.#context)).has(person) && (isOn || !this.#entries.suspension.has(person)))
      throw new MpcError('USAGE', `the approval policy names nobody called ${quoted(person, 40)}`, {
        hint: 'list its approvers: ecdsa-mpc approvals show',
      });
    // This party may have suspended the approver before it lost its state folder. It knows such suspensions
    // only as unverifiable copies from its peers. The lifting below must cover their numbers. Otherwise they
    // would stay in force at the peers.
    const earlier = this.#all('suspension', person)
      .flatMap((entry) => this.#relayedInForce(entry))
      .flatMap(({ author, number }) => (author === self ? this.#capClaimedNumber(number) : []));
    for (const peer of ignored) this.#store(this.#entry('suspension', person, peer), { isIgnored: true });
    for (const entry of this.#all('suspension', person)) {
      if (entry.author !== self && (isOn ? entry.isIgnored : isProhibitionInForce(entry)))
        this.#store(entry, { overruled: entry.number, isIgnored: false });
      // Also overrule the suspensions that the peer has relayed, both stored and deferred. Overruling only
      // the stored ones would make room under `MAX_RELAYED.holding`, and a deferred one would then take
      // effect.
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
   * Signs a freeze or a lifting for the key if necessary, so that this party's decisions match the file
   * `freezes`. That file in the state folder decides whether this party's operator has frozen the key.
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
    // The number is at least the current time in seconds. So even if this party loses its state folder, its
    // new numbers are higher than those that it used before.
    const number = Math.max(last, lifting?.number ?? 0, above, this.#seconds) + 1;
    return this.#sign({ type, author, subject, number });
  }

  #prohibit(entry: ProhibitionEntry, above = 0): void {
    const prohibition = this.#signNextProhibition(entry, above);
    this.#store(entry, {
      number: prohibition.number,
      prohibition,
      isGivenHere: true,
      ...this.#passkeysFor(entry),
    });
    this.#listeners.signed(prohibition);
  }

  /**
   * Overrules the unverifiable prohibitions that the peer `entry.author` has relayed. `deferred` contains
   * more such prohibitions from the same peer, which are not stored yet.
   */
  #overrule(entry: ProhibitionEntry, deferred: readonly PartyDecision[] = []): void {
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
   * Updates the stored entry if `decision` shows that its author has got a new certificate since signing a
   * stored decision.
   */
  #compareSignatures(decision: SignedByParty): void {
    const entry = this.#entry(prohibitionTypeOf(decision), decision.subject, decision.author);
    const { prohibition, lifting } = entry;
    const isNewerThan = ({ signed }: SignedByParty): boolean =>
      signed.certificate !== decision.signed.certificate && this.#statusOf(decision) === 'current';
    const isRenewalOf = (stored: SignedByParty | null): boolean =>
      stored !== null && toHex(digestOf(stored)) === toHex(digestOf(decision)) && isNewerThan(stored);
    // The same decision was signed again. Store the new signature, so that it is relayed under the new
    // certificate.
    if (decision.type === 'lifting' ? isRenewalOf(lifting) : isRenewalOf(prohibition))
      this.#store(entry, decision.type === 'lifting' ? { lifting: decision } : { prohibition: decision });
    // The author has a certificate from a new CA, and reuses a number that the stored lifting covers. That
    // can happen after the author has lost its state folder. Discard the stored lifting. Otherwise it would
    // wrongly end the author's new prohibitions.
    else if (
      lifting !== null &&
      decision.number <= lifting.number &&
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
    else this.#store(entry, { number, prohibition, ...this.#passkeysFor(entry) });
    if (type === 'operator-freeze' && author !== self) this.frozenByPeer(subject, author, true);
    if (type === 'suspension' && isProhibitionInForce(entry))
      record({ event: 'suspension', person: subject, by: author, suspended: true });
    return true;
  }

  /**
   * Accepts an unverifiable suspension as if `sender` had issued it, within the limits of
   * {@link MAX_RELAYED}. This gives the sender no extra power, because any party can suspend an approver
   * anyway.
   */
  #takeRelayed(decision: PartyDecision, sender: PartyName): boolean {
    const { author, subject, number } = decision;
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
    // Relayed suspensions have a separate rate limit. An honest sender may relay many suspensions that a
    // dishonest party has invented. Those must not delay the sender's own decisions.
    this.#count(`relayed by ${sender}`, sender, holding.length > 0);
    const ended = entry.relayed.filter((each) => !holding.includes(each));
    const relayed = [...ended, ...holding, { author, number, isOverruled: false }];
    this.#store(entry, { relayed: relayed.slice(-MAX_RELAYED.stored), ...this.#passkeysFor(entry) });
    const reason = `relayed for ${author}, whose signature cannot be checked`;
    this.#context.record({ event: 'suspension', person: subject, by: sender, suspended: true, reason });
    return true;
  }

  /**
   * Handles a freeze that names this party as its author, but is not signed under this party's current
   * certificate. It may be a real former freeze, or the sender may have invented it. So the sender is
   * believed only if all of these are true:
   *
   * - This party has recovered the key from a backup, or does not have the key yet.
   * - This party has a new state folder, and the sender has not yet finished telling it what it has missed.
   * - The sender has not claimed a former freeze of this key before.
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

  /**
   * Freezes the key again if a peer has reported a former freeze of it. Does nothing until the key is stored
   * here.
   */
  #restoreFreeze(key: string): void {
    const { self, store } = this.#context;
    const claims = this.#all('operator-freeze', key).filter(
      (entry) => this.#relayedInForce(entry).length > 0,
    );
    const [listed] = claims.length === 0 ? [] : store.list([fromHex(key)!]);
    if (listed === undefined) return;
    const own = this.#entry('operator-freeze', key, self);
    // A key that was generated or imported in the current state folder cannot have a former freeze. Overrule
    // any claim that it has one. A dishonest peer can make such a claim while the key is being created and is
    // not stored yet.
    if (
      !own.isRecovered &&
      listed.sharings.some(({ origin }) => origin === 'keygen' || origin === 'import')
    ) {
      for (const entry of claims) this.#overrule(entry);
      return;
    }
    // Use a number above all claimed numbers. Otherwise the peers would keep the former freeze, because they
    // replace a stored freeze only with one that has a higher number.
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
    // Write the file `freezes` (`keys.freezer.freeze`) before storing the entry. Otherwise a crash could
    // leave an entry whose freeze is not in the file. At the next start, `keyChanged` would conclude that the
    // operator has unfrozen the key.
    this.#index(Object.assign(own, { number: prohibition.number, prohibition, isGivenHere: true }));
    keys.freezer.freeze(own.subject, clock.now(), peers);
    this.#store(own, {});
  }

  /**
   * Verifies and stores a lifting.
   *
   * A lifting that was signed under a replaced certificate ends no prohibition. But it still invalidates
   * older approvals, as it does at the parties that received it before the certificate was replaced.
   */
  #takeLifting(lifting: Lifting, sender: PartyName): boolean {
    const { of, author, subject, number } = lifting;
    const entry = this.#entry(of, subject, author);
    const isLatest = isLater(lifting, entry.lifting);
    const isStored = !isLatest && !isLater(entry.lifting!, lifting);
    if (isStored && number <= entry.lifted) return false;
    const status = this.#statusOf(lifting);
    // Defer an unverifiable lifting even if it is older than the stored one. The sender may know no later
    // lifting, and then requires this lifting's id in every approval. Deferring puts that id into this
    // party's passkey challenges (see `#liftingIds`).
    const isDeferred = status === 'invalid' && !isStored;
    if (!isLatest && !isDeferred && (number <= entry.lifted || status !== 'current')) return false;
    this.#check(lifting, status, sender);
    this.#rateLimit(entry, entry.number + (entry.lifting?.number ?? 0) > 0);
    if (entry.isGivenHere && number >= entry.number) this.#prohibit(entry, number);
    const wasInForce = isUnlifted(entry);
    const lifted = Math.max(entry.lifted, status === 'current' ? number : 0);
    const latest = entry.lifting !== null && isLater(entry.lifting, lifting) ? entry.lifting : lifting;
    this.#store(entry, {
      lifted,
      lifting: latest,
      prohibition: entry.number > lifted ? entry.prohibition : null,
    });
    if (of === 'operator-freeze' && author !== this.#context.self && wasInForce && !isUnlifted(entry))
      this.frozenByPeer(subject, author, false);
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
   * Verifies the decision's signature. `invalid` covers every signature that cannot be verified, whether it
   * is forged or was made under an earlier CA.
   */
  #statusOf(decision: SignedByParty): SignatureStatus {
    const { author, signed } = decision;
    const mayHaveSigned = signed.party === author && this.#isMember(author);
    return mayHaveSigned ? this.#context.identity.verify(signed, digestOf(decision)) : 'invalid';
  }

  /** Throws `FORBIDDEN` unless the decision can be accepted as issued by its author. */
  #check(decision: SignedByParty, status: SignatureStatus, sender: PartyName): void {
    const { self, clock } = this.#context;
    const { type, author, subject, number } = decision;
    // Refuse a number that is far too high. If a forged decision had the highest possible number, the real
    // author could never issue a later decision. An honest party's numbers are close to the current time in
    // seconds, so the current time in milliseconds is a generous limit.
    if (number > clock.now().getTime()) throw forbidden(`the number of the ${type} is too high`);
    if (status === 'invalid') throw forbidden(`the signature of ${author} on the ${type} cannot be checked`);
    const of = prohibitionTypeOf(decision);
    const mayComeLater = of === 'suspension' ? approverField.safeParse(subject).success : author === self;
    this.#checkSubject(this.#entry(of, subject, author), mayComeLater);
    // A thief with this party's former TLS key could keep suspending approvers in this party's name. The
    // operator cannot stop that by ignoring the author (`--ignore`), because the author is their own party.
    // So refuse the decision if the operator ignores its sender.
    if (status === 'replaced' && author === self && this.#isIgnored(subject, sender))
      throw forbidden(`the ${type} is signed under a replaced certificate of ${self}`);
  }

  /**
   * Throws `FORBIDDEN` unless the entry may be stored. If `mayComeLater` is true, an unknown subject is
   * accepted too, up to {@link MAX_UNKNOWN}. The subject may become known later: a removed approver may be
   * added again, and a lost key may be recovered.
   */
  #checkSubject({ of, subject, author }: ProhibitionEntry, mayComeLater: boolean): void {
    const isKnown =
      of === 'suspension' ? this.#isNamed(subject) : holdersOfKey(this.#context, subject).includes(author);
    const hasQuota = (): boolean =>
      this.#entries[of].size < MAX_UNKNOWN[of] ||
      this.#entries[of].get(subject)?.has(author) ||
      this.#all(of).filter((each) => each.author === author).length < MAX_UNKNOWN[of];
    if (!isKnown && !(mayComeLater && hasQuota()))
      throw forbidden(`the decision names an unknown ${subject}`);
  }

  /**
   * Counts a change against the rate limit of the entry's author. If the limit is exceeded and `mayDefer` is
   * true, throws `FORBIDDEN`, which defers the decision.
   *
   * The limit must not delay a prohibition that has an effect. So callers set `mayDefer` for a prohibition
   * only if an earlier one is in force, or if the author is ignored.
   */
  #rateLimit({ of, author, subject }: ProhibitionEntry, mayDefer: boolean): void {
    this.#count(of === 'suspension' ? author : `${author} ${subject}`, author, mayDefer);
  }

  #count(quota: string, party: PartyName, mayDefer: boolean): void {
    const now = this.#context.clock.millis();
    const refilledAt = Math.max(this.#refilledAt.get(quota) ?? now, now) + CHANGE_MILLIS;
    if (mayDefer && refilledAt - now > BURST * CHANGE_MILLIS)
      throw forbidden(`${party} has made too many changes`);
    this.#refilledAt.set(quota, refilledAt);
  }

  /**
   * Returns each party's latest lifting for the approver. Omits the liftings of parties that have left the
   * cluster. Otherwise approvals would need those ids, which a party that joined later cannot know.
   */
  #liftingsOf(person: string): Lifting[] {
    return this.#all('suspension', person).flatMap(({ author, lifting }) =>
      lifting !== null && this.#isMember(author) ? lifting : [],
    );
  }

  /**
   * Returns the ids of the liftings for these approvers: first the verified liftings, then the deferred ones.
   * A deferred lifting is included because it may be valid at the peer that sent it.
   *
   * Among the deferred liftings, the sender with the fewest comes first. Otherwise a peer could fill the
   * limited room in a passkey challenge with invented liftings.
   */
  #liftingIds(people: readonly string[]): string[] {
    const bySender = new Map<PartyName, Lifting[]>();
    for (const person of people)
      for (const [sender, decisions] of this.#listeners.deferred(person)) {
        const liftings = decisions.flatMap((each) =>
          each.type === 'lifting' && each.of === 'suspension' ? each : [],
        );
        bySender.set(sender, [...(bySender.get(sender) ?? []), ...liftings]);
      }
    const deferred = [...bySender.values()].toSorted((one, other) => one.length - other.length).flat();
    const checked = people.flatMap((person) => this.#liftingsOf(person));
    return [...new Set([...checked, ...deferred.filter(({ author }) => this.#isMember(author))].map(idOf))];
  }

  /**
   * Returns the unverifiable suspensions of the approver that `sender` has relayed, and that are deferred
   * because `sender` has exceeded its limits.
   */
  #deferredClaims(person: string, sender: PartyName): PartyDecision[] {
    return (this.#listeners.deferred(person).get(sender) ?? []).flatMap((each) =>
      each.type === 'relayed-suspension' || (each.type === 'suspension' && this.#statusOf(each) === 'invalid')
        ? each
        : [],
    );
  }

  /**
   * Returns the unverifiable prohibitions that the peer `entry.author` has relayed, and that are still in
   * force. A prohibition is not in force if it was overruled, lifted or replaced by a later one.
   */
  #relayedInForce({ of, subject, relayed }: ProhibitionEntry): RelayedProhibition[] {
    return relayed.filter(
      ({ author, number, isOverruled }) => !isOverruled && !covers(this.#entry(of, subject, author), number),
    );
  }

  /**
   * Returns the entry's suspensions that are in force here but have no stored signature, as
   * `relayed-suspension` decisions.
   */
  #unsignedIn(entry: ProhibitionEntry): DecisionOf<'relayed-suspension'>[] {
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

  /**
   * Caps the number that a peer claims for one of this party's earlier prohibitions. This party's next
   * decision needs at least that number. Without the cap, a false claim could push it so high that the peers
   * refuse the decision.
   */
  #capClaimedNumber(number: number): number {
    return Math.min(number, 2 * this.#seconds);
  }

  #sign<const S extends UnsignedDecision>(decision: S): S & Pick<SignedByParty, 'signed'> {
    return { ...decision, signed: this.#context.identity.sign(digestOf(decision)) };
  }

  #isMember(party: PartyName): boolean {
    return partiesOf(this.#context.cluster).includes(party);
  }

  #isNamed(person: string): boolean {
    return userOf(this.#context.policyApprovals.file.policy, person) !== undefined;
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
    this.#table.put(entryKey(entry), entry);
    this.stored();
  }

  #index(entry: ProhibitionEntry): void {
    const { of, subject, author } = entry;
    this.#entries[of].set(subject, (this.#entries[of].get(subject) ?? new Map()).set(author, entry));
    if (of === 'suspension') this.#update(subject);
    else freezesOf(this.#context.store).setByPeer(author, subject, isUnlifted(entry));
  }

  #update(person: string): void {
    const isUser = this.#context.policyApprovals.file.policy === undefined || this.#isNamed(person);
    if (isUser && this.authorsOf(person).length > 0) this.suspended.add(person);
    else this.suspended.delete(person);
  }
}
