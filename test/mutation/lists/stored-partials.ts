/** Stored partial signatures of durable requests. */
import type { Mutant } from '../mutant.js';

const test = 'daemon/requests/stored-partials';

export const mutants: readonly Mutant[] = [
  {
    name: '`ready` is sent before the partial signature is on disk',
    file: 'daemon/requests/attempt-partials',
    edits: [['this.#context.synced().then(', 'Promise.resolve().then(']],
    test,
    named: 'a partial signature is on disk before `ready` is sent, but only for a durable request',
  },
  {
    name: 'a signer begins another attempt after it has released its partial signature',
    file: 'daemon/requests/peer-attempts',
    edits: [['if (given.length > 0)', 'if (false)']],
    test,
    named: 'a signer never creates a second partial signature',
  },
  {
    name: 'a stored partial signature is sent to another quorum',
    file: 'party/signing/stored',
    edits: [['listOf(stored.quorum) !== listOf(quorum) ||', '']],
    test,
    named: 'a stored partial signature is sent only for the quorum, receivers and digests of its',
  },
  {
    name: 'a stored partial signature is sent to other receivers',
    file: 'party/signing/stored',
    edits: [['|| listOf(stored.receivers) !== listOf(receivers)', '']],
    test,
    named: 'a stored partial signature is sent only for the quorum, receivers and digests of its',
  },
  {
    name: 'a stored partial signature is sent for other digests',
    file: 'party/signing/stored',
    edits: [['!== stored.digests.map(toHex).join()', '=== undefined']],
    test,
    named: 'a stored partial signature is sent only for the quorum, receivers and digests of its',
  },
  {
    name: 'an older journal supplies another partial signature than the log names',
    file: 'daemon/requests/stored-partials',
    edits: [["entry?.isGiven || this.#commitState(id) !== 'partial-released'", 'true']],
    test,
    named: 'a stored partial signature is sent only for the quorum, receivers and digests of its',
  },
  {
    name: 'signers need not agree on the nonce points of stored partial signatures',
    file: 'protocol/sign',
    edits: [['[`nonce point ${b + 1}`, toHex(item.partial.R.toBytes())],', '']],
    test,
    named: 'signers send nothing if their stored partial signatures have different nonce points',
  },
  {
    name: 'a partial signature is sent again after a rejection',
    file: 'daemon/requests/gate',
    edits: [['if (rejection) throw', 'if (rejection && !this.#isResend) throw']],
    test,
    named: 'a partial signature is not sent again after a',
  },
  {
    name: 'an initiator that has released its partial signature asks another quorum',
    file: 'daemon/requests/chooser',
    edits: [["|| own.commitState === 'partial-released'", '']],
    test,
    named: 'if all parties are receivers, an initiator that has released its partial signature keeps',
  },
  {
    name: 'a request is reported as failed after its partial signature was released',
    file: 'daemon/requests/initiator',
    edits: [['unfinished(thrown)', 'thrown']],
    test,
    named: 'a request that expires after the initiator released its partial signature is undecided',
  },
  {
    name: 'an initiator with an old disk image continues although a peer has released a partial signature',
    file: 'daemon/requests/cut-off-attempts',
    edits: [['own.caller.isResumed && !partials.isGivenUp(id, name)', 'false']],
    test,
    named: 'an initiator restored from before its partial signature reports undecided, and asks',
  },
  {
    name: 'a signer mistakes the signature of another quorum for its own',
    file: 'daemon/requests/stored-partials',
    edits: [['&& signers?.join() === entry?.quorum.join()', '']],
    test,
    named: 'another quorum signs if a signer that has released its partial signature stays down',
  },
  {
    name: 'the amount is not counted although the partial signature can be sent again',
    file: 'daemon/requests/gate',
    edits: [['(id) => this.partials.canResend(id)', '']],
    test,
    named: 'in a session with durable and other requests, the durable one is finished and stays',
  },
  {
    name: 'a request that a kill has interrupted is counted twice',
    file: 'daemon/limits/report-keeper',
    edits: [['return logged !== undefined &&', 'return false &&']],
    test,
    named: 'a request is counted once if … is killed between the spend totals and the audit record',
  },
  {
    name: 'stored partial signatures are never erased',
    file: 'daemon/assemble',
    edits: [['partials.recorded(event);', '']],
    test,
    named: 'a wrong partial signature fails the request, and the only receiver does not count its',
  },
];
