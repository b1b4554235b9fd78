/** Renders each record of the audit log as a sentence. */
import type { ConsoleState } from '../state.js';
import { element } from './elements.js';
import { count, DECIDERS, list, shortId, time } from './words.js';

type OperationWords = ConsoleState['words'];
type AuditRecord = ConsoleState['records'][number];

export const record = (each: AuditRecord, words: OperationWords): HTMLElement =>
  element(
    'li',
    { id: `record-${each.n}` },
    time(each.time),
    ' ',
    element('span', {}, 'id' in each ? [shortId(each.id), ' '] : undefined, sentence(each, words)),
  );

function sentence(record: AuditRecord, words: OperationWords): string {
  switch (record.event) {
    case 'opened':
      return `the daemon started, version ${record.version}`;
    case 'closed':
      return 'the daemon stopped';
    case 'requested':
      return `${record.from} asked to ${words[record.operation] ?? record.operation}`;
    case 'decided':
      return `${record.decision} here by ${record.rule === undefined ? DECIDERS[record.by] : `the rule ${(record.rules ?? [record.rule]).join(' and the rule ')}`}${because(record)}`;
    case 'approval':
      return `${record.person} has ${record.decision} the request`;
    case 'approval-policy':
      return 'the approval policy changed';
    case 'suspension':
      return record.suspended
        ? `${record.by} has suspended ${record.person}${because(record)}`
        : `${record.by} has lifted the suspension of ${record.person}${because(record)}`;
    case 'totals-ignored':
      return record.ignored
        ? `the operator ignores the spend totals of ${record.peer}`
        : `the spend totals of ${record.peer} count again`;
    case 'key-locked':
      return `the operator has locked the TLS key of ${record.peer}`;
    case 'key-unlocked':
      return `the operator has unlocked a TLS key of ${record.peer}`;
    case 'pin-changed':
      return `the pinned TLS key of ${record.peer} has changed`;
    case 'payment-ids-confirmed':
      return `the operator lets the key ${record.key.slice(0, 8)} pay after a loss of payment ids`;
    case 'freeze':
      return `${record.person ?? 'the operator'} has frozen the key ${record.key.slice(0, 8)}`;
    case 'unfreeze':
      return `the freeze of the key ${record.key.slice(0, 8)} by ${record.person ?? 'the operator'} is lifted`;
    case 'signing':
      return 'this party released its partial signature';
    case 'committed':
      return 'this party committed to the operation';
    case 'command':
      return `the operator has run the command to ${words[record.operation] ?? record.operation} without a daemon: no rules were applied`;
    case 'command-signed':
      return 'signed without a daemon';
    case 'done':
      if (record.unneeded) return 'done without this party';
      return record.signatures === undefined ? 'done' : 'done, and signed';
    case 'failed':
      return `ended without a result${because(record)}`;
    case 'undecided':
      return `outcome unknown: may have been signed or taken effect${because(record)}`;
    case 'settings':
      return `the approval mode is ${record.approval}, and decoded fields are ${record.facts ? '' : 'not '}recorded`;
    case 'facts':
      return 'this party decoded the request';
    case 'lasting':
      return 'the request was saved, so it stays open after a restart';
    case 'proposed':
      return record.quorum === undefined ? 'retried' : `retried with ${list(record.quorum)}`;
    case 'rejection':
      return `${record.person} has rejected the request${because(record)}`;
    case 'transaction':
      return `the transaction of the request ${record.request.slice(0, 8)} is ${record.transaction.state}`;
    case 'payment':
      return `the payment “${record.payment}” is ${record.state}${because(record)}`;
    case 'holders':
      return `the key ${record.name ?? record.key.slice(0, 8)} is held by ${list(record.holders)}`;
    case 'terms':
      return `the key ${record.name ?? record.key.slice(0, 8)} has new attributes, and is ${record.state}`;
    case 'client-added':
      return `the client ${record.client} was added`;
    case 'client-rotated':
      return `the client ${record.client} has a new ${record.secret === 'webhook' ? 'webhook ' : ''}secret`;
    case 'rotation-finished':
      return `the old secrets of the client ${record.client} were revoked`;
    case 'clients-resumed':
      return 'the operator let an old copy of the state folder serve clients';
    case 'client-removed':
      return `the client ${record.client} was removed`;
    case 'backup':
      return 'this party backed up its share';
    case 'share-erased':
      return `this party erased its share of epoch ${record.epoch}`;
    case 'erased':
      return `this party erased its share of ${record.why === 'left' ? 'a key that others hold' : 'a deleted key'}`;
    case 'setup-void':
      return `${record.peer} failed a check, which invalidates a pairwise setup`;
    case 'presigned':
      return `${count(record.count, 'presignature')} created with ${list(record.quorum)}`;
    default:
      return record.event;
  }
}

const because = ({ reason }: { readonly reason?: string | undefined }): string =>
  reason === undefined ? '' : `: ${reason}`;
