/** Who gets a console session, who can send a payment, and how the page displays escapes and addresses. */
import type { Mutant } from '../mutant.js';

const SIGN_IN = { file: 'endpoints/console/sign-in', test: 'endpoints/console/sign-in' };
const SEGMENTS = { file: 'endpoints/console/page/segments', test: 'endpoints/console/segments' };

const sending = (
  name: string,
  from: string,
  to: string,
  named: string,
  file = 'endpoints/console/sections/sending',
): Mutant => ({
  name,
  file,
  edits: [[from, to]],
  test: 'endpoints/console/sending',
  named,
});
const sender = (name: string, from: string, to: string, named: string): Mutant =>
  sending(name, from, to, named, 'service/approvers/sender');
const roles = (name: string, file: string, from: string, to: string, named: string): Mutant => ({
  name,
  file,
  edits: [[from, to]],
  test: 'endpoints/console/roles',
  named,
});
const WHO = 'only a signed-in approver in good standing';
const ONCE = 'a confirmation works once';

export const mutants: readonly Mutant[] = [
  sender('Send is on for every key', '!hasSend(service, stored)', 'false', 'Send is off until'),
  sender('Send works without the rules', '|| !policyApprovals.isInForce', '', WHO),
  sender('a suspended approver can send', '|| statements.suspended.has(person)', '', WHO),
  sender('a frozen key can send', 'freezesOf(store).isFrozen(id)', 'false', 'a frozen key'),
  sender('an operator can approve their own payment', 'asks.length > 0', 'false', 'cannot bypass `asks`'),
  sender('a payment’s nonce is not checked', '!useNonce(', 'false && !useNonce(', ONCE),
  sending(
    'a nonce never expires',
    'context.clock.millis() < end',
    'end > 0',
    ONCE,
    'service/approvers/nonces',
  ),
  sending('a payment’s challenge has no nonce', 'policy.hash, nonce,', 'policy.hash,', ONCE),
  sender('a payment can be confirmed at another console', '!== context.self)', '=== undefined)', ONCE),
  sender('a payment can be confirmed by somebody else', 'signed.person !== sender.person', 'false', ONCE),
  ...['policy.hash,', 'action.kind,', 'action.id, ...', 'action.asset,', 'action.to,', 'action.amount,'].map(
    (field) =>
      sending(
        `a payment’s challenge lacks ${field}`,
        field,
        field.endsWith('...') ? '...' : '',
        'covers every field',
      ),
  ),
  sending(
    'a payment’s challenge lacks the key',
    'action.kind, action.key,',
    'action.kind,',
    'covers every field',
  ),
  sending('a payment’s challenge lacks the chain', 'BigInt(action.chain),', '', 'covers every field'),
  sending('a payment’s challenge lacks the note', "action.note ?? ''", "''", 'covers every field'),
  roles(
    'every role can call every route',
    'endpoints/console/server',
    '&& roles.includes(role)',
    '',
    'each route',
  ),
  roles(
    'a viewer can list the keys to freeze',
    SIGN_IN.file,
    '!this.#isApprover(this.identify(input))',
    '!this.identify(input)',
    'cannot approve',
  ),
  roles(
    'a viewer is offered Send',
    'service/approvers/sender',
    "role === 'viewer'",
    'false',
    'a clerk sends',
  ),
  roles(
    'a clerk can cancel any payment',
    'payments/payer',
    '!mayChangePayment(policy, by, payment)',
    'false',
    'a clerk sends',
  ),
  {
    name: 'a sign-in can be replayed',
    ...SIGN_IN,
    edits: [['this.#used.set(person, issued);', '']],
    named: 'a challenge can be used for one sign-in, with a passkey of any algorithm',
  },
  {
    name: 'a ticket never expires',
    ...SIGN_IN,
    edits: [['|| this.#micros() >= issued + TICKET_MICROS', '']],
    named: 'a challenge expires after ten minutes',
  },
  {
    name: 'anybody can forge a ticket',
    ...SIGN_IN,
    edits: [['!isOurs ||', '']],
    named: 'rejects a challenge that was issued before a restart',
  },
  {
    name: 'another console can relay a challenge',
    ...SIGN_IN,
    edits: [['among(policy), consoles }', 'among(policy) }']],
    named: 'a signature is valid only for its own challenge, approver and console',
  },
  {
    name: 'the signature does not bind the ticket',
    ...SIGN_IN,
    edits: [['[this.#context.origin, person, ticket]', '[this.#context.origin, person]']],
    named: 'a signature is valid only for its own challenge, approver and console',
  },
  {
    name: 'a suspended approver can sign in',
    ...SIGN_IN,
    edits: [['&& !this.#context.isSuspended(person)', '']],
    named: 'an approver who is suspended, or whose passkey was removed, can neither sign in nor stay',
  },
  {
    name: 'a session stays valid after its passkey is removed',
    ...SIGN_IN,
    edits: [['&& key === passkey.key', '']],
    named: 'an approver who is suspended, or whose passkey was removed, can neither sign in nor stay',
  },
  {
    name: 'one approver evicts the sessions of others',
    ...SIGN_IN,
    file: 'endpoints/console/sessions',
    edits: [['other.holder?.person === holder.person', 'true']],
    named: 'a new session evicts only sessions of the same approver, and sessions expire after twelve',
  },
  {
    name: 'a suspension does not end a session',
    file: 'endpoints/console/server',
    edits: [['signIn.mayStay(holder)', 'true']],
    test: 'endpoints/console/team',
    named: 'lifting a suspension does not restore an ended session',
  },
  {
    name: 'every escape sequence is shown as a letter',
    ...SEGMENTS,
    edits: [['ORDINARY.test(letter) &&', '']],
    named: 'shows invisible characters, direction marks and look-alike letters as escapes',
  },
  {
    name: 'an escape sequence that the requester wrote is shown as a letter',
    ...SEGMENTS,
    edits: [['isSpelt ? undefined :', '']],
    named: 'a text with a literal escape sequence gets a different summary from the text with the',
  },
  {
    name: 'an address in quoted text is formatted like a decoded address',
    ...SEGMENTS,
    edits: [['!isQuoted(from)', 'true']],
    named: 'only the decoder can mark an address as being on an allowlist',
  },
  {
    name: "a peer's claim alone sets a request aside",
    file: 'service/ledger/takeovers',
    edits: [['asked.has(askedBy(leader, row))', 'true']],
    test: 'endpoints/console/payment-requests',
    named: 'after a takeover the invoice is listed once',
  },
  {
    name: 'the request of a connected party is set aside',
    file: 'service/ledger/takeovers',
    edits: [['!isUp(from)', 'true']],
    test: 'endpoints/console/payment-requests',
    named: 'after a takeover the invoice is listed once',
  },
  {
    name: 'one row that is taken over sets a whole request aside',
    file: 'service/ledger/takeovers',
    edits: [['.every(', '.some(']],
    test: 'endpoints/console/payment-requests',
    named: 'a request stays listed while one of its rows',
  },
  {
    name: 'a request that is set aside cannot be opened',
    file: 'endpoints/console/state',
    edits: [['...wanted,', '']],
    test: 'endpoints/console/payment-requests',
    named: 'after a takeover the invoice is listed once',
  },
  {
    name: 'a payment id becomes a link in the chat',
    file: 'core/chat-id',
    edits: [[', DOT)', ", '.')"]],
    test: 'endpoints/notifications/formats',
    named: 'ids can be pasted from every format',
  },
];
