/** A local chain with a third-party account, which deploys contracts, relays signatures and fills orders. */
import assert from 'node:assert/strict';
import * as viem from 'viem';
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts';
import { type Anvil, startAnvil } from '../programs/anvil.js';
import type { Artifact } from './artifacts.js';

export interface Contract {
  readonly address: viem.Address;
  readonly abi: viem.Abi;
}

/** A contract call, in the form that transactions, Safes and smart accounts accept. */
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

  /** Waits for a transaction's receipt, and asserts that the transaction has succeeded. */
  async mined(hash: viem.Hex): Promise<viem.TransactionReceipt> {
    const receipt = await this.client.waitForTransactionReceipt({ hash });
    assert.equal(receipt.status, 'success');
    return receipt;
  }

  async send(
    transaction: Transaction,
    account: viem.Account = this.stranger,
  ): Promise<viem.TransactionReceipt> {
    // Use a fixed gas limit. The estimate for a call to a liquidity pool is too low if the next block has a
    // later timestamp.
    const gas = account === this.stranger ? 15_000_000n : undefined;
    return await this.mined(await this.walletOf(account).sendTransaction({ gas, ...transaction }));
  }

  async deploy({ abi, bytecode }: Artifact, ...args: unknown[]): Promise<Contract> {
    const { contractAddress } = await this.send({ data: viem.encodeDeployData({ abi, bytecode, args }) });
    return { abi, address: viem.getAddress(contractAddress!) };
  }

  /**
   * Installs a contract at its well-known address. The constructor runs at that address, but its storage
   * writes and the contracts that it deploys are lost.
   */
  async place({ abi, bytecode }: Artifact, address: viem.Address): Promise<Contract> {
    await this.node.call('anvil_setCode', address, bytecode);
    await this.node.call('anvil_setCode', address, (await this.client.call({ to: address })).data);
    return { abi, address };
  }

  async read<Result = bigint>(contract: Contract, functionName: string, ...args: unknown[]): Promise<Result> {
    return (await this.client.readContract({ ...contract, functionName, args })) as Result;
  }

  /** Returns the balance of `address` in `token`, or in the chain's native coin if no token is given. */
  balance(address: viem.Address, token?: Contract): Promise<bigint> {
    return token === undefined ? this.client.getBalance({ address }) : this.read(token, 'balanceOf', address);
  }

  /** Runs `action`, and returns by how much it has changed the {@link balance} of `address`. */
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
