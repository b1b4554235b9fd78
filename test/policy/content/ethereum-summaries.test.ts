// Tests what a summary must never omit, and which configuration an error tells the user to change.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Address, getAddress, maxUint256, zeroAddress } from 'viem';
import type { MpcError } from '#src/core/errors.js';
import type { DecoderContext } from '#src/policy/content/message-type.js';
import { cutInList } from '../../support/input/cut-summary.js';
import {
  ACCOUNT,
  addOwner,
  BOB,
  CONTEXT,
  CONTRACTS,
  call,
  ETHER,
  ether,
  exec,
  executeBatch,
  fieldOf,
  KEY,
  multicall,
  multiSend,
  ROUTER,
  readSent,
  readTyped,
  SAFE,
  type Sent,
  STRANGER,
  safeTx,
  swap,
  TAKEOVER,
  typedOperation,
  UNKNOWN,
  USDC,
  usdc,
} from '../../support/input/wrapped-calls.js';

const at = (byte: string): Address => getAddress(`0x${byte.repeat(20)}`);
const [VAULT, DEEDS, SHARES, OTHER, THIRD] = [at('71'), at('72'), at('73'), at('74'), at('75')];
const SWAP =
  'swapExact(uint256 amountIn, uint256 amountOutMin, address[] path, address to, uint256 deadline)';
const APPROVE = 'approve(address spender, uint256 value)';
const SEND = 'send(address token, address[] recipients, uint256[] amounts)';
const FOR_ALL = 'setApprovalForAll(address operator, bool approved)';
const [DEPOSIT, DISPERSE] = [
  'deposit(uint256 assets, address receiver)',
  'pay(address[] all, uint256[] sums)',
];

const context: DecoderContext = {
  ...CONTEXT,
  names: new Map([[BOB, { name: 'Acme', list: 'payees' }]]),
  contracts: [
    ...CONTRACTS,
    { chain: 1, address: DEEDS, name: 'Deeds', functions: [{ abi: FOR_ALL }] },
    { chain: 1, address: SHARES, name: 'Shares', functions: [] },
    {
      chain: 1,
      address: VAULT,
      name: 'Vault',
      functions: [
        { abi: SWAP },
        { abi: APPROVE },
        { abi: SEND },
        { abi: DEPOSIT, asset: 'USDC', amount: 'assets' },
        { abi: DISPERSE, asset: 'USDC', amount: 'sums', to: 'all' },
      ],
    },
  ],
};

const alone = async (sent: Sent): Promise<string> => (await readSent(sent, context)).summary;
const batch = async (...calls: readonly Sent[]): Promise<string> =>
  (await readTyped(safeTx(multiSend(...calls)), context)).summary;
const swapFor = (to: Address, ...between: readonly Address[]): Sent =>
  call(VAULT, SWAP, 50_000_000_000n, 0n, [USDC, ...between, SHARES], to, 1_800_000_000n);

test('no decoy pushes a dangerous call out of the summary of a batch', async () => {
  const decoys = [
    call(USDC, APPROVE, VAULT, 5_000_000_000n),
    call(VAULT, DEPOSIT, 5_000_000_000n, SAFE),
    { ...swap(), value: 1n },
    { to: SAFE },
    usdc(10n ** 9n),
    call(DEEDS, FOR_ALL, OTHER, false),
    call(USDC, APPROVE, OTHER, 0n),
    usdc(0n, OTHER),
  ];
  const dangers = [
    [call(DEEDS, FOR_ALL, STRANGER, true), `a permission for ${STRANGER} to take all items of Deeds`],
    [call(DEEDS, FOR_ALL, BOB, true), `a permission for ${BOB} (Acme) to take all items of Deeds`],
    [call(VAULT, APPROVE, BOB, maxUint256), 'a call of approve at Vault (value all'],
    [ether(90n, STRANGER), `a payment of 90 ETH to ${STRANGER}`],
    [swapFor(STRANGER), `a call of swapExact at Vault (to ${STRANGER}`],
  ] as const;
  for (const [danger, text] of dangers) {
    const summary = await batch(...decoys, danger, ...decoys);
    assert.ok(summary.startsWith(text), summary);
    assert.match(summary, / a payment of 1000000000 USDC/);
  }
  const all = await batch(
    call(USDC, APPROVE, VAULT, maxUint256),
    ...dangers.map(([sent]) => sent),
    addOwner(),
  );
  assert.match(all, /^WARNING: a self-call/);
  for (const [, text] of [dangers[0], dangers[3], dangers[4]]) assert.ok(all.includes(text), all);
});

test('the summary counts the unlisted addresses', async () => {
  assert.equal(
    await batch(usdc(1200n), ether(90n, STRANGER)),
    `a payment of 90 ETH to ${STRANGER} and a payment of 1200 USDC to ${BOB} (Acme), by ${SAFE} (Treasury) (in all 2 calls, with 1 address in no list) on Ethereum`,
  );
  assert.match(
    await batch(usdc(99n, OTHER), ether(90n, STRANGER)),
    /90 ETH and 99 USDC, with 2 addresses in no list/,
  );
  assert.doesNotMatch(await batch(usdc(1n), swapFor(SAFE), call(USDC, APPROVE, OTHER, 0n)), /no list/);
  assert.match(
    await alone(call(VAULT, DISPERSE, [BOB, OTHER, STRANGER], [9n, 1n, 2n])),
    new RegExp(`Acme\\), in no list: ${STRANGER} and 1 more`),
  );
});

test('if an entry defines no recipient, the summary shows unlisted addresses first and then the amounts', async () => {
  assert.equal(
    await alone(swapFor(STRANGER)),
    `a call of swapExact at Vault (to ${STRANGER}, amountIn probably 50000 USDC, amountOutMin 0, ...) on Ethereum`,
  );
  assert.match(await alone(swapFor(KEY)), /Vault \(amountIn probably 50000 USDC, amountOutMin 0/);
  assert.match(
    await alone(swapFor(STRANGER, OTHER, THIRD)),
    new RegExp(`\\(to ${STRANGER}, .*, 1 more in no list, amountIn`),
  );
  assert.equal(
    await alone(call(VAULT, DEPOSIT, 1_000_000n, STRANGER)),
    `a call of deposit at Vault: 1 USDC (receiver ${STRANGER}) on Ethereum`,
  );
});

test('labels the maximum uint256 as the largest number', async () => {
  for (const contract of [VAULT, SHARES]) {
    const { summary, fields } = await readSent(call(contract, APPROVE, STRANGER, maxUint256), context);
    assert.match(summary, new RegExp(`${STRANGER}.* all \\(the largest number\\)`));
    assert.ok(fields.some(({ value }) => value === `${maxUint256} (the largest number)`));
  }
});

test('the summary warns of funds that are sent to the zero address', async () => {
  const losses = [
    usdc(1n, zeroAddress),
    swapFor(zeroAddress),
    call(VAULT, DISPERSE, [zeroAddress], [1n]),
    call(VAULT, DISPERSE, [STRANGER, zeroAddress], [2n, 1n]),
    call(DEEDS, 'transferFrom(address,address,uint256)', KEY, zeroAddress, 1n),
  ];
  for (const sent of losses)
    for (const summary of [await alone(sent), await batch(usdc(900n), sent)])
      assert.match(summary, /WARNING: the zero address/);
  assert.match(await alone(ether(1n, zeroAddress)), /WARNING: the zero address/);
  assert.doesNotMatch(await alone(ether(0n, zeroAddress)), /WARNING/);
});

test('the summary warns of burn addresses, and of tokens that are sent to a token contract', async () => {
  const low = (digits: string): Address => getAddress(`0x${digits.padStart(40, '0')}`);
  for (const to of [low('dead'), low('9'), at('ee'), USDC]) {
    const losses = [
      ...(to === USDC ? [] : [ether(1n, to), usdc(1n, to)]),
      swapFor(to),
      call(VAULT, DEPOSIT, 1n, to),
      call(VAULT, DISPERSE, [STRANGER, to], [2n, 1n]),
      call(VAULT, SEND, USDC, [STRANGER, OTHER, THIRD, to], [2n, 2n, 2n, 1n]),
      call(DEEDS, 'transferFrom(address,address,uint256)', KEY, to, 1n),
    ];
    for (const sent of losses)
      for (const summary of [
        await alone(sent),
        await batch(swapFor(OTHER), usdc(900n, OTHER), ether(9n), sent),
      ])
        assert.ok(summary.includes(`${to} (WARNING: `), summary);
  }
  // Uniswap's routers interpret the address 2 as the router itself.
  assert.doesNotMatch(await alone(swapFor(low('2'))), /WARNING/);
});

test('guessed amounts name their largest recipient, and are shown next to known amounts', async () => {
  const sums = [1n, 1n, 500n, 400n, 400n].map((sum) => sum * 10n ** 6n);
  const send = call(VAULT, SEND, USDC, [OTHER, OTHER, THIRD, BOB, BOB], sums);
  for (const summary of [await alone(send), await batch(swap(OTHER), usdc(10n ** 6n), send)])
    assert.ok(summary.includes(`probably 800 USDC to ${BOB}`), summary);
  const summary = await batch(swap(OTHER), swapFor(BOB), usdc(7n), ether(9n));
  for (const text of ['probably 50000', 'of 7', 'with other calls probably 50007'])
    assert.ok(summary.includes(`${text} USDC to ${BOB}`), summary);
});

test('warnings and the largest outflow of each asset stay visible despite wrappers, undecodable calls and truncation', async () => {
  const calls = [
    call(USDC, APPROVE, OTHER, maxUint256),
    swap(OTHER),
    usdc(5000n),
    ether(100n, THIRD),
    ...Array(10).fill(ether(90n, STRANGER)),
  ];
  const decodings = [
    await readSent(exec(multiSend(addOwner(), ...calls)), context, { maxFeePerGas: 10n ** 13n }),
    await readTyped(safeTx(multiSend(...calls)), context),
    await readTyped(safeTx(multiSend(UNKNOWN, ...calls)), context),
    await readTyped(safeTx(multiSend(usdc(5000n), { ...UNKNOWN, value: 900n * ETHER })), context),
    await readTyped(safeTx(multiSend(...calls), { chainId: 1, verifyingContract: at('77') }), context),
    await readTyped(typedOperation(executeBatch(ACCOUNT, ...calls)), context),
  ];
  for (const decoded of decodings) {
    const cut = cutInList(decoded);
    assert.match(cut, /^WARNING: /);
    for (const text of [decoded.summary, cut])
      assert.ok(text.includes(`900 ETH to ${STRANGER}`) && text.includes(`5000 USDC to ${BOB}`), text);
  }
  assert.match(
    cutInList(decodings[0]!),
    /^WARNING: a fee of up to 1 ETH; a self-call.*; no limit in a permission/,
  );
});

test('shows the coin attached to an undecodable call of an unlisted Safe', async () => {
  const data = safeTx({ ...UNKNOWN, value: 900n * ETHER }, { chainId: 1, verifyingContract: OTHER });
  assert.match((await readTyped(data, context)).summary, new RegExp(`900 ETH to ${STRANGER}`));
});

test('the hint for an unlisted contract or function names only the configuration that is in use', async () => {
  const unlisted = [
    UNKNOWN,
    { ...usdc(1n), to: STRANGER },
    call(ROUTER, 'unknown()'),
    call(USDC, 'unknown()'),
    { ...multicall(swap()), to: STRANGER },
    exec(TAKEOVER),
  ];
  for (const [by, file] of [
    [CONTEXT, 'cluster.json'],
    [context, 'approval policy'],
  ] as const) {
    const check = (text = ''): true => {
      assert.deepEqual(text.match(/cluster\.json|approval policy/g), [file], text);
      return true;
    };
    for (const sent of unlisted)
      await assert.rejects(readSent(sent, by), ({ hint }: MpcError) => check(hint));
    check(
      fieldOf(await readTyped(safeTx(usdc(1n), { chainId: 1, verifyingContract: OTHER }), by), 'not listed'),
    );
  }
});
