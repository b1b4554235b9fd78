/**
 * The protocol by which the signers of a payment make sure that it fits a limit of the cluster. This class
 * is a state machine. It does no input or output of its own, and knows nothing about rules.
 *
 * 1. A signer reserves the amounts of its session, and asks every connected party for its figures.
 * 2. A party answers with what it has counted and what it has reserved.
 * 3. When all have answered, the signer judges the limits, and tells the other signers its verdict.
 * 4. A signer passes its gate only if every signer that counts the session has allowed it.
 *
 * Each signer reserves before it asks. So of two concurrent sessions, at least one sees the other, and
 * reservations that arrive after the verdict need not stop anything. If both see each other and do not fit
 * together, both are refused, and their initiators try again after a random wait.
 */

import type { Clock } from '../../../core/clock.js';
import { Condition } from '../../../core/condition.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import type { SpendEntry } from '../../../policy/spending/spend-entries.js';
import { BusyError } from '../busy-error.js';
import type { LimitsMessage, ListedSession } from './limit-messages.js';
import { membersOf } from './quorum-labels.js';
import { entryIn, lineOf, parseLines, type Report } from './report.js';

/** A party that is not a signer, and does not answer within this time, is skipped until it answers again. */
export const SILENT_MILLIS = 2_000;

/** How long a signer waits at its gate for the answers and verdicts of the other signers. */
const SIGNER_MILLIS = 30_000;

/** How long a changed report, or an answer to a signer, is held back to be sent with the next message. */
export const DELAY_MILLIS = 250;

export interface ExchangeOptions {
  readonly self: PartyName;
  readonly clock: Pick<Clock, 'after'>;
  /** A random number. Answers to the questions of an earlier process then cannot pass for new ones. */
  readonly firstQuestion: number;
  readonly connectedPeers: () => readonly PartyName[];
  readonly isIgnored: (peer: PartyName) => boolean;
  /** The id of this party's state folder, and its report. Both are undefined if it applies no rules. */
  readonly own: () => { readonly folder: string | undefined; readonly report: Report | undefined };
  /** An upper bound of the current time. */
  readonly time: () => number;
  readonly send: (peer: PartyName, message: LimitsMessage) => void;
  /** Called with each valid message, before it has any effect on a session. `report` is set if it is new. */
  readonly heard: (peer: PartyName, report: Report | undefined) => void;
}

/** A session of this party that counts against a limit. */
export interface LimitedSession {
  readonly id: string;
  readonly signers: readonly PartyName[];
  readonly quorum: string;
  /** The amounts to reserve, and their named parts. */
  readonly entries: readonly SpendEntry[];
  /** Returns the reason why the limits do not allow the session, given the reservations of the peers. */
  readonly judge: (reserved: ReadonlyMap<PartyName, readonly SpendEntry[]>) => BusyError | undefined;
}

interface OpenSession extends LimitedSession {
  readonly question: number;
  readonly timer: Disposable;
  /** The session as it is listed for the peers. It has no reserved amounts once it is refused or counted. */
  listed: ListedSession;
  /** Set after `SILENT_MILLIS`. From then on, the verdict needs only the answers of the signers. */
  isLate?: boolean;
  refusal?: BusyError | undefined;
}

/** What this party knows about a peer, and what it has told the peer. */
interface Peer {
  /** The peer's latest valid message. */
  latest?: LimitsMessage;
  /** The latest report that came directly from the peer, and was not relayed. */
  report?: Report | undefined;
  /** The report that this party has sent last on the current connection. */
  sent?: Report | undefined;
  /** Set while the answer to the peer's latest question is delayed. */
  answerTimer?: Disposable | undefined;
  isSilent: boolean;
}

export class LimitExchange {
  readonly #options: ExchangeOptions;
  readonly #peers = new Map<PartyName, Peer>();
  readonly #sessions = new Map<string, OpenSession>();
  readonly #condition = new Condition();
  #asked: number;
  #reportTimer: Disposable | undefined;

  constructor(options: ExchangeOptions) {
    this.#options = options;
    this.#asked = options.firstQuestion;
  }

  /** The reports that came directly from their authors since this party started. */
  get reports(): Report[] {
    return [...this.#peers.values()].flatMap(({ report }) => report ?? []);
  }

  /** This party's sessions whose amounts are reserved. */
  get reserving(): LimitedSession[] {
    return [...this.#sessions.values()].filter(({ listed }) => listed.reserved.length > 0);
  }

  /** The id of the peer's state folder, null if it applies no rules, or undefined if it has not said. */
  folderOf(peer: PartyName): string | null | undefined {
    return this.#peers.get(peer)?.latest?.folder;
  }

  /** Sends the whole report, because the peer may have missed changes. */
  linkUp(peer: PartyName): void {
    this.#peer(peer).sent = undefined;
    this.#send([peer]);
  }

  /** Called when a peer is lost or ignored, so that no session waits for its answer any more. */
  peersChanged(): void {
    this.#judge();
  }

  announce(): void {
    this.#send(this.#options.connectedPeers());
  }

  /**
   * Sends this party's changed report. The first change after a pause goes out at once, so that all parties
   * show the new total. Further changes wait for the next message, or for the next pause. The delay is safe,
   * because every answer carries the latest report.
   */
  reportChanged(): void {
    const { clock, connectedPeers, own } = this.#options;
    const send = (): void =>
      this.#send(connectedPeers().filter((peer) => this.#peer(peer).sent !== own().report));
    if (this.#reportTimer === undefined) send();
    this.#reportTimer?.[Symbol.dispose]();
    this.#reportTimer = clock.after(DELAY_MILLIS, () => {
      this.#reportTimer = undefined;
      send();
    });
  }

  /** Handles a peer's message. An invalid one is dropped, as if the peer were silent. */
  received(from: PartyName, message: LimitsMessage): void {
    const peer = this.#peer(from);
    const before = peer.latest;
    const report = message.report === null ? undefined : this.#reportIn(from, message);
    if (message.report !== null && report === undefined) return;
    peer.report = report ?? peer.report;
    peer.latest = { ...message, report: null };
    if (message.answered !== before?.answered) peer.isSilent = false;
    this.#options.heard(from, report);
    const isQuestion = message.asked !== before?.asked;
    const isDelayed = isQuestion && this.#willAskToo(message, before);
    if (isDelayed) peer.answerTimer ??= this.#options.clock.after(DELAY_MILLIS, () => this.#send([from]));
    this.#judge(isQuestion && !isDelayed ? [from] : []);
  }

  /**
   * Whether the peer's only new question is for a session that this party is about to join as a signer. This
   * party's own question for that session then carries the answer.
   */
  #willAskToo({ asked, sessions }: LimitsMessage, before: LimitsMessage | undefined): boolean {
    const { self, own } = this.#options;
    const newest = sessions.at(-1);
    if (newest === undefined || asked - 1 !== before?.asked || own().folder === undefined) return false;
    const isNew = !this.#sessions.has(newest.id) && !before.sessions.some(({ id }) => id === newest.id);
    return isNew && membersOf(newest.quorum).has(self);
  }

  /**
   * Reserves the amounts of a session, and asks the peers. Call this before the session sends its first
   * message. Every other signer then knows at its gate that it must wait for this party's verdict.
   */
  open(session: LimitedSession): void {
    const { clock, connectedPeers } = this.#options;
    const { id, signers, quorum, entries, judge } = session;
    if (this.#sessions.has(id)) throw new BusyError('an earlier session of this attempt is still ending');
    const question = ++this.#asked;
    const reserved = entries.filter(({ digest }) => digest === undefined).map(lineOf);
    const timer = clock.after(SILENT_MILLIS, () => {
      for (const peer of connectedPeers())
        if (!this.#hasAnswered(peer, question)) this.#peer(peer).isSilent = true;
      this.#sessions.get(id)!.isLate = true;
      this.#judge();
    });
    const listed: ListedSession = { id, quorum, state: 'asking', reserved };
    this.#sessions.set(id, { id, signers, quorum, entries, judge, question, timer, listed });
    this.announce();
  }

  /** Returns what the connected peers had reserved in their latest answers, and asks them again. */
  poll(): ReadonlyMap<PartyName, readonly SpendEntry[]> {
    const { connectedPeers, isIgnored } = this.#options;
    const peers = connectedPeers().filter((peer) => !isIgnored(peer) && !this.#peer(peer).isSilent);
    const reserved = new Map(peers.map((peer) => [peer, this.#reservedBy(peer)]));
    const question = ++this.#asked;
    // A peer that has not answered the previous question is skipped, as it would be in a session.
    for (const peer of peers) if (!this.#hasAnswered(peer, question - 1)) reserved.delete(peer);
    this.announce();
    return reserved;
  }

  /**
   * Ends the reservation of a session, because its amounts are about to be counted. Neither this nor {@link
   * close} sends a message: a peer asks for the current reservations before each verdict.
   */
  release(id: string): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) session.listed = { ...session.listed, reserved: [] };
  }

  close(id: string): void {
    this.#sessions.get(id)?.timer[Symbol.dispose]();
    this.#sessions.delete(id);
  }

  /**
   * Resolves when every signer that counts the session has allowed it. Rejects with {@link BusyError} if one
   * has refused. Returns undefined if there is nothing to wait for, as in a session without limits.
   */
  allowed(id: string, signers: readonly PartyName[], signal: AbortSignal): Promise<void> | undefined {
    const awaited = (): PartyName[] => this.#awaitedAtGate(id, signers);
    return awaited().length === 0 ? undefined : this.#wait(awaited, signal);
  }

  async #wait(awaited: () => PartyName[], signal: AbortSignal): Promise<void> {
    using deadline = this.#condition.deadline(this.#options.clock, SIGNER_MILLIS);
    await this.#condition.until(() => awaited().length === 0 || deadline.isOver(), signal);
    if (awaited().length === 0) return;
    const culprits = awaited().filter((party) => party !== this.#options.self);
    throw new MpcError('TIMEOUT', `${culprits.join(', ')} did not say whether the limits allow the request`, {
      culprits,
    });
  }

  /** Returns the signers whose answers or verdicts are missing. Throws if a signer has refused. */
  #awaitedAtGate(id: string, signers: readonly PartyName[]): PartyName[] {
    const own = this.#sessions.get(id);
    if (own?.refusal !== undefined) throw own.refusal;
    const isAsking = own?.listed.state === 'asking';
    return signers.filter((party) => {
      if (party === this.#options.self) return isAsking;
      const listed = this.#peers.get(party)?.latest?.sessions.find((each) => each.id === id);
      if (listed?.state === 'refused')
        throw new BusyError(`${party} finds no room for the request within a limit at the moment`, [party]);
      // With two labels, the cluster would count the session twice.
      if (listed !== undefined && own !== undefined && listed.quorum !== own.quorum)
        throw new BusyError(`${party} would count the request for other signers`, [party]);
      return listed?.state === 'asking' || (isAsking && !this.#hasAnswered(party, own.question));
    });
  }

  #hasAnswered(peer: PartyName, question: number): boolean {
    const answered = this.#peers.get(peer)?.latest?.answered;
    return answered !== undefined && answered >= question && answered <= this.#asked;
  }

  /** Judges each session for which all answers have arrived. Sends the verdicts, and answers `askers`. */
  #judge(askers: readonly PartyName[] = []): void {
    const { self, connectedPeers, isIgnored } = this.#options;
    const toTell = new Set(askers);
    for (const session of this.#sessions.values()) {
      if (session.listed.state !== 'asking') continue;
      const { signers, question } = session;
      const cosigners = signers.filter((party) => party !== self);
      const others = session.isLate ? [] : connectedPeers();
      const heeded = others.filter((peer) => !isIgnored(peer) && !this.#peer(peer).isSilent);
      if (![...cosigners, ...heeded].every((peer) => this.#hasAnswered(peer, question))) continue;
      const reserving = [...this.#peers.keys()].filter(
        (peer) => !isIgnored(peer) && this.#hasAnswered(peer, question),
      );
      session.refusal = session.judge(
        new Map(reserving.map((peer) => [peer, this.#reservedBy(peer, session)])),
      );
      session.listed = session.refusal
        ? { ...session.listed, state: 'refused', reserved: [] }
        : { ...session.listed, state: 'allowed' };
      session.timer[Symbol.dispose]();
      for (const peer of cosigners) toTell.add(peer);
    }
    this.#send(toTell);
    this.#condition.changed();
  }

  /**
   * Returns a peer's reservations. The session `own` is left out, because this party has reserved it too.
   * Both id and quorum must match, since a dishonest initiator can use one id with two quorums.
   */
  #reservedBy(peer: PartyName, own?: LimitedSession): SpendEntry[] {
    const { sessions = [] } = this.#peer(peer).latest ?? {};
    return sessions
      .filter(({ id, quorum }) => id !== own?.id || quorum !== own.quorum)
      .flatMap(({ reserved }) => reserved.flatMap((line) => entryIn(line) ?? []));
  }

  #reportIn(party: PartyName, { folder, report }: LimitsMessage): Report | undefined {
    const { base, add, remove, since, number, run, signature } = report!;
    const known = this.#peer(party).report;
    const isSameFolder = known?.folder === folder;
    if (folder === null || signature.party !== party) return undefined;
    if (base !== null && !(isSameFolder && known.number === base)) return undefined;
    const removed = new Set(remove);
    const kept = base === null ? [] : [...known!.lines.keys()].filter((line) => !removed.has(line));
    const lines = parseLines([...kept, ...add], known?.lines, this.#options.time());
    return lines && { party, folder, since, number, run, signature, lines, via: [] };
  }

  #send(peers: Iterable<PartyName>): void {
    for (const name of peers) {
      const { folder = null, report } = this.#options.own();
      const peer = this.#peer(name);
      const changes = report === undefined || report === peer.sent ? null : changesOf(peer.sent, report);
      peer.sent = report;
      peer.answerTimer?.[Symbol.dispose]();
      peer.answerTimer = undefined;
      this.#options.send(name, {
        folder,
        report: changes,
        sessions: Array.from(this.#sessions.values(), ({ listed }) => listed),
        asked: this.#asked,
        answered: peer.latest?.asked ?? 0,
      });
    }
  }

  #peer(name: PartyName): Peer {
    return this.#peers.getOrInsertComputed(name, () => ({ isSilent: false }));
  }
}

/** Returns the differences between two reports, or the whole of the new one if that is shorter. */
function changesOf(sent: Report | undefined, report: Report): LimitsMessage['report'] {
  const { since, number, run, signature, lines } = report;
  const all = [...lines.keys()];
  if (sent?.folder === report.folder) {
    const add = all.filter((line) => !sent.lines.has(line));
    const remove = [...sent.lines.keys()].filter((line) => !lines.has(line));
    if (add.length + remove.length < all.length)
      return { since, number, run, signature, base: sent.number, add, remove };
  }
  return { since, number, run, signature, base: null, add: all, remove: [] };
}
