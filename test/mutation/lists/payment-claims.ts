/** An id has one binding, and its state comes from the chain. */
import type { Mutant } from '../mutant.js';

const INTERLEAVED = { file: 'daemon/claims/votes', test: 'daemon/claims/votes', named: 'at most one value' };
const STANDING = { file: 'daemon/claims/standing', test: 'daemon/claims/standing' };
const COPIES = { file: 'daemon/claims/copies', test: 'daemon/claims/copies' };
const QUEUE = { file: 'service/payments/queue', test: 'service/payments/outages' };

const STOPS = { file: 'service/payments/tracker', test: 'service/payments/stops' };

const WITHDRAWN = { test: 'simulation/product/invoices/seeds', named: 'a withdrawn file is not paid' };

export const mutants: readonly Mutant[] = [
  {
    name: 'the rest of a withdrawn file is paid without approvers',
    file: 'service/payments/jobs',
    edits: [['stored.isWithdrawn === true ||', '']],
    ...WITHDRAWN,
  },
  {
    name: 'the cancellation of a request misses its withdrawn successor',
    file: 'service/payments/changes',
    edits: [['predecessors?.includes(request) || (signing', '(signing']],
    ...WITHDRAWN,
  },
  {
    name: 'a holder does not take a stop from its peers',
    edits: [['(a.stops ?? 0) - (b.stops ?? 0)', '0']],
    ...STOPS,
    file: 'daemon/claims/votes',
    named: 'stops a sent payment at all parties',
  },
  {
    name: 'a payment is sent again without a majority that would know of a stop',
    edits: [['return waitsForText(missing)', 'return undefined']],
    ...STOPS,
    named: 'has missed a stop',
  },
  {
    name: "a removed client's payment is stopped only at its own party",
    edits: [['await this.stop(name)', ';']],
    ...STOPS,
    named: 'removed client',
  },
  {
    name: 'a speed-up undoes a later stop',
    edits: [['(boundOf(latest).stops ?? 0) > stops', 'false']],
    ...STOPS,
    file: 'service/payments/replacements',
    named: 'approved after a stop',
  },
  {
    name: 'an approved payment is signed behind an unsigned one',
    file: 'service/payments/payments',
    edits: [['?.isNext === false', '?.isNext === null']],
    test: 'service/payments/payments',
    named: 'signed only after those before it',
  },
  {
    name: 'JSON-RPC replaces a payment of another party',
    file: 'service/ethereum/nonces',
    edits: [['isOfPayment || (', '(']],
    test: 'service/payments/json-rpc',
    named: 'does not replace a payment of another party',
  },
  {
    name: 'JSON-RPC replaces a payment of another party, in the simulation',
    file: 'service/ethereum/nonces',
    edits: [['isOfPayment || (', '(']],
    test: 'simulation/product/invoices/seeds',
    named: 'a tool that chooses its nonce',
  },
  {
    name: "a removed client's payment is stopped only at its own party, in the simulation",
    file: 'service/payments/tracker',
    edits: [['await this.stop(name)', ';']],
    test: 'simulation/product/invoices/seeds',
    named: 'removed client',
  },
  {
    name: 'a rejected payment is asked for again while its party is down',
    file: 'daemon/requests/decided-requests',
    edits: [['payment.replaces === undefined', 'false']],
    test: 'service/payments/outages',
    named: 'rejected while its party is down',
  },
  {
    name: 'a holder promises a lower ballot',
    edits: [['compareBallots(promised, stored.promised) <= 0', 'false']],
    ...INTERLEAVED,
  },
  {
    name: 'a holder accepts what it has promised to refuse',
    edits: [['compareBallots(accepted.ballot, stored.promised) < 0', 'false']],
    ...INTERLEAVED,
  },
  {
    name: 'a leader ignores a binding that may have been chosen',
    edits: [['2 * possible > count', 'false']],
    ...INTERLEAVED,
  },
  {
    name: 'a ballot is used for two values',
    edits: [['isRepeated && !isSameValue(stored, asked)', 'false']],
    ...INTERLEAVED,
    named: 'a ballot is not used',
  },
  {
    name: 'an id is promised for another order',
    edits: [['if (!isSameOrder(stored.order, order))', 'if (false)']],
    ...INTERLEAVED,
    named: 'promised for another order',
  },
  {
    name: 'a peer with gaps counts as copied from',
    edits: [['!standing.hasGaps || dueAt', 'party !== self || dueAt']],
    ...STANDING,
    named: 'has gaps itself',
  },
  {
    name: 'a peer that has missed a resharing counts as copied from',
    edits: [['standing.epoch >= epoch && ', '']],
    ...STANDING,
    named: 'after a resharing',
  },
  {
    name: 'a refresh among the earlier holders passes for their handover',
    edits: [['!isAmongVoters || isSame(own.holders, voters)', 'true']],
    ...STANDING,
    named: 'after a resharing',
  },
  {
    name: "a peer's handovers are not taken over",
    edits: [['dueAt(own.epoch, standing))', 'dueAt(own.epoch, own))']],
    ...STANDING,
    named: 'passed a key on',
  },
  {
    name: 'a resharing leaves no handover',
    file: 'party/operations/reshare',
    edits: [['await context.handOver?.(old, successor);', '']],
    test: 'daemon/claims/copies',
    named: 'new holders wait',
  },
  {
    name: 'an ignored party counts as copied from',
    edits: [[' && this.#hears(peer, key)', '']],
    ...COPIES,
    named: 'an ignored party',
  },
  {
    name: 'a party votes with a new journal',
    edits: [['recoveryStateOf(store).hasClaims &&', 'false &&']],
    ...COPIES,
    named: 'moved away',
  },
  {
    name: 'a payment fails before its block is final',
    file: 'service/payments/mined',
    edits: [['return isFinal ?', 'return true ?']],
    test: 'service/payments/payments',
    named: 'only once its block is final',
  },
  {
    name: 'a token that reports no transfer counts as paid',
    file: 'service/payments/mined',
    edits: [['isEventOf(order, log))', 'true) || true']],
    test: 'service/payments/payments',
    named: 'only once its block is final',
  },
  {
    name: 'a payment gets its request and its fees while one before it waits for approvers',
    file: 'service/payments/job-requests',
    edits: [['stored.nonce < doubtful)', 'true)']],
    test: 'service/payments/payments',
    named: 'the one behind it moves',
  },
  {
    name: 'a failed payment leaves a gap before a transaction of JSON-RPC',
    file: 'service/payments/payments',
    edits: [['this.transactions.closeGap(order)', 'Promise.resolve()']],
    test: 'service/payments/json-rpc',
    named: 'a waiting transaction of JSON-RPC moves',
  },
  {
    name: 'unrelated payments go to the approvers together',
    file: 'service/payments/job-requests',
    edits: [["drafted.verdict?.is === 'allow' ?", 'true ?']],
    test: 'service/payments/payments',
    named: 'share a request only if',
  },
  {
    name: 'all payments of a shared request fail with it',
    file: 'service/payments/job-requests',
    edits: [['isByRules && isShared', 'false']],
    test: 'service/payments/payments',
    named: 'a shared request that the rules deny',
  },
  {
    name: 'the requests of one call are judged without each other',
    file: 'service/payments/plan',
    edits: [['start + size < all.length', 'false']],
    test: 'service/payments/payments',
    named: 'a call is divided',
  },
  {
    name: 'a party without a node holds up the account',
    ...QUEUE,
    edits: [['await this.#advanceWithoutNode(jobs);', '']],
    named: "the outage of one party's node",
  },
  {
    name: 'two payments with one nonce block each other for ever',
    ...QUEUE,
    file: 'daemon/claims/claims',
    edits: [['failedBallots > BALLOTS_BEFORE_CONTEST', 'false']],
    named: 'may each have bound to one nonce',
  },
  {
    name: 'one transaction passes for two equal payments',
    ...QUEUE,
    file: 'daemon/claims/claims',
    edits: [['each.order.id !== asked.order.id', 'false']],
    named: 'only if it names its equal',
  },
  {
    name: 'a payment that shares its transaction with a twin is reported as paid',
    ...QUEUE,
    file: 'service/payments/mined',
    edits: [['?? doubtAbout(twin)', '']],
    named: 'two equal payments in a contest',
  },
  {
    name: 'the console shows signatures',
    file: 'endpoints/console/state',
    edits: [['newest.map(shownRecord)', 'newest']],
    test: 'service/payments/payments',
    named: 'state has no signature',
  },
  {
    name: 'an orphaned reservation above the waiting payments blocks them',
    ...QUEUE,
    file: 'service/payments/gaps',
    edits: [['this.#dropIfOrphaned(above)', 'undefined']],
    named: 'from moving into a gap',
  },
  {
    name: 'a party that has lost the key goes on with its payments',
    ...QUEUE,
    edits: [['holdersOf(this.#account.key).length === 0', 'holdersOf === undefined']],
    named: 'no longer holds the key',
  },
  {
    name: "a payment takes the nonce of a peer's transaction",
    file: 'daemon/claims/other-nonces',
    edits: [['names.has(name) &&', 'false &&']],
    test: 'service/payments/json-rpc',
    named: 'also after restarts',
  },
  {
    name: "a payment keeps a nonce that a peer's transaction has got at the same time",
    file: 'service/payments/nonce-line',
    edits: [['this.#isLost(nonce, name) ||', 'this.#isLost(nonce, name) || false &&']],
    test: 'service/payments/json-rpc',
    named: 'gives way',
  },
  {
    name: 'a file moves again and again towards a gap that is too small',
    file: 'service/payments/gaps',
    edits: [['await line.isFree(node, end)', '!claims.holderOf(this.#account, end)']],
    test: 'service/payments/json-rpc',
    named: 'too small for it',
  },
  {
    name: 'the retry of a refused transaction replaces a payment',
    file: 'service/ethereum/transactions',
    edits: [
      [
        'this.#options.isReserved(asked, Number(fixed))',
        'params.nonce !== undefined && this.#options.isReserved(asked, Number(fixed))',
      ],
    ],
    test: 'service/payments/json-rpc',
    named: 'the retry of a transaction that the node has refused',
  },
];
