/**
 * What keeps a lasting request from being lost, from being carried out twice, and from reaching another
 * client.
 */
import type { Mutant } from '../mutant.js';

const DAEMON = 'daemon/requests/durable';
const REQUESTS = `${DAEMON}/lasting-requests`;
const IDEMPOTENCY = 'service/idempotency';
const HTTPS = 'endpoints/durable';

export const mutants: readonly Mutant[] = [
  {
    name: 'a result is given out before it is on the disk',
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
    named: 'not made again from an old journal',
  },
  {
    name: 'an end that only the journal has is not recorded',
    file: REQUESTS,
    edits: [['logged.lasts && !this.isOpen(id)', 'false']],
    test: DAEMON,
    named: 'an end that the journal has and the log lacks',
  },
  {
    name: 'the request of a removed client is resumed',
    file: REQUESTS,
    edits: [['clientOf(owner) === undefined', 'false']],
    test: DAEMON,
    named: 'the requests of a removed client end',
  },
  {
    name: 'a request that is cancelled while it is read is resumed',
    file: `${DAEMON}/resuming`,
    edits: [
      ['store.catalogue.get(entry.id) === entry', 'true'],
      ['ended !== undefined', 'false'],
    ],
    test: DAEMON,
    named: 'while a daemon resumes',
  },
  {
    name: 'an owner stores without a limit',
    file: `${DAEMON}/store`,
    edits: [['catalogue.checkQuota(asked.owner, bytes);', ';']],
    test: IDEMPOTENCY,
    named: 'a client without room',
  },
  {
    name: 'equal orders at the same time make a request each',
    file: REQUESTS,
    edits: [['this.#turns.set(name, turn);', ';']],
    test: IDEMPOTENCY,
    named: 'the same key with the same content is one request',
  },
  {
    name: 'an idempotency key answers other content',
    file: 'service/idempotency',
    edits: [['first.facts.orders.includes(inFull)', 'true']],
    test: IDEMPOTENCY,
    named: 'a key with other content is refused',
  },
  {
    name: 'clients share their idempotency keys',
    file: `${DAEMON}/store`,
    edits: [["owner ?? ''", "''"]],
    test: IDEMPOTENCY,
    named: 'each client has keys of its own',
  },
  {
    name: 'an import lasts',
    file: REQUESTS,
    edits: [['operationOf(operation).privateKey === undefined', 'true']],
    test: IDEMPOTENCY,
    named: 'an import never lasts',
  },
  {
    name: 'a refusal by rules outlasts the rules',
    file: 'service/clients/requests',
    edits: [['same.rules === rules', 'true']],
    test: IDEMPOTENCY,
    named: 'is not repeated once they have changed',
  },
  {
    name: "an operator's rejection is forgotten with the rules",
    file: 'service/clients/requests',
    edits: [['!same.isRefusedByRules ||', '']],
    test: IDEMPOTENCY,
    named: 'rejection is repeated, whatever',
  },
  {
    name: 'a client fetches the result of another',
    file: 'service/clients/session',
    edits: [['entry(id)?.owner === accessKeyId', 'entry(id) !== undefined']],
    test: HTTPS,
    named: 'for its client alone',
  },
  {
    name: 'a client gives commands about the lasting request of another',
    file: 'service/clients/permissions',
    edits: [['entry(id)?.owner === client.accessKeyId', 'entry(id) !== undefined']],
    test: HTTPS,
    named: 'for its client alone',
  },
  {
    name: 'a client cancels the open request of another',
    file: 'service/clients/permissions',
    edits: [['request.facts.client === view.client.name', 'request !== undefined']],
    test: HTTPS,
    named: 'a client cancels its request',
  },
  {
    name: 'a client lists the requests of others',
    file: 'service/durable',
    edits: [['entry.owner !== owner', 'false']],
    test: HTTPS,
    named: 'a client lists its own lasting requests',
  },
  {
    name: 'a stored rejection names the rules for other keys',
    file: 'service/durable',
    edits: [['? withoutOtherKeys(error, end?.isByRules)', '? error']],
    test: HTTPS,
    named: 'a client cancels its request',
  },
  {
    name: 'an Idempotency-Key is added to a signed request',
    file: 'endpoints/http/authenticate',
    edits: [['!signed.has(IDEMPOTENCY_HEADER)', 'false']],
    test: HTTPS,
    named: 'must cover its Idempotency-Key',
  },
];
