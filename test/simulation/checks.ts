/**
 * The invariants that are checked after every simulation run. Each check yields one message per violation.
 */
import { z } from 'zod';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { LogComparison } from '#src/signer/storage/audit/log-comparison.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import { RequestTracker } from '#src/signer/storage/audit/request-tracker.js';
import { NEEDED } from './approvers.js';
import type { Run } from './scenario.js';
import type { Asked } from './users.js';
import type { Share } from './witness.js';

/** Returns a description of each violated invariant. The list is empty if the run passed. */
export function faultsOf(run: Run): string[] {
  return [
    ...run.faults,
    ...bugs(run),
    ...endless(run),
    ...unapproved(run),
    ...disagreements(run),
    ...repeated(run),
    ...misled(run),
    ...storedEnds(run),
    ...unsigned(run),
    ...forgotten(run),
    ...heldUp(run),
    ...leftovers(run),
  ];
}

/**
 * Checks that every request has reached a final state, both for its requester and in every honest party's
 * audit log.
 */
function* endless({ users: { asked }, honest, plan }: Run): Iterable<string> {
  for (const { party, operation, id, outcome, error, hasDied } of asked)
    if (party !== plan.liar && !hasDied && outcome === undefined && error === undefined)
      yield `the request ${id} of ${party} to ${operation} never ends`;
  for (const { self, disk } of honest) {
    const tracker = new RequestTracker();
    for (const event of disk.log) tracker.take(event);
    for (const id of tracker.unfinished.keys()) yield `the log of ${self} does not tell the end of ${id}`;
  }
}

/** Checks that no honest party has logged or reported an error with the code `BUG`. */
function* bugs({ honest, users: { asked }, plan }: Run): Iterable<string> {
  for (const { self, disk } of honest)
    for (const event of disk.log)
      if (event.event === 'failed' && event.code === 'BUG') yield `${self} records a bug: ${event.reason}`;
  for (const { party, error } of asked)
    if (party !== plan.liar && error?.code === 'BUG') yield `${party} reports a bug: ${error.stack}`;
}

/**
 * Checks that no party has released its partial signature for a request that lacked the approval of its
 * operator or of enough approvers.
 */
function* unapproved({ plan, witness, approvers, users }: Run): Iterable<string> {
  for (const { party, id } of witness.shares) {
    const approved = approvers.approved.get(id) ?? new Set();
    const isOwn = users.asked.some((asked) => asked.party === party && asked.id === id);
    if (plan.hasPeople ? approved.size < NEEDED : !isOwn && !approved.has(party))
      yield `${party} signs ${id} without approval`;
  }
}

/**
 * Checks that no request has two different signatures.
 *
 * docs/security/protocol.md §12 allows one exception, with two conditions. First, every honest signer that is
 * in both quorums has forgotten its partial signature because its disk was restored from an old image.
 * Second, if the initiator is honest, no signer has reported to it that it remembers its first partial
 * signature.
 */
function* repeated({ witness: { shares }, users, plan }: Run): Iterable<string> {
  for (const { party: initiator, id } of users.asked) {
    const given = shares.filter((share) => share.id === id);
    const signed = given.filter(({ signatures }) => signatures !== undefined);
    const isExcused = (first: Share, second: Share): boolean => {
      const own = given.findLast(({ party, attempt }) => party === initiator && attempt === second.attempt);
      const heard = initiator === plan.liar ? [] : (own?.recalled ?? []);
      return given
        .filter(({ attempt, isForgotten }) => attempt === first.attempt && !isForgotten)
        .every(({ party }) => !second.quorum.includes(party) && !heard.includes(party));
    };
    const isTwice = signed.some((second, at) =>
      signed
        .slice(0, at)
        .some((first) => first.signatures !== second.signatures && !isExcused(first, second)),
    );
    if (isTwice) yield `the request ${id} has two signatures`;
  }
}

/**
 * Checks that the audit logs agree with each other and are complete. This includes that no request is signed
 * twice, and that no presignature is used for two requests.
 */
function* disagreements({ honest, witness }: Run): Iterable<string> {
  // A log that was restored from an old disk image lacks records, and may show a different result.
  if (witness.hasOldImage()) return;
  const agreement = new LogComparison();
  for (const { self, disk } of honest) {
    const tracker = new RequestTracker();
    for (const [line, event] of disk.log.entries()) {
      const fault =
        tracker.problemOf(event) ??
        agreement.take({ ...event, time: 'then' } as AuditRecord, self, { file: self, line });
      tracker.take(event);
      if (fault !== undefined) yield `record ${line} of ${self} ${fault}`;
    }
  }
  const parties = honest.map(({ self }) => self);
  agreement.settle(parties, new Map());
  for (const { fault } of agreement.faults) yield fault;
  for (const { party, what } of agreement.missing(parties)) yield `the log of ${party} lacks ${what}`;
}

/**
 * Checks that no request is logged or reported as failed while some party has its signature. The user would
 * retry such a payment, and pay twice.
 */
function* misled({ honest, users: { asked }, witness }: Run): Iterable<string> {
  const signed = new Map<string, PartyName>();
  for (const { self, disk } of honest)
    for (const event of disk.log)
      if (event.event === 'done' && event.signatures !== undefined) signed.set(event.id, self);
  for (const { self, disk } of honest) {
    const begun = new Set<string>();
    for (const event of disk.log) {
      if (event.event === 'signing') begun.add(event.id);
      if (event.event === 'failed' && begun.has(event.id) && signed.has(event.id))
        yield `${self} records that ${event.id} has failed, and ${signed.get(event.id)} has its signature`;
    }
  }
  for (const { party, id = '', error, ends } of asked) {
    if (!signed.has(id) || witness.hasOldImage(party)) continue;
    for (const reported of [error, ...ends.map(({ end }) => end?.error)])
      if (reported !== undefined && reported.code !== 'UNDECIDED')
        yield `${party} is told that ${id} has failed (${reported.code}), and ${signed.get(id)} has its signature`;
  }
}

/**
 * Whether a step of the plan restores a disk or a journal from an old image. If `party` is given, only that
 * party's steps count.
 */
const setsBack = ({ plan }: Run, party?: PartyName): boolean =>
  plan.steps.some(
    (step) => 'image' in step && step.image !== undefined && step.party === (party ?? step.party),
  );

/**
 * Checks each request that was reported to its user as durable. The daemon must report the same result after
 * every restart, and the audit log must have that result, too.
 */
function* storedEnds(run: Run): Iterable<string> {
  for (const { party, id, isDurable, ends } of run.users.asked) {
    if (!isDurable || party === run.plan.liar || setsBack(run, party)) continue;
    const { life, disk } = run.machines.get(party)!;
    const stored = life?.daemon.durable.find(id!);
    const reported = new Set([...ends, stored].map((each) => JSON.stringify([each?.state, each?.end])));
    if (stored?.end === undefined || ends.length === 0)
      yield `the lasting request ${id} of ${party} has no stored end`;
    else if (reported.size > 1)
      yield `the lasting request ${id} of ${party} has several ends: ${[...reported].join(' and ')}`;
    const last = disk.log.findLast(
      (event) => 'id' in event && event.id === id && event.event !== 'rejection',
    );
    const logged =
      last?.event === 'failed' ? last.state : last?.event === 'decided' ? last.decision : last?.event;
    if (logged !== stored?.state)
      yield `the request ${id} is ${stored?.state} in the journal of ${party}, and ${logged} in its log`;
  }
}

/**
 * Checks that every durable signing request succeeds in spite of crashes and network failures. This applies
 * only if no party is dishonest, no old image is restored, no clock jumps, and nobody rejects or cancels the
 * request.
 */
function* unsigned(run: Run): Iterable<string> {
  const { plan, users, approvers } = run;
  if (plan.liar !== undefined || setsBack(run) || plan.steps.some(({ kind }) => kind === 'clock')) return;
  for (const asked of users.asked) {
    const { party, operation, id = '', isGivenUp, ends } = asked;
    const [stored] = ends;
    if (operation !== 'sign' || isGivenUp || approvers.rejected.has(id) || stored === undefined) continue;
    if (stored.state !== 'done' && !hasReason(run, asked))
      yield `the lasting request ${id} of ${party} is ${stored.state}: ${stored.end?.error?.message}`;
  }
}

/**
 * Whether a signer released its partial signature before it learned that the request is durable. Such a
 * partial signature is not stored, so the request is allowed to fail.
 */
function hasReason({ honest }: Run, { id }: Asked): boolean {
  return honest.some(({ disk }) => {
    const events = disk.log.flatMap((event) => ('id' in event && event.id === id ? event.event : []));
    return events.includes('signing') && !events.slice(0, events.indexOf('signing')).includes('lasting');
  });
}

/**
 * Checks that every request that was reported to a user as done is in the audit log of the user's party, even
 * after a power cut.
 */
function* forgotten({ honest, users: { asked }, witness }: Run): Iterable<string> {
  for (const { self, disk } of honest) {
    if (witness.hasOldImage(self)) continue;
    const done = new Set(disk.log.flatMap((event) => (event.event === 'done' ? event.id : [])));
    for (const { party, id = '', outcome } of asked)
      if (party === self && outcome !== undefined && !done.has(id))
        yield `the log of ${self} does not know that ${id} is done`;
  }
}

/**
 * Checks that the dishonest party cannot stop the honest parties from signing among themselves by keeping a
 * key locked for too long. This applies only to runs without crashes and network failures.
 */
function* heldUp({ plan, users: { asked } }: Run): Iterable<string> {
  if (plan.steps.some(({ kind }) => kind !== 'ask' && kind !== 'clock')) return;
  for (const { isAmongHonest, party, id, error } of asked) {
    // A user may leave just after their party has sent its partial signature. The error is then `UNDECIDED`,
    // so look at its cause.
    const { code } =
      (error?.code === 'UNDECIDED' && error.cause instanceof MpcError ? error.cause : error) ?? {};
    if (isAmongHonest && error !== undefined && code !== 'INTERRUPTED' && code !== 'REJECTED')
      yield `${plan.liar} keeps ${party} from signing ${id} with others: ${error.code} ${error.message}`;
  }
}

/** Checks that idle daemons keep no state of finished requests. */
function* leftovers({ honest }: Run): Iterable<string> {
  for (const { self, life } of honest) {
    if (life === undefined) continue;
    const { daemon, context } = life;
    if (daemon.initiator.list().length > 0) yield `${self} still has requests of its own`;
    for (const { request } of daemon.participant.list()) yield `${self} still has the request ${request.id}`;
    for (const { id } of daemon.durable.after())
      if (daemon.durable.isOpen(id)) yield `${self} still has ${id} open in its journal`;
    for (const id of context.journal.table('shares of signatures', z.unknown()).keys())
      yield `${self} still has a stored share of ${id}`;
    for (const id of context.policyApprovals.waiting)
      yield `${self} still waits for people to decide on ${id}`;
    if (context.running.list().length > 0) yield `${self} still runs an operation`;
    if (context.locks.list().length > 0) yield `${self} still has a key reserved`;
  }
}
