/**
 * Decodes the creation of a Safe, which is a multisig smart account. A factory contract creates the Safe. One
 * `bytes` argument of the factory's function is an encoded call of `setup`, which holds the owners and the
 * threshold.
 */

import { countOf } from '../message-type.js';
import { riskFlagsOf } from '../risk-flags.js';
import { decodeCall, selectorOf } from './abi.js';
import { type CallContext, type CallEffect, type EthereumCall, ZERO_ADDRESS } from './action.js';
import { argumentFacts, argumentFields } from './arguments.js';
import { contractAt } from './assets.js';
import { addressInSummary } from './display.js';
import { rolesOf, signatureOf } from './function-entry.js';

const CREATIONS = /^create(ChainSpecific)?ProxyWithNonce(L2)?\(address,bytes,uint256\)$/;

const SETUP = {
  abi: 'setup(address[] owners, uint256 threshold, address to, bytes data, address fallbackHandler, address paymentToken, uint256 payment, address paymentReceiver)',
};

/**
 * If `call` creates a Safe, adds the arguments of `setup` to `effect`. Throws a `CONTENT` error unless those
 * arguments are encoded canonically.
 *
 * The call keeps the risk flag `unread-bytes`, although its `bytes` argument is decoded here. The factory
 * passes these bytes to a contract that the requester chooses in another argument. That contract need not be
 * a real Safe, and could interpret the bytes differently.
 */
export function withSafeSetup(effect: CallEffect, call: EthereumCall, scene: CallContext): CallEffect {
  const { chain, context, library } = scene;
  const creation = contractAt(context.contracts, chain, call.to)
    ?.functions.map(signatureOf)
    .find(({ selector }) => selector === selectorOf(call.data));
  if (creation === undefined || !CREATIONS.test(creation.text)) return effect;
  const [code, initializer] = decodeCall(creation, call.data, library).values as [string, Uint8Array];
  const setup = signatureOf(SETUP);
  if (selectorOf(initializer) !== setup.selector) return effect;
  const decoded = decodeCall(setup, initializer, library);
  const [owners, threshold, delegate] = decoded.values as [string[], bigint, string];
  const isTrusted =
    delegate === ZERO_ADDRESS || contractAt(context.contracts, chain, delegate)?.delegate === true;
  const warning = isTrusted ? '' : `a delegatecall to ${delegate}, whose code can take over `;
  const attached = effect.fields.find(({ name }) => name === 'attached')?.value;
  const fields = argumentFields(decoded, rolesOf(SETUP, chain, context), scene);
  const values = Object.entries(argumentFacts(setup, decoded)).map(([name, each]) => [`setup.${name}`, each]);
  return {
    isWarning: !isTrusted,
    what: `${warning}a new Safe for ${threshold} of ${countOf(owners.length, 'owner')}, with the code of ${addressInSummary(code, scene)}${attached === undefined ? '' : ` and ${attached} attached`}`,
    fields: [...effect.fields, ...fields.map(({ name, value }) => ({ name: `setup${name}`, value }))],
    facts: { ...effect.facts, arguments: { ...effect.facts.arguments, ...Object.fromEntries(values) } },
    riskFlags: riskFlagsOf(effect.riskFlags, delegate === ZERO_ADDRESS ? [] : ['delegatecalls']),
  };
}
