/** This folder makes payments. TO BE REPLACED BY THE LEAD before anything reaches main. */
import { MpcError } from '../../core/errors.js';
import type { Payment } from '../../core/payment.js';
import type { ClientsContext } from '../clients/session.js';
import type { SharedNode } from '../ethereum/chain-node.js';
import { Transactions } from '../ethereum/transactions.js';
import type { PaymentCommands } from '../parts.js';

/** The nodes of the settings. Both members can change while the daemon runs. */
export interface ChainNodes {
  readonly chains: readonly number[];
  of(chain: number): SharedNode | undefined;
}

export interface PaymentsOptions {
  readonly context: ClientsContext;
  readonly nodes: ChainNodes;
  /** The maximum number of open transactions of one client and account, for JSON-RPC. */
  readonly most?: number | undefined;
  readonly warn: (error: MpcError) => void;
}

export class Payments {
  readonly transactions: Transactions;

  constructor({ context, nodes, most = 1_000, warn }: PaymentsOptions) {
    this.transactions = new Transactions({ context, nodeOf: (chain) => nodes.of(chain), most, warn });
    const missing = (): never => {
      throw new MpcError('BUG', 'not built yet');
    };
    context.service.usePayments({ run: missing, problems: () => [] } satisfies PaymentCommands);
  }

  /**
   * Registers a listener for each payment that was submitted at this party and has ended. `owner` is the
   * access key id of its client. After a crash, a listener may be called again for the same end.
   */
  onEnd(_listener: (payment: Payment, owner: string | undefined) => void): void {}

  /** Continues the stored transactions and payments. Call it after the durable requests are resumed. */
  resume(): void {
    this.transactions.resume();
  }
}
