/** Head starts (a signing that begins before its approvals), and concurrent batches of presignatures. */
import type { Mutant } from '../mutant.js';

const early = { test: 'simulation/head-start' };
const rushes = { test: 'simulation/rushes', file: 'daemon/presignatures/refiller' };

export const mutants: readonly Mutant[] = [
  {
    name: 'a head start continues without the approvals',
    file: 'daemon/requests/head-start',
    edits: [['until(() => this.#running !== undefined', 'until(() => true']],
    named: 'a hello is not an approval: the initiator creates no partial signature until all peers',
    ...early,
  },
  {
    name: 'a head start holds the key while a peer is deciding',
    file: 'daemon/requests/head-start',
    edits: [['clock.after(HEAD_START_MILLIS,', 'clock.after(60_000,']],
    named: 'a hello is not an approval: the initiator creates no partial signature until all peers',
    ...early,
  },
  {
    name: 'an early begin waits for ever',
    file: 'daemon/requests/peer-attempts',
    edits: [['deadline.isOver()', 'false']],
    named: 'an early begin message is not an approval: a peer opens no session before it has decided',
    ...early,
  },
  {
    name: 'a hello reveals a decision that is not on disk yet',
    file: 'daemon/requests/peer-attempts',
    edits: [['await synced();', '']],
    named: 'a peer sends no hello before its decision is on disk',
    ...early,
  },
  {
    name: 'a head start misses a freeze',
    file: 'daemon/requests/run-operation',
    edits: [['gate.checkKeys();', '']],
    named: 'frozen during a head start',
    ...early,
  },
  {
    name: 'rejections after head starts fill the log',
    file: 'protocol/session/session-router',
    edits: [['if (isOver) continue;', '']],
    named: 'many rejected head starts cause no warning',
    ...early,
  },
  {
    name: 'a peer can have any number of batches created at a time',
    edits: [['.indexOf(batch) < MAX_PIPELINE_DEPTH', '.includes(batch)']],
    named: 'limits the number of concurrent batches per peer, however many the peer asks for',
    ...rushes,
  },
  {
    name: 'two batches with the same id are created concurrently',
    edits: [['other.id === batch.id', 'false']],
    named: 'limits the number of concurrent batches per peer, however many the peer asks for',
    ...rushes,
  },
  {
    name: 'signers keep the presignatures that their owner has discarded',
    edits: [['this.#context.pool.dropHeld(owner, names);', '']],
    named: 'shrinks at all signers',
    ...rushes,
  },
  {
    name: 'every busy key gets a large pool',
    file: 'daemon/presignatures/pool',
    edits: [['Math.min(limit, demand.size + spareCapacity)', 'limit']],
    test: 'daemon/presignatures/demand',
    named: 'a hundred busy keys',
  },
];
