/** Adds up the payments of a request for its approvers, over all messages and inner calls, on any chain. */
import { decimal, larger, MAX_DECIMALS, unitsOf } from './amount.js';
import type { Catalog, ChainId } from './catalog.js';
import { chainName, coinName } from './ethereum/assets.js';
import { countOf, type DecodedFields, type DecodedMessage } from './message-type.js';
import { grouped } from './outflows.js';

type PayingMessage = Pick<DecodedMessage, 'facts' | 'calls' | 'signer'>;
type Chains = Partial<Pick<Catalog, 'chains'>>;

interface Paid {
  readonly chain: ChainId | undefined;
  readonly asset: string;
  readonly units: bigint;
}

/** A request can pay in every listed token, and its total must fit into lists of requests. */
const MAX_ASSETS = 20;

/** The amount of these functions is an allowance. */
const PERMISSION = /^(approve|permit|increaseAllowance|decreaseAllowance)$/;

const isPayment = ({ amount, function: name = '' }: DecodedFields): boolean =>
  amount !== undefined && !PERMISSION.test(name);

const partsOf = ({
  facts,
  calls,
}: PayingMessage): readonly { facts: DecodedFields; purse?: number | undefined }[] => calls ?? [{ facts }];

/**
 * Returns the total of each asset, such as `90.75 ETH and 250 USDC`. Returns undefined if the request has
 * only one payment, which its summary shows, or none. Fees are not included.
 */
export function totalOf(messages: readonly PayingMessage[], catalog: Chains): string | undefined {
  const parts = messages.flatMap(partsOf);
  if (parts.length < 2 && (parts[0]?.facts.to?.length ?? 0) < 2) return undefined;
  return sumOf(messages, catalog);
}

/** Like {@link totalOf}, but also for a single payment. */
export function sumOf(messages: readonly PayingMessage[], catalog: Chains): string | undefined {
  const paid = messages.flatMap((message) => paidBy(message, catalog)).filter(({ units }) => units > 0n);
  if (paid.length === 0) return undefined;
  // The same symbol can have another value on another chain, such as a test network.
  const isOnOneChain = paid.every(({ chain }) => chain === paid[0]!.chain);
  const totals = grouped(paid, ({ chain, asset }) => `${chain} ${asset}`).map((all) => {
    const { chain, asset } = all[0]!;
    const units = all.reduce((sum, each) => sum + each.units, 0n);
    const where = isOnOneChain || chain === undefined ? '' : ` on ${chainName(chain, catalog)}`;
    return `${decimal(units, MAX_DECIMALS)} ${asset}${where}`;
  });
  if (totals.length > MAX_ASSETS) totals.push(countOf(totals.splice(MAX_ASSETS).length, 'more asset'));
  const others = messages.flatMap(partsOf).filter(({ facts }) => !isPayment(facts)).length;
  return totals.join(' and ') + (others === 0 ? '' : `, besides ${countOf(others, 'other action')}`);
}

/**
 * Returns what one message pays, including the coin that is attached to its calls. Funds that only pass
 * through an account count once, as in the message's own summary.
 */
function paidBy(message: PayingMessage, catalog: Chains): Paid[] {
  const received = new Map<string, bigint>();
  const paid: Paid[] = [];
  const pay = ({ chain, account = message.signer }: DecodedFields, asset: string, units: bigint): void => {
    const left = (received.get(`${asset} ${account}`) ?? 0n) - units;
    received.set(`${asset} ${account}`, larger(left, 0n));
    paid.push({ chain, asset, units: larger(-left, 0n) });
  };
  // Calls with the same `purse` share one amount of attached coin.
  for (const calls of grouped(partsOf(message), (part) => part.purse ?? part)) {
    const first = calls[0]!.facts;
    const coin = first.chain === undefined ? 'of an unknown asset' : coinName(first.chain, catalog);
    let attached = unitsOf(first.value ?? '0');
    for (const { facts } of calls.filter((call) => isPayment(call.facts))) {
      const { asset = coin, to = [] } = facts;
      const units = unitsOf(facts.amount!);
      pay(facts, asset, units);
      if (asset === coin) attached -= units;
      if (facts.function === 'transfer' && to.length === 1 && to[0] !== (facts.account ?? message.signer))
        received.set(`${asset} ${to[0]}`, (received.get(`${asset} ${to[0]}`) ?? 0n) + units);
    }
    pay(first, coin, larger(attached, 0n));
  }
  return paid;
}
