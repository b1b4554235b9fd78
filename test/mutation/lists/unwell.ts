/** A party that is connected, but cannot sign for now. */
import type { Mutant } from '../mutant.js';

const test = 'daemon/requests/unwell';

export const mutants: readonly Mutant[] = [
  {
    name: 'a party that is not ready keeps its place in the quorum',
    hangs: true,
    file: 'daemon/requests/chooser',
    edits: [['(hasTrouble || keepsFailing) &&', 'false &&']],
    test,
    named: 'another quorum signs at once in place of a recovering party',
  },
  {
    name: 'a key that is being recovered passes the gate',
    file: 'daemon/requests/gate',
    edits: [['checkNotOnHold(this.#context.store, facts.key);', ';']],
    test,
    named: 'the gate passes no signing with a key that is being recovered',
  },
  {
    name: 'a quorum that has failed is tried again',
    file: 'daemon/requests/chooser',
    edits: [['|| quorumTracker.hasFailed(other)', '']],
    test,
    named: 'another quorum is tried after a failure that names nobody',
  },
  {
    name: 'an initiator whose disk hangs keeps the key',
    file: 'daemon/daemon',
    edits: [['this.participant.stalled(party);', ';']],
    test,
    named: 'does not keep the key from the others',
  },
  {
    name: 'a daemon outlives a failed write of a key file',
    file: 'daemon/assemble',
    edits: [['store.onFailedWrite(parts.fatal);', '']],
    test,
    named: 'a failed write of a key file or of the policy is fatal',
  },
  {
    name: 'a message that waits for the disk outlives the loss of its peer',
    file: 'daemon/assemble',
    edits: [['lossesOf(to) === losses', 'true']],
    test: 'simulation/product/unwell/seeds',
    named: 'a request that waits for a slow disk does not reach a peer that was lost meanwhile',
  },
  {
    name: 'a payment that can do without a failing signer gives its nonce away',
    file: 'payments/signing',
    edits: [['failing && signersFor(', 'false && signersFor(']],
    test: 'simulation/product/unwell/seeds',
    named: 'a payment that can do without a failing signer',
  },
  {
    name: 'a console that is behind takes approvals',
    file: 'service/approvals/approvals',
    edits: [['daemon.exchange.mayHaveSuccessor(request.from)', 'false']],
    test: 'payments/outages',
    named: 'a party that is behind shows a request',
  },
];
