/** What keeps a caller from paying twice, paying another amount, or taking an unpaid payment for paid. */
import type { Mutant } from '../mutant.js';

const FAILOVER = { file: 'library/failover', test: 'library/failover' };
const FILE = { file: 'cli/payments/file', test: 'cli/payment-file' };

export const mutants: readonly Mutant[] = [
  {
    name: 'a call with an idempotency key fails over',
    ...FAILOVER,
    edits: [
      [
        'this.#atFirst((endpoint, own) => endpoint.detach(params, own), signal)',
        'this.#atAny((endpoint, own) => endpoint.detach(params, own), isTemporary, signal)',
      ],
    ],
    named: 'a call with an idempotency key or a request id never moves',
  },
  {
    name: 'a cancelled signature is requested at the next party',
    ...FAILOVER,
    edits: [["error.code === 'UNREACHABLE' || isAway(error)", 'isTemporary(error)']],
    named: 'a signature that was rejected, was cancelled or has expired',
  },
  {
    name: 'the SDK resolves for a failed payment',
    ...FAILOVER,
    file: 'library/payments',
    edits: [['unpaidError(ended)', 'undefined']],
    named: '`pay` resolves only for a paid payment',
  },
  {
    name: 'a speed-up can be replayed',
    file: 'endpoints/http/payments',
    test: 'endpoints/payment-routes',
    edits: [["replays.of(session, call.get('signed')).use();", ';']],
    named: 'a captured speed-up or cancellation cannot be replayed',
  },
  {
    name: 'an ambiguous amount is guessed',
    ...FILE,
    file: 'cli/payments/amounts',
    edits: [["hasPoints && !text.includes(',')", 'true']],
    named: 'an amount that could mean two numbers is refused',
  },
  {
    name: 'the first part of a split amount is paid',
    ...FILE,
    edits: [['&& isSplit(cells)', '&& false']],
    named: 'an amount that an unquoted comma has split',
  },
];
