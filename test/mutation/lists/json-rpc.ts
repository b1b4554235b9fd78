/**
 * The JSON-RPC endpoint for Ethereum tools: authentication, refused calls, the node, and the checks that a
 * payment is made only once.
 */
import type { Edit, Mutant } from '../mutant.js';

const inTest =
  (test: string) =>
  (name: string, file: string, edit: Edit, named: string): Mutant => ({
    name,
    file,
    edits: [edit],
    test,
    named,
  });
const [call, payment] = [inTest('endpoints/ethereum/calls'), inTest('endpoints/ethereum/payments')];

const [outbox, rejection] = [
  inTest('endpoints/ethereum/outbox'),
  inTest('daemon/approvals/rejections-everywhere'),
];

const [group, repeat, limit, inner] = [
  inTest('endpoints/ethereum/node-group'),
  inTest('endpoints/ethereum/repeats'),
  inTest('endpoints/ethereum/rate-limit'),
  inTest('endpoints/ethereum/inner-failure'),
];

const [ENDPOINT, SERVICE] = ['endpoints/http/ethereum', 'service/ethereum'];

export const mutants: readonly Mutant[] = [
  call(
    'any secret authenticates a client',
    'service/clients/clients',
    ['equalBytes(own, secret)', 'true'],
    'a client authenticates with Bearer or Basic, and only over TLS',
  ),
  call(
    'a secret is accepted without TLS',
    'endpoints/http/authenticate',
    ['if (!isSecure)', 'if (false)'],
    'a client authenticates with Bearer or Basic, and only over TLS',
  ),
  call(
    'a message may be for any chain',
    `${ENDPOINT}/parameters`,
    ['named !== BigInt(chain)', 'false'],
    'typed data may be an object or a string, loses no digits, and must be for the chain of',
  ),
  call(
    'an unknown field is ignored',
    `${ENDPOINT}/parameters`,
    ['if (unknown !== undefined)', 'if (false)'],
    'an unknown or contradictory field',
  ),
  call(
    'data and input may differ',
    `${ENDPOINT}/parameters`,
    ['value !== second', 'false'],
    'an unknown or contradictory field',
  ),
  call(
    'any method is forwarded to the node',
    `${ENDPOINT}/methods`,
    ['!FORWARDED_METHODS.includes(method)', 'false'],
    'forwards only read-only methods to the node, with their parameters unchanged',
  ),
  call(
    'any client can use the node',
    `${ENDPOINT}/methods`,
    ['keysOf(caller.session);', '[];'],
    'a client can sign only its own message types, and can use the node only if it signs for',
  ),
  call(
    'the node may be on any chain',
    `${ENDPOINT}/node`,
    ['chain !== this.chain', 'false'],
    "checks a node's chain id, limits response size and time, and follows no redirects",
  ),
  call(
    'a response of the node may have any size',
    `${ENDPOINT}/node`,
    ['body.length + chunk.length > MAX_ANSWER_BYTES', 'false'],
    "checks a node's chain id, limits response size and time, and follows no redirects",
  ),
  call(
    "the node's API key reaches clients",
    `${ENDPOINT}/node`,
    ["rest.replaceAll(secret, '...')", 'rest'],
    "passes a node's error to the client with its data, but without the API key from the",
  ),
  payment(
    'a result counts as delivered although its caller has disconnected',
    ENDPOINT,
    ['!untilDisconnect.signal.aborted && socket.writable', 'true'],
    'a finished payment in a batch does not count as delivered if the caller disconnects',
  ),
  payment(
    'an undelivered result is not returned to the next equal call',
    `${SERVICE}/retries`,
    ['hash !== undefined || !this.#isOver(ended + UNDELIVERED_MILLIS)', 'false'],
    'a payment continues without its caller, the next equal call gets its hash, and the one',
  ),
  payment(
    'a second equal payment is treated as a retry of the first',
    `${SERVICE}/retries`,
    [": nonceIs === 'given'", ': true'],
    'a payment continues without its caller, the next equal call gets its hash, and the one',
  ),
  payment(
    'a used nonce is signed',
    `${SERVICE}/nonces`,
    ['nonce < next', 'false'],
    'fills in a missing nonce, gas and fees, and keeps the values that the client gives',
  ),
  payment(
    'an open payment does not reserve its nonce',
    `${SERVICE}/nonce-table`,
    ['if (holdsNonce(each))', 'if (holdsNonce(each) && head.ended !== undefined)'],
    'concurrent payments get different nonces, in whatever order they are approved',
  ),
  payment(
    'a cancellation does not reach a moved payment',
    'service/successors',
    ['if (next !== undefined)', 'if (false)'],
    'the original request id still cancels a payment after it was moved twice',
  ),
  payment(
    'a cancellation is lost between a request and its successor',
    'service/successors',
    ['order: `end ', 'order: Math.random() + `end '],
    'a payment that is cancelled while it is being moved stays cancelled',
  ),
  outbox(
    'outbox: a refusal of any attempt counts as definite',
    `${SERVICE}/outbox`,
    ['isFirst && isDefinite', 'isDefinite'],
    'only on the first attempt',
  ),
  outbox(
    'outbox: a broken connection hides an attempt',
    `${ENDPOINT}/node`,
    ['mayRepeat && request', 'request'],
    'only on the first attempt',
  ),
  outbox(
    'outbox: the transactions of a frozen key are sent',
    `${SERVICE}/outbox`,
    ['frozen !== undefined', 'false'],
    'a freeze pauses',
  ),
  outbox(
    'outbox: a used nonce proves a replacement',
    `${SERVICE}/outbox`,
    ['if (!offered && !hasOriginal)', 'if (true)'],
    'a transaction becomes replaced only once the other transaction with its nonce is found',
  ),
  outbox(
    'outbox: a transaction that was already sent can be withdrawn',
    `${SERVICE}/transaction-store`,
    ['!tracked.head.offered', 'true'],
    'cancelling after a send attempt stops further sending, and leaves the outcome unknown',
  ),
  outbox(
    'outbox: after a restart, transactions are sent before peers can report a freeze',
    `${SERVICE}/outbox`,
    ['this.#ticks >= START_TICKS', 'true'],
    'after a restart, peers get time to report a freeze before anything is sent',
  ),
  repeat(
    'a late response counts as received',
    `${SERVICE}/retries`,
    ['millis > PROMPT_MILLIS', 'false'],
    "a payment's response counts as late if the response to its batch is late",
  ),
  repeat(
    'any client can confirm that a hash was received',
    `${SERVICE}/retries`,
    ['each.head.owner === owner', 'true'],
    'a late response counts as received once the client calls … with its hash',
  ),
  repeat(
    'a retry with other gas values is a second payment',
    `${SERVICE}/retries`,
    ['arrived - last.arrived > PROMPT_MILLIS', 'false'],
    'a retry with new gas and fee estimates is not a new payment',
  ),
  repeat(
    'the pending nonce skips an explicit nonce',
    `${SERVICE}/nonce-table`,
    ["head.nonceIs !== 'given' || head.state !== undefined", 'true'],
    'the pending nonce skips',
  ),
  repeat(
    "an explicit nonce replaces another client's payment",
    `${SERVICE}/nonces`,
    ['holder.head.owner !== owner', 'false'],
    "an explicit nonce can replace another client's payment only as a speed-up or a",
  ),
  outbox(
    'outbox: a retry replaces the payment that a reorganisation has put back',
    `${SERVICE}/nonces`,
    ['&& !hasLost(each.head)', ''],
    'cannot replace a payment whose block was reorganised',
  ),
  outbox(
    'outbox: a retry replaces the payment that has its nonce',
    `${SERVICE}/nonces`,
    ['(isRetry ||', '(false ||'],
    'is refused while another payment has its nonce',
  ),
  outbox(
    'outbox: the retry of a refused transaction may get any nonce',
    `${SERVICE}/retries`,
    ['isRefusedButMayBeMined(last) ?', 'false ?'],
    'the retry of a refused transaction reuses its nonce, and the next equal call is a new',
  ),
  outbox(
    'outbox: a rerun with another nonce pays a refused payment again',
    `${SERVICE}/retries`,
    ['const last of this.#lastAttempts(call)', 'const last of this.#lastAttempts(call).slice(0, 0)'],
    'after a refused payment with … is mined, a rerun gets UNDECIDED until it queries the hash',
  ),
  outbox(
    'outbox: a retry sends a refused transaction during a freeze',
    `${SERVICE}/outbox`,
    ['!this.#isPermitted(refused)', 'false'],
    'after many refusals',
  ),
  repeat(
    'a rerun misses its request if another payment has the same nonce',
    `${SERVICE}/retries`,
    ['isShared(each) ||', 'false ||'],
    "a rerun does not pay again with the next nonce when another payment shares the original's",
  ),
  repeat(
    'a rejected duplicate is a definite failure',
    `${SERVICE}/retries`,
    ['isPending(each) || isUnresolved(each)', 'isPending(each)'],
    'a rejection is not a definite failure while an equal call with the same nonce is still',
  ),
  outbox(
    'outbox: a retry shares the nonce of a waiting payment',
    `${SERVICE}/retries`,
    ['.some(holdsNonce)', '.some(() => false)'],
    'is refused while another payment has its nonce',
  ),
  outbox(
    'outbox: any waiting request gets the hash of the mined one',
    `${SERVICE}/outbox`,
    ['payment === other.head.payment', 'true'],
    'a waiting cancellation',
  ),
  inner(
    'a failure event of any contract counts',
    `${SERVICE}/inner-failure`,
    ['address === contract', 'true'],
    'recognises the events of each Safe version, and counts only those about the payment',
  ),
  inner(
    'a payment that fails inside a Safe is reported as mined',
    `${SERVICE}/outbox`,
    ['signed !== undefined && (await', 'false && (await'],
    'a payment that fails in a Safe is reported as reverted, whether an owner or a module sent',
  ),
  group(
    'a refusal is definite although another node may have the transaction',
    `${ENDPOINT}/node-group`,
    ['sends > 1', 'false'],
    'is not definite if another node may have taken it',
  ),
  group(
    'a slow node gets a transaction after another has refused it',
    `${ENDPOINT}/node-group`,
    ['over.abort(ANSWERED);', ''],
    'and none gets it later',
  ),
  limit(
    'a node is called during its rate limit pause',
    `${ENDPOINT}/node`,
    ['status === 429 ||', 'false ||'],
    'every form of rate limit response starts a pause',
  ),
  limit(
    'a transaction waits for the pace and is repeated inside the client of the node',
    `${ENDPOINT}/node`,
    ['if (method === SEND) return await', 'if (false) return await'],
    'is repeated after each form of refusal, and no other call is',
  ),
  outbox(
    'a transaction is sent without a turn at the node',
    `${SERVICE}/outbox`,
    ['this.#maySend(tracked) ? await', 'false ? await'],
    'waits for its turn at the node is not sent after a freeze',
  ),
  repeat(
    'a disconnect that arrives together with the call is not noticed',
    ENDPOINT,
    ['whenTold.length > 0', 'false'],
    'a hash does not count as received if the caller disconnected before the daemon read its',
  ),
  repeat(
    'a disk that fails after the request is stored makes the call fail for good',
    `${SERVICE}/transactions`,
    ['throw afterStorageFailure(cause, id);', 'throw cause;'],
    'a disk that fails just after the request is stored',
  ),
  repeat(
    'a disk that fails makes a retry with other gas fail for good',
    `${SERVICE}/transactions`,
    [' ?? this.#store.ofPayment(asked).findLast(mayPay)', ''],
    'a retry with other gas gets UNDECIDED',
  ),
  rejection(
    'a successor does not inherit a rejection',
    'daemon/statements/decisions',
    ['asked?.facts.predecessors !== undefined', 'false'],
    'a late rejection of a predecessor',
  ),
];
