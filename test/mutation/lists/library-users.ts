/** The checks that keep the users of one party object of `ecdsa-mpc/protocol` apart. */
import type { Mutant } from '../mutant.js';

const test = 'mpc/library/users';
const router = { file: 'mpc/library/call-router', test };
const calls = { file: 'mpc/library/calls', test };
const table = { file: 'mpc/library/peer-table', test };

export const mutants: readonly Mutant[] = [
  {
    name: "a user is answered for another user's ended call",
    ...router,
    edits: [
      ['this.#ended.set(peer, id, refusal);', "this.#ended.set('', id, refusal);"],
      ['const ended = this.#ended.get(peer, id);', "const ended = this.#ended.get('', id);"],
    ],
    test: 'simulation/library-users',
    named: 'what a user receives does not depend on the other users',
  },
  {
    name: "a user is answered for another user's running call",
    ...router,
    edits: [
      ['this.#running.get(from)?.get(id)?', '[...this.#running.values()].find((of) => of.has(id))?.get(id)?'],
    ],
    named: 'a hello before, during or after',
  },
  {
    name: 'a failure whose peers are unknown is told to any user',
    ...router,
    edits: [['|| this.#met.size > 1', '']],
    named: 'a damaged share is told to the only peer',
  },
  {
    name: 'a user counts as met only when it sends',
    ...router,
    edits: [['this.#meet(peer);', '']],
    named: 'a damaged share is told to the only peer',
  },
  {
    name: 'garbage ends no session of the library',
    ...router,
    edits: [['if (channel?.hears(from))', 'if (false)']],
    named: 'a hello before, during or after',
  },
  {
    name: 'small early frames count as their size only',
    ...router,
    edits: [['Math.max(size, EARLY_SESSION_BYTES)', 'size']],
    named: 'early frames displace only their own',
  },
  {
    name: 'the library keeps any number of early frames for a session',
    ...router,
    edits: [['kept.length >= EARLY_FRAMES ||', '']],
    named: 'five early frames are kept',
  },
  {
    name: 'all users share the places of running calls',
    ...calls,
    edits: [['peers.toSorted().join()', "'all'"]],
    named: 'running calls take no other',
  },
  {
    name: "a peer learns the details of a cheater's other call",
    ...calls,
    edits: [['witnesses.includes(other)', 'true']],
    named: 'a cheater ends only its own calls',
  },
  {
    name: 'a signer that does not hold the key loses its session id',
    file: 'mpc/library/share',
    test,
    edits: [
      ['names.filter((name) => shares.some(({ sharing }) => sharing.parties.includes(name)))', 'names'],
    ],
    named: 'a call that fails before its session',
  },
  {
    name: 'one peer can fill a table',
    ...table,
    edits: [['own.size > this.#limits.each', 'false']],
    named: 'a table drops',
  },
  {
    name: 'a table grows with the number of peers',
    ...table,
    edits: [['this.#size > this.#limits.all', 'false']],
    named: 'a table drops',
  },
  {
    name: 'messages pile up behind a send that hangs',
    file: 'mpc/library/outbox',
    edits: [['queue, queue.size)', 'queue, 0)']],
    test,
    named: 'a send that hangs',
  },
  {
    name: 'all users share the places of setups',
    file: 'mpc/library/setups',
    edits: [['signers.join()', "''"]],
    test,
    named: 'a user with many keys',
  },
];
