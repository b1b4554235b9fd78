/** What a client can make and name through the endpoint for AWS's KMS. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'any client changes tags',
    file: 'endpoints/http/kms/labels',
    edits: [["checkRight(session.client, 'keygen');", '']],
    test: 'endpoints/kms',
    named: 'tags and a description are kept',
  },
  {
    name: 'the signature of a retry can be used again',
    file: 'endpoints/http/kms/retries',
    edits: [['attempt.noteUse();', ';']],
    test: 'endpoints/kms',
    named: 'a CreateKey that is sent again',
  },
  {
    name: 'a client names a key that it was given',
    file: 'service/clients/permissions',
    edits: [['!hasMade(client, keyId)', 'false']],
    test: 'endpoints/kms',
    named: 'a client makes a key, names it once',
  },
  {
    name: 'a client renames its key',
    file: 'service/clients/permissions',
    edits: [['terms.name !== null', 'false']],
    test: 'endpoints/kms',
    named: 'a client makes a key, names it once',
  },
  {
    name: 'a signed CreateKey is carried out again',
    file: 'endpoints/http/kms/retries',
    edits: [['await attempt.checkFresh()', 'await 0']],
    test: 'endpoints/kms',
    named: 'a CreateKey that is sent again',
  },
  {
    name: 'two callers get the same key',
    file: 'service/clients/session',
    edits: [['order: content, label }', 'order: content }']],
    test: 'endpoints/kms',
    named: 'calls at the same time get a key each',
  },
  {
    name: 'a call after a hang-up makes a second key',
    file: 'endpoints/http/kms/retries',
    edits: [['socket.destroyed', 'false']],
    test: 'endpoints/kms',
    named: 'a client that has hung up',
  },
  {
    name: 'a date that is not signed counts',
    file: 'endpoints/http/authenticate',
    edits: [["['host', dated,", "['host',"]],
    test: 'endpoints/kms',
    named: 'a signature may be dated by the header Date',
  },
  {
    name: 'a client gets a key that it has only completed',
    file: 'service/clients/clients',
    edits: [['if (!has(client.begun, keyId))', 'if (false)']],
    test: 'service/created-keys',
    named: 'a key that was cut off goes to a client only',
  },
  {
    name: 'the kinds of a client do not hold for the keys that it has made',
    file: 'service/clients/clients',
    edits: [['!client.limitsMade &&', '']],
    test: 'service/created-keys',
    named: 'the kinds that the operator has chosen',
  },
];
