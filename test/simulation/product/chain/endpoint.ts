/**
 * Runs the real JSON-RPC endpoint of one party, with the simulated node behind it and fake sockets for its
 * callers.
 */
import { EventEmitter } from 'node:events';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { EthereumEndpoint, type EthereumHttpRequest } from '#src/apps/endpoints/http/ethereum.js';
import { asMpcError, type MpcError } from '#src/core/errors.js';
import { preload } from '#src/core/on-demand.js';
import { ENCODINGS } from '#src/mpc/crypto/curve/encodings.js';
import type { Affine } from '#src/mpc/crypto/kernel/points.js';
import type { SentTransaction } from '#src/signer/public-types/sent-transaction.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { Nodes } from '#src/treasury/nodes/nodes.js';
import { approveByTwo } from '../approvers.js';
import type { Cluster } from '../cluster.js';
import type { Step } from '../plan.js';
import { Disconnected, type Running, type Site } from '../site.js';
import { Chain } from './chain.js';
import { endpointOf } from './draws.js';
import { urlOf } from './http.js';
import { IntendedPayments } from './intended-payments.js';
import { Node } from './node.js';

// Load the libraries now. Loading takes real time, which must not pass during a simulated run.
await preload('chains');
// The endpoint gets an account's address together with its PEM, and the PEM needs both coordinates of a point
// on the real curve. The simulation chooses the treasury's key so that its encoding is also such a point.
Object.assign(ENCODINGS.secp256k1, {
  forUsers: (point: Affine): Uint8Array => {
    const bytes = ENCODINGS.secp256k1.compressed(point);
    return secp256k1.utils.isValidPublicKey(bytes) ? secp256k1.Point.fromBytes(bytes).toBytes(false) : bytes;
  },
});

export interface RpcAnswer<T = string> {
  readonly result?: T;
  readonly error?: {
    readonly code: number;
    readonly message: string;
    readonly data?: { readonly code?: string; readonly transaction?: SentTransaction };
  };
}

export type Patience = Pick<Step<'send'>, 'tool' | 'timeout'>;

export const PATIENT: Patience = { tool: 'patient', timeout: 0 };

export class Endpoint {
  readonly party: string;
  readonly chain: Chain;
  readonly node: Node;
  readonly orders: IntendedPayments;
  /** Set to true when the run's final phase begins. Callers get no answers after that. */
  isClosed = false;
  readonly #cluster: Cluster;
  readonly #served = new WeakMap<Running, EthereumEndpoint>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.party = endpointOf(cluster.plan);
    this.chain = new Chain(cluster, this.party);
    this.orders = new IntendedPayments(cluster);
    this.node = new Node(cluster, this.chain, this.orders);
  }

  get site(): Site {
    return this.#cluster.at(this.party);
  }

  /**
   * Called when a daemon starts. Like `serve`, this opens the endpoint only after the daemon has resumed its
   * durable requests.
   */
  started(party: string, running: Running): void {
    if (party !== this.party) return;
    const { daemon, end } = running;
    const [read, resume] = [daemon.validate.bind(daemon), daemon.durable.resume.bind(daemon.durable)];
    daemon.validate = (content) => {
      for (const { kind, message } of content.operation === 'sign' ? content.items : [])
        if (kind === 'ethereum') this.orders.register(message);
      return read(content);
    };
    daemon.durable.resume = async () => {
      await resume();
      if (!end.signal.aborted) this.#open(running);
    };
  }

  /**
   * Called for each audit record. Adds the party's records about its transactions to the trace, and schedules
   * the approvals for new payments.
   */
  recorded(party: string, event: AuditEvent): void {
    const cluster = this.#cluster;
    if (party !== this.party) return;
    if (event.event === 'transaction')
      cluster.note({ type: 'tracked', party, id: event.request, ...event.transaction });
    const isEnd = event.event === 'failed' || (event.event === 'decided' && event.decision !== 'approved');
    if (!isEnd && event.event !== 'requested') return;
    const { id } = event;
    const payment = this.orders.ofMessage(cluster.trace.last('requested', { id })?.message?.number ?? -1);
    if (payment === undefined) return;
    if (isEnd) cluster.note({ type: 'unsigned', party, id });
    else if (payment.approveAfter !== undefined)
      cluster.world.after(payment.approveAfter, () => approveByTwo(cluster, id));
  }

  /**
   * Makes a JSON-RPC call. Returns undefined if the caller gets no answer. That is always the case after the
   * party's machine has been lost, because the API client is lost with it and is not added again.
   */
  async call<T = string>(
    method: string,
    params: readonly unknown[],
    { tool, timeout }: Patience = PATIENT,
  ): Promise<RpcAnswer<T> | undefined> {
    const { world, trace } = this.#cluster;
    const { running } = this.site;
    const endpoint = running && this.#served.get(running);
    const session = running?.client();
    if (!endpoint || !session || this.isClosed || trace.last('lost', { party: this.party })) return undefined;
    const [socket, outgoing] = [new Socket(), new EventEmitter()];
    const posted = {
      session,
      chain: '1',
      query: tool === 'foundry' ? { wait: [String(timeout / 1_000)] } : {},
      body: Buffer.from(JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })),
      incoming: { socket, headers: {} },
      outgoing,
    };
    const answer = this.site
      .call(() => endpoint.answer(posted as unknown as EthereumHttpRequest))
      .then(
        (body): RpcAnswer<T> => {
          const parsed = JSON.parse(body);
          const isWithoutNonce = method === 'eth_sendTransaction' && !('nonce' in (params[0] as object));
          if (isWithoutNonce && parsed.result && socket.writable)
            this.#cluster.note({ type: 'hash-written', party: this.party, hash: parsed.result });
          return parsed;
        },
        (cause: unknown) => void (cause instanceof Disconnected || this.#failed(running, cause)),
      )
      .finally(() => outgoing.emit('close'));
    if (tool !== 'ethers' && tool !== 'viem') return await answer;
    const received = await Promise.race([answer, world.sleep(timeout).then(() => undefined)]);
    if (tool === 'viem') socket.destroy();
    return received;
  }

  #open(running: Running): void {
    const { party } = this;
    const { world } = this.#cluster;
    const { service, end } = running;
    try {
      const url = urlOf(this.node.serverFor(party), end.signal);
      const nodes = new Nodes([{ chain: 1, url }], service.context);
      const failed = (error: Error): void => this.#failed(running, error);
      const warn = (error: MpcError): void =>
        error.code === 'BUG' ? failed(error) : world.log(party, `warns: ${error.message}`);
      const payments = running.addPayments({ nodes, warn });
      payments.resume();
      const endpoint = new EthereumEndpoint({
        context: running,
        nodes,
        transactions: payments.transactions,
        failed,
      });
      this.#served.set(running, endpoint);
    } catch (error) {
      if (!end.signal.aborted) this.site.exit('does not start', error);
    }
  }

  #failed({ end }: Running, cause: unknown): void {
    const { code, message } = asMpcError(cause);
    if (code === 'BUG' && !end.signal.aborted)
      this.#cluster.note({ type: 'broke', party: this.party, reason: `reports a bug: ${message}` });
  }
}

class Socket extends EventEmitter {
  destroyed = false;

  get writable(): boolean {
    return !this.destroyed;
  }

  setTimeout = (): this => this;
  setKeepAlive = (): this => this;

  destroy(): void {
    this.destroyed = true;
    this.emit('close');
  }
}
