/** Treasury jobs with WETH and Uniswap. They use the contracts that Uniswap publishes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as viem from 'viem';
import { permit2, published } from '../support/chain/artifacts.js';
import { type Call, type Contract, call } from '../support/chain/chain.js';
import {
  allowDollars,
  approved,
  chain,
  dollars,
  entryOf,
  ether,
  FAR_AHEAD,
  own,
  permit,
  refused,
  send,
  shared,
  THIEF,
  usdc,
  weth,
} from './week.js';

/**
 * Sends a swap with a fixed gas limit. A pool needs more gas once the clock has moved past the second of its
 * last change, so an estimate may be too low by the time that the request is approved.
 */
const trade = (swap: Call): Promise<unknown> => send({ ...swap, gas: 500_000n });

/** Gives the chain's outside account 2,000,000 USDC and 1000 WETH, and allows `spender` to take them. */
export async function supply(spender: Contract): Promise<void> {
  await chain.send(call(usdc, 'mint', [chain.stranger.address, dollars('2000000')]));
  await chain.send(call(weth, 'deposit', [], ether('1000')));
  for (const token of [usdc, weth])
    await chain.send(call(token, 'approve', [spender.address, viem.maxUint256]));
}

/** Uniswap v2 with a pool in which 1 ETH costs 2000 USDC. */
const version2 = shared(async () => {
  const factory = await chain.deploy(published('UniswapV2Factory'), viem.zeroAddress);
  const router = await chain.deploy(published('UniswapV2Router02'), factory.address, weth.address);
  await supply(router);
  const amounts = [dollars('2000000'), ether('1000'), 0n, 0n];
  await chain.send(call(router, 'addLiquidity', [usdc.address, weth.address, ...amounts, THIEF, FAR_AHEAD]));
  const functions = [
    {
      abi: 'function swapExactTokensForETH(uint amountIn, uint amountOutMin, address[] calldata path, address to, uint deadline) external returns (uint[] memory amounts)',
      units: { amountOutMin: 'path[-1]', deadline: 'time' },
      asset: 'path[0]',
      amount: 'amountIn',
      to: 'to',
    },
    {
      abi: 'function addLiquidityETH(address token, uint amountTokenDesired, uint amountTokenMin, uint amountETHMin, address to, uint deadline) payable',
      units: { amountTokenMin: 'token', amountETHMin: 'ETH', deadline: 'time' },
      asset: 'token',
      amount: 'amountTokenDesired',
      to: 'to',
    },
  ];
  await permit({ contracts: [{ address: router.address, name: 'Uniswap v2', functions }] });
  await allowDollars(router.address, '50000');
  return { factory, router };
});

/**
 * Uniswap v3 with a pool in which 1 ETH costs 2000 USDC. Its router is listed in the approval policy with the
 * entry that `contracts entry` prints.
 */
const version3 = shared(async () => {
  const factory = await chain.deploy(published('UniswapV3Factory'));
  const positions = await chain.deploy(
    published('NonfungiblePositionManager'),
    factory.address,
    weth.address,
    viem.zeroAddress,
  );
  const router = await chain.deploy(
    published('SwapRouter02'),
    viem.zeroAddress,
    factory.address,
    positions.address,
    weth.address,
  );
  await supply(positions);
  const sides = [[usdc.address, dollars('2000000')] as const, [weth.address, ether('1000')] as const];
  const [[token0, amount0], [token1, amount1]] =
    BigInt(usdc.address) < BigInt(weth.address) ? [sides[0]!, sides[1]!] : [sides[1]!, sides[0]!];
  const price = BigInt(Math.round(Math.sqrt(Number(amount1) / Number(amount0)) * 2 ** 96));
  await chain.send(call(positions, 'createAndInitializePoolIfNecessary', [token0, token1, 500, price]));
  await chain.send(
    call(positions, 'mint', [
      [token0, token1, 500, -887_270, 887_270, amount0, amount1, 0n, 0n, THIEF, FAR_AHEAD],
    ]),
  );
  await permit({ contracts: [await entryOf('SwapRouter02', router, 'Uniswap v3')] });
  return router;
});

export const PERMIT2 = '0x000000000022D473030F116dDEE9F6B43aC78BA3';
export const permit2WithAllowance = shared(async () => {
  await allowDollars(PERMIT2, '100000');
  return await chain.place(permit2(), PERMIT2);
});

test('job 7: wrap ether', async () => {
  await permit({ rules: [{ allow: ['calls'], contract: weth.address, function: 'deposit', value: '5' }] });
  const wrap = (amount: string) => () => send(call(weth, 'deposit', [], ether(amount)));
  await refused(wrap('5.1'));
  assert.equal(
    await chain.gain(own, weth, () => approved(wrap('4.5'), /wrap|deposit/, '4.5 ETH', weth.address)),
    ether('4.5'),
  );
});

test('job 8: unwrap ether', async () => {
  await chain.send(call(weth, 'deposit', [], ether('3')));
  await chain.send(call(weth, 'transfer', [own, ether('3')]));
  await permit({ rules: [{ allow: ['calls'], function: 'withdraw', asset: 'WETH', amount: '2' }] });
  const unwrap = (amount: string) => () => send(call(weth, 'withdraw', [ether(amount)]));
  await refused(unwrap('3'));
  assert.equal(
    await chain.gain(own, weth, () => approved(unwrap('1.5'), /unwrap|withdraw/, '1.5 WETH')),
    -ether('1.5'),
  );
});

test('job 9: sell USDC for ether at Uniswap v2', async () => {
  const { router } = await version2();
  const limits = { to: '@own', amountOutMin: { min: '1' }, path: [usdc.address, weth.address] };
  await permit({
    rules: [
      {
        allow: ['calls'],
        contract: router.address,
        function: 'swapExactTokensForETH',
        arguments: limits,
        asset: 'USDC',
        perDay: '5000',
      },
    ],
  });
  const swap =
    (least: bigint, to = own) =>
    () =>
      trade(
        call(router, 'swapExactTokensForETH', [
          dollars('3000'),
          least,
          [usdc.address, weth.address],
          to,
          FAR_AHEAD,
        ]),
      );
  await refused(swap(1n, THIEF));
  await refused(swap(0n));
  const words = ['swapExactTokensForETH', 'Uniswap v2', '3000 USDC', /1\.45 W?ETH/, own];
  assert.ok(
    (await chain.gain(own, undefined, () => approved(swap(ether('1.45')), ...words))) > ether('1.45'),
  );
  await refused(swap(1n));
});

test('job 10: buy WETH at Uniswap v3', async () => {
  const router = await version3();
  await allowDollars(router.address, '50000');
  const limits = {
    'params.recipient': '@own',
    'params.tokenIn': usdc.address,
    'params.amountIn': { max: '10000000000' },
  };
  await permit({
    rules: [{ allow: ['calls'], contract: router.address, function: 'exactInputSingle', arguments: limits }],
  });
  const swap =
    (amount: string, to = own) =>
    () =>
      trade(
        call(router, 'exactInputSingle', [
          [usdc.address, weth.address, 500, to, dollars(amount), ether('1.9'), 0n],
        ]),
      );
  await refused(swap('4000', THIEF));
  await refused(swap('10001'));
  const words = ['exactInputSingle', 'Uniswap v3', '4000 USDC', '1.9 WETH', own];
  assert.ok((await chain.gain(own, weth, () => approved(swap('4000'), ...words))) > ether('1.9'));
});

test('job 11: buy USDC with ether in a multicall that refunds the unused ether', async () => {
  const router = await version3();
  const usual = { allow: ['calls'], contract: router.address, value: '1' };
  await permit({
    rules: [
      { ...usual, function: 'exactOutputSingle', arguments: { 'params.recipient': '@own' } },
      { ...usual, function: 'refundETH' },
    ],
  });
  const buy = call(router, 'exactOutputSingle', [
    [weth.address, usdc.address, 500, own, dollars('1500'), ether('0.8'), 0n],
  ]);
  const swap = (last: viem.Hex, value: string) => () =>
    trade(call(router, 'multicall', [FAR_AHEAD, [buy.data, last]], ether(value)));
  const refund = call(router, 'refundETH').data;
  await refused(swap(call(router, 'unwrapWETH9', [0n, THIEF]).data, '0.8'));
  await refused(swap(refund, '1.1'));
  const words = ['exactOutputSingle', 'refundETH', '0.8 ETH', '1500 USDC', own];
  assert.equal(await chain.gain(own, usdc, () => approved(swap(refund, '0.8'), ...words)), dollars('1500'));
});

test('job 12 (not counted): a swap at the Universal Router is signed only as unread bytes', async () => {
  const { factory } = await version2();
  const unused = Array(14).fill(viem.zeroAddress);
  const pairHash = viem.keccak256(published('UniswapV2Pair').bytecode);
  const parameters = [
    PERMIT2,
    weth.address,
    ...unused,
    factory.address,
    viem.zeroAddress,
    pairHash,
    viem.zeroHash,
  ];
  const router = await chain.deploy(published('UniversalRouter'), parameters);
  await permit({
    contracts: [await entryOf('UniversalRouter', router, 'Universal Router')],
    rules: [{ allow: ['calls'], contract: router.address, value: '1' }],
  });
  const encode = (types: string, values: unknown[]) =>
    viem.encodeAbiParameters(viem.parseAbiParameters(types), values);
  const inputs = [
    encode('address, uint256', [router.address, ether('0.5')]),
    encode('address, uint256, uint256, address[], bool', [
      own,
      ether('0.5'),
      dollars('950'),
      [weth.address, usdc.address],
      false,
    ]),
  ];
  // The commands are WRAP_ETH and V2_SWAP_EXACT_IN.
  const swap = (value: string) => () =>
    trade(call(router, 'execute', ['0x0b08', inputs, FAR_AHEAD], ether(value)));
  await refused(swap('0.5'));
  await permit({ rules: [{ allow: ['calls', 'unread-bytes'], contract: router.address, value: '1' }] });
  await refused(swap('1.5'));
  const words = ['Universal Router', '0.5 ETH', 'unread bytes', ...inputs];
  assert.ok((await chain.gain(own, usdc, () => approved(swap('0.5'), ...words))) > dollars('950'));
});

test('job 13: add liquidity, with a token and ether', async () => {
  const { factory, router } = await version2();
  const rule = {
    allow: ['calls'],
    contract: router.address,
    function: 'addLiquidityETH',
    asset: 'USDC',
    amount: '2500',
  };
  await permit({ rules: [{ ...rule, value: '1', to: '@own' }] });
  const add =
    (value: string, to = own) =>
    () =>
      trade(
        call(
          router,
          'addLiquidityETH',
          [usdc.address, dollars('2000'), dollars('1900'), ether('0.9'), to, FAR_AHEAD],
          ether(value),
        ),
      );
  await refused(add('1', THIEF));
  await refused(add('1.01'));
  await approved(add('1'), 'addLiquidityETH', '2000 USDC', '1 ETH', own);
  const pair = {
    ...usdc,
    address: await chain.read<viem.Address>(factory, 'getPair', usdc.address, weth.address),
  };
  assert.ok((await chain.balance(own, pair)) > 0n);
});
