/**
 * Writes the one-line summary that approvers see for a message with one or more calls. The summary names the
 * most important calls.
 *
 * - A wrapper is a call that contains other calls, such as a batch. An innermost call contains no other
 *   calls.
 * - An outflow is a payment or an allowance.
 * - An address is unlisted if the configuration gives it no name.
 */

import type { MpcError } from '../../../core/errors.js';
import { decimal, larger, MAX_DECIMALS, sumOf, unitsOf } from '../amount.js';
import { marked } from '../marks.js';
import { countOf, type DecodedFields, type InnerCall } from '../message-type.js';
import {
  feeWarning,
  grouped,
  largestOutflows,
  type Outflow,
  outflowText,
  type SummaryWithGist,
  withGist,
} from '../outflows.js';
import type { RiskFlag } from '../risk-flags.js';
import type { CallContext, CallEffect, SummaryPhrase } from './action.js';
import { COIN_ADDRESS, COIN_DECIMALS, coinName } from './assets.js';
import { addressInSummary, isUnlistedAddress, lossAt, recipientOf } from './display.js';
import { isLikelyReceiver } from './likely-units.js';

/**
 * A decoded innermost call. Its `facts` do not yet include the fields that apply to the whole message:
 * `chain`, `fee` and `type`.
 */
export interface DecodedCall extends InnerCall, SummaryPhrase, Pick<CallEffect, 'outflows'> {
  /** The account that makes the call. */
  readonly payer: string | undefined;
  /** The risk flags of the call itself. `riskFlags` also has the flags of the wrappers around the call. */
  readonly own: readonly RiskFlag[];
  /** The error, if the call cannot be decoded. The call's text in the summary (`what`) is then a warning. */
  readonly fault?: MpcError | undefined;
}

export const phraseText = ({ what, isWarning }: SummaryPhrase): string =>
  isWarning ? `WARNING: ${what}` : what;

/**
 * Converts the calls to the form that approval rules evaluate. Each call also gets the decoded fields of the
 * whole message, such as `chain`.
 */
export const callsOf = (steps: readonly DecodedCall[], whole: DecodedFields): readonly InnerCall[] =>
  steps.map(({ facts, riskFlags, purse }) => ({ facts: { ...facts, ...whole }, riskFlags, purse }));

/** The risk flags in ascending order of severity. */
const SEVERITY_ORDER: readonly RiskFlag[] = [
  'calls',
  'unread-bytes',
  'self-calls',
  'delegations',
  'delegatecalls',
];

export const riskOf = ({ own }: DecodedCall): number =>
  SEVERITY_ORDER.findLastIndex((name) => own.includes(name)) + 1;

/**
 * Returns the size of a call, for ranking: the amount that it pays, or the native coin that is attached to
 * it, whichever is larger. No prices are known, so amounts of different assets are compared as plain numbers.
 */
const sizeOf = ({ facts: { amount = '0', value = '0' } }: DecodedCall): bigint =>
  larger(unitsOf(amount), unitsOf(value));

const isPermission = ({ facts }: Pick<DecodedCall, 'facts'>): boolean =>
  /^(approve|increaseAllowance|setApprovalForAll)$/.test(facts.function ?? '');

const valuesOf = ({ facts }: DecodedCall): readonly string[] => Object.values(facts.arguments ?? {}).flat();

/**
 * An allowance of at least this amount counts as unlimited. The Permit2 contract uses this value to mean
 * "unlimited".
 */
const UNLIMITED_FROM = 2n ** 160n - 1n;

const permitsAll = (step: DecodedCall): boolean =>
  isPermission(step) &&
  valuesOf(step).some(
    (value) => value === 'true' || (/^\d+$/.test(value) && BigInt(value) >= UNLIMITED_FROM),
  );

/**
 * Returns the unlisted recipients and spenders of a call. A call that revokes an allowance has none.
 *
 * If the recipient (`to`) is unknown, each address argument counts as a recipient. The exception is a
 * placeholder address that stands for the native coin (`COIN_ADDRESS`).
 */
function unlistedRecipientsOf(step: DecodedCall, scene: CallContext): readonly string[] {
  const { function: name, to, amount, account = scene.signer } = step.facts;
  const isRevocation =
    isPermission(step) && (amount === '0' || (name === 'setApprovalForAll' && !permitsAll(step)));
  if (isRevocation) return [];
  const payees =
    to ?? valuesOf(step).filter((value) => /^0x[\da-f]{40}$/i.test(value) && !COIN_ADDRESS.test(value));
  return payees.filter((payee) => isUnlistedAddress(payee, { ...scene, account }));
}

type CallOutflow = Outflow & { readonly step: DecodedCall };

/**
 * Returns the outflows of the calls, including attached native coin. Unlimited allowances are left out.
 *
 * If 1 ETH is attached to a `multicall`, each inner call reports that 1 ETH, although it is paid only once.
 * Such inner calls have the same `purse` number, so the coin is counted once for each `purse`.
 */
export function outflowsOf(steps: readonly DecodedCall[], scene: CallContext): CallOutflow[] {
  const asset = coinName(scene.chain, scene.context);
  return grouped(steps, (step) => step.purse ?? step)
    .flatMap((purse): CallOutflow[] => {
      const paid = purse.flatMap((step) =>
        (permitsAll(step) ? [] : (step.outflows ?? [])).map((each) => ({ ...each, step })),
      );
      const step = purse[0]!;
      const { value = '0', contract = 'a new contract' } = step.facts;
      const reported = paid.filter((each) => each.asset === asset).map(({ amount }) => amount);
      // Add only the part of the attached coin that the calls have not already reported as an outflow.
      const amount = decimal(larger(unitsOf(value) - unitsOf(sumOf(reported)), 0n), MAX_DECIMALS);
      return [...paid.map(asPermitted), { asset, amount, to: recipientOf(contract, scene, 'coin'), step }];
    })
    .filter(({ amount }) => amount !== '0')
    .map((each) => ({ ...each, payer: each.payer ?? each.step.payer }));
}

const asPermitted = (each: CallOutflow): CallOutflow =>
  isPermission(each.step)
    ? { ...each, to: { ...each.to, loss: undefined }, qualifier: 'a permission for' }
    : each;

/**
 * Selects the calls that the summary names in addition to the largest outflows.
 *
 * Each category of risk, such as delegations or unlimited allowances, gets its own place in the summary.
 * Otherwise a requester could hide a delegation behind many calls of another category. Among equally risky
 * calls of a category, the largest is selected.
 */
function notableCalls(
  steps: readonly DecodedCall[],
  scene: CallContext,
): Record<'warnings' | 'dangers' | 'others', DecodedCall[]> {
  const bySize = steps.toSorted((a, b) => Number(sizeOf(b) - sizeOf(a)));
  const byRisk = bySize.toSorted((a, b) => riskOf(b) - riskOf(a));
  const toUnlisted = bySize.filter((step) => unlistedRecipientsOf(step, scene).length > 0);
  const limited = toUnlisted.filter((step) => !permitsAll(step));
  const warnings = [
    byRisk.find(({ isWarning }) => isWarning),
    byRisk.find(({ own }) => own.includes('delegations')),
    toUnlisted.find(permitsAll) ?? bySize.find(permitsAll),
    bySize.find((step) => losesItems(step, scene)),
  ].filter((step) => step !== undefined);
  const dangers = [
    // Select two calls that have unlisted recipients: one without an amount, and one with an amount.
    // Otherwise any payment would hide an NFT transfer, which has no amount and so ranks last by size.
    limited.find(({ facts }) => facts.amount === undefined),
    limited.find((step) => step.facts.amount !== undefined && sizeOf(step) > 0n),
  ].filter((step) => step !== undefined);
  const riskiest = byRisk[0]!;
  const isRiskiestCovered = [...warnings, ...dangers].some((step) => riskOf(step) >= riskOf(riskiest));
  const sized = bySize.filter((step) => sizeOf(step) > 0n && !permitsAll(step));
  const permissions = grouped(sized, ({ facts }) => facts.asset)
    .map(([step]) => step!)
    .filter(isPermission);
  return {
    warnings,
    dangers,
    others: [...(isRiskiestCovered ? [] : [riskiest]), ...sized.slice(0, 1), ...permissions],
  };
}

/**
 * Returns the risk flag of a call that pays an address which cannot spend. A recipient that is only guessed
 * from an argument's name gets just a warning, because many contracts read the zero address as "the caller".
 */
export function lossFlagsOf(step: Pick<DecodedCall, 'facts' | 'outflows'>, scene: CallContext): RiskFlag[] {
  const { facts, outflows = [] } = step;
  if (facts.to === undefined || facts.amount === '0' || isPermission(step)) return [];
  const paid = new Map(outflows.map(({ to }) => [to.address, to]));
  // A recipient without an outflow gets an item, or a share that is not known.
  const isLost = (address: string): boolean =>
    (paid.get(address) ?? recipientOf(address, scene, 'argument')).loss !== undefined;
  return facts.to.some(isLost) ? ['unspendable-recipients'] : [];
}

/** Whether a call sends NFTs or the proceeds of a swap to an address that cannot spend them. */
function losesItems(step: DecodedCall, scene: CallContext): boolean {
  const { to, amount, arguments: all = {} } = step.facts;
  if (amount === '0' || isPermission(step) || step.outflows?.some((each) => each.to.loss)) return false;
  const payees =
    to ?? Object.entries(all).flatMap(([name, values]) => (isLikelyReceiver({ name }) ? values : []));
  return payees.some((payee) => payee.length === 42 && lossAt(payee, scene, 'argument'));
}

/**
 * Builds the summary of the calls. It first names the most important calls. If there are several calls, it
 * then adds:
 *
 * - the number of calls,
 * - the total that they pay in each asset,
 * - the number of allowances that the summary has not named,
 * - the number of unlisted recipients.
 */
export function headline(steps: readonly DecodedCall[], scene: CallContext): SummaryPhrase {
  const { warnings, dangers, others } = notableCalls(steps, scene);
  const largest = largestOutflows(
    outflowsOf(steps, scene).filter(({ qualifier }) => qualifier !== 'a permission for'),
  );
  const paying = largest.map(({ parts }) => parts[0]!.step);
  const loss = largest[0]?.to.loss ? [paying[0]!] : [];
  const named = [...new Set([...warnings, ...loss, ...dangers, ...paying, ...others])];
  const first = named[0]!;
  const isOnePayer = named.every(({ payer }) => payer === first.payer);
  const by = ({ payer = scene.signer }: DecodedCall): string =>
    payer === scene.signer ? '' : `, by ${addressInSummary(payer, scene)}`;
  const { isWarning } = first;
  const totalTextsOf = (step: DecodedCall): string[] =>
    largest
      .filter(
        ({ parts }, at) => paying[at] === step && (step.fault || parts.some((part) => part.step !== step)),
      )
      .map((total) => ` (${total.parts.length > 1 ? 'with other calls ' : ''}${outflowText(total)})`);
  const textOf = (step: DecodedCall): string =>
    (step === first ? step.what : phraseText(step)) + totalTextsOf(step).join('');
  const text = isOnePayer
    ? `${named.map(textOf).join(' and ')}${by(first)}`
    : named.map((step) => `${textOf(step)}${by(step)}`).join(', and ');
  if (steps.length === 1) return { what: text, isWarning };
  const permissions = steps.filter((step) => isPermission(step) && !named.includes(step)).length;
  const unlisted = scene.context.names
    ? new Set(steps.flatMap((step) => unlistedRecipientsOf(step, scene))).size
    : 0;
  const counts = [
    ...(permissions === 0 ? [] : [countOf(permissions, 'other permission')]),
    ...(unlisted === 0 ? [] : [`${unlisted} ${unlisted === 1 ? 'address' : 'addresses'} in no list`]),
  ];
  const more = counts.length === 0 ? '' : `, with ${counts.join(' and ')}`;
  const totalsOfAssets = totals(steps, [...warnings, ...dangers, ...others], scene);
  return { what: `${text} (in all ${steps.length} calls${totalsOfAssets}${more})`, isWarning };
}

/**
 * Formats the total that is paid in each asset, the native coin first. Returns an empty string if all
 * payments come from `namedCalls`, which the summary already names.
 *
 * Funds that only pass through an account are counted once. For example, if A sends 5 to B with `transfer`,
 * and B then pays 5 to C, the total is 5.
 */
function totals(
  steps: readonly DecodedCall[],
  namedCalls: readonly DecodedCall[],
  scene: CallContext,
): string {
  const outflows = outflowsOf(steps, scene).filter(({ qualifier }) => qualifier === undefined);
  if (outflows.every(({ step }) => namedCalls.includes(step))) return '';
  const totalsOfAssets = new Map([[coinName(scene.chain, scene.context), 0n]]);
  const receivedByAccount = new Map<string, bigint>();
  for (const { asset, amount, payer, to, step } of outflows) {
    const source = `${asset} ${payer}`;
    const target = `${asset} ${to.address}`;
    const units = unitsOf(amount);
    const left = (receivedByAccount.get(source) ?? 0n) - units;
    receivedByAccount.set(source, larger(left, 0n));
    if (step.facts.function === 'transfer')
      receivedByAccount.set(target, (receivedByAccount.get(target) ?? 0n) + units);
    totalsOfAssets.set(asset, (totalsOfAssets.get(asset) ?? 0n) + larger(-left, 0n));
  }
  const texts = [...totalsOfAssets].flatMap(([asset, sum]) =>
    sum ? [`${marked('amount', decimal(sum, MAX_DECIMALS))} ${asset}`] : [],
  );
  return `, which pay ${texts.join(' and ')}`;
}

export const warningTexts = (steps: readonly DecodedCall[], scene: CallContext): string[] =>
  notableCalls(steps, scene).warnings.map((step) =>
    permitsAll(step) ? `no limit in ${step.what}` : step.what,
  );

/**
 * Returns a warning if the fee is high. `value` is the native coin that the transaction sends. `fee` and
 * `value` are in wei.
 */
export const highFee = (fee: bigint, value: bigint, { chain, context }: CallContext): string | undefined =>
  feeWarning(fee, value, coinName(chain, context), COIN_DECIMALS);

/**
 * Builds the final summary. A long summary also gets a gist: a short text with the warnings and the largest
 * outflows, for places that truncate the summary.
 *
 * `fee` is the warning about a high fee, if there is one. It is put before `phrase`. `problems` are the
 * warnings about calls that cannot be decoded.
 */
export function summaryOf(
  phrase: SummaryPhrase,
  steps: readonly DecodedCall[],
  scene: CallContext,
  fee?: string,
  problems: readonly string[] = [],
): SummaryWithGist {
  const summary = fee ? `WARNING: ${fee} for ${phrase.what}` : phraseText(phrase);
  return withGist(
    summary,
    [fee, ...new Set([...problems, ...warningTexts(steps, scene)])],
    outflowsOf(steps, scene),
  );
}
