/**
 * Runs one attempt to execute a group of requests. The attempt runs the operation's protocol in one session
 * among the participants, and records the result in the audit log. The initiator and all other participants
 * use this code.
 */

import { toHex } from '../../../core/bytes.js';
import { asMpcError, invariant } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { Presignature } from '../../../mpc/protocol/presign.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import type { EventSink, PartyEvent } from '../../party/events.js';
import type { OperationOutcome, RunContext } from '../../party/operation.js';
import { reportsNewShares } from '../../party/operations/table.js';
import { recordedSignature } from '../../storage/audit/fields.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import { majorityInputs } from '../approvals/majority-inputs.js';
import type { DaemonContext } from '../context.js';
import { partsOf, signsBearerToken, type ValidRequest } from '../validate-request.js';
import type { AttemptGate } from './gate.js';

/**
 * Whether the event is about new shares or their backups. Every participant reports such events to its own
 * operator, whichever party made the request.
 */
const isForEveryOperator = (event: PartyEvent): boolean =>
  reportsNewShares(event) || ['backup', 'backup-verified', 'backup-warning'].includes(event.event);

export interface OperationAttempt {
  /** The attempt number of the first request in the group. */
  readonly number: number;
  readonly exclusive: boolean;
  readonly gate: AttemptGate;
  /** The presignatures to use. {@link runOperation} disposes them. */
  readonly presignatures?: readonly Presignature[] | undefined;
  readonly signal: AbortSignal;
  /** Reports progress to the users or clients that have submitted the requests. Only set at the initiator. */
  readonly tellCallers?: EventSink | undefined;
  /**
   * Set for an attempt that begins before all parties have approved. It is called once the parties have
   * exchanged the session's first messages and found that they agree. The session pauses until the returned
   * promise resolves. It then checks the key again, and lists the operation as running.
   */
  readonly opened?: ((signal: AbortSignal) => Promise<void> | undefined) | undefined;
  readonly presigned?: (() => void) | undefined;
  /** Called for each request, with its index in the list, just before it is recorded as done. */
  readonly done: (index: number, outcome: OperationOutcome) => void;
  /**
   * The destination that the caller has chosen for the backup of a new share. Defaults to the one in the
   * settings.
   */
  readonly backupTarget?: RunContext['backupTarget'];
  /** The key that the caller wants to import. */
  readonly privateKey?: RunContext['privateKey'];
  readonly maker?: RunContext['maker'];
}

/**
 * Runs this party's part of `requests` in one session, and returns their outcomes. If the session succeeds,
 * each request is recorded as done.
 *
 * Exception: a peer's request stays open if this party has stored its partial signature on disk. The peer may
 * crash, and then need that partial signature again.
 */
export async function runOperation(
  context: Pick<
    DaemonContext,
    | ('record' | 'synced' | 'running' | 'self' | 'during' | 'keys' | 'backups' | 'policyApprovals')
    | ('handOver' | 'identity' | 'cluster' | 'store' | 'clock' | 'emit' | 'partials' | 'decisions' | 'sync')
    | ('firstSignatures' | 'keyUses')
  >,
  requests: readonly ValidRequest[],
  {
    number,
    exclusive,
    gate,
    presignatures = [],
    signal,
    tellCallers,
    opened,
    presigned,
    done,
    backupTarget,
    privateKey,
    maker,
  }: OperationAttempt,
): Promise<readonly OperationOutcome[]> {
  const { record, running, self, keys } = context;
  const [first] = requests;
  invariant(first !== undefined, 'there is nothing to run');
  const { id, operation, participants, facts } = first;
  const { name: step } = operation;
  // The presignatures are wiped even if the operation does not begin.
  using _presignatures = disposableAll(presignatures);
  const entries: ReturnType<typeof running.enter>[] = [];
  using _entries = disposableAll(entries);
  const enter = (): void => {
    for (const request of requests.slice(entries.length))
      entries.push(running.enter({ id: request.id, operation: step, key: facts.key }));
  };
  if (opened === undefined) enter();
  const emit: EventSink = (event) => {
    tellCallers?.(event);
    if (isForEveryOperator(event)) context.emit(event);
  };
  return await context.during(participants, signal, async (session) => {
    const progress = (stage: string, count: number, total: number): void => {
      for (const entry of entries) entry.progress(stage, count, total);
      emit({ event: 'progress', party: self, step, stage, done: count, total });
    };
    const whenOpened: typeof session.withSession = (options, body) =>
      session.withSession(options, async (run) => {
        await opened?.(run.signal);
        gate.checkKeys();
        enter();
        return await body(run);
      });

    // A mount that has just begun to hang would block the daemon, and so keep a thief from being removed.
    if (step === 'reshare') await context.backups.detectHang();
    const ran = operation.run(
      {
        keys,
        session: Object.assign({ progress }, session, opened && { withSession: whenOpened }),
        // The session name must be unique. A request never reuses an attempt number.
        name: `${id} ${number}`,
        shared: !exclusive,
        isUnattended: step === 'terms' && isUnattended(context, first),
        messages: requests.flatMap(({ messages }) => messages),
        presignatures: presignatures.length > 0 ? presignatures : undefined,
        presigned,
        gate: (signing, sessionSignal) => gate.pass(signing, sessionSignal),
        keeperOf: (partials) => gate.partials.keeperOf(partials, signal),
        stored: gate.partials.stored,
        emit,
        clock: context.clock,
        backupTarget,
        privateKey,
        maker,
        backups: context.backups,
        handOver: context.handOver,
        majority: () => majorityInputs(context, first),
      },
      requests.length === 1 ? first.content : operation.together!(requests.map(({ content }) => content)),
    );
    const outcome = await ran.catch((cause: unknown) => {
      gate.failed(asMpcError(cause));
      throw cause;
    });
    const signatures = outcome.signatures && partsOf(requests, outcome.signatures);
    gate.succeeded(signatures);
    if (step === 'keygen') context.keyUses.created(outcome.sharing!);
    return requests.map((request, i) => {
      const made = signatures?.[i];
      const given = made && request.from === self ? context.firstSignatures.of(request, made) : made;
      const own = { ...outcome, signatures: given };
      if (request.from !== self && gate.partials.canResend(request.id)) return own;
      done(i, own);
      // The logs of several receivers must agree, so they have the signatures of this session.
      const isShared = (request.facts.receivers?.length ?? 0) > 1;
      record(doneRecord(request, isShared ? { ...outcome, signatures: made } : own));
      return own;
    });
  });
}

/**
 * See `KeyContext`. If no holder knows the attributes of a recovered key, the operator of a trusted peer may
 * set them for all.
 */
function isUnattended(
  { self, store, policyApprovals }: Pick<DaemonContext, 'self' | 'store' | 'policyApprovals'>,
  { from, facts }: ValidRequest,
): boolean {
  if (from === self || policyApprovals.mode === 'manual') return false;
  const { trusted, reported } = recoveryStateOf(store);
  return !trusted.includes(from) || reported(facts.key!).length > 0;
}

const disposableAll = (all: readonly Disposable[]): Disposable => ({
  [Symbol.dispose]: () => {
    for (const each of all) each[Symbol.dispose]();
  },
});

const doneRecord = (
  { id, content }: ValidRequest,
  { sharing, signatures }: OperationOutcome,
): AuditEvent => ({
  event: 'done',
  id,
  key: sharing && printId(sharing.keyId),
  epoch: sharing?.epoch,
  signatures: signatures?.map(({ bytes }) => recordedSignature(toHex(bytes), signsBearerToken(content))),
});
