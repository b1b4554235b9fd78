/** What a client can make and name through the endpoint for AWS's KMS. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'any client changes tags',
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
    name: 'a client names a key that it was given',
    file: 'service/clients/permissions',
    edits: [['!hasCreatedKey(client, keyId)', 'false']],
    test: 'endpoints/kms',
    named: 'a client creates a key, can name it only once, and signs with it',
  },
  {
    name: 'a client renames its key',
    file: 'service/clients/permissions',
    edits: [['attributes.name !== null', 'false']],
    test: 'endpoints/kms',
    named: 'a client creates a key, can name it only once, and signs with it',
  },
  {
    name: 'a signed CreateKey is carried out again',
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
    name: 'a call after a hang-up makes a second key',
    file: 'endpoints/http/kms/retries',
    edits: [['socket.destroyed', 'false']],
    test: 'endpoints/kms',
    named: 'a client that has disconnected gets its key with the next call',
  },
  {
    name: 'a date that is not signed counts',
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
    name: 'the kinds of a client do not hold for the keys that it has made',
    file: 'service/clients/clients',
    edits: [['!client.limitsMade &&', '']],
    test: 'service/created-keys',
    named: 'message types that the operator has chosen also restrict a key that the client has created',
  },
];
