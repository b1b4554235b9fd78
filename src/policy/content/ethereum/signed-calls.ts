/**
 * Decodes the typed data (EIP-712) with which an owner authorises the calls of a smart account: Safe
 * transactions, Safe messages and user operations (ERC-4337).
 *
 * The catalog is the configured list of tokens and contracts. "Listed" means that something is in the
 * catalog.
 */

import type { Contract } from '../catalog.js';
import { type DecodedFields, type DisplayField, refusal } from '../message-type.js';
import { catalogFile } from '../names.js';
import { outflowsText, type SummaryWithGist, warningFields } from '../outflows.js';
import { type RiskFlag, riskFlagsOf } from '../risk-flags.js';
import type { CallContext } from './action.js';
import { coinAmount, contractAt } from './assets.js';
import {
  callsOf,
  type DecodedCall,
  headline,
  highFee,
  outflowsOf,
  phraseText,
  riskOf,
  summaryOf,
  warningTexts,
} from './call-summary.js';
import { UNLISTED_ACCOUNT } from './display.js';
import { CallDecoder, isRefusal, REFUND } from './nested.js';
import type { WrapperContents } from './raw-call.js';
import { safeInnerCall } from './safe.js';
import type { TypedDataContext, TypedDataMeaning } from './typed-meaning.js';
import { type UserOperation, unpack } from './user-operation.js';

export type SafeTx = { to: string; value: bigint; data: Uint8Array; operation: bigint; gasPrice: bigint };

const UNLISTED: readonly RiskFlag[] = ['unlisted-accounts'];

const callContextOf = ({ signer, context, library }: TypedDataContext, chain: number): CallContext => ({
  chain,
  signer,
  account: signer,
  context,
  library,
});

/**
 * Returns the catalog entries of the Safe that the typed data is for. If the typed data names no chain,
 * returns the entries for the Safe's address on all chains.
 */
const entriesOf = ({ chain, contract, domain, context }: TypedDataContext): readonly Contract[] =>
  (context.contracts ?? []).filter(
    (entry) =>
      entry.address.toLowerCase() === contract?.toLowerCase() &&
      (domain.chainId === undefined || entry.chain === chain),
  );

/**
 * Describes a `SafeMessage`. Its bytes are usually a hash, so this is blind signing: any data with that hash
 * counts as signed by the Safe (ERC-1271).
 */
export const decodeSafeMessage = (typed: TypedDataContext): TypedDataMeaning => ({
  summary: `WARNING: a blind signature of the Safe, which can stand for any permission or order; in ${typed.plainSummary}`,
  fields: [],
  facts: {},
  riskFlags: entriesOf(typed).length === 0 ? UNLISTED : ['unread-bytes'],
});

export function decodeSafeTx(
  { to, value, data, operation, gasPrice }: SafeTx,
  typed: TypedDataContext,
): TypedDataMeaning | undefined {
  const { contract: safe, domain } = typed;
  if (safe === undefined) return undefined;
  const moves = [safeInnerCall({ to, value, data }, operation, safe)];
  const contents = { fields: [], moves, hasRefund: gasPrice !== 0n };
  // Before Safe 1.3, the typed data names no chain. The chain of the Safe's catalog entry is then used for
  // decoding. Approval rules still get no `chain` value, because the signature is valid on every chain.
  const isChainless = domain.chainId === undefined;
  const entries = entriesOf(typed);
  if (entries.length === 0) return atUnlistedSafe(contents, safe, typed);
  const scene = callContextOf(typed, entries[0]!.chain);
  const decoder = new CallDecoder(scene);
  decoder.decodeContents(contents);
  if (entries.length > 1)
    return undecodedResult(
      decoder.steps,
      scene,
      typed,
      refusal(
        'the signature names no chain, and the Safe is listed on several',
        'upgrade the Safe to version 1.3 or later',
      ),
    );
  const meaning = meaningOf(decoder, scene, typed, {});
  const everywhere = { name: 'warning', value: 'the signature holds on every chain that has this Safe' };
  return isChainless ? { ...meaning, fields: [everywhere, ...meaning.fields] } : meaning;
}

/**
 * Describes a transaction of a Safe that is not listed. The calls are decoded only to give approvers a
 * summary and warnings. Approval rules learn nothing about these calls.
 */
function atUnlistedSafe(contents: WrapperContents, safe: string, typed: TypedDataContext): TypedDataMeaning {
  const { chain = 0, context, plainSummary } = typed;
  const entry: Contract = { chain, address: safe, name: UNLISTED_ACCOUNT, functions: [] };
  const scene = callContextOf(
    { ...typed, context: { ...context, contracts: [...(context.contracts ?? []), entry] } },
    chain,
  );
  const decoder = new CallDecoder(scene);
  const isWithinLimits = succeeds(() => decoder.decodeContents(contents));
  const warnings = [...warningsOf(decoder.steps), ...(isWithinLimits ? [] : ['more calls than can be read'])];
  const fields = [listingField('Safe', safe, typed)];
  if (warnings.length > 0)
    return {
      ...warnedSummary(warnings, decoder.steps, scene, typed),
      fields,
      facts: {},
      riskFlags: UNLISTED,
    };
  const what = chain === 0 ? '' : `; if that is a Safe, ${phraseText(headline(decoder.steps, scene))}`;
  return {
    ...summaryOf({ what: plainSummary + what }, decoder.steps, scene),
    fields,
    facts: {},
    riskFlags: UNLISTED,
  };
}

function succeeds(act: () => void): boolean {
  try {
    act();
    return true;
  } catch (error) {
    if (isRefusal(error)) return false;
    throw error;
  }
}

function listingField(what: string, address: string, { chain, context }: TypedDataContext): DisplayField {
  const entry = `{ "chain": ${chain ?? 'CHAIN'}, "address": "${address}", "name": "NAME" }`;
  return {
    name: 'not listed',
    value: `rules cannot judge the calls; if this is your ${what}, add ${entry} to contracts in ${catalogFile(context)}`,
  };
}

export function decodeUserOperation(
  operation: UserOperation,
  typed: TypedDataContext,
): TypedDataMeaning | undefined {
  const { chain, contract, context, plainSummary } = typed;
  if (chain === undefined || contract === undefined) return undefined;
  if (contractAt(context.contracts, chain, contract) === undefined)
    return {
      summary: plainSummary,
      fields: [listingField('EntryPoint', contract, typed)],
      facts: {},
      riskFlags: UNLISTED,
    };
  const scene = callContextOf(typed, chain);
  const { fee, fields, moves } = unpack(operation, scene);
  const decoder = new CallDecoder(scene);
  decoder.decodeContents({ fields, moves });
  return meaningOf(decoder, scene, typed, { fee: coinAmount(fee) }, highFee(fee, 0n, scene));
}

/**
 * Builds the result from the decoded calls. `messageFacts` holds the values of the whole message, such as its
 * fee. Approval rules see these values with each call. The parameter `fee` is a warning text, given if the
 * fee is high.
 */
function meaningOf(
  { steps, fields, riskFlags }: CallDecoder,
  scene: CallContext,
  typed: TypedDataContext,
  messageFacts: DecodedFields,
  fee?: string,
): TypedDataMeaning {
  const problem = steps.find((step) => step.fault !== undefined)?.fault;
  if (problem !== undefined) return undecodedResult(steps, scene, typed, problem, fee);
  const { what, isWarning } = headline(steps, scene);
  return {
    ...summaryOf({ what: `${what} on ${typed.where}`, isWarning }, steps, scene, fee),
    fields: [...fields, ...warningFields(fee)],
    facts: messageFacts,
    riskFlags,
    calls: callsOf(steps, messageFacts),
  };
}

/**
 * Builds the result for a message in which some call cannot be decoded. The result has no `calls` and empty
 * `facts`, so no approval rule for payments matches it. It keeps the risk flags of all the calls, and adds
 * `unread-bytes`.
 */
function undecodedResult(
  steps: readonly DecodedCall[],
  scene: CallContext,
  typed: TypedDataContext,
  { message, hint }: { message: string; hint?: string | undefined },
  fee?: string,
): TypedDataMeaning {
  const warnings = warningsOf(steps);
  const first =
    steps.find(({ fault: problem }) => problem !== undefined)?.what ?? 'calls that cannot be read';
  return {
    ...warnedSummary(warnings.length > 0 ? warnings : [first], steps, scene, typed, fee),
    fields: [{ name: 'not read', value: `${message}; ${hint}` }, ...warningFields(fee)],
    facts: {},
    riskFlags: riskFlagsOf(['unread-bytes'], ...steps.map(({ riskFlags }) => riskFlags)),
  };
}

/**
 * Returns at most one warning for each of the following, in this order:
 *
 * - a delegatecall that cannot be decoded,
 * - a gas refund that the Safe would pay,
 * - any other call that can take control of the account. If there are several, the riskiest is named.
 */
function warningsOf(steps: readonly DecodedCall[]): readonly string[] {
  const isTakeover = ({ fault: problem, own }: DecodedCall): boolean =>
    problem !== undefined && own.includes('delegatecalls');
  const others = steps
    .filter(
      (step) => !isTakeover(step) && (step.isWarning || (step.fault && step.own.includes('self-calls'))),
    )
    .toSorted((a, b) => riskOf(b) - riskOf(a));
  return [steps.find(isTakeover), steps.find(({ what }) => what === REFUND), others[0]].flatMap((step) =>
    step === undefined ? [] : [step.what],
  );
}

/**
 * Builds a summary that starts with warnings. It still shows the payments and allowances of the other calls,
 * so that an undecodable call cannot hide them.
 */
function warnedSummary(
  problems: readonly string[],
  steps: readonly DecodedCall[],
  scene: CallContext,
  { plainSummary }: TypedDataContext,
  fee?: string,
): SummaryWithGist {
  const parts = new Set([...problems, ...warningTexts(steps, scene), outflowsText(outflowsOf(steps, scene))]);
  const what = `${[...parts].filter(Boolean).join('; ')}; in ${plainSummary}`;
  return summaryOf({ what, isWarning: true }, steps, scene, fee, problems);
}
