/** A local chain, and a stranger on it who deploys contracts, relays signatures and fills orders. */
import assert from 'node:assert/strict';
import * as viem from 'viem';
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts';
import { type Anvil, startAnvil } from '../programs/anvil.js';
import type { Artifact } from './artifacts.js';

export interface Contract {
  readonly address: viem.Address;
  readonly abi: viem.Abi;
}

/** A call as transactions, Safes and smart accounts take it. */
export interface Call {
  readonly to: viem.Address;
  readonly data: viem.Hex;
  readonly value: bigint;
}

export type Transaction = Partial<Call> & {
  readonly gas?: bigint;
  readonly authorizationList?: viem.SignedAuthorization[];
};

export const call = ({ address, abi }: Contract, name: string, args: unknown[] = [], value = 0n): Call => ({
  to: address,
  data: viem.encodeFunctionData({ abi, functionName: name, args }),
  value,
});

export const newAddress = (): viem.Address => privateKeyToAccount(generatePrivateKey()).address;

export type Wallet = viem.WalletClient<viem.Transport, viem.Chain, viem.Account>;

export class Chain {
  readonly node: Anvil;
  readonly client: viem.PublicClient;
  readonly strangerKey = generatePrivateKey();
  readonly stranger = privateKeyToAccount(this.strangerKey);

  private constructor(node: Anvil) {
    this.node = node;
    this.client = viem.createPublicClient({ transport: viem.http(node.url), pollingInterval: 20 });
  }

  static async start(id: number): Promise<Chain> {
    const chain = new Chain(await startAnvil(id));
    await chain.node.fund(chain.stranger.address, viem.parseEther('100000'));
    return chain;
  }

  walletOf(account: viem.Account): Wallet {
    const { url, chainId: id } = this.node;
    const nativeCurrency = { name: 'coin', symbol: 'coin', decimals: 18 };
    const chain = { id, name: 'anvil', nativeCurrency, rpcUrls: { default: { http: [url] } } };
    return viem.createWalletClient({ account, chain, transport: viem.http() });
  }

  /** The receipt of a transaction, which must have succeeded. */
  async mined(hash: viem.Hex): Promise<viem.TransactionReceipt> {
    const receipt = await this.client.waitForTransactionReceipt({ hash });
    assert.equal(receipt.status, 'success');
    return receipt;
  }

  async send(
    transaction: Transaction,
    account: viem.Account = this.stranger,
  ): Promise<viem.TransactionReceipt> {
    // An estimate is too low for a pool if the next block has a later second.
    const gas = account === this.stranger ? 15_000_000n : undefined;
    return await this.mined(await this.walletOf(account).sendTransaction({ gas, ...transaction }));
  }

  async deploy({ abi, bytecode }: Artifact, ...args: unknown[]): Promise<Contract> {
    const { contractAddress } = await this.send({ data: viem.encodeDeployData({ abi, bytecode, args }) });
    return { abi, address: viem.getAddress(contractAddress!) };
  }

  /**
   * Puts a contract at its well-known address. The constructor runs there, but what it stores or deploys is
   * lost.
   */
  async place({ abi, bytecode }: Artifact, address: viem.Address): Promise<Contract> {
    await this.node.call('anvil_setCode', address, bytecode);
    await this.node.call('anvil_setCode', address, (await this.client.call({ to: address })).data);
    return { abi, address };
  }

  async read<Result = bigint>(contract: Contract, functionName: string, ...args: unknown[]): Promise<Result> {
    return (await this.client.readContract({ ...contract, functionName, args })) as Result;
  }

  /** What `address` has of a token, or of the chain's coin. */
  balance(address: viem.Address, token?: Contract): Promise<bigint> {
    return token === undefined ? this.client.getBalance({ address }) : this.read(token, 'balanceOf', address);
  }

  /** By how much `action` changes that balance. */
  async gain(
    address: viem.Address,
    token: Contract | undefined,
    action: () => Promise<unknown>,
  ): Promise<bigint> {
    const before = await this.balance(address, token);
    await action();
    return (await this.balance(address, token)) - before;
  }
}
