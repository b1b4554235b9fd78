/**
 * Decodes what an Ethereum transaction does: its call or contract deployment, and its EIP-7702
 * authorizations. An authorization makes an account run the code of a contract, which is called the account's
 * delegate.
 */
import { keccak_256 } from '@noble/hashes/sha3.js';
import {
  type DecodedFields,
  type DecodedMessage,
  type DecoderContext,
  singleDigest,
} from '../message-type.js';
import { warningFields } from '../outflows.js';
import { type CallContext, type CallEffect, ZERO_ADDRESS } from './action.js';
import { chainName, coinAmount, contractAt } from './assets.js';
import { callsOf, type DecodedCall, headline, highFee, summaryOf } from './call-summary.js';
import { decodeDelegation } from './delegation.js';
import { decodeDeployment } from './deployment.js';
import { addressText, UNLISTED_ACCOUNT } from './display.js';
import { loadLibrary, signerOf } from './library.js';
import { CallDecoder } from './nested.js';
import { type ParsedTransaction, partsOf, transactionFields } from './transaction-parts.js';

type TransactionEffect = CallEffect & { readonly steps?: readonly DecodedCall[] };

/**
 * Decodes an unsigned transaction. Throws `CONTENT` if the transaction is malformed, or if any of its calls
 * or authorizations cannot be decoded.
 */
export async function decodeTransaction(
  message: Uint8Array,
  context: DecoderContext,
): Promise<DecodedMessage> {
  const library = await loadLibrary();
  const transaction = partsOf(message, library);
  const { chain, to, value, gasLimit, price } = transaction;
  const signer = signerOf(context, library);
  const scene = { chain, signer, account: signer, context, library };
  const fee = gasLimit * price;
  const messageFacts = { chain, fee: coinAmount(fee) };
  const {
    what,
    isWarning,
    fields,
    facts,
    riskFlags,
    calls,
    steps = [],
  }: TransactionEffect = to === undefined
    ? decodeDeployment(transaction, scene)
    : decodeCalls(transaction, to, messageFacts, scene);
  // An approval rule that has no `allow` list (of permitted risk flags) sees only these few values of
  // `facts`. They are reported only for a transaction without risk flags: a plain payment, or a call of a
  // standard ERC-20 function.
  const basic = {
    asset: facts.asset,
    function: facts.function,
    to: facts.to,
    amount: facts.amount,
    ...(facts.account !== undefined && { account: facts.account }),
  };
  const phrase = { what: `${what} on ${chainName(chain, context)}`, isWarning };
  const warning = highFee(fee, value, scene);
  const { summary, gist } = summaryOf(phrase, steps, scene, warning);
  return {
    summary,
    gist,
    fields: [
      { name: 'from', value: signer },
      ...fields,
      ...transactionFields(transaction, context),
      ...warningFields(warning),
    ],
    facts: Object.assign({}, messageFacts, facts),
    basicFacts: riskFlags?.length ? undefined : Object.assign({}, messageFacts, basic),
    riskFlags,
    calls,
    signer,
    consumes: [`${chain} ${signer} ${transaction.nonce}`],
    fees: `${gasLimit} ${price} ${transaction.tip ?? price}`,
    digests: singleDigest(keccak_256(message), context),
  };
}

/**
 * Decodes the authorizations and the call of a transaction. `messageFacts` holds the decoded fields that
 * apply to the whole transaction, and is copied into each inner call. Throws a `CONTENT` error if any call
 * cannot be decoded.
 */
function decodeCalls(
  transaction: ParsedTransaction,
  to: string,
  messageFacts: DecodedFields,
  scene: CallContext,
): TransactionEffect {
  const { value, data, authorizations } = transaction;

  const decoder = new CallDecoder(withDelegate(transaction, to, scene));
  for (const each of authorizations) {
    const action = decodeDelegation(each, scene);
    decoder.addDecoded({
      ...action,
      fields: [...action.fields, { name: 'signature', value: each.signature }],
    });
  }
  // A type 4 (EIP-7702) transaction must have a recipient, even if its only purpose is to carry
  // authorizations. So a call without value and data to one of the following addresses is just a placeholder.
  // It is not decoded as a call.
  const placeholderRecipients = [
    scene.signer,
    ZERO_ADDRESS,
    ...authorizations.map(({ authority }) => authority),
  ];
  const isPlaceholderCall =
    authorizations.length > 0 && value === 0n && data.length === 0 && placeholderRecipients.includes(to);
  const wrapper = isPlaceholderCall
    ? undefined
    : decoder.decode({ to, value, data, account: scene.signer, way: 'entry' });
  const { steps, fields, riskFlags } = decoder;
  const problem = steps.find((step) => step.fault !== undefined)?.fault;
  if (problem !== undefined) throw problem;
  if (wrapper === undefined && authorizations.length === 0) return { ...steps[0]!, fields, steps };
  return {
    ...headline(steps, scene),
    fields: isPlaceholderCall
      ? [...fields, { name: 'empty call of', value: addressText(to, scene) }]
      : fields,
    facts: { contract: to, function: wrapper, value: coinAmount(value) },
    riskFlags,
    steps,
    calls: callsOf(steps, messageFacts),
  };
}

/**
 * Lets the decoder read a call to an account that gets its code in this same transaction. Returns a copy of
 * `scene` in which the account `to` has the functions of its delegate. This needs exactly one authorization
 * for `to`, and a delegate that the configuration lists. Otherwise `scene` is returned unchanged.
 *
 * Only the signer's own account also gets the delegate's name. A stranger's account must not look trusted
 * just because its delegate is: the stranger's private key still controls the account.
 */
function withDelegate({ authorizations }: ParsedTransaction, to: string, scene: CallContext): CallContext {
  const { chain, context } = scene;
  const [only, ...others] = authorizations.filter(({ authority }) => authority === to);
  const delegate = only && contractAt(context.contracts, chain, only.delegate);
  if (delegate === undefined || others.length > 0) return scene;
  const name = to === scene.signer ? delegate.name : UNLISTED_ACCOUNT;
  const account = { chain, address: to, name, functions: delegate.functions };
  return { ...scene, context: { ...context, contracts: [...(context.contracts ?? []), account] } };
}
