/** One attempt at requests that run together, at each participant: the operation, and what the audit log records of it. */

import type { Counted } from '../../approvals/spending.js';
import { toHex } from '../../core/bytes.js';
import { asMpcError, invariant } from '../../core/errors.js';
import type { EventSink, PartyEvent } from '../../party/events.js';
import { checkUnfrozen } from '../../party/freezes/check.js';
import type { Outcome, RunContext, ShareFacts } from '../../party/operations/operation.js';
import { tellsOfShares } from '../../party/operations/table.js';
import { printId } from '../../protocol/key-share.js';
import type { Presignature } from '../../protocol/presign.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import type { DaemonContext } from '../context.js';
import { liftFreeze } from '../keys/lift-freeze.js';
import { AttemptShares, type ShareOwner } from './attempt-shares.js';
import { approvalRequest, partsOf, type ValidRequest } from './validate-request.js';

/** Whether the event tells of new shares or their backups. Every participant tells its own user of those, whoever has asked. */
const isForEveryUser = (event: PartyEvent): boolean =>
  tellsOfShares(event) || event.event === 'backup' || event.event === 'backup-verified';

export interface Attempt {
  /** The number of this attempt at the first request. */
  readonly number: number;
  /** Whether nothing else runs on the key. */
  readonly exclusive: boolean;
  /** The open requests, in the order of the list. */
  readonly owners: readonly ShareOwner[];
  /** Whether the session finishes an earlier attempt at one request, with the shares that are stored. */
  readonly isAgain: boolean;
  /** The presignatures to use, which are taken over. */
  readonly presignatures?: readonly Presignature[] | undefined;
  readonly signal: AbortSignal;
  /** Tells the callers, who are at the initiator, of the progress. */
  readonly tellCallers?: EventSink | undefined;
  /**
   * For an attempt that begins before all have approved. Called when the hellos of a session agree, with its signal. The session
   * waits for the result, and repeats the checks of its beginning. The operation counts as running only from then on.
   */
  readonly opened?: ((signal: AbortSignal) => Promise<void> | undefined) | undefined;
  /** Called when the presignatures have been made that the requests need. */
  readonly presigned?: (() => void) | undefined;
  /** Called when this party is about to give out its shares of signatures: from then on, it makes no others. */
  readonly released: () => void;
  /** Called for each request, by its place in the list, just before it is recorded as done. */
  readonly done: (index: number, outcome: Outcome) => void;
  /** Where the caller wants a new share to be backed up. Default: where the settings say. */
  readonly backupTarget?: RunContext['backupTarget'];
  /** The key that the caller wants to import. */
  readonly privateKey?: RunContext['privateKey'];
  readonly maker?: RunContext['maker'];
}

/**
 * Takes part in what `requests` ask for, all in one session, and records each if it ends well. Returns their outcomes. A peer's
 * request whose share is stored stays open: its initiator may have to ask for the share again.
 */
export async function runOperation(
  context: Pick<
    DaemonContext,
    | ('record' | 'synced' | 'running' | 'self' | 'during' | 'keys' | 'backups' | 'policyApprovals')
    | ('cluster' | 'store' | 'clock' | 'emit' | 'shares' | 'sync')
  >,
  requests: readonly ValidRequest[],
  {
    number,
    exclusive,
    owners,
    isAgain,
    presignatures = [],
    signal,
    tellCallers,
    opened,
    presigned,
    released,
    done,
    backupTarget,
    privateKey,
    maker,
  }: Attempt,
): Promise<readonly Outcome[]> {
  const { record, running, self, keys, policyApprovals } = context;
  const [first] = requests;
  invariant(first !== undefined, 'there is nothing to run');
  const { id, operation, participants, facts } = first;
  const { name: step } = operation;
  // The presignatures are wiped even if the operation does not begin.
  using _presignatures = disposableAll(presignatures);
  // The terms of the key, and the rules, may have changed since the requests were approved.
  const checkKey = (): void => {
    for (const { content } of requests) operation.participants(content, context);
  };
  checkKey();
  const approved = requests.map(approvalRequest);
  const kept = new AttemptShares(context, requests, owners, isAgain);
  // A share that is sent again has been judged, counted and recorded.
  const isRepeated = isAgain && kept.isGiven(id);
  const checkRules = (): void => {
    if (!isRepeated) policyApprovals.confirm(approved);
  };
  checkRules();
  const entries: ReturnType<typeof running.enter>[] = [];
  using _entries = disposableAll(entries);
  const enter = (): void => {
    for (const request of requests.slice(entries.length))
      entries.push(running.enter({ id: request.id, operation: step, key: facts.key }));
  };
  if (opened === undefined) enter();
  const emit: EventSink = (event) => {
    tellCallers?.(event);
    if (isForEveryUser(event)) context.emit(event);
  };
  return await context.during(participants, signal, async (session) => {
    const progress = (stage: string, count: number, total: number): void => {
      for (const entry of entries) entry.progress(stage, count, total);
      emit({ event: 'progress', party: self, step, stage, done: count, total });
    };
    const whenOpened: typeof session.withSession = (options, body) =>
      session.withSession(options, async (run) => {
        await opened?.(run.signal);
        checkKey();
        checkRules();
        enter();
        return await body(run);
      });
    let counted: Counted | undefined;
    const ran = operation.run(
      {
        keys,
        session: Object.assign({ progress }, session, opened && { withSession: whenOpened }),
        // No two attempts have a name in common: a request begins each attempt at most once.
        name: `${id} ${number}`,
        shared: !exclusive,
        messages: requests.flatMap(({ messages }) => messages),
        presignatures: presignatures.length > 0 ? presignatures : undefined,
        presigned,
        gate: async (shares) => {
          // An approval may have been taken back at this moment.
          signal.throwIfAborted();
          if (shares === undefined) return checkRules();
          checkUnfrozen(context.store, shares.keyId);
          if (isRepeated) policyApprovals.checkNotStopped(approved);
          else {
            counted = policyApprovals.confirm(approved, true);
            kept.give();
            for (const event of signingRecords(requests, shares)) record(event);
          }
          released();
          await context.synced();
          counted?.recorded();
        },
        keeperOf: (shares) => kept.keeperOf(shares, signal),
        stored: kept.stored,
        emit,
        clock: context.clock,
        backupTarget,
        privateKey,
        maker,
        autoBackup: context.backups.auto,
        beforeBackup: context.backups.before,
        changePolicy: () => policyApprovals.change(first),
        liftFreeze: () => liftFreeze(context, first),
      },
      requests.length === 1 ? first.content : operation.together!(requests.map(({ content }) => content)),
    );
    const outcome = await ran.catch((cause: unknown) => {
      // Every failure after a share has left is `UNDECIDED`. After a bug, nobody knows.
      const error = asMpcError(cause);
      if (WRONG_SHARE.includes(error.code) && counted !== undefined) kept.erase();
      if (error.code !== 'UNDECIDED' && error.code !== 'BUG') counted?.takeBack((each) => kept.isGiven(each));
      throw cause;
    });
    const signatures = outcome.signatures && partsOf(requests, outcome.signatures);
    return requests.map((request, i) => {
      const own = { ...outcome, signatures: signatures?.[i] };
      if (request.from !== self && owners[i]!.share === 'given') return own;
      done(i, own);
      record(doneRecord(request.id, own));
      return own;
    });
  });
}

/** The codes for a wrong share of a signature at its only receiver. ECDSA cannot name its sender. */
const WRONG_SHARE: readonly string[] = ['EQUIVOCATION', 'PROTOCOL'];

const disposableAll = (all: readonly Disposable[]): Disposable => ({
  [Symbol.dispose]: () => {
    for (const each of all) each[Symbol.dispose]();
  },
});

function signingRecords(requests: readonly ValidRequest[], shares: ShareFacts): AuditEvent[] {
  const key = printId(shares.keyId);
  const digests = partsOf(requests, shares.digests);
  const presignatures = partsOf(requests, shares.presignatures);
  return requests.map(({ id }, i) => ({
    event: 'signing',
    id,
    key,
    epoch: shares.epoch,
    quorum: [...shares.quorum],
    receivers: [...shares.receivers],
    digests: digests[i]!.map(toHex),
    presignatures: presignatures[i]!.map(toHex),
  }));
}

const doneRecord = (id: string, { sharing, signatures }: Outcome): AuditEvent => ({
  event: 'done',
  id,
  key: sharing && printId(sharing.keyId),
  epoch: sharing?.epoch,
  signatures: signatures?.map(({ bytes }) => toHex(bytes)),
});
