/**
 * The JSON-RPC endpoint of an in-memory daemon, alice. The fixture has an Ethereum key, a node that the test
 * controls, and a peer, bob, who decides on each request.
 */
import assert from 'node:assert/strict';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { after, mock } from 'node:test';
import type { HttpServer } from '#src/apps/endpoints/http/http-server.js';
import { type ApiLimits, serveApplications } from '#src/apps/endpoints/http/server.js';
import { whenAborted } from '#src/core/abort-signal.js';
import type { MpcError } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Decision } from '#src/signer/daemon/approvals/approval-request.js';
import { type Client, secretText } from '#src/signer/service/clients/clients.js';
import { Transactions } from '#src/treasury/ethereum/transactions.js';
import { Nodes } from '#src/treasury/nodes/nodes.js';
import { TestAuthority } from '../network/certs.js';
import { TestNode } from '../network/chain-node.js';
import { until } from '../until.js';
import { DaemonsWithKey } from './daemons.js';
import { APPROVED, DurablePair } from './durable.js';

/** The ids of a chain that has a configured node, and of a chain that has none. */
export const [CHAIN, BARE_CHAIN] = [1, 10];
export const PAYEE = `0x${'35'.repeat(20)}`;
export const REJECTED: Decision = { decision: 'rejected', by: 'user', reason: 'not this month' };

export interface Answer {
  readonly id?: unknown;
  readonly result?: string;
  readonly error?: {
    readonly code: number;
    readonly message: string;
    readonly data?: { readonly code: string; readonly request?: string; readonly rate?: object };
  };
}

export interface EndpointCallOptions {
  /** The part of the URL after `/v1/ethereum/`. */
  readonly at?: string | undefined;
  /** A request id. If it is set, `DELETE /v1/requests/ID` is sent instead of the JSON-RPC call. */
  readonly withdraws?: string | undefined;
  readonly client?: Client;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** Whether the caller closes its connection as soon as it has sent the call. */
  readonly hangsUp?: boolean;
}

export class JsonRpcEndpoint {
  /** The endpoint's access log entries and warnings. */
  readonly logged: string[] = [];
  /** bob's decision on new requests. If it is undefined, they wait for {@link decide}. */
  decision: Decision | undefined = APPROVED;
  client!: Client;
  #server!: HttpServer;
  readonly #waiting = new Map<string, (decision: Decision) => void>();
  #accounts = 0;

  private constructor(
    readonly pair: DurablePair,
    readonly node: TestNode,
    private readonly authority: TestAuthority,
  ) {}

  static async open(): Promise<JsonRpcEndpoint> {
    const shared = new DaemonsWithKey(['alice', 'bob'], 2, curveByName('secp256k1'));
    const pair = await DurablePair.of(shared);
    const endpoint = new JsonRpcEndpoint(pair, await TestNode.start(CHAIN), await TestAuthority.create());
    pair.daemons.kill('bob');
    await pair.daemons.start('bob', {
      approval: async ({ id }, signal) =>
        endpoint.decision ??
        (await new Promise<Decision>((resolve, reject) => {
          endpoint.#waiting.set(id, resolve);
          whenAborted(signal, reject);
        })),
    });
    const kinds = ['ethereum', 'ethereum-message', 'ethereum-typed-data'];
    await (await pair.ask({ name: 'treasury', curve: 'secp256k1', kinds, detach: true }, 'keygen')).outcome;
    endpoint.client = pair.alice.clients.add({ name: 'tools', keys: ['treasury', pair.key], may: ['sign'] });
    await endpoint.serve();
    after(async () => {
      await endpoint.#server.close();
      endpoint.node.stop();
      shared[Symbol.dispose]();
    });
    return endpoint;
  }

  /** Closes the previous endpoint, and opens one for alice's current daemon. */
  async serve(
    tls = true,
    { transactions: most, ...limits }: Partial<ApiLimits> & { transactions?: number } = {},
  ): Promise<void> {
    await this.#server?.close();
    const { context } = this.pair;
    const nodes = new Nodes([{ chain: CHAIN, url: this.node.url }], context.service.context);
    const warn = (error: MpcError): void => {
      if (error.code === 'BUG') assert.fail(error);
      this.logged.push(error.message);
    };
    const payments = context.addPayments({ nodes, most, warn });
    payments.resume();
    this.#server = await serveApplications({
      address: {
        host: '127.0.0.1',
        port: 0,
        address: '',
        tls,
      },
      identity: tls ? await this.authority.issue(['localhost']) : undefined,
      context,
      ethereum: { nodes, transactions: payments.transactions },
      version: '0.0.0',
      limits,
      log: (access) => this.logged.push(JSON.stringify(access)),
      failed: assert.fail,
    });
  }

  /**
   * Stops alice's monotonic clock. The durations of her calls then depend only on `pair.ahead`, and not on
   * the machine's load.
   */
  holdTime(): void {
    const { clock } = this.pair.alice.context;
    const held = clock.millis() - this.pair.ahead;
    clock.millis = () => Math.ceil(held) + this.pair.ahead;
  }

  /**
   * Runs `call`, which must call `eth_sendTransaction` or `eth_signTransaction`. `arrived` resolves when
   * alice has started to handle that call.
   */
  arrival<T>(call: () => Promise<T>): { readonly answer: Promise<T>; readonly arrived: Promise<unknown> } {
    const submitSpy = mock.method(Transactions.prototype, 'submit');
    const arrived = until(() => submitSpy.mock.callCount(), 'the call arrives').finally(() =>
      submitSpy.mock.restore(),
    );
    return { answer: call(), arrived };
  }

  get port(): number {
    return this.#server.port;
  }

  /**
   * The number of HTTP requests that the endpoint has answered, including those whose caller had
   * disconnected.
   */
  get answered(): number {
    return this.logged.filter((line) => line.includes('"status"')).length;
  }

  async post(
    body: string,
    options?: EndpointCallOptions,
  ): Promise<{ readonly status: number; readonly text: string }> {
    const response = await this.begin(body, options);
    return { status: response.statusCode!, text: (await response.toArray()).join('') };
  }

  /** Sends an HTTP request, and returns the response without reading its body. */
  begin(body: string, options: EndpointCallOptions = {}): Promise<IncomingMessage> {
    const { at = String(CHAIN), client = this.client, signal, withdraws } = options;
    const [method, path] = withdraws
      ? ['DELETE', `/v1/requests/${withdraws}`]
      : ['POST', `/v1/ethereum/${at}`];
    const headers = {
      authorization: `Bearer ${client.accessKeyId}.${secretText(client.secret!)}`,
      ...options.headers,
    };
    const target = { host: '127.0.0.1', port: this.port, servername: 'localhost', ca: this.authority.cert };
    return new Promise((resolve, reject) => {
      const sent = request({ ...target, method, path, headers, signal }, resolve).on('error', reject);
      sent.end(body, () => options.hangsUp && sent.destroy());
    });
  }

  async call(
    method: string,
    params: readonly unknown[] = [],
    options?: EndpointCallOptions,
  ): Promise<Answer> {
    const { status, text } = await this.post(
      JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }),
      options,
    );
    assert.equal(status, 200, text);
    return JSON.parse(text);
  }

  async result(
    method: string,
    params: readonly unknown[] = [],
    options?: EndpointCallOptions,
  ): Promise<string> {
    const { result, error } = await this.call(method, params, options);
    assert.equal(error, undefined);
    return result!;
  }

  /** Returns the address of an unused derived key, and the URL suffix at which that address is an account. */
  async newAccount(): Promise<{ readonly from: string; readonly at: string }> {
    this.#accounts += 1;
    const at = `${CHAIN}?path=0/${this.#accounts}`;
    return { from: (await this.result('eth_accounts', [], { at }))[0]!, at };
  }

  /** The ids of alice's open requests, the oldest first. */
  get openNow(): string[] {
    return [...this.pair.alice.daemon.durable.after()]
      .filter(({ until }) => until === undefined)
      .map(({ id }) => id);
  }

  /**
   * Waits until alice has exactly `count` open requests and all of them wait at bob. Returns {@link openNow}.
   */
  open(count: number): Promise<string[]> {
    return until(async () => {
      const ids = this.openNow;
      return ids.length === count && ids.every((id) => this.#waiting.has(id)) ? ids : undefined;
    }, `${count} requests are open`);
  }

  decide(id: string | undefined, decision: Decision = APPROVED): void {
    this.#waiting.get(id!)!(decision);
  }

  /** Kills alice, and starts her again. */
  async restart(): Promise<void> {
    await this.pair.restart();
    await this.serve();
  }
}
