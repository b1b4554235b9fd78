/**
 * Decodes payments in the native coin. Also decodes calls of `transfer`, `transferFrom` and `approve` of the
 * ERC-20 tokens that the configuration lists.
 */
import { decimal } from '../amount.js';
import type { ListedFunction, Token } from '../catalog.js';
import { excerpt, refusal } from '../message-type.js';
import type { RiskFlag } from '../risk-flags.js';
import { decodeCall } from './abi.js';
import type { CallContext, CallEffect, EthereumCall } from './action.js';
import { argumentFacts } from './arguments.js';
import { coinAmount, coinName, coinOf, coins, tokenAt, tokens } from './assets.js';
import {
  addressInSummary,
  addressText,
  outflowOf,
  payeeText,
  quotation,
  recipientOf,
  referenceIn,
  restFields,
} from './display.js';
import { signatureOf } from './function-entry.js';

/**
 * The risk flags of a payment that carries extra bytes, such as a reference (a note like "invoice 17"). Even
 * readable text is a risk, because a contract that receives the bytes treats them as a function call.
 */
const WITH_BYTES: readonly RiskFlag[] = ['calls', 'unread-bytes'];

/**
 * Decodes a payment in the native coin. `reference` is the text in the call data, or undefined if the call
 * data is empty.
 */
export function decodeCoinPayment(
  { to, value }: EthereumCall,
  reference: string | undefined,
  scene: CallContext,
): CallEffect {
  const { chain, context } = scene;
  const token = tokenAt(context.tokens, chain, to);
  const contract = token === undefined ? undefined : `${to}, the contract of ${token.symbol}`;
  const amount = coins(chain, value, context);
  const payee = contract ?? (value === 0n ? addressInSummary(to, scene) : payeeText(to, scene, 'coin'));
  return {
    what: `a payment of ${amount} to ${payee}${referenceText(reference)}`,
    outflows: [
      { asset: coinName(chain, context), amount: coinAmount(value), to: recipientOf(to, scene, 'coin') },
    ],
    fields: [
      { name: 'to', value: contract ?? addressText(to, scene) },
      { name: 'amount', value: amount },
      ...(reference === undefined
        ? []
        : [
            { name: 'reference', value: quotation(reference) },
            { name: 'remark', value: 'a receiver that is a contract takes the reference for a call' },
          ]),
    ],
    facts: {
      asset: coinOf(chain, context),
      function: 'transfer',
      to: [to],
      amount: coinAmount(value),
      value: coinAmount(value),
    },
    riskFlags: reference === undefined ? [] : WITH_BYTES,
  };
}

const referenceText = (reference: string | undefined): string =>
  reference === undefined ? '' : ` with the reference ${excerpt(reference)}`;

/**
 * The ERC-20 functions that need no declaration in the configuration. In each of them, the last two arguments
 * are the recipient (or spender) and the amount.
 */
export const TOKEN_FUNCTIONS: readonly ListedFunction[] = [
  { abi: 'transfer(address to, uint256 amount)' },
  { abi: 'transferFrom(address from, address to, uint256 amount)' },
  { abi: 'approve(address spender, uint256 amount)' },
];

/** Decodes a call of one of the {@link TOKEN_FUNCTIONS}. The argument names are taken from `entry`. */
export function decodeTokenCall(
  call: EthereumCall,
  token: Token,
  entry: ListedFunction,
  scene: CallContext,
): CallEffect {
  const { chain, context, library } = scene;
  if (call.value !== 0n)
    throw refusal(
      `the call of ${token.symbol} attaches ${coins(chain, call.value, context)}, which the contract would keep`,
      'set the value to 0',
    );
  const signature = signatureOf(entry);
  const decoded = decodeCall(signature, call.data, library);
  const [amount, to, owner] = decoded.values.toReversed() as [bigint, string, string?];
  if (to === call.to)
    throw refusal(
      `the call gives ${token.symbol} to its own contract, which would keep it`,
      'name the receiver',
    );
  const isPermission = signature.name === 'approve';
  const { rest } = decoded;
  const reference = isPermission ? undefined : referenceIn(rest);
  const sum = tokens(token, amount);
  const payer = owner === undefined || owner === scene.account ? undefined : 'others';
  const what = isPermission
    ? `a permission for ${addressInSummary(to, scene)} to take ${sum}`
    : `a payment of ${sum} to ${payeeText(to, scene)}${owner === undefined ? '' : ` out of ${addressInSummary(owner, scene)}`}`;
  return {
    what:
      what + (rest.length > 0 && reference === undefined ? ', with unread bytes' : referenceText(reference)),
    outflows: [{ ...outflowOf(token, amount, recipientOf(to, scene)), payer }],
    fields: [
      ...(owner === undefined ? [] : [{ name: 'out of', value: addressText(owner, scene) }]),
      { name: isPermission ? 'who may take' : 'to', value: addressText(to, scene) },
      { name: 'amount', value: sum },
      { name: 'token', value: `${token.symbol} (${token.address})` },
      ...(reference === undefined ? restFields(rest) : [{ name: 'reference', value: quotation(reference) }]),
    ],
    facts: {
      asset: token.symbol,
      function: signature.name,
      to: [to],
      amount: decimal(amount, token.decimals),
      contract: call.to,
      value: '0',
      arguments: argumentFacts(signature, decoded),
    },
    riskFlags: rest.length === 0 ? [] : WITH_BYTES,
  };
}
