/**
 * Decodes an innermost call, which is a call that contains no other calls. Three cases are treated
 * differently from an ordinary call:
 *
 * - a self-call, in which an account calls its own address,
 * - a delegatecall, in which an account runs the code of another contract as its own,
 * - the `initCode` of a user operation (ERC-4337), which sets up an account.
 *
 * The catalog is the configured list of tokens and contracts. "Listed" means that something is in the
 * catalog.
 */
import type { Contract } from '../catalog.js';
import { type DecodedFields, refusal } from '../message-type.js';
import { catalogFile } from '../names.js';
import { riskFlagsOf } from '../risk-flags.js';
import { selectorOf } from './abi.js';
import type { CallContext, CallEffect } from './action.js';
import { contractAt, tokenAt } from './assets.js';
import { decodeSingleCall } from './call.js';
import { addressInSummary, addressText, hexText } from './display.js';
import { signatureOf } from './function-entry.js';
import type { RawCall } from './raw-call.js';
import { APPROVE_HASH, SAFE_FUNCTIONS } from './safe.js';
import { withSafeSetup } from './safe-creation.js';
import { type FunctionSignature, parseSignature } from './signature.js';

const SAFE_ABI_BY_SELECTOR = new Map(
  [...SAFE_FUNCTIONS, APPROVE_HASH].map((abi) => [parseSignature(abi).selector, abi]),
);

export const listedSignature = (
  contract: Contract | undefined,
  selector: string,
): FunctionSignature | undefined =>
  contract?.functions.map(signatureOf).find((each) => each.selector === selector);

/**
 * Whether an account calls its own address. Two cases do not count: an `initCode` (`init`), and a plain
 * payment to oneself, which is a top-level call (`entry`) without data.
 */
export const isSelfCall = ({ to, account, way, data }: RawCall): boolean =>
  to === account && way !== 'init' && (way !== 'entry' || data.length > 0);

/**
 * Decodes a call that contains no inner calls. Throws a `CONTENT` error if the call cannot be decoded. A
 * delegatecall must have been checked before: its target must be listed with `"delegate": true` (see
 * `nested.ts`).
 */
export function decodeInnermostCall(rawCall: RawCall, scene: CallContext): CallEffect {
  if (rawCall.way === 'init') return decodeInitCode(rawCall, scene);
  if (rawCall.way === 'delegatecall') return decodeDelegatecall(rawCall, scene);
  const abi = SAFE_ABI_BY_SELECTOR.get(selectorOf(rawCall.data));
  const isSelf = isSelfCall(rawCall);
  if (!isSelf && abi !== APPROVE_HASH) return withSafeSetup(decodeSingleCall(rawCall, scene), rawCall, scene);
  const effect = decodeSingleCall(rawCall, abi === undefined ? scene : withFunction(scene, rawCall.to, abi));
  const isEmpty = rawCall.data.length === 0 && rawCall.value === 0n;
  const what = isEmpty
    ? 'an empty self-call, which only uses up a nonce'
    : abi === APPROVE_HASH
      ? `a blind approval of a Safe's transaction: ${effect.what}`
      : `a self-call, which can change who controls the account: ${effect.what}`;
  return {
    what,
    isWarning: !isEmpty,
    fields: effect.fields,
    facts: effect.facts,
    outflows: effect.outflows,
    riskFlags: riskFlagsOf(effect.riskFlags, ['self-calls']),
  };
}

/**
 * Returns a copy of `scene` in which the catalog also declares the function `abi` for the contract at
 * `address`. Returns `scene` unchanged if the contract is not listed, or already has a function with that
 * selector.
 */
function withFunction(scene: CallContext, address: string, abi: string): CallContext {
  const { context, chain } = scene;
  const contract = contractAt(context.contracts, chain, address);
  if (contract === undefined || listedSignature(contract, parseSignature(abi).selector)) return scene;
  const wider = { ...contract, functions: [...contract.functions, { abi }] };
  const contracts = (context.contracts ?? []).map((each) => (each === contract ? wider : each));
  return { ...scene, context: { ...context, contracts } };
}

/**
 * Decodes a delegatecall. The code of `to` runs on the storage and balance of the calling account. So a
 * function that is listed as a payment may do something else here. The result therefore has no asset, amount
 * or recipient.
 */
function decodeDelegatecall({ to, data }: RawCall, scene: CallContext): CallEffect {
  if (data.length === 0 || tokenAt(scene.context.tokens, scene.chain, to) !== undefined)
    throw refusal(`the delegatecall to ${to} names no function of a library`, 'make it an ordinary call');
  const { fields, facts, riskFlags } = decodeSingleCall({ to, value: 0n, data }, scene);
  return {
    isWarning: true,
    what: `a delegatecall of ${facts.function ?? 'code'} to ${addressInSummary(to, scene)}`,
    fields,
    facts: withoutPayment(facts),
    riskFlags: riskFlagsOf(riskFlags, ['calls', 'delegatecalls']),
  };
}

const withoutPayment = (facts: DecodedFields): DecodedFields => ({
  contract: facts.contract,
  function: facts.function,
  value: facts.value,
  arguments: facts.arguments,
});

/**
 * Decodes the `initCode` of a user operation. Normally `initCode` is a call of the factory contract that
 * creates the account.
 *
 * An account with an EIP-7702 delegation has no factory. In that case `to` is the address of the contract
 * whose code the account runs, and `data` is sent to the account itself.
 */
function decodeInitCode({ to, data, account }: RawCall, scene: CallContext): CallEffect {
  const listed = contractAt(scene.context.contracts, scene.chain, to);
  if (account === scene.signer && listed?.delegate !== true)
    throw refusal(
      `initCode gives the key's account the code of ${to}, which is not listed as a delegate`,
      `put the address of the delegate in the place of 0x7702, and list it in "contracts" with "delegate": true, in ${catalogFile(scene.context)}`,
    );
  const what = `a new account with code from ${addressInSummary(to, scene)}`;
  const fields = [{ name: 'code from', value: addressText(to, scene) }];
  const facts = { contract: to, value: '0' };
  if (data.length === 0) return { what, fields, facts, riskFlags: ['delegations'] };
  const riskFlags = riskFlagsOf(['calls', 'delegations'], listed?.delegate ? ['self-calls'] : []);
  if (listedSignature(listed, selectorOf(data)) === undefined)
    return {
      what,
      fields: [...fields, { name: 'data', value: hexText(data) }],
      facts,
      riskFlags: riskFlagsOf(riskFlags, ['unread-bytes']),
    };
  const call = decodeSingleCall({ to, value: 0n, data }, scene);
  return {
    what,
    fields: [...fields, ...call.fields],
    facts: withoutPayment(call.facts),
    riskFlags: riskFlagsOf(riskFlags, call.riskFlags),
  };
}
