/** What the audit log records of a request before anybody decides on it. */
import { namesOf } from '../../approvals/key-names.js';
import { fromHex } from '../../core/bytes.js';
import { boundedFacts, type MessageFacts } from '../../storage/audit/facts.js';
import type { AuditEventOf } from '../../storage/audit/record.js';
import type { DaemonContext } from '../context.js';
import { type AnyRequest, identityOf, type ValidRequest } from './validate-request.js';

/** Records a new request, with the name of its key at this party. */
export function recordRequested(
  { record, store }: Pick<DaemonContext, 'record' | 'store'>,
  request: AnyRequest,
): void {
  const { id, made, content, operation, facts } = request;
  // Unlike `key`, `list` does not throw for a damaged key.
  const [stored] = facts.key === undefined ? [] : store.list([fromHex(facts.key)!]);
  // No rule judges the name of a key that is still to be made.
  const after = content.operation === 'keygen' ? content.name : operation.nameAfter(content);
  const { keyName } = namesOf(stored?.terms, operation.name, after);
  const newName = after === null || after === keyName ? undefined : after;
  record({ event: 'requested', id, made, ...identityOf(request), keyName, newName });
}

/**
 * Records the note and the facts of a request that this party has read, if the settings say so. A request that is read again
 * after a restart gets another record only if its facts have become others.
 */
export function recordFacts(
  { record, audit, settings }: Pick<DaemonContext, 'record' | 'audit' | 'settings'>,
  { id, facts: { note }, messages }: ValidRequest,
): void {
  const open = settings.audit?.facts ? audit.unfinished().get(id) : undefined;
  if (open === undefined) return;
  const all = messages.map(
    ({ facts }) =>
      Object.fromEntries(Object.entries(facts).filter(([, value]) => value !== undefined)) as MessageFacts,
  );
  const read: AuditEventOf<'facts'> = { event: 'facts', id, note, ...boundedFacts(all) };
  const isNew =
    open.read === undefined
      ? note !== undefined || all.some((facts) => Object.keys(facts).length > 0)
      : textOf(open.read) !== textOf(read);
  if (isNew) record(read);
}

const textOf = ({ facts, factsHash }: AuditEventOf<'facts'>): string => JSON.stringify([facts, factsHash]);
