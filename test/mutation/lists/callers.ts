/** What keeps a caller from paying twice, paying another amount, or taking an unpaid payment for paid. */
import type { Mutant } from '../mutant.js';

const FAILOVER = { file: 'library/failover', test: 'library/failover' };
const FILE = { file: 'service/payment-file/reader', test: 'cli/payment-file' };
const FINALITY = { file: 'service/ethereum/chain-queries', test: 'payments/payments' };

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
    name: 'a reused id is taken for the correction of a failed payment',
    file: 'service/payment-file/checks',
    test: 'payments/ids',
    edits: [['&& mayCorrect(order, latest)', '']],
    named: 'a retry may correct a failed row',
  },
  {
    name: 'the retry of a file revives a cancelled row',
    file: 'service/payment-file/checks',
    test: 'payments/ids',
    edits: [["latest.cause === 'cancelled'", 'false']],
    named: 'skips a cancelled row',
  },
  {
    name: 'a retry pays what another account has paid',
    file: 'service/payment-file/checks',
    test: 'payments/ids',
    edits: [['? sent : paidElsewhere(dryRun)', '? sent : []']],
    named: 'open or paid in another account',
  },
  {
    name: 'an ambiguous amount is guessed',
    ...FILE,
    file: 'service/payment-file/amounts',
    edits: [["hasPoints && (hasGroups || !text.includes(','))", 'true']],
    named: 'an amount that could mean two numbers is refused',
  },
  {
    name: 'the first part of a split amount is paid',
    ...FILE,
    edits: [['&& isSplit(cells)', '&& false']],
    named: 'an amount that an unquoted comma has split',
  },
  {
    name: 'one of two columns with the same meaning is guessed',
    ...FILE,
    file: 'service/payment-file/columns',
    edits: [['first >= 0 && second >= 0', 'false']],
    named: 'two columns that may mean the same',
  },
  {
    name: 'a row between stray quotes is left out',
    ...FILE,
    file: 'service/payment-file/sheet',
    edits: [['hiding >= 0', 'false']],
    named: 'stray quotes do not hide a row',
  },
  {
    name: 'the name beside an address is not checked',
    file: 'payments/orders',
    edits: [['params.payee !== undefined', 'false']],
    test: 'payments/payee-names',
    named: 'must fit the address beside them',
  },
  {
    name: 'the listed decimals of a token are believed',
    file: 'payments/funds',
    edits: [['actual !== BigInt(decimals)', 'false']],
    test: 'payments/payments',
    named: 'its contract has other decimals',
  },
  {
    name: 'an unlisted transaction pays a payment',
    file: 'payments/outcome',
    edits: [['(await hashesOf(binding)).includes(hash)', 'true']],
    test: 'payments/payments',
    named: 'an equal transaction from elsewhere',
  },
  {
    name: 'finality: the number of a block suffices',
    ...FINALITY,
    edits: [['const isNear =', 'return blockHash; const isNear =']],
    named: 'stuck on an orphaned block',
  },
  ...['chain', 'invoices'].map(
    (folder): Mutant => ({
      name: `finality: the number of a block suffices, in the simulation of ${folder}`,
      ...FINALITY,
      edits: [['const isNear =', 'return blockHash; const isNear =']],
      test: `simulation/product/${folder}/seeds`,
      named: 'stuck on an orphaned block',
    }),
  ),
  {
    name: 'finality: the outbox compares only numbers',
    ...FINALITY,
    file: 'service/ethereum/outbox',
    edits: [['await isInFinalBlock(', 'true || await isInFinalBlock(']],
    test: 'simulation/product/chain/seeds',
    named: 'stuck on an orphaned block',
  },
  {
    name: 'finality: a block of another branch gives the parent hash',
    ...FINALITY,
    edits: [['header?.hash === hash', 'header']],
    named: 'only if parent hashes lead to it',
  },
  {
    name: 'finality: a node that takes over with a long orphaned branch is believed',
    ...FINALITY,
    edits: [['return isNear ||', 'return true ||']],
    named: 'only if parent hashes lead to it',
  },
];
