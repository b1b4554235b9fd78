/**
 * Decodes orders of CoW Protocol, a token exchange. An order reports no `asset` and no `amount` to the
 * approval rules. Otherwise a rule such as "up to 100 USDC" would allow an order that sells 100 USDC for
 * almost nothing.
 */

import { lossFlags, recipientText, withGist } from '../outflows.js';
import { type AssetUnit, tokens, unitAt } from './assets.js';
import { outflowOf, recipientOf } from './display.js';
import {
  addressContextOf,
  addressShown,
  deadlineField,
  type KnownType,
  type TypedDataContext,
} from './typed-meaning.js';

interface CowOrder {
  readonly sellToken: string;
  readonly buyToken: string;
  readonly receiver: string;
  readonly sellAmount: bigint;
  readonly buyAmount: bigint;
  readonly validTo: bigint;
  readonly feeAmount: bigint;
}

function unitOf(token: string, { chain = 0, context }: TypedDataContext): AssetUnit {
  const unit = /^0x0+$/.test(token) ? undefined : unitAt(token, chain, context);
  return unit ?? { symbol: `units of the unlisted token ${token}`, decimals: 0 };
}

export const ORDER_TYPES: readonly KnownType[] = [
  {
    type:
      'Order(address sellToken,address buyToken,address receiver,uint256 sellAmount,uint256 buyAmount,uint32 validTo,' +
      'bytes32 appData,uint256 feeAmount,string kind,bool partiallyFillable,string sellTokenBalance,string buyTokenBalance)',
    read: (message, scene) => {
      const order = message as Readonly<Record<keyof CowOrder, unknown>> as CowOrder;
      if (scene.domain.name !== 'Gnosis Protocol') return undefined;
      // The contract takes the fee in addition to the sell amount. If the receiver is the zero address, the
      // proceeds go to the order's owner.
      const unit = unitOf(order.sellToken, scene);
      const maxSold = order.sellAmount + order.feeAmount;
      const sold = tokens(unit, maxSold);
      const bought = tokens(unitOf(order.buyToken, scene), order.buyAmount);
      const isOwn = /^0x0+$/.test(order.receiver);
      const to = recipientOf(order.receiver, addressContextOf(scene));
      const summary = `an order to sell up to ${sold} for at least ${bought}${isOwn ? '' : ` to ${recipientText(to)}`} on ${scene.where}`;
      const outflows = isOwn ? [] : [outflowOf(unit, maxSold, to)];
      return {
        ...withGist(summary, [], outflows),
        fields: [
          { name: 'sells at most', value: `${sold}, with the fee` },
          { name: 'buys at least', value: `${bought}, if the whole order is filled` },
          { name: 'to', value: isOwn ? 'the account that sells' : addressShown(order.receiver, scene) },
          deadlineField(order.validTo),
        ],
        facts: {},
        riskFlags: lossFlags(outflows),
      };
    },
  },
];
