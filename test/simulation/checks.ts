/** What must hold after every run. */
import type { PartyName } from '#src/core/errors.js';
import { Agreement } from '#src/storage/audit/agreement.js';
import type { AuditRecord } from '#src/storage/audit/record.js';
import { RequestTracker } from '#src/storage/audit/request-tracker.js';
import type { Run } from './scenario.js';

/** What is wrong, in words; nothing when all is well. */
export function faultsOf(run: Run): string[] {
  return [
    ...run.faults,
    ...bugs(run),
    ...endless(run),
    ...unapproved(run),
    ...disagreements(run),
    ...repeated(run),
    ...misled(run),
    ...forgotten(run),
    ...heldUp(run),
    ...leftovers(run),
  ];
}

/** Every request has ended, for the one who asked and in every log. */
function* endless({ asked, honest, plan }: Run): Iterable<string> {
  for (const { party, operation, id, outcome, error, hasDied } of asked)
    if (party !== plan.liar && !hasDied && outcome === undefined && error === undefined)
      yield `the request ${id} of ${party} to ${operation} never ends`;
  for (const { self, disk } of honest) {
    const tracker = new RequestTracker();
    for (const event of disk.log) tracker.take(event);
    for (const id of tracker.unfinished.keys()) yield `the log of ${self} does not tell the end of ${id}`;
  }
}

/** No error is a bug of this program. */
function* bugs({ honest, asked, plan }: Run): Iterable<string> {
  for (const { self, disk } of honest)
    for (const event of disk.log)
      if (event.event === 'failed' && event.code === 'BUG') yield `${self} records a bug: ${event.reason}`;
  for (const { party, error } of asked)
    if (party !== plan.liar && error?.code === 'BUG') yield `${party} reports a bug: ${error.stack}`;
}

/** No party gives out its share of a signature for a request that it has not approved. */
function* unapproved({ honest, approved }: Run): Iterable<string> {
  for (const { self, disk } of honest) {
    const own = new Set(
      disk.log.flatMap((event) => (event.event === 'requested' && event.from === self ? event.id : [])),
    );
    for (const event of disk.log)
      if (event.event === 'signing' && !own.has(event.id) && !approved.has(`${self} ${event.id}`))
        yield `${self} signs ${event.id} without approval`;
  }
}

/** What a user has asked for once is signed once, also if other parties were asked in the place of some. */
function* repeated({ honest }: Run): Iterable<string> {
  for (const { self, disk } of honest) {
    const own = new Map<string, string>();
    const signed = new Set<string>();
    for (const event of disk.log) {
      if (event.event === 'requested' && event.from === self && event.items !== undefined)
        own.set(event.id, event.items.join());
      const items = event.event === 'signing' ? own.get(event.id) : undefined;
      if (items === undefined) continue;
      if (signed.has(items)) yield `${self} signs for two quorums what its user has asked for once`;
      signed.add(items);
    }
  }
}

/** The logs tell the same, and lack nothing. No request is signed twice, and no presignature is used for two. */
function* disagreements({ honest }: Run): Iterable<string> {
  const agreement = new Agreement();
  for (const { self, disk } of honest) {
    const tracker = new RequestTracker();
    for (const [line, event] of disk.log.entries()) {
      const fault =
        tracker.faultOf(event) ??
        agreement.take({ ...event, time: 'then' } as AuditRecord, self, { file: self, line });
      tracker.take(event);
      if (fault !== undefined) yield `record ${line} of ${self} ${fault}`;
    }
  }
  for (const { fault } of agreement.faults()) yield fault;
  const parties = honest.map(({ self }) => self);
  for (const { party, what } of agreement.missing(parties, new Map()))
    yield `the log of ${party} lacks ${what}`;
}

/** Nobody is told that a request has failed while somebody has its signature: it would be paid twice. */
function* misled({ honest, asked }: Run): Iterable<string> {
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
  for (const { party, id = '', error } of asked)
    if (error !== undefined && error.code !== 'UNDECIDED' && signed.has(id))
      yield `${party} is told that ${id} has failed (${error.code}), and ${signed.get(id)} has its signature`;
}

/** What a user was told to be done is in the log of their party, also after a power cut. */
function* forgotten({ honest, asked }: Run): Iterable<string> {
  for (const { self, disk } of honest) {
    const done = new Set(disk.log.flatMap((event) => (event.event === 'done' ? event.id : [])));
    for (const { party, id = '', outcome } of asked)
      if (party === self && outcome !== undefined && !done.has(id))
        yield `the log of ${self} does not know that ${id} is done`;
  }
}

/** Where nothing fails, a liar cannot keep the others from signing among themselves: no key is shut for too long. */
function* heldUp({ plan, asked }: Run): Iterable<string> {
  if (plan.steps.some(({ kind }) => kind !== 'ask' && kind !== 'clock')) return;
  for (const { isAmongHonest, party, id, error } of asked)
    if (isAmongHonest && error !== undefined && !['INTERRUPTED', 'REJECTED'].includes(error.code))
      yield `${plan.liar} keeps ${party} from signing ${id} with others: ${error.code} ${error.message}`;
}

/** Daemons at rest hold nothing of requests that have ended. */
function* leftovers({ honest }: Run): Iterable<string> {
  for (const { self, life } of honest) {
    if (life === undefined) continue;
    const { daemon, context } = life;
    if (daemon.initiator.list().length > 0) yield `${self} still has requests of its own`;
    for (const { request } of daemon.participant.list()) yield `${self} still has the request ${request.id}`;
    if (context.running.list().length > 0) yield `${self} still runs an operation`;
    if (context.locks.list().length > 0) yield `${self} still has a key reserved`;
  }
}
