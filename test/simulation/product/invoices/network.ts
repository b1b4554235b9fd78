/** The chain of a run with invoices, and the node through which each party reaches it. */
import { addr, Transaction } from 'micro-eth-signer';
import { bytesToBigint } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { NodeRefusal } from '#src/treasury/ethereum/chain-node.js';
import { ETHER, GWEI, Ledger } from '../../../support/network/ledger.js';
import { FINAL_DEPTH } from '../chain/chain.js';
import type { Reply, Server } from '../chain/http.js';
import type { Cluster } from '../cluster.js';
import type { Step } from '../plan.js';
import type { Orders } from './orders.js';

const BLOCK_MILLIS = 4_000;

// In the simulated group, the nonce point is ±r and the public key is the private key x. So the signer
// follows from s·(±r) = digest + r·x.
Object.assign(Transaction.prototype, {
  recoverSender(this: { raw: { r: bigint; s: bigint; yParity: number }; calcHash(_: false): Uint8Array }) {
    const curve = curveByName('secp256k1');
    const { r, s, yParity } = this.raw;
    const x = ((yParity === 1 ? -s : s) * r - bytesToBigint(this.calcHash(false))) * curve.invert(r);
    return { address: addr.fromPublicKey(curve.multiplyBase(x).toBytes()) };
  },
});

export class Network {
  readonly ledger = new Ledger();
  /** The active failures of nodes, each with the chain as it was when the failure began. */
  readonly cuts = new Map<Step<'cut-node'>, Ledger>();
  /** The nodes that have gone back to an old block. They pass no transaction on. */
  readonly rewound = new Map<string, Ledger>();
  /** The party whose node is pruned. The others can then tell it every outcome, as G8 requires. */
  pruned: string | undefined;
  readonly #cluster: Cluster;
  readonly #orders: Orders;
  #isBlockPlanned = false;
  /** The hashes of the mined transactions that the trace knows. */
  #noted = new Map<string, unknown>();

  constructor(cluster: Cluster, orders: Orders) {
    this.#orders = orders;
    this.#cluster = cluster;
    this.ledger.isAutomatic = false;
    this.ledger.funds.coin = 1_000n * ETHER;
  }

  serverFor(party: string): Server {
    const { world } = this.#cluster;
    const travel = (arrive: () => void): void => void world.after(5 + world.dice.below(60), arrive);
    return (body, reply) =>
      travel(() => {
        const { method, params } = JSON.parse(body);
        const given = this.#replyTo(party, method, params);
        world.log('node', () => `${party} ${method} ${JSON.stringify([params, given]).slice(0, 200)}`);
        travel(() => reply(given));
      });
  }

  changeBaseFee(gwei: number): void {
    this.ledger.baseFee += BigInt(gwei) * GWEI;
    this.#cluster.note({ type: 'base fee', party: '', gwei: Number(this.ledger.baseFee / GWEI) });
  }

  /** Mines a transfer that looks like the order with this value, but was not signed for it. */
  mineEqual(from: string, to: string, wei: bigint): void {
    this.ledger.mineForeign(from, to, wei);
    const { hash } = this.ledger.mined.findLast(({ value }) => value === wei)!;
    this.#cluster.note({ type: 'equal transfer', party: '', hash, wei: String(wei) });
    this.changed();
  }

  /** Adds the chain's changes to the trace, and mines blocks until all transactions are final. */
  changed(): void {
    const { ledger } = this;
    const cluster = this.#cluster;
    const mined = new Map(
      ledger.mined.map(({ hash, value, nonce }) => [hash, this.#paymentOf(value, nonce)]),
    );
    for (const { hash } of cluster.trace.all('equal transfer')) mined.delete(hash);
    for (const hash of this.#noted.keys())
      if (!mined.has(hash)) cluster.note({ type: 'undone', party: '', hash });
    for (const [hash, payment] of mined)
      if (!this.#noted.has(hash)) cluster.note({ type: 'transferred', party: '', hash, ...payment });
    this.#noted = mined;
    const isBusy = ledger.pool.length > 0 || ledger.mined.some(({ block }) => block > ledger.final);
    if (this.#isBlockPlanned || !isBusy) return;
    this.#isBlockPlanned = true;
    cluster.world.after(BLOCK_MILLIS, () => {
      this.#isBlockPlanned = false;
      ledger.mine();
      ledger.final = Math.max(ledger.final, ledger.height - FINAL_DEPTH);
      this.changed();
    });
  }

  #paymentOf(value: bigint, nonce: number): { readonly wei: string; readonly batch: string | undefined } {
    return { wei: String(value), batch: this.#orders.batchOf(value, nonce) };
  }

  #replyTo(party: string, method: string, params: readonly unknown[]): Reply {
    const [cut, stuck] = [...this.cuts].find(([each]) => each.party === party) ?? [];
    const how = cut?.how;
    if (how === 'down') return { code: 'ECONNREFUSED' };
    if (method === 'eth_sendRawTransaction') {
      const { value, nonce } = Transaction.fromHex(params[0] as string).raw;
      const payment = this.#paymentOf(value, Number(nonce));
      this.#cluster.note({ type: 'offered', party, ...payment, nonce: Number(nonce) });
    }
    const isStuck =
      method !== 'eth_sendRawTransaction' &&
      (how === 'stuck'
        ? this.#cluster.world.dice.oneIn(2)
        : how === 'mostly stuck' && params[0] !== 'finalized');
    let answer: object;
    this.ledger.prunedUpTo = party === this.pruned ? this.ledger.final : 0;
    try {
      answer = {
        result: (this.rewound.get(party) ?? (isStuck ? stuck! : this.ledger)).answer(method, params),
      };
    } catch (error) {
      if (!(error instanceof NodeRefusal)) throw error;
      answer = { error: { code: -32000, message: error.message } };
    }
    this.ledger.prunedUpTo = 0;
    if (method === 'eth_sendRawTransaction') {
      this.changed();
      if (how === 'loses answers') return { code: 'ECONNRESET' };
    }
    return { status: 200, body: JSON.stringify({ jsonrpc: '2.0', id: 1, ...answer }) };
  }
}
