/** Which keys a client can create and name through the AWS KMS endpoint. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'any client can change tags',
    file: 'endpoints/http/kms/labels',
    edits: [["checkPermission(session.client, 'keygen');", '']],
    test: 'endpoints/kms',
    named: 'tags and a description survive a restart, and only a client with the keygen permission',
  },
  {
    name: 'the signature of a retry can be used again',
    file: 'endpoints/http/kms/retries',
    edits: [['attempt.noteUse();', ';']],
    test: 'endpoints/kms',
    named: 'a repeated CreateKey does not create a second key',
  },
  {
    name: 'a client can name a key that it did not create',
    file: 'service/clients/permissions',
    edits: [['!hasCreatedKey(client, keyId)', 'false']],
    test: 'endpoints/kms',
    named: 'a client creates a key, can name it only once, and signs with it',
  },
  {
    name: 'a client can rename its key',
    file: 'service/clients/permissions',
    edits: [['attributes.name !== null', 'false']],
    test: 'endpoints/kms',
    named: 'a client creates a key, can name it only once, and signs with it',
  },
  {
    name: 'a signed CreateKey is executed again',
    file: 'endpoints/http/kms/retries',
    edits: [['await attempt.checkFresh()', 'await 0']],
    test: 'endpoints/kms',
    named: 'a repeated CreateKey does not create a second key',
  },
  {
    name: 'two callers get the same key',
    file: 'service/clients/session',
    edits: [['order: content, label }', 'order: content }']],
    test: 'endpoints/kms',
    named: 'concurrent CreateKey calls each get their own key',
  },
  {
    name: 'a call after a disconnect creates a second key',
    file: 'endpoints/http/kms/retries',
    edits: [['socket.destroyed', 'false']],
    test: 'endpoints/kms',
    named: 'a client that has disconnected gets its key with the next call',
  },
  {
    name: 'an unsigned date is accepted',
    file: 'endpoints/http/authenticate',
    edits: [["['host', dateHeaderName,", "['host',"]],
    test: 'endpoints/kms',
    named: 'a signature may take its timestamp from the Date header',
  },
  {
    name: 'a client gets a key that it has only completed',
    file: 'service/clients/clients',
    edits: [['if (!has(client.begun, keyId))', 'if (false)']],
    test: 'service/created-keys',
    named: 'after an interrupted keygen, a client gets the key only if it both started and completed',
  },
  {
    name: "a client's message types do not restrict the keys that it has created",
    file: 'service/clients/clients',
    edits: [['!client.limitsMade &&', '']],
    test: 'service/created-keys',
    named: 'message types that the operator has chosen also restrict a key that the client has created',
  },
];
