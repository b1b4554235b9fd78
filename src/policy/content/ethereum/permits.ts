/**
 * Decodes the typed data (EIP-712) that a token contract itself accepts: permits (EIP-2612, and DAI's older
 * format) and payments (EIP-3009).
 */
import { decimal } from '../amount.js';
import type { Token } from '../catalog.js';
import { lossFlags, recipientText } from '../outflows.js';
import { tokenAt, tokens } from './assets.js';
import { outflowOf, recipientOf } from './display.js';
import {
  addressContextOf,
  addressInLine,
  addressShown,
  dateOf,
  deadlineField,
  type KnownType,
  type TypedDataContext,
  type TypedDataMeaning,
  unknownContractResult,
} from './typed-meaning.js';

/**
 * Defines a type that is decoded only if the typed data's `verifyingContract` is a token that the
 * configuration lists. Any other contract could give the type a different meaning, so approvers get a warning
 * instead.
 */
function ofToken<M>(
  type: string,
  read: (message: M, token: Token, scene: TypedDataContext) => TypedDataMeaning,
): KnownType {
  return {
    type,
    read: (message, scene) => {
      const { chain = 0, contract = '', context } = scene;
      const token = tokenAt(context.tokens, chain, contract);
      return token === undefined
        ? unknownContractResult(
            'tokens accept this type as a permission or a payment, and the domain names no listed token',
            scene,
          )
        : read(message as M, token, scene);
    },
  };
}

/**
 * Describes the account that owns the tokens. The description is empty if the owner is the signing key. The
 * owner can be another account, because a smart account can accept the key's signature as its own (ERC-1271).
 */
function payerOf(owner: string, scene: TypedDataContext) {
  const account = owner === scene.signer ? undefined : owner;
  return {
    account,
    outOf: account === undefined ? '' : ` out of ${addressInLine(account, scene)}`,
    fields: account === undefined ? [] : [{ name: 'out of', value: addressShown(account, scene) }],
  };
}

interface Permit {
  readonly owner: string;
  readonly spender: string;
  readonly value: bigint;
  readonly deadline: bigint;
}

function permit(
  { owner, spender, value, deadline }: Permit,
  token: Token,
  scene: TypedDataContext,
): TypedDataMeaning {
  const { account, outOf, fields } = payerOf(owner, scene);
  const sum = tokens(token, value);
  const amount = decimal(value, token.decimals);
  return {
    summary: `a permission for ${addressInLine(spender, scene)} to take ${sum}${outOf} on ${scene.where}`,
    fields: [
      ...fields,
      { name: 'who may take', value: addressShown(spender, scene) },
      { name: 'amount', value: sum },
      deadlineField(deadline),
    ],
    facts: { asset: token.symbol, function: 'permit', to: [spender], amount, account },
  };
}

interface DaiPermit {
  readonly holder: string;
  readonly spender: string;
  readonly expiry: bigint;
  readonly allowed: boolean;
}

const MAX_UINT256 = 2n ** 256n - 1n;

interface TransferAuthorization {
  readonly from: string;
  readonly to: string;
  readonly value: bigint;
  readonly validAfter: bigint;
  readonly validBefore: bigint;
}

const PAYMENT =
  '(address from,address to,uint256 value,uint256 validAfter,uint256 validBefore,bytes32 nonce)';

function payment(
  { from, to, value, validAfter, validBefore }: TransferAuthorization,
  token: Token,
  scene: TypedDataContext,
): TypedDataMeaning {
  const { account, outOf, fields } = payerOf(from, scene);
  const sum = tokens(token, value);
  const amount = decimal(value, token.decimals);
  const recipient = recipientOf(to, addressContextOf(scene));
  return {
    summary: `a payment of ${sum} to ${recipientText(recipient)}${outOf} on ${scene.where}`,
    fields: [
      ...fields,
      { name: 'to', value: addressShown(to, scene) },
      { name: 'amount', value: sum },
      ...(validAfter === 0n ? [] : [{ name: 'usable after', value: dateOf(validAfter) ?? 'never' }]),
      deadlineField(validBefore),
    ],
    facts: { asset: token.symbol, function: 'transfer', to: [to], amount, account },
    riskFlags: lossFlags([outflowOf(token, value, recipient)]),
  };
}

export const TOKEN_TYPES: readonly KnownType[] = [
  ofToken<Permit>(
    'Permit(address owner,address spender,uint256 value,uint256 nonce,uint256 deadline)',
    (message, token, scene) => {
      const meaning = permit(message, token, scene);
      return { ...meaning, basicFacts: meaning.facts };
    },
  ),
  // A DAI permit allows either an unlimited amount or nothing. An expiry of 0 means that it never expires.
  ofToken<DaiPermit>(
    'Permit(address holder,address spender,uint256 nonce,uint256 expiry,bool allowed)',
    ({ holder, spender, expiry, allowed }, token, scene) =>
      permit(
        { owner: holder, spender, value: allowed ? MAX_UINT256 : 0n, deadline: expiry || MAX_UINT256 },
        token,
        scene,
      ),
  ),
  ofToken(`TransferWithAuthorization${PAYMENT}`, payment),
  ofToken(`ReceiveWithAuthorization${PAYMENT}`, payment),
  ofToken<{ readonly authorizer: string }>(
    'CancelAuthorization(address authorizer,bytes32 nonce)',
    ({ authorizer }, token, scene) => {
      const { account, outOf, fields } = payerOf(authorizer, scene);
      return {
        summary: `the cancellation of a signed payment of ${token.symbol}${outOf} on ${scene.where}`,
        fields,
        facts: { asset: token.symbol, function: 'cancelAuthorization', account },
      };
    },
  ),
];
