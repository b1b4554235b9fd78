/**
 * Decodes a single call, which is a payment in the native coin or a call of a contract function.
 *
 * The catalog is the configured list of tokens and contracts, and "listed" means that something is in the
 * catalog. A function can be decoded if it is listed, or if it is built in, as the ERC-20 `transfer` is.
 */
import { toHex } from '../../../core/bytes.js';
import type { MpcError } from '../../../core/errors.js';
import type { ListedFunction } from '../catalog.js';
import { countOf, refusal } from '../message-type.js';
import { addTokenHint, catalogFile } from '../names.js';
import { selectorOf } from './abi.js';
import type { CallContext, CallEffect, EthereumCall } from './action.js';
import { chainText, contractAt, contractName, tokenAt } from './assets.js';
import { builtInsOf, type Callee } from './built-in.js';
import { decodeFactoryCall, FACTORY } from './deployment.js';
import { MAX_REFERENCE, referenceIn } from './display.js';
import { signatureOf } from './function-entry.js';
import { decodeListedCall } from './listed-call.js';
import { decodeCoinPayment, decodeTokenCall, TOKEN_FUNCTIONS } from './payment.js';

/**
 * Decodes a payment, or a call that contains no inner calls. Throws a `CONTENT` error if the contract or the
 * function is neither listed nor built in. But coin that is sent to an unlisted address may carry a short
 * text as call data. The text is then shown as the payment's reference.
 */
export function decodeSingleCall(call: EthereumCall, scene: CallContext): CallEffect {
  const { chain, context } = scene;
  if (call.data.length === 0) return decodeCoinPayment(call, undefined, scene);
  if (call.to === FACTORY) return decodeFactoryCall(call, scene);
  const token = tokenAt(context.tokens, chain, call.to);
  const contract = contractAt(context.contracts, chain, call.to);
  const name = contractName(context.contracts, chain, call.to) ?? token?.symbol;
  if (name !== undefined)
    return withOwner(decodeFunctionCall(call, { name, token, contract }, scene), call, scene);
  const reference = call.value === 0n ? undefined : referenceIn(call.data);
  if (reference === undefined) throw unlistedContract(call, scene);
  return decodeCoinPayment(call, reference, scene);
}

/**
 * The standard functions that let one account spend the assets of another account, which has granted it an
 * allowance (ERC-20, ERC-721, ERC-1155, ERC-4626, Permit2). Each key is a function's selector. The value says
 * which argument, counted from 0, is the owner of the assets.
 */
const OWNER_ARGUMENTS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    'transferFrom(address,address,uint256)': 0,
    'transferFrom(address,address,uint160,address)': 0,
    'burnFrom(address,uint256)': 0,
    'safeTransferFrom(address,address,uint256)': 0,
    'safeTransferFrom(address,address,uint256,bytes)': 0,
    'safeTransferFrom(address,address,uint256,uint256,bytes)': 0,
    'safeBatchTransferFrom(address,address,uint256[],uint256[],bytes)': 0,
    'withdraw(uint256,address,address)': 2,
    'redeem(uint256,address,address)': 2,
  }).map(([abi, position]) => [signatureOf({ abi }).selector, position]),
);

/**
 * If the calling account spends the assets of another account, adds that other account to `effect` as
 * `facts.account`, for the approval rules. Otherwise returns `effect` unchanged.
 */
function withOwner(
  effect: CallEffect,
  { data, value }: EthereumCall,
  { account, library }: CallContext,
): CallEffect {
  const position = OWNER_ARGUMENTS.get(selectorOf(data));
  if (position === undefined || data.length < 36 + 32 * position) return effect;
  // An unrelated function can have the same signature as the `withdraw` or `redeem` of a vault (ERC-4626). So
  // for these two functions, the argument must also be named `owner` or `from`.
  const name = Object.keys(effect.facts.arguments ?? {})[position] ?? '';
  if (position > 0 && !/^_*(owner|from)_*$/.test(name)) return effect;
  // The selector has 4 bytes, and each argument has 32. An address is the last 20 bytes of its argument.
  const owner = library.addr.addChecksum(toHex(data.subarray(16 + 32 * position, 36 + 32 * position)));
  if (owner === account) return effect;
  if (value !== 0n)
    throw refusal(`the call spends from ${owner}, and attaches coin of ${account}`, 'set the value to 0');
  return { ...effect, facts: { ...effect.facts, account: owner } };
}

function decodeFunctionCall(call: EthereumCall, callee: Callee, scene: CallContext): CallEffect {
  const { name, token, contract } = callee;
  const selector = selectorOf(call.data);
  const isCalled = (entry: ListedFunction): boolean => signatureOf(entry).selector === selector;
  const listed = contract?.functions.find(isCalled);
  // Compare the full signature, because a different function can have the same selector.
  const isListedAs = (entry: ListedFunction): boolean =>
    listed !== undefined && signatureOf(listed).text === signatureOf(entry).text;

  const ofToken = TOKEN_FUNCTIONS.find(isCalled);
  if (token !== undefined && ofToken !== undefined)
    return decodeTokenCall(call, token, isListedAs(ofToken) ? listed! : ofToken, scene);

  const builtIn = builtInsOf(call, callee, scene).find(({ abi }) => isCalled(abi));
  if (builtIn !== undefined && (listed === undefined || (isListedAs(builtIn.abi) && hasNoRoles(listed)))) {
    const entry = listed ?? builtIn.abi;
    const roles = builtIn.roles(signatureOf(entry).parameters.map((parameter) => parameter.name));
    return decodeListedCall(call, name, { abi: entry.abi, ...roles }, scene, builtIn.meaning);
  }
  if (listed === undefined) throw unlistedFunction(call, callee, scene);
  return decodeListedCall(call, name, listed, scene);
}

/**
 * Whether a catalog entry only declares the function, and says nothing about its asset, amount, recipient or
 * units.
 */
const hasNoRoles = ({ asset, amount, to, units }: ListedFunction): boolean =>
  [asset, amount, to, units].every((role) => role === undefined);

const entryHint = (chain: number, address: string): string =>
  `\`ecdsa-mpc contracts entry ABI-FILE --chain ${chain} --address ${address} --name NAME\` prints the entry`;

function unlistedContract({ to, value, data }: EthereumCall, { chain, context }: CallContext): MpcError {
  const selector = selectorOf(data);
  const isLikeToken = TOKEN_FUNCTIONS.some((entry) => signatureOf(entry).selector === selector);
  const elsewhere = [...(context.tokens ?? []), ...(context.contracts ?? [])].find(
    ({ address }) => address.toLowerCase() === to.toLowerCase(),
  );
  // Without an approval policy, the hint for a token has named the file already.
  const where = context.names === undefined ? '' : ` in ${catalogFile(context)}`;
  const hints = [
    ...(elsewhere === undefined ? [] : [`the address is listed for chain ${elsewhere.chain} only`]),
    isLikeToken
      ? `if it is a token, ${addTokenHint(context, chain, to)}; add any other contract to contracts${where}`
      : `add it to contracts in ${catalogFile(context)}, with the function ${selector}: ${entryHint(chain, to)}`,
    ...(value === 0n
      ? []
      : [`the reference of a payment is a text on one line, of at most ${MAX_REFERENCE} bytes`]),
  ];
  return refusal(
    `the contract ${to} on ${chainText(chain, context)} is not in the list of tokens or of contracts, so its function ${selector} cannot be read`,
    hints.join('; '),
  );
}

function unlistedFunction(
  { to, data }: EthereumCall,
  { name, contract }: Callee,
  { chain, context }: CallContext,
): MpcError {
  const where = `${name} (${to}) on ${chainText(chain, context)}`;
  if (data.length < 4)
    return refusal(
      `the call of ${where} has ${countOf(data.length, 'byte')}, too few to name a function`,
      'encode the call with an Ethereum library',
    );
  return refusal(
    `the function ${selectorOf(data)} of ${where} is not listed`,
    contract === undefined
      ? `add ${name} to contracts too, in ${catalogFile(context)}, with this function: ${entryHint(chain, to)}`
      : `add the function to those of ${name} in contracts, in ${catalogFile(context)}: ${entryHint(chain, to)}`,
  );
}
