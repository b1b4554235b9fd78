/**
 * Tests what approvers and rules see for calls of listed contracts, built-in functions, payment references
 * and deployments.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Address, concatHex, getContractAddress, type Hex, keccak256, parseEther, toHex } from 'viem';
import type { DecodedFields, DecodedMessage, DecoderContext } from '#src/policy/content/message-type.js';
import {
  BOB,
  CAROL,
  calldata,
  callLines,
  contextWith,
  OWN,
  readSent,
  type Sent,
  TOKENS,
  transactionOf,
  USDC,
  VAULT,
  vaultWith,
  WETH,
} from '../../support/input/abi-calls.js';
import { refused } from '../../support/input/content.js';

const refuses = (sent: Sent, context: DecoderContext, why: RegExp): Promise<void> =>
  refused('ethereum', transactionOf(sent), context, why);

/** Returns the decoded fields that describe a payment. */
const paid = ({ facts: { asset, amount, to } }: DecodedMessage): DecodedFields =>
  Object.fromEntries(Object.entries({ asset, amount, to }).filter(([, fact]) => fact !== undefined));

const DEPOSIT = 'deposit(uint256 assets, address receiver)';

test('shows every argument of a listed function, and sets asset, amount and recipient only as its entry defines', async () => {
  const data = calldata(DEPOSIT, 1_500_000n, OWN);
  const bare = await readSent({ data }, vaultWith(`function ${DEPOSIT}`));
  assert.equal(bare.summary, `a call of deposit at Vault (assets 1500000, receiver ${OWN}) on Ethereum`);
  const facts = {
    chain: 1,
    fee: '0',
    contract: VAULT,
    function: 'deposit',
    value: '0',
    arguments: { assets: ['1500000'], receiver: [OWN] },
  };
  assert.deepEqual([bare.facts, bare.riskFlags], [facts, ['calls']]);

  const named = await readSent(
    { data },
    vaultWith({ abi: DEPOSIT, amount: 'assets', asset: 'USDC', to: 'receiver' }),
  );
  assert.equal(named.summary, `a call of deposit at Vault: 1.5 USDC for ${OWN} (this key) on Ethereum`);
  assert.deepEqual(callLines(named), [
    `contract: Vault (${VAULT})`,
    'function: deposit(uint256,address)',
    '.assets: 1.5 USDC',
    `.receiver: ${OWN} (this key)`,
  ]);
  assert.deepEqual(
    [named.facts, named.riskFlags],
    [{ ...facts, asset: 'USDC', amount: '1.5', to: [OWN] }, ['calls']],
  );
});

test('shows values of every type in full, and labels addresses with their listed names', async () => {
  const abi = 'f((address who, int8[2] by)[] all, (bool yes)[] none, string text, bytes2 id, address[] more)';
  const context = { ...vaultWith(abi), names: new Map([[BOB, { name: 'Acme Ltd', list: 'payees' }]]) };
  const data = calldata(abi, [[BOB, [-1, 2]]], [], 'a\u202e"', '0xABCD', [USDC, VAULT, CAROL]);
  const decoded = await readSent({ data }, context);
  assert.deepEqual(callLines(decoded).slice(2), [
    `.all[0].who: ${BOB} (Acme Ltd)`,
    '.all[0].by[0]: -1',
    '.all[0].by[1]: 2',
    '.none: an empty list',
    '.text: "a\\u{202e}""',
    '.id: 0xabcd',
    `.more[0]: ${USDC} (the token USDC)`,
    `.more[1]: ${VAULT} (the contract Vault)`,
    `.more[2]: ${CAROL} (not in any list)`,
  ]);
  assert.deepEqual(decoded.facts.arguments, {
    'all.who': [BOB],
    'all.by': ['-1', '2'],
    'none.yes': [],
    text: ['a\u202e"'],
    id: ['0xabcd'],
    more: [USDC, VAULT, CAROL],
  });
  assert.deepEqual(decoded.riskFlags, ['calls']);
});

test('shows undecodable bytes in full, and sets a risk flag', async () => {
  const context = vaultWith('f(bytes data)', 'g(string text)');
  const long: Hex = `0x${'ab'.repeat(100_000)}`;
  const noText = concatHex([
    calldata('g(string)', '').slice(0, 10) as Hex,
    `0x${calldata('f(bytes)', '0xff').slice(10)}`,
  ]);
  const unread: readonly (readonly [Hex, string])[] = [
    [calldata('f(bytes)', long), `.data: ${long}`],
    [concatHex([calldata('f(bytes)', '0x'), '0x00']), 'unread bytes: 0x00'],
    [noText, '.text: 0xff'],
  ];
  for (const [data, line] of unread) {
    const decoded = await readSent({ data }, context);
    assert.deepEqual([callLines(decoded).at(-1), decoded.riskFlags], [line, ['calls', 'unread-bytes']]);
    assert.match(decoded.summary, /with unread bytes/);
  }
  assert.deepEqual((await readSent({ data: calldata('f(bytes)', '0x') }, context)).riskFlags, ['calls']);
});

test('a payroll call has the total amount and all recipients, and its summary names the largest payment', async () => {
  const lists = 'disperseToken(address token, address[] recipients, uint256[] values)';
  const tuples = 'pay((address token, address to, uint256 sum)[] payments)';
  const context = vaultWith(
    { abi: lists, asset: 'token', amount: 'values', to: 'recipients' },
    { abi: tuples, asset: 'payments.token', amount: 'payments[].sum', to: 'payments.to' },
  );
  const payments = [
    [USDC, CAROL, 5_000_000n],
    [USDC, BOB, 3_000_000n],
    [USDC, BOB, 4_000_000n],
  ];
  for (const data of [
    calldata(lists, USDC, [CAROL, BOB, BOB], [5_000_000n, 3_000_000n, 4_000_000n]),
    calldata(tuples, payments),
  ]) {
    const decoded = await readSent({ data }, context);
    assert.deepEqual(paid(decoded), { asset: 'USDC', amount: '12', to: [CAROL, BOB] });
    assert.ok(
      decoded.summary.endsWith(`: 12 USDC for 2 payees, most (7 USDC) for ${BOB} on Ethereum`),
      decoded.summary,
    );
    assert.ok(callLines(decoded).includes('in all: 12 USDC'));
    assert.ok(callLines(decoded).at(-1)!.endsWith(`: 4 USDC, for ${BOB}`));
  }
  const nobody = await readSent({ data: calldata(lists, USDC, [], [1n]) }, context);
  assert.deepEqual(paid(nobody), { asset: 'USDC', amount: '0.000001' });
  await refuses({ data: calldata(tuples, [...payments, [WETH, BOB, 1n]]) }, context, /names several tokens/);
  await refuses({ data: calldata(tuples, []) }, context, /names no token/);
  await refuses(
    { data: calldata(lists, CAROL, [], []) },
    context,
    /moves the token 0xdAC1.* not in the list of tokens/,
  );
});

test('shows the minimum output of a swap in the units of the output token', async () => {
  const abi = 'swap(uint amountIn, uint amountOutMin, address[] path, address to, uint deadline)';
  const units = { amountOutMin: 'path[-1]', deadline: 'time' };
  const context = vaultWith({ abi, asset: 'path[0]', amount: 'amountIn', to: 'to', units });
  const swap = (...path: readonly Address[]): Sent => ({
    data: calldata(abi, 2_000_000n, 10n ** 15n, path, OWN, 1_700_000_000n),
  });
  const decoded = await readSent(swap(USDC, CAROL, WETH), context);
  assert.deepEqual(paid(decoded), { asset: 'USDC', amount: '2', to: [OWN] });
  assert.equal(
    decoded.summary,
    `a call of swap at Vault: 2 USDC for ${OWN} (this key), amountOutMin 0.001 WETH on Ethereum`,
  );
  const lines = callLines(decoded);
  assert.deepEqual(
    [lines[2], lines[3], lines.at(-1)],
    ['.amountIn: 2 USDC', '.amountOutMin: 0.001 WETH', '.deadline: 1700000000 (2023-11-14 22:13:20 UTC)'],
  );
  assert.equal(
    callLines(await readSent(swap(USDC, CAROL), context))[3],
    '.amountOutMin: 1000000000000000 in the smallest unit of a token that is not listed',
  );
  await refuses(swap(), context, /too short for the asset/);
});

test('guesses an amount from common argument names for display only, if the entry defines no units', async () => {
  const abi =
    'f((address tokenIn, uint amountIn)[] swaps, uint amountOutMin, address[] path, uint amount, uint deadline)';
  const data = calldata(
    abi,
    [
      [USDC, 4n],
      [CAROL, 4n],
    ],
    5n,
    [WETH, USDC],
    6n,
    1_700_000_000n,
  );
  const decoded = await readSent({ data }, vaultWith(abi));
  assert.deepEqual(
    callLines(decoded).filter((line) => /amount|deadline/.test(line)),
    [
      '.swaps[0].amountIn: 4 (0.000004 USDC, if it counts .swaps[0].tokenIn)',
      '.swaps[1].amountIn: 4',
      '.amountOutMin: 5 (0.000005 USDC, if it counts .path[1])',
      '.amount: 6',
      '.deadline: 1700000000 (2023-11-14 22:13:20 UTC)',
    ],
  );
  assert.deepEqual(paid(decoded), {});
});

test('shows each amount in a list in the token of its own list item', async () => {
  const abi = 'f((address token, uint256[] sums)[] orders)';
  const context = vaultWith({ abi, units: { 'orders.sums': 'orders.token' } });
  const decoded = await readSent(
    {
      data: calldata(abi, [
        [USDC, [1n, 2n]],
        [WETH, []],
      ]),
    },
    context,
  );
  assert.deepEqual(callLines(decoded).slice(3, 5), [
    '.orders[0].sums[0]: 0.000001 USDC',
    '.orders[0].sums[1]: 0.000002 USDC',
  ]);
});

test("always shows attached coin, and uses it as the amount if the entry's asset is the native coin", async () => {
  const [value, data] = [parseEther('32'), calldata('submit(address)', BOB)];
  for (const amount of [undefined, 'value']) {
    const staked = await readSent(
      { value, data },
      vaultWith({ abi: 'submit(address referral)', asset: 'ETH', amount }),
    );
    assert.equal(staked.summary, `a call of submit at Vault: 32 ETH (referral ${BOB}) on Ethereum`);
    assert.deepEqual([paid(staked), staked.facts.value], [{ asset: 'ETH', amount: '32' }, '32']);
  }
  const bare = await readSent({ value, data }, vaultWith('submit(address referral)'));
  assert.deepEqual([paid(bare), bare.facts.value, callLines(bare)[2]], [{}, '32', 'attached: 32 ETH']);
  assert.match(bare.summary, /, with 32 ETH attached/);

  const abi = 'pay(address token, uint256 sum)';
  const coin = calldata(abi, '0xEeeeeEeeeEeEeeEeEeEeeEEEeeeeEeeeeeeeEEeE', parseEther('1'));
  const more = await readSent({ value, data: coin }, vaultWith({ abi, asset: 'token', amount: 'sum' }));
  assert.equal(more.summary, 'a call of pay at Vault: 1 ETH, with 32 ETH attached on Ethereum');
});

test('does not treat a function as a payment just because it is called transfer or approve', async () => {
  for (const abi of ['transfer(address to, uint256 amount)', 'approve(address to, uint256 amount)']) {
    const decoded = await readSent({ data: calldata(abi, BOB, 5n) }, vaultWith(abi));
    assert.deepEqual([paid(decoded), decoded.riskFlags], [{}, ['calls']]);
  }
});

test('a token can also be a listed contract, and its transfers are still plain payments', async () => {
  const functions = [
    'transfer(address dst, uint256 wad)',
    { abi: 'burn(uint256 shares)', asset: 'USDC', amount: 'shares' },
  ];
  const context = contextWith({
    tokens: TOKENS,
    contracts: [{ chain: 1, address: USDC, name: 'USD Coin', functions }],
  });
  const payment = await readSent({ to: USDC, data: calldata('transfer(address,uint256)', BOB, 5n) }, context);
  assert.deepEqual(
    [paid(payment), payment.riskFlags],
    [{ asset: 'USDC', amount: '0.000005', to: [BOB] }, []],
  );
  assert.deepEqual(payment.facts.arguments, { dst: [BOB], wad: ['5'] });
  const burnt = await readSent({ to: USDC, data: calldata('burn(uint256)', 5n) }, context);
  assert.deepEqual([paid(burnt), burnt.riskFlags], [{ asset: 'USDC', amount: '0.000005' }, ['calls']]);
  await refuses(
    { to: USDC, data: calldata('setApprovalForAll(address,bool)', BOB, true) },
    context,
    /is not listed/,
  );
});

test('treats a short text after a payment as its reference, and sets risk flags', async () => {
  const context = vaultWith();
  const transfer = calldata('transfer(address,uint256)', BOB, 5n);
  const reference = toHex('Invoice 7 \u00e4');
  for (const sent of [
    { to: BOB, value: 5n, data: reference },
    { to: USDC, data: concatHex([transfer, reference]) },
  ] as const) {
    const decoded = await readSent(sent, context);
    assert.match(decoded.summary, /^a payment of .* with the reference "Invoice 7 \\u\{e4\}" on Ethereum$/);
    assert.ok(callLines(decoded).includes('reference: "Invoice 7 \\u{e4}"'));
    assert.deepEqual([decoded.facts.to, decoded.riskFlags], [[BOB], ['calls', 'unread-bytes']]);
  }
  const other = await readSent({ to: USDC, data: concatHex([transfer, '0x00']) }, context);
  assert.deepEqual(
    [callLines(other).at(-1), other.riskFlags],
    ['unread bytes: 0x00', ['calls', 'unread-bytes']],
  );
  await readSent({ to: BOB, value: 1n, data: toHex('a'.repeat(256)) }, context);
  for (const data of [toHex('a'.repeat(257)), toHex('a\nb'), '0xff'] as const)
    await refuses({ to: BOB, value: 1n, data }, context, /not in the list/);
  await refuses({ to: BOB, data: reference }, context, /not in the list/);
  await refuses({ value: 1n, data: reference }, context, /the function 0x496e766f of Vault .* is not listed/);
});

test('the functions of the wrapped coin are built in, whether it is listed as a token or as a contract', async () => {
  const contract = { chain: 1, address: WETH, name: 'Wrapped Ether' };
  const functions = ['function deposit() payable', 'function withdraw(uint256 wad)'];
  const wrap = { to: WETH, value: parseEther('2'), data: calldata('deposit()') } as const;
  const unwrap = { to: WETH, data: calldata('withdraw(uint256)', parseEther('3')) } as const;
  for (const file of [
    { tokens: TOKENS },
    { contracts: [contract] },
    { tokens: TOKENS, contracts: [{ ...contract, functions }] },
  ]) {
    const [wrapped, unwrapped] = [
      await readSent(wrap, contextWith(file)),
      await readSent(unwrap, contextWith(file)),
    ];
    assert.match(wrapped.summary, /^a deposit that wraps 2 ETH into (WETH|Wrapped Ether) on Ethereum$/);
    assert.deepEqual([paid(wrapped), wrapped.riskFlags], [{ asset: 'ETH', amount: '2' }, ['calls']]);
    assert.match(unwrapped.summary, /^a withdrawal that unwraps 3 ETH out of /);
    assert.deepEqual(paid(unwrapped), 'tokens' in file ? { asset: 'WETH', amount: '3' } : {});
    assert.match(callLines(unwrapped).at(-1)!, /^\.(amount|wad): 3 W?ETH$/);
  }
  await refuses({ ...wrap, to: USDC }, vaultWith(), /is not listed/);
  // On Polygon, WETH is a bridged token and not the wrapped native coin.
  await refuses(
    { ...unwrap, chainId: 137 },
    contextWith({ tokens: [{ ...TOKENS[1], chain: 137 }] }),
    /is not listed/,
  );
});

test('transfers and approvals of NFT collections are built in, and never have an asset or an amount', async () => {
  const calls: readonly (readonly [Hex, string])[] = [
    [
      calldata('safeTransferFrom(address,address,uint256)', OWN, BOB, 7n),
      `a transfer of item 7 of Vault to ${BOB}`,
    ],
    [
      calldata('safeTransferFrom(address,address,uint256,bytes)', CAROL, BOB, 7n, '0x'),
      `a transfer of item 7 of Vault to ${BOB} out of ${CAROL}`,
    ],
    [
      calldata('transferFrom(address,address,uint256)', OWN, BOB, 7n),
      `a transfer of item 7 of Vault to ${BOB}`,
    ],
    [
      calldata('safeTransferFrom(address,address,uint256,uint256,bytes)', OWN, BOB, 7n, 3n, '0x'),
      `a transfer of 3 of item 7 of Vault to ${BOB}`,
    ],
    [
      calldata(
        'safeBatchTransferFrom(address,address,uint256[],uint256[],bytes)',
        OWN,
        BOB,
        [1n, 2n],
        [3n, 4n],
        '0x',
      ),
      `a transfer of 2 kinds of items of Vault to ${BOB}`,
    ],
    [calldata('approve(address,uint256)', BOB, 7n), `a permission for ${BOB} to take item 7 of Vault`],
    [
      calldata('setApprovalForAll(address,bool)', BOB, true),
      `a permission for ${BOB} to take all items of Vault`,
    ],
    [
      calldata('setApprovalForAll(address,bool)', BOB, false),
      `the end of the permission for ${BOB} to take all items of Vault`,
    ],
  ];
  const isLikeToken = (data: Hex): boolean => /^0x(23b872dd|095ea7b3)/.test(data);
  const wholeAbi = vaultWith('setApprovalForAll(address who, bool yes)', 'approve(address who, uint256 id)');
  for (const [data, what] of calls) {
    for (const context of [vaultWith(), wholeAbi]) {
      const decoded = await readSent({ data }, context);
      const isDoubtful = context !== wholeAbi && isLikeToken(data);
      assert.deepEqual(
        [decoded.summary, paid(decoded), decoded.riskFlags],
        [
          `${isDoubtful ? what.replace('item', 'the item or amount') : what} on Ethereum`,
          { to: [BOB] },
          ['calls'],
        ],
      );
    }
    await refuses({ to: CAROL, data }, vaultWith(), /not in the list/);
  }
  const shares = await readSent({ data: calldata('approve(address,uint256)', BOB, 7n) }, vaultWith());
  assert.match(callLines(shares).at(-1)!, /if Vault is a token \(ERC-20\), the number is an amount/);
});

test("rejects approve and transferFrom of a vault's shares unless its entry lists them", async () => {
  for (const data of [
    calldata('approve(address,uint256)', BOB, 7n),
    calldata('transferFrom(address,address,uint256)', OWN, BOB, 7n),
  ])
    await refuses({ data }, vaultWith(DEPOSIT), /is not listed/);
});

test('approve of Permit2 is built in, for listed tokens', async () => {
  const to = '0x000000000022D473030F116dDEE9F6B43aC78BA3';
  const approve = (token: Address, amount: bigint): Hex =>
    calldata('approve(address,address,uint160,uint48)', token, BOB, amount, 1_700_000_000);
  const some = await readSent({ to, data: approve(USDC, 5_000_000n) }, vaultWith());
  assert.deepEqual([paid(some), some.riskFlags], [{ asset: 'USDC', amount: '5', to: [BOB] }, ['calls']]);
  assert.equal(callLines(some).at(-1), '.expiration: 1700000000 (2023-11-14 22:13:20 UTC)');
  const all = await readSent({ to, data: approve(USDC, 2n ** 160n - 1n) }, vaultWith());
  assert.equal(all.summary, `a permission for ${BOB} to take all USDC through Permit2 on Ethereum`);
  await refuses({ to, data: approve(CAROL, 1n) }, vaultWith(), /not in the list of tokens/);
  await refuses({ data: approve(USDC, 1n) }, vaultWith(), /is not listed/);
});

test("a deployment shows the new contract's address, and the size and hash of its code", async () => {
  const [code, salt] = ['0x60006000f3', `0x${'01'.repeat(32)}`] as const;
  for (const nonce of [0, 1, 127, 128, 70_000]) {
    const decoded = await readSent({ to: null, data: code, value: parseEther('1'), nonce }, vaultWith());
    assert.equal(decoded.summary, 'a new contract of 5 bytes, with 1 ETH attached on Ethereum');
    assert.equal(
      callLines(decoded)[0],
      `new contract: ${getContractAddress({ from: OWN, nonce: BigInt(nonce) })}`,
    );
    assert.deepEqual(
      [decoded.facts, decoded.riskFlags],
      [{ chain: 1, fee: '0', codeHash: keccak256(code), value: '1' }, ['deployments']],
    );
  }
  const from = '0x4e59b44847b379578588920cA78FbF26c0B4956C';
  const made = await readSent({ to: from, data: concatHex([salt, code]) }, vaultWith());
  assert.equal(
    callLines(made)[0],
    `new contract: ${getContractAddress({ opcode: 'CREATE2', from, salt, bytecode: code })}`,
  );
  assert.deepEqual([made.facts.codeHash, made.riskFlags], [keccak256(code), ['calls', 'deployments']]);
  await refuses({ to: from, data: salt }, vaultWith(), /without code/);
});

test('uses the name and the native coin of a listed chain', async () => {
  const context = contextWith({ chains: [{ chain: 42220, name: 'Celo', coin: 'CELO' }] });
  const decoded = await readSent({ to: BOB, value: parseEther('1'), chainId: 42220 }, context);
  assert.deepEqual([decoded.summary, decoded.facts.asset], [`a payment of 1 CELO to ${BOB} on Celo`, 'CELO']);
  assert.ok(decoded.fields.some(({ value }) => value === 'Celo (chain 42220)'));
});

test('a refusal names the selector, the contract and the chain, and says what to list', async () => {
  const data = calldata(DEPOSIT, 1n, BOB);
  const cases: readonly (readonly [Sent, message: RegExp, hint: RegExp])[] = [
    [
      { data },
      /^the function 0x6e553f65 of Vault \(0x83F2\w+\) on Ethereum \(chain 1\) is not listed$/,
      /those of Vault in contracts/,
    ],
    [{ data, to: USDC }, /0x6e553f65 of USDC/, /add USDC to contracts too/],
    [
      { data, to: BOB },
      /0x3535\w+ on Ethereum .* 0x6e553f65/,
      /contracts entry ABI-FILE --chain 1 --address 0x3535/,
    ],
    [{ data, chainId: 10 }, /on OP Mainnet/, /listed for chain 1 only/],
    [
      { to: CAROL, data: calldata('transfer(address,uint256)', BOB, 1n) },
      /0xa9059cbb/,
      /if it is a token, add \{ "chain": 1, "address": "0xdAC1/,
    ],
  ];
  for (const [sent, message, hint] of cases)
    await assert.rejects(readSent(sent, vaultWith()), { code: 'CONTENT', message, hint });
  // Only a party with an approval policy has names for addresses.
  await assert.rejects(readSent(cases.at(-1)![0], { ...vaultWith(), names: new Map() }), {
    hint: /approvals add-token SYMBOL --chain 1 --address 0xdAC1\w+ --decimals DIGITS/,
  });
});
