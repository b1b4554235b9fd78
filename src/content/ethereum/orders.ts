/** Orders of CoW Protocol. They give rules no asset and no amount: a limit on what is sold says nothing of the price. */
import { marked } from '../marks.js';
import { tokens, unitAt } from './assets.js';
import {
  addressInLine,
  addressShown,
  deadlineField,
  type KnownType,
  type TypedScene,
} from './typed-meaning.js';

interface Order {
  readonly sellToken: string;
  readonly buyToken: string;
  readonly receiver: string;
  readonly sellAmount: bigint;
  readonly buyAmount: bigint;
  readonly validTo: bigint;
  readonly feeAmount: bigint;
}

function amountText(value: bigint, token: string, { chain = 0, context }: TypedScene): string {
  const unit = /^0x0+$/.test(token) ? undefined : unitAt(token, chain, context);
  return unit === undefined
    ? `${marked('amount', String(value))} units of the unlisted token ${token}`
    : tokens(unit, value);
}

export const ORDER_TYPES: readonly KnownType[] = [
  {
    type:
      'Order(address sellToken,address buyToken,address receiver,uint256 sellAmount,uint256 buyAmount,uint32 validTo,' +
      'bytes32 appData,uint256 feeAmount,string kind,bool partiallyFillable,string sellTokenBalance,string buyTokenBalance)',
    read: (message, scene) => {
      const order = message as Readonly<Record<keyof Order, unknown>> as Order;
      if (scene.domain.name !== 'Gnosis Protocol') return undefined;
      // The contract takes the fee beside the amount, and pays the owner if the receiver is 0.
      const sold = amountText(order.sellAmount + order.feeAmount, order.sellToken, scene);
      const bought = amountText(order.buyAmount, order.buyToken, scene);
      const isOwn = /^0x0+$/.test(order.receiver);
      const to = isOwn ? '' : ` to ${addressInLine(order.receiver, scene)}`;
      return {
        summary: `an order to sell up to ${sold} for at least ${bought}${to} on ${scene.where}`,
        fields: [
          { name: 'sells at most', value: `${sold}, with the fee` },
          { name: 'buys at least', value: `${bought}, if the whole order is filled` },
          { name: 'to', value: isOwn ? 'the account that sells' : addressShown(order.receiver, scene) },
          deadlineField(order.validTo),
        ],
        facts: {},
      };
    },
  },
];
