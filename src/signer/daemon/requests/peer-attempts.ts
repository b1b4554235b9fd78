/**
 * Takes part in the attempts that peers begin. An attempt is one try to execute requests, in one session (one
 * run of the protocol). The initiator starts it with a `begin` message, which says who takes part. The
 * attempt runs only if this party has approved each request for those participants.
 *
 * A partial signature is "released" once it may be sent to other parties. For a durable request it is also
 * stored on disk, so that it can be sent again after an interruption.
 */

import { equalBytes, fromHex, toHex } from '../../../core/bytes.js';
import { asMpcError, invariant, MpcError, type PartyName } from '../../../core/errors.js';
import type { Presignature } from '../../../mpc/protocol/presign.js';
import { MAX_ITEMS } from '../../../mpc/protocol/sign.js';
import { isBatchOperation } from '../../../policy/operations.js';
import { BusyError } from '../busy-error.js';
import { type ControlBody, errorFromPeer, failureForPeer } from '../control-messages.js';
import { countSignatures, sessionKindOf, type ValidRequest, withParties } from '../validate-request.js';
import { causeOf } from './cut-off-attempts.js';
import { AttemptGate } from './gate.js';
import { HEAD_START_MILLIS } from './head-start.js';
import { isPastInDoubt, SessionGroup } from './open-request.js';
import type { ParticipantContext, PeerRequest } from './peer-request.js';
import { notBegunInTime, type PeerRequests } from './peer-requests.js';
import { runOperation } from './run-operation.js';

export class PeerAttempts {
  readonly #context: ParticipantContext;
  readonly #requests: PeerRequests;
  /** Called when a request is back to waiting after an attempt. */
  readonly #waits: (open: PeerRequest) => void;

  constructor(context: ParticipantContext, requests: PeerRequests, waits: (open: PeerRequest) => void) {
    this.#context = context;
    this.#requests = requests;
    this.#waits = waits;
  }

  /**
   * Handles a `reserve` message: the initiator needs exclusive use of a key. Reserves the key, and answers
   * once this party's own operations on the key have finished. With `on: false`, ends the reservation
   * instead.
   */
  async reserve(
    from: PartyName,
    id: string,
    { id: idBytes, turn, on }: ControlBody<'reserve'>,
  ): Promise<void> {
    const open = this.#requests.of(from, id);
    const reply = (answer: ControlBody<'reserved'>['answer']): void =>
      this.#context.post(from, 'reserved', { id: idBytes, turn, answer });
    // A reservation blocks other operations on the key, so it requires a request that this party has
    // approved. A batch operation (an operation on many keys) can never reserve a key. It needs none, and the
    // approval hook may not have seen it.
    if (!open?.isApproved || isBatchOperation(open.request.operation.name)) {
      if (on) reply('unknown');
      return;
    }
    if (!on) return this.release(open);
    // An attempt with the shared lock may still be waiting for the initiator, which has abandoned it.
    if (!open.wantsKey) open.group?.abort(abandonedError());
    open.wantKey(true);
    const { signal } = open;
    const expired = (): void => open.group?.abort(new BusyError(`${from} has locked the key for too long`));
    try {
      await open.condition.until(() => !open.isRunning, signal);
      if (!open.wantsKey || !this.#requests.has(open)) return;
      await this.#context.locks.of(open.request.facts.key).reserve(id, from, signal, expired);
      reply('reserved');
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof BusyError)) throw error;
      reply('busy');
    }
  }

  /**
   * Ends the key reservation of a request. If an attempt is still running, the key stays reserved until that
   * attempt ends.
   */
  release(open: PeerRequest): void {
    const { id, facts } = open.request;
    const wasWanted = open.wantsKey;
    open.wantKey(false);
    if (wasWanted && !open.isRunning) this.#context.locks.of(facts.key).release(id);
  }

  /**
   * Tells `from` which attempt has released this party's stored partial signature for the request `id`.
   * Returns false, and sends nothing, if there is no such partial signature.
   */
  reportReleasedPartial(from: PartyName, id: string): boolean {
    const { partials, post } = this.#context;
    const stored = partials.attemptOf(id);
    if (stored?.commitState !== 'partial-released') return false;
    post(from, 'given', { id: fromHex(id)!, presignature: stored.name });
    return true;
  }

  /**
   * Waits briefly until this party has decided on a request. The initiator may send `begin` together with the
   * request, before anybody has approved it. The key is not locked or reserved in the meantime. {@link run}
   * still checks the approval afterwards.
   */
  async waitForDecision(from: PartyName, { requests }: ControlBody<'begin'>): Promise<void> {
    const { clock, policyApprovals, synced } = this.#context;
    const { id, attempt } = requests[0]!;
    const open = this.#requests.of(from, toHex(id));
    if (open === undefined) return;
    using deadline = open.condition.deadline(clock, HEAD_START_MILLIS);
    const isOver = (): boolean =>
      deadline.isOver() ||
      !open.isUndecided ||
      attempt <= open.attemptNumber ||
      policyApprovals.isWaiting(open.request.id);
    await open.condition.until(isOver, open.signal).catch(() => {});
    // The session's first message would reveal this party's approval to the initiator. Before that, the
    // approval must be in the audit log on disk, and the `answer` message must have been sent.
    await synced();
  }

  /** Handles the initiator's cancellation of an attempt that it began without waiting for approvals. */
  calledOff(from: PartyName, id: string, { attempt, ...report }: ControlBody<'failed'>): void {
    const open = this.#requests.of(from, id);
    if (open === undefined || attempt < open.attemptNumber) return;
    open.continueAfter(attempt);
    open.group?.abort(errorFromPeer(from, report));
    open.condition.changed();
  }

  /** Takes part in an attempt. Throws if this party cannot take part, or if the attempt fails. */
  async run(
    from: PartyName,
    { requests, parties, exclusive, presignatures, again, early }: ControlBody<'begin'>,
  ): Promise<void> {
    const { locks, signal, post, synced } = this.#context;
    const group = requests.map(({ id, attempt }) => this.#enter(from, toHex(id), attempt));
    for (const open of group) await open.condition.until(() => !open.isRunning, open.signal);
    const given = again ? [] : group.filter((open) => open.partialSignature === 'released');
    for (const { request } of given) this.reportReleasedPartial(from, request.id);
    if (given.length > 0) throw attemptTooLateError();
    const valid = group.map((open, i) => this.#approvedFor(open, requests[i]!.attempt, parties));
    checkTogether(valid, exclusive);
    const running = new SessionGroup(group, 'running', signal);
    for (const [i, open] of group.entries()) open.runWith(valid[i]!);
    const [{ id, facts }] = valid as [ValidRequest];
    const lock = locks.of(facts.key);
    try {
      using _lock = exclusive ? await lock.exclusive(id, running.signal) : lock.join();
      // The gate is the final check of the approval rules. If the requests cannot run yet, the gate calls
      // `deferred` and only then aborts the session. So the initiator learns that it can try again before it
      // sees the session fail.
      const deferred = (error: MpcError): Promise<void> => {
        post(from, 'failed', { ...requests[0]!, ...failureForPeer(error) });
        return synced();
      };
      using gate = new AttemptGate(this.#context, valid, {
        owners: group,
        attempt: requests[0]!.attempt,
        isAgain: again === true,
        signal: running.signal,
        deferred,
      });
      await runOperation(this.#context, valid, {
        number: requests[0]!.attempt,
        exclusive,
        gate,
        presignatures: this.#presignatures(valid, presignatures),
        signal: running.signal,
        // `early` means that the attempt began before all peers had approved, so it may never really start.
        // It should not be listed as running yet. Any `opened` callback, even an empty one, makes
        // `runOperation` delay the listing until all parties have joined the session.
        opened: early && !exclusive ? () => undefined : undefined,

        done: (i) => group[i]!.close('done'),
      });
      for (const open of group) if (open.hasEnded) this.#requests.close(open, 'done');
    } catch (cause) {
      const error = asMpcError(cause);
      // If a partial signature was released but not stored, the attempt cannot be finished later. Yet
      // somebody may already have the complete signatures. So record the unknown outcome at once, without
      // waiting for the initiator's report.
      const unstored = group.filter((open) => open.partialSignature !== 'released');
      if (error.code === 'UNDECIDED') for (const open of unstored) this.#requests.fail(open, error);
      // If a partial signature is stored, throw the original error instead of the `UNDECIDED` error that
      // wraps it. The initiator needs the original error to decide whether another session could finish the
      // attempt.
      throw unstored.length < group.length ? causeOf(error) : error;
    } finally {
      running[Symbol.dispose]();
      for (const open of group) this.#leave(open);
    }
  }

  /**
   * Registers a new attempt for the request `id`, and returns the request. Throws if the request is not
   * approved, if `number` is not higher than the previous attempt number, or if there have been too many
   * attempts.
   */
  #enter(from: PartyName, id: string, number: number): PeerRequest {
    const open = this.#requests.of(from, id);
    if (!open?.isApproved) throw notApprovedError();
    if (!open.admitAttempt(number)) throw attemptTooLateError();
    // Abort any earlier attempt, because the initiator has already abandoned it.
    open.group?.abort(abandonedError());
    return open;
  }

  /**
   * Returns the request with the parties of this attempt. Throws if it is too late for the attempt, or if the
   * request is not approved for these parties.
   */
  #approvedFor(open: PeerRequest, number: number, named?: readonly PartyName[]): ValidRequest {
    const { self, clock } = this.#context;
    const { valid, approval, request } = open;
    if (number !== open.attemptNumber || open.step !== 'waiting' || !this.#requests.has(open))
      throw attemptTooLateError();
    if (isPastInDoubt(clock, open.until.getTime())) throw new BusyError('the clocks of the parties differ');
    // Check the expiry here as well, because the expiry timer does not run while the machine is suspended.
    if (clock.now() >= open.until) throw notBegunInTime(request.from);
    if (approval === undefined) throw notApprovedError();
    invariant(valid !== undefined, 'a request was approved before it was read');
    const parties = named ?? valid.participants.parties;
    if (!parties.includes(self) || (approval !== 'any' && approval.join() !== parties.join()))
      throw new MpcError('DISAGREEMENT', `the request is not approved here for ${parties.join(', ')}`);
    return withParties(this.#context, valid, parties);
  }

  /** Cleans up after an attempt. The request then either ends or waits again. */
  #leave(open: PeerRequest): void {
    const { id, facts } = open.request;
    this.#context.locks.of(facts.key).release(id);
    open.condition.changed();
    if (open.ending !== undefined) this.#requests.end(open, open.ending);
    else if (open.step === 'waiting') this.#waits(open);
  }

  /**
   * Takes this party's parts of the prepared presignatures `names` out of the pool. The initiator has chosen
   * them for this attempt. Throws if a presignature is missing, or is for another key or quorum.
   */
  #presignatures(requests: readonly ValidRequest[], names: readonly Uint8Array[]): Presignature[] {
    const [{ from, operation, content, participants }] = requests as [ValidRequest];
    if (names.length > 0 && names.length !== countSignatures(requests))
      throw new MpcError('DISAGREEMENT', 'every signature needs one presignature');
    const wanted = operation.presignatures?.(content, participants);
    const taken = names.map((name) => this.#context.pool.takeHeld(from, name));
    const presignatures = taken.filter((presignature) => presignature !== undefined);
    const fit = presignatures.every(
      ({ binding: { keyId, quorum } }) =>
        wanted !== undefined && equalBytes(keyId, wanted.keyId) && quorum.join() === wanted.quorum.join(),
    );
    if (fit && presignatures.length === names.length) return presignatures;
    for (const presignature of presignatures) presignature[Symbol.dispose]();
    throw new MpcError(
      'DISAGREEMENT',
      fit ? 'a presignature is not here any more' : 'a presignature is of another key or quorum',
    );
  }
}

/** Throws unless these requests can run together in one session, with the given type of lock. */
function checkTogether(requests: readonly ValidRequest[], exclusive: boolean): void {
  const [{ operation }] = requests as [ValidRequest];
  if (!exclusive && operation.exclusive)
    throw new MpcError('DISAGREEMENT', `${operation.name} needs the key alone`);
  const isEachOnce = new Set(requests.map(({ id }) => id)).size === requests.length;
  if (!isEachOnce || new Set(requests.map(sessionKindOf)).size > 1 || countSignatures(requests) > MAX_ITEMS)
    throw new MpcError('DISAGREEMENT', 'no session can serve all of these requests');
}

const abandonedError = (): MpcError =>
  new MpcError('PEER_ABORTED', 'the initiator has begun another attempt');

const notApprovedError = (): MpcError => new MpcError('DISAGREEMENT', 'the request is not approved here');

const attemptTooLateError = (): MpcError =>
  new MpcError(
    'DISAGREEMENT',
    'this attempt is too late: the request has ended, is signed, or has a later attempt',
  );
