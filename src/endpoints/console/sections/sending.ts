/**
 * Lets an approver send a payment, speed it up or cancel it (docs/deploy/console.md, "Send payments").
 *
 * The approver signs a challenge that covers the whole action. This daemon verifies the signature, and then
 * runs the command as if its operator had given it. The signature is no approval: the rules decide on the
 * resulting request as on any other.
 */
import { z } from 'zod';
import { checkAssertion, InvalidAssertion } from '../../../approvals/assertion.js';
import { labelsAt } from '../../../approvals/holds.js';
import type { ApprovalPolicy } from '../../../approvals/policy.js';
import { decimal, MAX_DECIMALS, roundedUp, unitsOf } from '../../../content/amount.js';
import { MpcError } from '../../../core/errors.js';
import type { Payment } from '../../../core/payment.js';
import { hash } from '../../../core/transcript.js';
import { chooseKey } from '../../../party/choose-key.js';
import { freezesOf } from '../../../party/freezes/freezes.js';
import { printId } from '../../../protocol/key-share.js';
import { parse } from '../../../service/parse.js';
import { attemptsOf } from '../../../service/payment-attempts.js';
import { orderSchema as anyOrderSchema, type PaymentResult } from '../../../service/payment-schemas.js';
import type { Service } from '../../../service/service.js';
import { nameOf } from '../../../storage/keystore/attributes.js';
import type { ListedKey } from '../../../storage/keystore/keystore.js';
import { type NonceChallenge, newNonce, signedNonceSchema, useNonce } from './nonces.js';
import type { ConsoleCall } from './section.js';

const key = z.string().regex(/^[0-9a-f]{32}$/, 'is not the full id of a key');

/** The console offers no choice of fees, and its challenge does not cover one. */
const orderSchema = anyOrderSchema.omit({ maxFee: true, tip: true });

/** An action has a key's id, a chain and an address, because a name could change its meaning later. */
const actionSchema = z.discriminatedUnion('kind', [
  orderSchema.extend({
    kind: z.literal('send'),
    key,
    chain: orderSchema.shape.chain.unwrap(),
    to: z.string().regex(/^0x[0-9a-fA-F]{40}$/, 'is not an address'),
  }),
  z.strictObject({ kind: z.enum(['speed-up', 'cancel']), key, id: orderSchema.shape.id }),
]);
export type PaymentAction = z.output<typeof actionSchema>;

const reviewSchema = orderSchema.extend({ key, retry: z.literal(true).optional() });
const signedActionSchema = z.strictObject({ action: actionSchema, signed: signedNonceSchema });

interface Sender {
  readonly person: string;
  readonly policy: ApprovalPolicy;
}

const forbidden = (message: string, hint: string): MpcError => new MpcError('FORBIDDEN', message, { hint });

/** Whether the operator has turned Send on for the key. */
export function hasSend({ context }: Service, { keyId, terms }: Pick<ListedKey, 'keyId' | 'terms'>): boolean {
  const { consoleSend = [] } = context.settings;
  return consoleSend.some((entry) => entry === terms.name || entry === printId(keyId));
}

/**
 * Returns the session's approver. Throws `FORBIDDEN` unless they may send from this key at this console. A
 * freeze does not prevent a cancellation, because that is how a payment is kept from going on afterwards.
 */
export function senderOf(
  { service, person }: Pick<ConsoleCall, 'service' | 'person'>,
  keyId: string,
  kind: PaymentAction['kind'] = 'send',
): Sender {
  const { self, store, policyApprovals, statements } = service.context;
  const stored = chooseKey(store, keyId);
  const [id, name] = [printId(stored.keyId), nameOf(stored)];
  if (!hasSend(service, stored))
    throw forbidden(
      `Send is off for the key ${name} at this console`,
      `an operator of ${self} can turn it on: ecdsa-mpc console allow-send ${name}`,
    );
  // Without the rules, this party approves its own requests. Its peers might do the same, and then one
  // approver could pay any amount.
  const { policy } = policyApprovals.file;
  if (policy === undefined || !policyApprovals.isInForce)
    throw forbidden(`the approval policy is not enforced at ${self}`, 'ask an operator');
  if (person === undefined)
    throw forbidden('a sign-in link does not let you send', 'sign out, and sign in with your passkey');
  const known = policy.people.get(person);
  if (known === undefined || statements.suspended.has(person))
    throw forbidden(`${person} is suspended or removed`, 'ask an operator');
  // An approver cannot approve the requests of the parties in `asks`. A payment at another console would be
  // a request of that console's party, which the sender could approve.
  if (known.asks.length > 0 && !known.asks.includes(self))
    throw forbidden(
      `${person} operates ${known.asks.join(', ')}, and must not approve their own payments`,
      `send at the console of ${known.asks[0]}`,
    );
  if (kind !== 'cancel' && freezesOf(store).isFrozen(id))
    throw forbidden(`the key ${name} is frozen`, 'the Keys page shows who has frozen it');
  return { person, policy };
}

/** The policy's hash is included, because the policy says which token a symbol stands for. */
function challengeOf(
  self: string,
  { person, policy }: Sender,
  nonce: string,
  action: PaymentAction,
): Uint8Array {
  const order =
    action.kind === 'send'
      ? [BigInt(action.chain), action.asset, action.to, action.amount, action.note ?? '']
      : [];
  return hash('console payment', [
    self,
    person,
    policy.hash,
    nonce,
    action.kind,
    action.key,
    action.id,
    ...order,
  ]);
}

/** A listed address may have no name. It then gets the label that approvers see on a request. */
export const withLabel = <P extends Pick<Payment, 'to' | 'payee'>>(
  payment: P,
  policy?: ApprovalPolicy,
): P => ({
  ...payment,
  payee: policy && labelsAt(policy, new Date()).get(payment.to.toLowerCase()),
});

/** Says what sending would do, with `retry` under the id that `pay --retry` would take. Creates nothing. */
export async function review(call: ConsoleCall): Promise<PaymentResult<'pay-dry-run'>> {
  const { key, retry, ...order } = parse(reviewSchema, call.input);
  const { person, policy } = senderOf(call, key);
  if (retry) {
    const ask = (id: string) => call.service.run('payment', { key, id }, call.user);
    const { payment } = await ask(order.id);
    if (payment.state === 'failed') order.id = (await attemptsOf(payment, ask)).retryId();
  }
  const result = await call.service.run(
    'pay-dry-run',
    { key, payments: [order] },
    { ...call.user, by: person },
  );
  const requests = result.requests.map(({ payments, verdict }) => ({
    payments: payments.map((payment) => ({
      ...withLabel(payment, policy),
      maxFee: decimal(roundedUp(unitsOf(payment.maxFee)), MAX_DECIMALS),
    })),
    verdict,
  }));
  return { ...result, requests };
}

export function paymentChallenge(call: ConsoleCall): NonceChallenge {
  const { context } = call.service;
  const action = parse(actionSchema, call.input);
  const sender = senderOf(call, action.key, action.kind);
  const nonce = newNonce(context, sender.person);
  const challenge = Buffer.from(challengeOf(context.self, sender, nonce, action)).toString('base64url');
  return { challenge, rpId: sender.policy.rpId, nonce };
}

/** Verifies the passkey's signature, and performs the action. */
export async function perform(call: ConsoleCall): Promise<Payment> {
  const { service } = call;
  const { action, signed } = parse(signedActionSchema, call.input);
  const sender = senderOf(call, action.key, action.kind);
  const refused = (why: string): MpcError =>
    forbidden(`the confirmation was not accepted: ${why}`, 'try again');
  if (!useNonce(service.context, signed.nonce, sender.person))
    throw refused('it has expired or was already used');
  if (signed.person !== sender.person)
    throw refused(`${sender.person} is signed in, and not ${signed.person}`);
  const { self } = service.context;
  try {
    if (checkAssertion(sender.policy, signed, challengeOf(self, sender, signed.nonce, action)) !== self)
      throw refused('the passkey was used at another console');
  } catch (error) {
    throw error instanceof InvalidAssertion ? refused(`${sender.person} ${error.problem}`) : error;
  }
  const user = { ...call.user, by: sender.person };
  if (action.kind !== 'send')
    return (await service.run(`${action.kind}-payment`, { key: action.key, id: action.id }, user)).payment;
  const { kind: _, key, ...order } = action;
  return (await service.run('pay', { key, payments: [order] }, user)).payments[0]!;
}
