// A property test with random rules and messages. anvil executes the messages that the rules allow, using the
// real contracts of Safe, Uniswap and ERC-4337.
import { after, test } from 'node:test';
import * as viem from 'viem';
import { getUserOperationTypedData, toPackedUserOperation } from 'viem/account-abstraction';
import { published, standIn } from '../../support/chain/artifacts.js';
import { type Call, Chain, type Contract, call } from '../../support/chain/chain.js';
import {
  amountOf,
  checkProperties,
  limitsOf,
  type Outcome,
  PROCEEDS,
  scaled,
  some,
  type Trial,
  type World,
} from '../../support/chain/properties.js';
import {
  BOB,
  CONTEXT,
  json,
  KEY,
  packed,
  STRANGER,
  safeTx,
  userOperation,
  WALLET,
} from '../../support/input/wrapped-calls.js';
import { type Chance, either } from '../../support/torture.js';

type Address = viem.Address;

const chain = await Chain.start(1);
const { node } = chain;
after(() => node.stop());
const [NONE, RELAYER, PLENTY] = [viem.zeroAddress, chain.stranger.address, 10n ** 24n];
const payees: Address[] = [BOB, `0x${'36'.repeat(20)}`];
const DEAD = '0x000000000000000000000000000000000000dEaD';

/** Executes a transaction. Returns its fee, or `undefined` if it has reverted. */
async function mine(method: string, transaction: unknown): Promise<bigint | undefined> {
  const hash = await node.call(method, transaction);
  await node.call('evm_mine');
  const { status, gasUsed, effectiveGasPrice } = await node.call<viem.RpcTransactionReceipt>(
    'eth_getTransactionReceipt',
    hash,
  );
  return status === '0x1' ? BigInt(gasUsed) * BigInt(effectiveGasPrice) : undefined;
}

const sendAs = (from: Address, { to, data }: Call): Promise<bigint | undefined> =>
  mine('eth_sendTransaction', { from, to, data, gas: viem.toHex(9_000_000) });

const [usdc, usdt, bought] = [
  await chain.deploy(standIn('Usdc')),
  await chain.deploy(standIn('Usdc')),
  await chain.deploy(standIn('Usdc')),
];
const weth = await chain.deploy(published('WETH9'));
const disperse = await chain.deploy(standIn('Disperse'));
const vault = await chain.deploy(standIn('Vault'), usdc.address);
const probe = await chain.deploy(standIn('Balances'));
const pools = await chain.deploy(published('UniswapV2Factory'), NONE);
const router = await chain.deploy(published('SwapRouter02'), pools.address, NONE, NONE, weth.address);
const multiSend = await chain.deploy(published('MultiSendCallOnly'));
const safe = await chain.place(published('Safe'), `0x${'51'.repeat(20)}`);
const entryPoint = await chain.deploy(published('EntryPoint'));
const factory = await chain.deploy(published('SimpleAccountFactory'), entryPoint.address);
const smart: Contract = {
  ...published('SimpleAccount'),
  address: await chain.read(factory, 'getAddress', KEY, 0n),
};
const accounts = [KEY, safe.address, smart.address];

await node.call('anvil_autoImpersonateAccount', true);
await node.call('evm_setAutomine', false);
const creator = await chain.read<Address>(entryPoint, 'senderCreator');
for (const address of [creator, ...accounts]) await node.fund(address, PLENTY);
await sendAs(creator, call(factory, 'createAccount', [KEY, 0n]));
await sendAs(RELAYER, call(safe, 'setup', [[KEY], 1n, NONE, '0x', NONE, NONE, 0n, NONE]));
await sendAs(RELAYER, call(pools, 'createPair', [usdc.address, bought.address]));
const pool: Contract = { ...published('UniswapV2Pair'), address: await chain.read(pools, 'allPairs', 0n) };
for (const token of [usdc, bought]) await sendAs(RELAYER, call(token, 'mint', [pool.address, PLENTY]));
await sendAs(RELAYER, call(pool, 'mint', [RELAYER]));
for (const token of [usdc, usdt])
  for (const account of accounts) {
    await sendAs(RELAYER, call(token, 'mint', [account, PLENTY]));
    for (const spender of [...accounts, disperse.address, vault.address, router.address])
      await sendAs(account, call(token, 'approve', [spender, PLENTY]));
  }
const nonce = await chain.client.getTransactionCount({ address: KEY });

const assets = Object.entries({
  ETH: NONE,
  USDC: usdc.address,
  USDT: usdt.address,
  [PROCEEDS]: bought.address,
});
const owners = [
  ...accounts,
  ...payees,
  STRANGER,
  DEAD,
  ...[weth, vault, router, pool].map(({ address }) => address),
];
const balances = (): Promise<bigint[]> =>
  chain.read(
    probe,
    'read',
    assets.map(([, address]) => address),
    owners,
  );
const before = await balances();

/**
 * Runs `act`, measures the balance changes, and reverts the chain, so that every message runs on the same
 * state. `act` returns the fee that `payer` has paid.
 */
async function outcomeOf(
  payer: Address,
  act: () => Promise<bigint | undefined>,
): Promise<Outcome | undefined> {
  const snapshot = await node.call('evm_snapshot');
  const fee = await act();
  const changes = (await balances()).map((balance, at) => {
    const [owner, [asset]] = [owners[at % owners.length]!, assets[Math.floor(at / owners.length)]!];
    const gain = scaled(balance - before[at]!, asset === 'ETH' ? 18 : 6);
    return { owner, asset, gain: asset === 'ETH' && owner === payer ? gain + (fee ?? 0n) : gain };
  });
  await node.call('evm_revert', snapshot);
  return fee === undefined ? undefined : { changes, fee };
}

const relay = async (sent: Call): Promise<bigint | undefined> => (await sendAs(RELAYER, sent)) && 0n;

const recipient = (chance: Chance): Address => chance.pick([...payees, ...payees, ...payees, STRANGER, DEAD]);
const token = (chance: Chance): Contract => chance.pick([usdc, usdc, usdt]);
const attached = (chance: Chance): bigint => chance.pick([0n, 1n, amountOf(chance, 18)]);
const swap = (chance: Chance): Call =>
  call(
    router,
    'swapExactTokensForTokens',
    [amountOf(chance, 6), 0n, [usdc.address, bought.address], recipient(chance)],
    attached(chance),
  );

const CALLS: Record<string, (chance: Chance) => Call> = {
  coin: (chance) => ({ to: recipient(chance), value: amountOf(chance, 18), data: '0x' }),
  transfer: (chance) => call(token(chance), 'transfer', [recipient(chance), amountOf(chance, 6)]),
  transferFrom: (chance) =>
    call(token(chance), 'transferFrom', [chance.pick(accounts), recipient(chance), amountOf(chance, 6)]),
  disperse: (chance) => {
    const all = some(chance, 4, () => recipient(chance));
    return call(disperse, 'disperseToken', [token(chance).address, all, all.map(() => amountOf(chance, 6))]);
  },
  wrap: (chance) => call(weth, 'deposit', [], amountOf(chance, 18)),
  deposit: (chance) => call(vault, 'deposit', [amountOf(chance, 6), recipient(chance)]),
  swap,
  multicall: (chance) =>
    call(router, 'multicall', [some(chance, 2, () => swap(chance).data)], attached(chance)),
};

type Wrapped = Omit<Trial, 'shapes'>;

const feesOf = (chance: Chance): viem.FeeValuesEIP1559 => {
  const price = viem.parseGwei(chance.pick(['1', '1', '9', '900']));
  return { maxFeePerGas: price, maxPriorityFeePerGas: price };
};

function transaction(chance: Chance, sent: Call, then?: () => Promise<unknown>): Wrapped {
  const fields = { ...sent, ...feesOf(chance), chainId: 1, nonce, gas: 1_000_000n };
  const act = async (): Promise<bigint | undefined> => {
    const fee = await mine('eth_sendRawTransaction', await WALLET.signTransaction(fields));
    await then?.();
    return fee;
  };
  return {
    kind: 'ethereum',
    message: viem.hexToBytes(viem.serializeTransaction(fields)),
    run: () => outcomeOf(KEY, act),
  };
}

const typed = (
  data: unknown,
  payer: Address,
  use: (signature: viem.Hex) => Promise<bigint | undefined>,
): Wrapped => ({
  kind: 'ethereum-typed-data',
  message: json(data),
  run: ({ digests }) =>
    outcomeOf(payer, async () => use(await WALLET.sign({ hash: viem.toHex(digests[0]!.digest) }))),
});

type SafeCall = Call & { readonly operation: number };

const batch = (calls: readonly Call[]): SafeCall =>
  calls.length === 1
    ? { ...calls[0]!, operation: 0 }
    : { ...call(multiSend, 'multiSend', [packed(...calls)]), operation: 1 };

const exec = ({ to, value, data, operation }: SafeCall, signature: viem.Hex): Call =>
  call(safe, 'execTransaction', [to, value, data, operation, 0n, 0n, 0n, NONE, NONE, signature]);

/** A Safe accepts this value as the signature of the owner who sends the transaction. */
const BY_SENDER = viem.concatHex([viem.pad(KEY), viem.zeroHash, '0x01']);

const executeBatch = (calls: readonly Call[]): Call =>
  call(smart, 'executeBatch', [calls.map(({ to, value, data }) => [to, value, data])]);

/** The spender takes the whole allowance that the key has given it. */
async function withdraw(contract: Contract, spender: Address): Promise<void> {
  await node.fund(spender);
  await sendAs(
    spender,
    call(contract, 'transferFrom', [KEY, spender, await chain.read(contract, 'allowance', KEY, spender)]),
  );
  await node.fund(spender, 0n);
}

const WRAPPERS = {
  transaction: (chance, calls) => transaction(chance, calls(1)[0]!),
  approve: (chance) => {
    const [spender, contract] = [chance.pick([BOB, STRANGER]), token(chance)];
    return transaction(chance, call(contract, 'approve', [spender, amountOf(chance, 6)]), () =>
      withdraw(contract, spender),
    );
  },
  authorization: (chance) => {
    const contract = token(chance);
    const message = {
      from: KEY,
      to: recipient(chance),
      value: amountOf(chance, 6),
      validAfter: 0n,
      validBefore: 2n ** 40n,
      nonce: viem.zeroHash,
    };
    const members = viem.parseAbiParameters(
      'address from, address to, uint256 value, uint256 validAfter, uint256 validBefore, bytes32 nonce',
    );
    const domain = { name: 'USD Coin', version: '2', chainId: 1, verifyingContract: contract.address };
    const data = {
      types: { TransferWithAuthorization: members },
      primaryType: 'TransferWithAuthorization',
      domain,
      message,
    };
    return typed(data, KEY, (signature) => {
      const { v, r, s } = viem.parseSignature(signature);
      return relay(call(contract, 'transferWithAuthorization', [...Object.values(message), v, r, s]));
    });
  },
  permit: (chance) => {
    const [spender, contract] = [chance.pick([BOB, STRANGER]), token(chance)];
    const message = { owner: KEY, spender, value: amountOf(chance, 6), nonce: 0n, deadline: 2n ** 40n };
    const members = viem.parseAbiParameters(
      'address owner, address spender, uint256 value, uint256 nonce, uint256 deadline',
    );
    const domain = { name: 'USD Coin', version: '2', chainId: 1, verifyingContract: contract.address };
    return typed(
      { types: { Permit: members }, primaryType: 'Permit', domain, message },
      KEY,
      async (signature) => {
        const { v, r, s } = viem.parseSignature(signature);
        const fee = await relay(
          call(contract, 'permit', [KEY, spender, message.value, message.deadline, v, r, s]),
        );
        await withdraw(contract, spender);
        return fee;
      },
    );
  },
  execTransaction: (chance, calls) =>
    transaction(chance, { ...exec(batch(calls(4)), BY_SENDER), value: chance.pick([0n, attached(chance)]) }),
  SafeTx: (_, calls) => {
    const sent = batch(calls(4));
    const data = safeTx(sent, { chainId: 1, verifyingContract: safe.address });
    return typed({ ...data, message: { ...data.message, nonce: 0 } }, safe.address, (signature) =>
      relay(exec(sent, signature)),
    );
  },
  executeBatch: (chance, calls) => transaction(chance, executeBatch(calls(4))),
  userOperation: (chance, calls) => {
    const operation = userOperation(executeBatch(calls(4)), {
      ...feesOf(chance),
      nonce: 0n,
      callGasLimit: 600_000n,
    });
    const data = getUserOperationTypedData({
      chainId: 1,
      entryPointAddress: entryPoint.address,
      userOperation: operation,
    });
    // The gas payment of the account either goes to the beneficiary or stays at the EntryPoint, so the fee is
    // the sum of both balances.
    return typed(data, smart.address, async (signature) => {
      const beneficiary: Address = `0x${'77'.repeat(20)}`;
      const fee = await relay(
        call(entryPoint, 'handleOps', [[toPackedUserOperation({ ...operation, signature })], beneficiary]),
      );
      return fee === undefined
        ? undefined
        : (await chain.balance(beneficiary)) + (await chain.balance(entryPoint.address));
    });
  },
} satisfies Record<string, (chance: Chance, calls: (most: number) => Call[]) => Wrapped>;

/** For each of `accounts`, the wrappers that spend from that account. */
const WAYS = [
  ['transaction', 'transaction', 'transaction', 'approve', 'authorization', 'permit'],
  ['execTransaction', 'SafeTx'],
  ['executeBatch', 'userOperation'],
] as const;

function trialOf(chance: Chance, account: number, calls: readonly string[]): Trial {
  const way = chance.pick<keyof typeof WRAPPERS>(chance.between(0, 5) === 0 ? WAYS.flat() : WAYS[account]!);
  const shapes: string[] = [way];
  const next = (): Call => {
    shapes.push(chance.pick(calls));
    return CALLS[shapes.at(-1)!]!(chance);
  };
  return { ...WRAPPERS[way](chance, (most) => some(chance, most, next)), shapes };
}

/**
 * Builds a random catalog. A contract entry normally declares what its function pays. If an argument selects
 * the token, the entry may have only the function's signature.
 */
function catalogOf(chance: Chance): object {
  const entry = (abi: string, asset: string, amount: string, to: string): object => ({
    functions: [asset !== 'USDC' && chance.pick([true, false]) ? { abi } : { abi, asset, amount, to }],
  });
  const contracts: [string, Contract, object?][] = [
    ['Safe', safe],
    ['Account', smart],
    ['EntryPoint', entryPoint],
    ['WETH', weth],
    ['MultiSend', multiSend, { delegate: true }],
    [
      'Disperse',
      disperse,
      entry(
        'function disperseToken(address token, address[] recipients, uint256[] values)',
        'token',
        'values',
        'recipients',
      ),
    ],
    [
      'Vault',
      vault,
      entry('function deposit(uint256 assets, address receiver)', 'USDC', 'assets', 'receiver'),
    ],
    [
      'Router',
      router,
      entry(
        'function swapExactTokensForTokens(uint256 amountIn, uint256 amountOutMin, address[] path, address to) payable',
        'path[0]',
        'amountIn',
        'to',
      ),
    ],
  ];
  return {
    tokens: assets.slice(1).map(([symbol, address]) => ({ chain: 1, address, symbol, decimals: 6 })),
    contracts: contracts.map(([name, { address }, more]) => ({ chain: 1, address, name, ...more })),
  };
}

/**
 * The scenarios for one simulated day: the calls that are made, and the contract that the day's rules name.
 */
const THEMES: readonly (readonly [calls: readonly string[], contract?: Address])[] = [
  [Object.keys(CALLS)],
  [Object.keys(CALLS)],
  [['coin', 'coin', 'transfer', 'disperse']],
  [['transferFrom', 'transferFrom', 'transfer']],
  [['swap', 'multicall'], router.address],
];

const world: World = {
  key: CONTEXT.key,
  chain: 1,
  coin: 'ETH',
  assets: ['ETH', 'USDC', 'USDT'],
  accounts,
  payees,
  strangers: [STRANGER],
  unspendable: [DEAD],
  shapes: [...Object.keys(CALLS), ...Object.keys(WRAPPERS)],
  day(chance) {
    const account = chance.between(0, accounts.length);
    const [calls, contract] = chance.pick(THEMES);
    const wide = {
      chain: 1,
      allow: ['calls', 'delegatecalls'],
      account: account === 0 ? undefined : accounts[account],
    };
    const limited = chance
      .shuffle(['ETH', 'ETH', 'USDC', 'USDC', 'USDT'])
      .slice(chance.between(0, 4))
      .map((asset) => ({
        ...limitsOf(chance),
        chain: 1,
        asset,
        any: 'function',
        ...chance.pick([{}, { fee: '0.01' }, { fee: '0.01', feesPerDay: '0.02' }, {}]),
        ...(chance.between(0, 6) > 0 && {
          ...wide,
          contract,
          value: asset === 'ETH' ? undefined : chance.pick([undefined, '2']),
        }),
      }));
    const rules = chance.between(0, 8) === 0 ? [wide] : limited;
    return { catalog: catalogOf(chance), rules, next: () => trialOf(chance, account, calls) };
  },
};

test('balance changes on Ethereum stay within the rules and match the summary', (t) =>
  checkProperties(t, world, either(30, 250)));
