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
    'any key begins to sign a bare digest',
    'signing',
    ['!signsDigests(key)', 'false'],
    'only by a key of the kind digest',
  ),
  mutant(
    'a rejected message is asked again',
    'signing',
    ['earlier !== undefined', 'false'],
    'is not asked again',
  ),
  mutant('a message has no limit', 'signing', ['> MAX_MESSAGE_BYTES', '> Infinity'], 'a message has a limit'),
  mutant('a frame has no limit', 'wire', ['> MAX_FRAME_BYTES', '> Infinity'], 'a frame has a limit'),
  mutant(
    'sessions have no limit',
    'application',
    ['>= MAX_SESSIONS', '>= Infinity'],
    'sessions and attributes have limits',
  ),
  mutant(
    'an unused operation signs an empty message',
    'application',
    ["signing.state === 'begun'", 'false'],
    'given up unused',
  ),
  mutant(
    'a request outlasts its connection',
    'server',
    ['() => application.closeAll()', '() => {}'],
    'is withdrawn with',
  ),
  mutant(
    'the endpoint asks under the name of a client',
    'server',
    ['this.#service.clients.has(PKCS11)', 'false'],
    'under the name of a client',
  ),
  mutant(
    'waiting requests have no limit in bytes',
    'server',
    ['> MAX_WAITING_BYTES', '> Infinity'],
    'a limit in bytes',
  ),
  mutant(
    'unfinished messages are not counted',
    'server',
    ['application.held', '0'],
    'unfinished messages have a limit',
  ),
  mutant('the list of keys is ignored', 'token', ['(isNamed ?? true)', 'true'], 'shows no others'),
];
