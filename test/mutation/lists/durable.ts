/** The checks that keep a durable request from being lost, executed twice, or seen by another client. */
import type { Mutant } from '../mutant.js';

const DAEMON = 'daemon/requests/durable';
const REQUESTS = `${DAEMON}/durable-requests`;
const IDEMPOTENCY = 'service/idempotency';
const HTTPS = 'endpoints/durable';

export const mutants: readonly Mutant[] = [
  {
    name: 'a result is returned before it is on disk',
    file: 'service/durable',
    edits: [['.finally(context.synced)', '']],
    test: DAEMON,
    named: 'neither the id nor the result',
  },
  {
    name: 'a request that has ended in the log is resumed',
    file: REQUESTS,
    edits: [['audit.begun(self).endOf(id)', 'undefined']],
    test: DAEMON,
    named: 'a request that has ended in the audit log is not resumed from an old journal',
  },
  {
    name: 'a final state that is only in the journal is not recorded in the log',
    file: REQUESTS,
    edits: [['logged.isDurable && !this.isOpen(id)', 'false']],
    test: DAEMON,
    named: 'a final state that is in the journal but not in the audit log is recorded at startup',
  },
  {
    name: 'the request of a removed client is resumed',
    file: REQUESTS,
    edits: [['clientOf(owner) === undefined', 'false']],
    test: DAEMON,
    named: 'the requests of a removed client are cancelled, even after a restart or a crash',
  },
  {
    name: 'a request that is cancelled while it is being loaded is resumed',
    file: `${DAEMON}/resuming`,
    edits: [
      ['store.catalogue.get(entry.id) === entry', 'true'],
      ['ended !== undefined', 'false'],
    ],
    test: DAEMON,
    named: 'while requests are being resumed, repeated calls, cancellations and new requests all work',
  },
  {
    name: 'a client can store requests without a quota',
    file: `${DAEMON}/store`,
    edits: [['catalogue.checkQuota(asked.owner, bytes);', ';']],
    test: IDEMPOTENCY,
    named: 'a client over its quota gets an error instead of an id, and its request ends',
  },
  {
    name: 'concurrent identical calls each create a request',
    file: REQUESTS,
    edits: [['getOrInsert(this.#callLocks,', 'getOrInsert(new Map(),']],
    test: IDEMPOTENCY,
    named: 'calls with the same idempotency key and content are one request, whatever their spelling',
  },
  {
    name: 'an idempotency key can be reused with other content',
    file: 'service/idempotency',
    edits: [['first.facts.orders.includes(inFull)', 'true']],
    test: IDEMPOTENCY,
    named: "rejects an idempotency key that is reused with other content, and keeps each client's",
  },
  {
    name: 'clients share their idempotency keys',
    file: `${DAEMON}/store`,
    edits: [["owner ?? ''", "''"]],
    test: IDEMPOTENCY,
    named: "rejects an idempotency key that is reused with other content, and keeps each client's",
  },
  {
    name: 'an import can be durable',
    file: REQUESTS,
    edits: [['operationOf(operation).privateKey === undefined', 'true']],
    test: IDEMPOTENCY,
    named: 'names invalid fields, and never makes an import durable',
  },
  {
    name: 'a refusal by the rules is reused after the rules have changed',
    file: 'service/clients/requests',
    edits: [['same.rules === rules', 'true']],
    test: IDEMPOTENCY,
    named: 'a refusal by the rules of … is not reused after the rules have changed',
  },
  {
    name: "an operator's rejection is forgotten when the rules change",
    file: 'service/clients/requests',
    edits: [['!same.isRefusedByRules ||', '']],
    test: IDEMPOTENCY,
    named: "an operator's rejection is returned again, even after a change of the rules or a restart",
  },
  {
    name: "a client can fetch another client's result",
    file: 'service/clients/session',
    edits: [['entry(id)?.owner === accessKeyId', 'entry(id) !== undefined']],
    test: HTTPS,
    named: 'a request that got status 202 survives a restart, and only its own client can see it',
  },
  {
    name: "a client can control another client's durable request",
    file: 'service/clients/permissions',
    edits: [['entry(id)?.owner === client.accessKeyId', 'entry(id) !== undefined']],
    test: HTTPS,
    named: 'a request that got status 202 survives a restart, and only its own client can see it',
  },
  {
    name: "a client can cancel another client's open request",
    file: 'service/clients/permissions',
    edits: [['request.facts.client === view.client.name', 'request !== undefined']],
    test: HTTPS,
    named: "a client can cancel its request, and each error includes the request's state",
  },
  {
    name: 'a client can list the requests of other clients',
    file: 'service/durable',
    edits: [['entry.owner !== owner', 'false']],
    test: HTTPS,
    named: 'a client lists its own durable requests, filtered by state and key, one page at a time',
  },
  {
    name: 'a stored rejection reveals the rules for other keys',
    file: 'service/durable',
    edits: [['? withoutRulesForOtherKeys(error, end?.isByRules)', '? error']],
    test: HTTPS,
    named: "a client can cancel its request, and each error includes the request's state",
  },
  {
    name: 'an unsigned Idempotency-Key can be added to a signed request',
    file: 'endpoints/http/authenticate',
    edits: [['!signed.has(IDEMPOTENCY_HEADER)', 'false']],
    test: HTTPS,
    named: 'a request signature must cover the Idempotency-Key header',
  },
];
