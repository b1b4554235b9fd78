/**
 * The endpoint for Ethereum's tools: who may call, what is refused, the node, and that a payment is made
 * once.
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

const [repeat, limit, inner] = [
  inTest('endpoints/ethereum/repeats'),
  inTest('endpoints/ethereum/rate-limit'),
  inTest('endpoints/ethereum/inner-failure'),
];

const [ENDPOINT, SERVICE] = ['endpoints/http/ethereum', 'service/ethereum'];

export const mutants: readonly Mutant[] = [
  call(
    'any secret is that of a client',
    'service/clients/clients',
    ['equalBytes(client.secret, secret)', 'true'],
    'a client shows its secret',
  ),
  call(
    'a secret is taken without TLS',
    'endpoints/http/authenticate',
    ['if (!isSecure)', 'if (false)'],
    'a client shows its secret',
  ),
  call(
    'a message is for any chain',
    `${ENDPOINT}/parameters`,
    ['named !== BigInt(chain)', 'false'],
    'typed data is an object or a text',
  ),
  call(
    'an unknown field is dropped',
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
    'any method reaches the node',
    `${ENDPOINT}/methods`,
    ['!READING_METHODS.includes(method)', 'false'],
    'only reading methods reach the node',
  ),
  call(
    'any client uses the node',
    `${ENDPOINT}/methods`,
    ['keysOf(caller.session);', '[];'],
    'a client signs only its kinds',
  ),
  call(
    'the node serves any chain',
    `${ENDPOINT}/node`,
    ['chain !== BigInt(this.chain)', 'false'],
    'a node is held to its chain',
  ),
  call(
    'an answer of the node has any size',
    `${ENDPOINT}/node`,
    ['body.length + chunk.length > MAX_ANSWER_BYTES', 'false'],
    'a node is held to its chain',
  ),
  call(
    'the key of the node reaches clients',
    `${ENDPOINT}/node`,
    ["rest.replaceAll(secret, '...')", 'rest'],
    "a node's error reaches the client",
  ),
  payment(
    'a caller that has gone counts as told',
    ENDPOINT,
    ['!present.signal.aborted && socket.writable', 'true'],
    'a caller of a batch',
  ),
  payment(
    'an end that nobody has got answers no call',
    `${SERVICE}/repeats`,
    ['hash !== undefined || !this.#isOver(ended + UNHEARD_MILLIS)', 'false'],
    'a payment goes on without its caller',
  ),
  payment(
    'a second equal payment is the first',
    `${SERVICE}/repeats`,
    [": nonceIs === 'given'", ': true'],
    'a payment goes on without its caller',
  ),
  payment(
    'a used nonce is signed',
    `${SERVICE}/nonces`,
    ['nonce < next', 'false'],
    'nonce, gas and fees are filled in',
  ),
  payment(
    'an open payment holds no nonce',
    `${SERVICE}/nonces`,
    ['if (holdsNonce(each))', 'if (holdsNonce(each) && !isOpen(each))'],
    'payments at the same time get different nonces',
  ),
  payment(
    'a cancellation does not reach a moved payment',
    'service/successors',
    ['if (next !== undefined)', 'if (false)'],
    'the id that a caller was told',
  ),
  payment(
    'a cancellation falls between a request and its successor',
    'service/successors',
    ['order: `end ', 'order: Math.random() + `end '],
    'withdrawn while it is moved',
  ),
  outbox(
    'outbox: any attempt can be refused',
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
    'outbox: a frozen key sends',
    `${SERVICE}/outbox`,
    ['frozen !== undefined', 'false'],
    'a freeze pauses',
  ),
  outbox(
    'outbox: a used nonce proves a replacement',
    `${SERVICE}/outbox`,
    ['if (!offered && !hasOriginal)', 'if (true)'],
    'only when the other transaction is seen',
  ),
  outbox(
    'outbox: bytes that have left are withdrawn',
    `${SERVICE}/transaction-store`,
    ['!ordered.head.offered', 'true'],
    'a cancellation after an attempt',
  ),
  outbox(
    'outbox: a start sends before it hears of a freeze',
    `${SERVICE}/outbox`,
    ['this.#ticks >= START_TICKS', 'true'],
    'peers get a moment',
  ),
  repeat(
    'a late answer counts as received',
    `${SERVICE}/repeats`,
    ['millis > PROMPT_MILLIS', 'false'],
    'a payment is answered as late as its batch',
  ),
  repeat(
    'any client confirms a hash',
    `${SERVICE}/repeats`,
    ['each.head.owner === owner', 'true'],
    'a late answer has reached a client that calls',
  ),
  repeat(
    'a retry with other gas is a second payment',
    `${SERVICE}/repeats`,
    ['arrived - last.arrived > PROMPT_MILLIS', 'false'],
    'a retry with new estimates',
  ),
  repeat(
    'the pending nonce skips a given nonce',
    `${SERVICE}/transactions`,
    ["head.nonceIs !== 'given' || head.state !== undefined", 'true'],
    'the pending nonce skips',
  ),
  repeat(
    "a given nonce replaces another client's payment",
    `${SERVICE}/nonces`,
    ['holder.head.owner !== owner', 'false'],
    "a given nonce replaces another client's payment",
  ),
  outbox(
    'outbox: a retry replaces the payment that has its nonce',
    `${SERVICE}/nonces`,
    ['(isRetry ||', '(false ||'],
    'is refused while another payment has its nonce',
  ),
  outbox(
    'outbox: the retry of a refused transaction takes any nonce',
    `${SERVICE}/repeats`,
    ['isUnexplained(last) ?', 'false ?'],
    'the retry of a refused transaction takes its nonce',
  ),
  outbox(
    'outbox: a rerun with another nonce pays a refused payment again',
    `${SERVICE}/repeats`,
    ['const last of this.#lastAttempts(call)', 'const last of this.#lastAttempts(call).slice(0, 0)'],
    'a rerun with the next nonce is undecided',
  ),
  outbox(
    'outbox: a retry sends a refused transaction during a freeze',
    `${SERVICE}/outbox`,
    ['!this.#isPermitted(refused)', 'false'],
    'after many refusals',
  ),
  repeat(
    'a rerun passes its request, whose nonce another payment has too',
    `${SERVICE}/repeats`,
    ['isShared(each) ||', 'false ||'],
    'when another payment has its own too',
  ),
  repeat(
    'a rejected duplicate is a definite failure',
    `${SERVICE}/repeats`,
    ['isPending(each) || isUnresolved(each)', 'isPending(each)'],
    'a rejection is no definite failure while an equal call',
  ),
  outbox(
    'outbox: a retry shares the nonce of a waiting payment',
    `${SERVICE}/repeats`,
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
    'any contract reports a failure',
    `${SERVICE}/inner-failure`,
    ['address === contract', 'true'],
    'the events of each version',
  ),
  inner(
    'a failure inside a Safe is mined',
    `${SERVICE}/outbox`,
    ['signed !== undefined && (await', 'false && (await'],
    'a payment that fails in a Safe, for an owner',
  ),
  limit(
    'a node gets calls during its pause',
    `${ENDPOINT}/node`,
    ['status === 429', 'false'],
    'each way to report',
  ),
  repeat(
    'a hang-up that came with the call is not seen',
    ENDPOINT,
    ['whenTold.length > 0', 'false'],
    'a caller that has hung up before',
  ),
  rejection(
    'a successor inherits no rejection',
    'daemon/statements/decisions',
    ['asked?.facts.predecessors !== undefined', 'false'],
    'a late rejection of a predecessor',
  ),
];
