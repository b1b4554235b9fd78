/** The PKCS#11 endpoint. */
import type { Edit, Mutant } from '../mutant.js';

const mutant = (name: string, file: string, edit: Edit, named: string): Mutant => ({
  name,
  file: `endpoints/pkcs11/${file}`,
  edits: [edit],
  test: 'endpoints/pkcs11',
  named,
});

export const mutants: readonly Mutant[] = [
  {
    name: 'C_Verify accepts any signature',
    file: 'endpoints/pkcs11/verifying',
    edits: [['!this.#isValid(digest, signature)', 'false']],
    test: 'endpoints/pkcs11',
    named: 'a public key verifies',
  },
  mutant(
    'any key can begin to sign a raw digest',
    'signing',
    ['!signsDigests(key)', 'false'],
    'a raw digest is signed only by a key with the message type digest',
  ),
  mutant(
    'a rejected message is submitted again',
    'signing',
    ['earlier !== undefined', 'false'],
    'a rejected message is not submitted again, neither as another message type nor in parts',
  ),
  mutant(
    'a message has no size limit',
    'signing',
    ['> MAX_MESSAGE_BYTES', '> Infinity'],
    'limits the message size, and a rejected part ends the operation',
  ),
  mutant(
    'a frame has no size limit',
    'wire',
    ['> MAX_FRAME_BYTES', '> Infinity'],
    'closes the connection as soon as a frame header announces too large a frame',
  ),
  mutant(
    'the number of sessions has no limit',
    'application',
    ['>= MAX_SESSIONS', '>= Infinity'],
    'sessions and attributes have limits',
  ),
  mutant(
    'an unused operation signs an empty message',
    'application',
    ["signing.state === 'begun'", 'false'],
    'an operation that is ended without data creates no request',
  ),
  mutant(
    'a request continues after its connection has closed',
    'server',
    ['() => application.closeAll()', '() => {}'],
    'a call that waits for approval does not block other calls, and is withdrawn when … is',
  ),
  mutant(
    'the endpoint submits requests under the name of an API client',
    'server',
    ['this.#service.clients.has(PKCS11)', 'false'],
    "refuses to sign while an API client has the endpoint's name",
  ),
  mutant(
    'waiting requests have no limit in bytes',
    'server',
    ['> MAX_WAITING_BYTES', '> Infinity'],
    'limits the total size of waiting requests',
  ),
  mutant(
    'unfinished messages are not counted',
    'server',
    ['application.held', '0'],
    'limits the total size of unfinished messages, and disconnects the application that holds',
  ),
  mutant(
    'the list of keys is ignored',
    'token',
    ['(isNamed ?? true)', 'true'],
    'a token that is configured with a list of keys shows no other keys',
  ),
];
