/**
 * Erases this party's shares of a deleted key (docs/security/protocol.md §9). A deletion has a waiting
 * period, during which it can be cancelled. The shares are erased when that period is over.
 *
 * This party's clock alone must not decide that the period is over. Otherwise, starting the daemon once with
 * a wrong date would destroy the shares too early. So either the peers or the operator must agree.
 */
import { equalBytes } from '../../../core/bytes.js';
import { Condition } from '../../../core/condition.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isDeletionDue, nameOf } from '../../../policy/key-attributes.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { checkDeletionDue } from '../../party/choose-key.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import { BusyError } from '../busy-error.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';

const CHECK_EVERY_MILLIS = 3_600_000;

/**
 * How long to wait for the answers of the other holders. This is long enough even just after startup, when
 * the holders still have to connect.
 */
const ANSWER_MILLIS = 10_000;

/** The owner of a key's lock is normally a request id. An erasure has no request, so it uses this name. */
const DELETION = 'deletion';

type DeletionsContext = Pick<
  DaemonContext,
  'self' | 'store' | 'keys' | 'locks' | 'emit' | 'clock' | 'random' | 'signal' | 'isUp' | 'post'
>;

type DeletionAnswer = ControlBody<'deletion-answer'>['answer'];

/** A question to the other holders of a deleted key: is the waiting period of the deletion over? */
interface DeletionQuestion {
  readonly message: ControlBody<'deletion'>;
  readonly peers: readonly PartyName[];
  readonly answers: Map<PartyName, DeletionAnswer>;
}

export class Deletions implements Disposable {
  readonly #context: DeletionsContext;
  readonly #failed: (error: MpcError) => void;
  /** The questions whose answers are still being collected, by key id in hex. */
  readonly #questions = new Map<string, DeletionQuestion>();
  readonly #condition = new Condition();
  #timer: Disposable | undefined;

  /**
   * Checks immediately whether there are keys to erase, and then every hour while any deletion is in
   * progress. Calls `failed` with the reason if a key's waiting period is over, but its shares cannot be
   * erased.
   */
  constructor(context: DeletionsContext, failed: (error: MpcError) => void) {
    this.#context = context;
    this.#failed = failed;
    this.#checkDeletions();
  }

  /** Called when `peer` connects. Sends it the current questions, and checks again for keys to erase. */
  linkUp(peer: PartyName): void {
    for (const { message, peers } of this.#questions.values())
      if (peers.includes(peer)) this.#context.post(peer, 'deletion', message);
    if (this.#timer !== undefined) this.#checkDeletions();
  }

  /**
   * Answers a peer that asks whether the waiting period of a deleted key is over. `at` is the end of the
   * period according to the peer. The answer is one of these:
   *
   * - `kept`: the key is not deleted at this party.
   * - `agreed`: by this party's clock, `at` has passed. If this party still has the key, its own waiting
   *   period is over too.
   * - `early`: the period is not over yet.
   */
  asked(from: PartyName, { id, key, at }: ControlBody<'deletion'>): void {
    const { store, clock, post } = this.#context;
    const [stored] = store.list([key]);
    const now = clock.now();
    // `store.list` leaves out damaged keys. So if any stored key is damaged, a missing key may be the damaged
    // one rather than an erased one. To be safe, answer `kept` in that case.
    const isUnknown = stored === undefined && store.faults.length > 0;
    const isOver = now.getTime() >= at && (stored === undefined || isDeletionDue(stored.terms, now));
    const isKept = isUnknown || (stored !== undefined && !isDeleted(stored));
    post(from, 'deletion-answer', { id, key, answer: isKept ? 'kept' : isOver ? 'agreed' : 'early' });
  }

  answered(from: PartyName, { id, key, answer }: ControlBody<'deletion-answer'>): void {
    const question = this.#questions.get(printId(key));
    if (question === undefined || !equalBytes(question.message.id, id) || !question.peers.includes(from))
      return;
    question.answers.set(from, answer);
    this.#condition.changed();
  }

  /** Called when the key may have been marked for deletion. */
  changed(keyId: Uint8Array): void {
    if (this.#context.store.list([keyId]).some(isDeleted)) this.#scheduleCheck();
  }

  /**
   * Erases this party's shares of a key. `by` says who agreed: the operator, or the listed peers. Throws
   * `USAGE` if the waiting period is not over by this party's clock.
   *
   * `isAbandoned` skips that check. It is set if this party has restored the key from a backup, but all other
   * holders deny that they share the key with this party.
   */
  async erase(
    { keyId, terms: attributes }: ListedKey,
    by: readonly PartyName[] | 'operator',
    signal: AbortSignal,
    isAbandoned = false,
  ): Promise<void> {
    const { self, store, keys, locks, emit, clock } = this.#context;
    const key = printId(keyId);
    const lock = locks.of(key);
    try {
      await lock.reserve(DELETION, self, signal);
      using _alone = await lock.exclusive(DELETION, signal);
      const stored = store.key(keyId);
      if (stored === undefined) return;
      // Check again, because the deletion may have been cancelled while this party waited for the lock.
      if (!isAbandoned) checkDeletionDue(stored, clock.now());
      keys.erase(keyId, by);
      emit({ event: 'key-erased', party: self, keyId: key, name: attributes.name ?? undefined });
    } finally {
      lock.release(DELETION);
    }
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
  }

  #checkDeletions(): void {
    const { store, clock } = this.#context;
    const deleted = store.list().filter(isDeleted);
    if (deleted.length > 0) this.#scheduleCheck();
    for (const key of deleted)
      if (isDeletionDue(key.terms, clock.now()) && !this.#questions.has(printId(key.keyId)))
        void this.#eraseIfAgreed(key);
  }

  #scheduleCheck(): void {
    this.#timer ??= this.#context.clock.after(CHECK_EVERY_MILLIS, () => {
      this.#timer = undefined;
      this.#checkDeletions();
    });
  }

  /**
   * Asks the other holders, and erases the shares if no holder objects and enough of them agree. Either of
   * these is enough:
   *
   * - The peers that agree form a quorum without this party.
   * - All other holders agree, and this party has approved the deletion itself. A deletion that it knows only
   *   from a recovery does not count.
   *
   * A recovered key is not erased while its attributes are in doubt (`lacksAttributes`), because they include
   * the date of the deletion.
   */
  async #eraseIfAgreed(key: ListedKey): Promise<void> {
    const { self, store, keys, random, signal } = this.#context;
    const { keyId, terms: attributes } = key;
    try {
      const { parties, policy } = inForce(keys.stored(keyId)).sharing;
      // After a recovery from backups, `deletedAt` comes from peers and can be any date. The message allows
      // no negative time, so send zero for a date before 1970.
      const message = { id: random(32), key: keyId, at: Math.max(0, Date.parse(attributes.deletedAt!)) };
      const question: DeletionQuestion = {
        message,
        peers: parties.filter((name) => name !== self),
        answers: new Map(),
      };
      this.#questions.set(printId(keyId), question);
      await this.#ask(question);
      for (const [peer, answer] of question.answers)
        if (answer !== 'agreed') throw objection(key, peer, answer);
      const agreed = [...question.answers.keys()].toSorted();
      const recoveryState = recoveryStateOf(store);
      const id = printId(keyId);
      const areQuorum = isSatisfied(policy, new Set(agreed));
      if (!areQuorum && agreed.length < question.peers.length)
        throw notErasedError(key, 'too few of its parties can be asked');
      if (recoveryState.lacksAttributes(id) || (!areQuorum && recoveryState.stageOf(id) !== undefined))
        throw notErasedError(key, `${self} knows of the deletion only from a recovery`);
      await this.erase(key, agreed, signal);
    } catch (error) {
      if (!signal.aborted && !(error instanceof BusyError)) this.#failed(asMpcError(error));
    } finally {
      this.#questions.delete(printId(keyId));
    }
  }

  /** Sends the question, and resolves when all holders have answered or {@link ANSWER_MILLIS} has passed. */
  async #ask({ message, peers, answers }: DeletionQuestion): Promise<void> {
    const { clock, isUp, post, signal } = this.#context;
    using deadline = this.#condition.deadline(clock, ANSWER_MILLIS);
    for (const peer of peers.filter(isUp)) post(peer, 'deletion', message);
    await this.#condition.until(() => deadline.isOver() || answers.size === peers.length, signal);
  }
}

const isDeleted = ({ terms: attributes }: ListedKey): boolean => attributes.deletedAt !== null;

function objection(key: ListedKey, peer: PartyName, answer: Exclude<DeletionAnswer, 'agreed'>): MpcError {
  if (answer === 'early') return notErasedError(key, `${peer} says that the period is not over`);
  const name = nameOf(key);
  const hint = `if others hold the key now, run \`ecdsa-mpc keys forget ${name}\`; otherwise repeat \`keys enable\` or \`keys delete\``;
  return notErasedError(key, `${peer} says that the key is not deleted`, hint);
}

const notErasedError = (
  key: ListedKey,
  why: string,
  hint = `if the date is right and the key is to go, run \`ecdsa-mpc keys erase ${nameOf(key)}\``,
): MpcError =>
  new MpcError(
    'DISAGREEMENT',
    `the waiting period for deleting the key ${nameOf(key)} is over by the clock of this machine, but ${why}`,
    { hint },
  );
