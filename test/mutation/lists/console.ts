/** Who gets a session at the console, and what the page turns into letters and separators. */
import type { Mutant } from '../mutant.js';

const SIGN_IN = { file: 'endpoints/console/sign-in', test: 'endpoints/console/sign-in' };
const SEGMENTS = { file: 'endpoints/console/page/segments', test: 'endpoints/console/segments' };

export const mutants: readonly Mutant[] = [
  {
    name: 'a sign-in can be played again',
    ...SIGN_IN,
    edits: [['this.#used.set(person, issued);', '']],
    named: 'a challenge signs in once',
  },
  {
    name: 'a ticket never ends',
    ...SIGN_IN,
    edits: [['|| this.#micros() >= issued + TICKET_MICROS', '']],
    named: 'a challenge ends after five minutes',
  },
  {
    name: 'anybody can write a ticket',
    ...SIGN_IN,
    edits: [['!isOurs ||', '']],
    named: 'a challenge of an earlier daemon',
  },
  {
    name: 'another console can pass on a challenge',
    ...SIGN_IN,
    edits: [['{ ...policy, consoles }', 'policy']],
    named: 'counts for its own challenge, person and console',
  },
  {
    name: 'the signature does not bind the ticket',
    ...SIGN_IN,
    edits: [['[this.#context.origin, person, ticket]', '[this.#context.origin, person]']],
    named: 'counts for its own challenge, person and console',
  },
  {
    name: 'a suspended person signs in',
    ...SIGN_IN,
    edits: [['&& !this.#context.isSuspended(person)', '']],
    named: 'nobody signs in or stays who is suspended',
  },
  {
    name: 'a session outlives its passkey',
    ...SIGN_IN,
    edits: [['&& key === passkey.key', '']],
    named: 'nobody signs in or stays who is suspended',
  },
  {
    name: 'one person pushes out the sessions of others',
    ...SIGN_IN,
    file: 'endpoints/console/sessions',
    edits: [['other.holder?.person === holder.person', 'true']],
    named: 'sessions push out only those of the same person',
  },
  {
    name: 'a suspension ends no session',
    file: 'endpoints/console/server',
    edits: [['signIn.mayStay(holder)', 'true']],
    test: 'endpoints/console/team-sessions',
    named: 'the lifting of a suspension brings no session back',
  },
  {
    name: 'every escape becomes a letter',
    ...SEGMENTS,
    edits: [['ORDINARY.test(letter) &&', '']],
    named: 'direction marks and look-alikes are spelt out',
  },
  {
    name: 'an escape of the asker becomes a letter',
    ...SEGMENTS,
    edits: [['isSpelt ? undefined :', '']],
    named: 'with an escape of its own differs',
  },
  {
    name: 'an address in quoted text gets groups',
    ...SEGMENTS,
    edits: [['!isQuoted(from)', 'true']],
    named: 'only the reader can mark',
  },
];
