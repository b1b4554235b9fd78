/** Builds the unsigned transactions of one signing request, and chooses their fees. */
import { expectedCounts, type SpendCount } from '../approvals/rules.js';
import { larger } from '../content/amount.js';
import type { TransactionContent } from '../content/ethereum/transfer.js';
import { type Fees, unsignedTransaction } from '../content/ethereum/unsigned.js';
import { MpcError } from '../core/errors.js';
import type { Verdict } from '../daemon/approvals/verdict.js';
import type { Order } from '../daemon/claims/claim.js';
import { approvalRequest } from '../daemon/validate-request.js';
import type { CallParams } from '../service/clients/clients.js';
import { currentVerdict } from '../service/dry-run.js';
import { askNumber, type ChainNode, NodeRefusal } from '../service/ethereum/chain-node.js';
import { feesOf, gasOf, type TransactionParams } from '../service/ethereum/fill.js';
import { type Account, nodeOf, type PaymentParts } from './parts.js';

/**
 * The fee caps to try, in hundredths of the base fee. A transaction pays only the base fee of its block, so a
 * high cap costs nothing. It lets the transaction be mined even if the fee has risen while approvers decided.
 * The lowest cap is for rules that allow no more.
 */
const [SLOW_CAPS, USUAL_CAP, LOW_CAP] = [[600n, 400n, 300n], 200n, 125n] as const;

/**
 * A token transfer costs 17,100 more gas if the recipient's balance is zero. That can become so after the
 * estimate, as when an exchange empties a deposit address. Unused gas costs nothing.
 */
const TOKEN_MARGIN = 20_000n;

export interface Draft {
  readonly content: TransactionContent;
  readonly nonce: number;
  readonly gas: bigint;
}

/** The transactions of one request. They have the same fees. */
export interface Drafted {
  readonly messages: readonly Uint8Array[];
  readonly fees: Fees;
  /** The price of gas at the moment, with the tip. */
  readonly price: bigint;
  /** Undefined unless this party applies rules. */
  readonly verdict: Verdict | undefined;
  /** Whether this party would approve the request at once. */
  readonly needsNobody: boolean;
  /** Returns what the request is expected to add to the spend totals. */
  readonly counts: () => readonly SpendCount[];
}

export interface DraftOptions {
  readonly account: Account & Pick<Order, 'chain'>;
  readonly client: string | undefined;
  /** The lowest fees, if the transaction replaces another. */
  readonly floor?: Fees | undefined;
  /** How much of the account's coin the payments at hand, and all open ones, need without these fees. */
  readonly committed: () => bigint;
  /** What the requests that are planned before this one add to the spend totals. */
  readonly ahead?: readonly SpendCount[];
}

export const capOf = (fees: Fees): bigint => ('gasPrice' in fees ? fees.gasPrice : fees.maxFeePerGas);

const paramsOf = (chain: number, { to, value, data }: TransactionContent): TransactionParams => ({
  ...{ chain, to, value, data },
  ...{ type: undefined, nonce: undefined, gas: undefined, gasPrice: undefined },
  ...{ maxFeePerGas: undefined, maxPriorityFeePerGas: undefined },
  ...{ accessList: undefined, authorizationList: undefined },
});

/** Returns the usual fees at the moment. */
export const currentFees = (node: ChainNode): Promise<Fees> =>
  feesOf(paramsOf(node.chain, { to: '', value: 0n, data: '0x' }), node);

/** Throws `USAGE` if the node finds that the transaction would fail. */
export async function estimateGas(
  node: ChainNode,
  from: string,
  content: TransactionContent,
): Promise<bigint> {
  try {
    const gas = await gasOf(paramsOf(node.chain, content), from, node);
    return content.data === '0x' ? gas : gas + TOKEN_MARGIN;
  } catch (error) {
    if (!(error instanceof NodeRefusal)) throw error;
    throw new MpcError(
      'USAGE',
      `the node of chain ${node.chain} finds that the transaction would fail: ${error.message}`,
      {
        hint: 'check that the recipient can receive this asset, and that the account may send it',
      },
    );
  }
}

export const signParamsOf = ({ key, path }: Account, messages: readonly Uint8Array[]): CallParams => ({
  key,
  items: messages.map((each) => ({
    kind: 'ethereum',
    message: Buffer.from(each).toString('base64'),
    path: path || undefined,
  })),
});

/** Returns `usual` with another cap, and no lower than `floor`. */
function feesWith(usual: Fees, cap: bigint, floor: Fees | undefined): Fees {
  const lowest = floor === undefined ? 0n : capOf(floor);
  // A single price is paid in full, so it gets no room.
  if ('gasPrice' in usual) return { gasPrice: larger(usual.gasPrice, lowest) };
  const tip = larger(
    usual.maxPriorityFeePerGas,
    floor && 'maxFeePerGas' in floor ? floor.maxPriorityFeePerGas : lowest,
  );
  return { maxFeePerGas: larger((baseFeeIn(usual) * cap) / 100n + tip, lowest), maxPriorityFeePerGas: tip };
}

const baseFeeIn = (usual: Fees): bigint =>
  'gasPrice' in usual ? 0n : (usual.maxFeePerGas - usual.maxPriorityFeePerGas) / 2n;

/** The rules that allow a request, or that wait for its approvers. */
export const rulesOf = (verdict: Verdict | undefined): string | undefined =>
  verdict?.judgement.verdicts
    .flatMap(({ rule, state }) => (state === 'refuses' ? [] : `${state} ${rule}`))
    .join();

/** Throws the errors that a signing call would get before any rule is applied. */
export async function draftWithCap(
  parts: PaymentParts,
  drafts: readonly Draft[],
  usual: Fees,
  options: DraftOptions,
  cap: bigint = USUAL_CAP,
): Promise<Drafted> {
  const { account, floor } = options;
  const fees = feesWith(usual, cap, floor);
  const rest = { chain: account.chain, fees, accessList: undefined, authorizationList: undefined };
  const messages = await Promise.all(
    drafts.map(({ content, nonce, gas }) =>
      unsignedTransaction({ nonce: BigInt(nonce), gas, ...content, ...rest }),
    ),
  );
  const price = 'gasPrice' in fees ? fees.gasPrice : baseFeeIn(usual) + fees.maxPriorityFeePerGas;
  const judged = await verdictOn(parts, messages, options);
  if (judged !== undefined)
    return { messages, fees, price, ...judged, needsNobody: judged.verdict.is === 'allow' };
  const needsNobody = parts.service.context.settings.approval?.by === 'auto';
  return { messages, fees, price, verdict: undefined, needsNobody, counts: () => [] };
}

/** Applies the rules to unsigned transactions. Returns undefined if this party applies none. */
export async function verdictOn(
  { service }: PaymentParts,
  messages: readonly Uint8Array[],
  { account, client, ahead }: DraftOptions,
): Promise<({ readonly verdict: Verdict } & Pick<Drafted, 'counts'>) | undefined> {
  const { policyApprovals } = service.context;
  const { policy } = policyApprovals.file;
  if (!policyApprovals.isInForce || policy === undefined) return undefined;
  const request = approvalRequest(await service.decode(signParamsOf(account, messages), client));
  const verdict = currentVerdict(service.context, request, ahead);
  return { verdict, counts: () => expectedCounts(policy, request, verdict.judgement) };
}

/** Chooses the fee cap, too. Throws the errors of {@link draftWithCap}, and those of the node. */
export async function draft(
  parts: PaymentParts,
  drafts: readonly Draft[],
  usual: Fees,
  options: DraftOptions,
): Promise<Drafted> {
  const { settings } = parts.service.context;
  const { account, floor, committed } = options;
  const withCap = (cap: bigint): Promise<Drafted> => draftWithCap(parts, drafts, usual, options, cap);
  const plain = await withCap(USUAL_CAP);
  if ('gasPrice' in usual) return plain;
  if (plain.verdict?.is === 'deny') {
    const cheap = await withCap(LOW_CAP);
    return cheap.verdict?.is === 'deny' ? plain : cheap;
  }
  const isSlow =
    plain.verdict === undefined
      ? settings.approval?.by === 'manual'
      : plain.verdict.judgement.decision === 'waiting';
  if (!isSlow) return plain;
  // A node takes a transaction only if the balance covers its highest possible fee.
  const spare =
    (await askNumber(nodeOf(parts, account.chain), 'eth_getBalance', account.from, 'latest')) - committed();
  const gas = drafts.reduce((sum, each) => sum + each.gas, 0n);
  for (const cap of SLOW_CAPS) {
    if (gas * capOf(feesWith(usual, cap, floor)) > spare) continue;
    const roomy = await withCap(cap);
    if (rulesOf(roomy.verdict) === rulesOf(plain.verdict)) return roomy;
  }
  return plain;
}
