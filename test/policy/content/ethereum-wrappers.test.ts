// Multicalls, smart accounts and user operations.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytesToHex, zeroHash } from 'viem';
import { entryPoint08Abi, getUserOperationHash, toPackedUserOperation } from 'viem/account-abstraction';
import { encodeFunctionData } from 'viem/utils';
import { refused } from '../../support/input/content.js';
import {
  ACCOUNT,
  BOB,
  CONTEXT,
  CONTRACTS,
  call,
  DELEGATE,
  ENTRY_POINT,
  ETHER,
  ether,
  execute,
  executeBatch,
  FACTORY,
  fieldOf,
  json,
  KEY,
  LIBRARY,
  MULTI_SEND,
  MULTICALL3,
  multicall,
  multiSend,
  outline,
  ROUTER,
  readSent,
  readTyped,
  type Sent,
  STRANGER,
  safeTx,
  swap,
  transaction,
  typedOperation,
  UNKNOWN,
  USDC,
  usdc,
  userOperation,
  without,
} from '../../support/input/wrapped-calls.js';

const refund = call(ROUTER, 'refund()');

test('the calls of a multicall are made by its caller, and share the attached coin', async () => {
  const calls = [swap().data, refund.data];
  const forms = [
    multicall(swap(), refund),
    call(ROUTER, 'multicall(uint256,bytes[])', 1_800_000_000n, calls),
    call(ROUTER, 'multicall(bytes32,bytes[])', zeroHash, calls),
    multicall(swap(), multicall(refund)),
  ];
  for (const sent of forms) {
    const decoded = await readSent({ ...sent, value: ETHER });
    assert.deepEqual(outline(decoded), [`key swap ${ROUTER} [calls]`, `key refund ${ROUTER} [calls]`]);
    assert.deepEqual(
      [fieldOf(decoded, 'attached'), fieldOf(decoded, 'call 1 attached')],
      ['1 ETH', undefined],
    );
    const [first, second] = decoded.calls!;
    assert.deepEqual([first?.facts.value, second?.facts.value], ['1', '1']);
    assert.ok(first?.purse !== undefined && first.purse === second?.purse);
    assert.match(decoded.summary, /^a call of swap .*, with 1 ETH attached \(in all 2 calls\)/);
  }
  const paid = { ...multicall(swap()), value: ETHER };
  const [one, other] = (await readSent(executeBatch(ACCOUNT, paid, paid))).calls!;
  assert.notEqual(one?.purse, other?.purse);
});

test('decodes a wrapper only at a listed contract that lists no other function with the same selector', async () => {
  await refused('ethereum', transaction(multicall(swap())), without(ROUTER), /its multicall cannot be read/);
  await refused(
    'ethereum',
    transaction({ ...multicall(usdc(1n)), to: USDC }),
    CONTEXT,
    /its multicall cannot be read/,
  );
  await refused(
    'ethereum',
    transaction(multicall(swap(), UNKNOWN)),
    CONTEXT,
    /^call 2: the function 0x\w{8} of Router/,
  );
  await refused('ethereum', transaction(multicall()), CONTEXT, /has no calls/);
  // The function name `clash_pltwghb` was found by brute force, so that it has the same selector as this
  // call.
  const sent = call(MULTICALL3, 'tryBlockAndAggregate(bool,(address,bytes)[])', true, [[BOB, '0x']]);
  const contracts = [
    { chain: 1, address: MULTICALL3, name: 'Other', functions: [{ abi: 'function clash_pltwghb()' }] },
  ];
  const { facts, calls } = await readSent(sent, { ...CONTEXT, contracts });
  assert.deepEqual([facts.function, calls], ['clash_pltwghb', undefined]);
});

test('Multicall3 itself is the sender of its inner calls', async () => {
  const pair = [USDC, usdc(4n).data];
  const forms = [
    call(MULTICALL3, 'aggregate((address,bytes)[])', [pair]),
    call(MULTICALL3, 'tryAggregate(bool,(address,bytes)[])', true, [pair]),
    call(MULTICALL3, 'aggregate3((address,bool,bytes)[])', [[USDC, true, pair[1]]]),
  ];
  for (const sent of forms)
    assert.deepEqual(outline(await readSent(sent)), [`${MULTICALL3} transfer 4 USDC [calls]`]);
  const items = [1n, 2n].map((whole) => [BOB, false, whole * ETHER, '0x']);
  const payroll = call(MULTICALL3, 'aggregate3Value((address,bool,uint256,bytes)[])', items);
  const decoded = await readSent({ ...payroll, value: 3n * ETHER });
  assert.deepEqual(outline(decoded), [
    'key transfer 3 ETH [calls]',
    `${MULTICALL3} transfer 1 ETH [calls]`,
    `${MULTICALL3} transfer 2 ETH [calls]`,
  ]);
  assert.match(decoded.summary, /which pay 3 ETH\)/);
});

test('a smart account is the payer of the calls that it executes', async () => {
  const { data } = usdc(2n);
  const forms = [
    execute(ACCOUNT, usdc(2n)),
    executeBatch(ACCOUNT, usdc(2n)),
    call(ACCOUNT, 'executeBatch(address[],uint256[],bytes[])', [USDC], [], [data]),
    call(ACCOUNT, 'executeBatch(address[],bytes[])', [USDC], [data]),
  ];
  for (const sent of forms)
    assert.deepEqual(outline(await readSent(sent)), [`${ACCOUNT} transfer 2 USDC [calls]`]);
  const uneven = call(ACCOUNT, 'executeBatch(address[],bytes[])', [USDC], [data, data]);
  await refused('ethereum', transaction(uneven), CONTEXT, /differ in length/);
});

test("decodes execute calls at the key's own address if a delegate is listed", async () => {
  const sent = { ...executeBatch(KEY, usdc(2n), ether(1n)), value: ETHER };
  assert.deepEqual(outline(await readSent(sent)), [
    'key transfer 2 USDC [calls]',
    'key transfer 1 ETH [calls]',
  ]);
  assert.deepEqual(outline(await readSent(execute(KEY, execute(KEY, ether(1n))))), [
    'key transfer 1 ETH [calls,self-calls]',
  ]);
  await refused(
    'ethereum',
    transaction(sent),
    without(DELEGATE, LIBRARY, MULTI_SEND),
    /its executeBatch cannot be read/,
  );
  await refused(
    'ethereum',
    transaction({ ...multicall(swap()), to: KEY }),
    CONTEXT,
    /its multicall cannot be read/,
  );
  assert.deepEqual((await readSent(ether(1n, KEY))).riskFlags, []);
});

test('allows at most 4 nested wrappers and 256 calls in a message', async () => {
  const nested = (depth: number): Sent => (depth === 0 ? swap() : multicall(nested(depth - 1)));
  const many = (count: number): Sent => multicall(...Array(count).fill(refund));
  assert.equal((await readSent(nested(4))).calls?.length, 1);
  assert.equal((await readSent(many(256))).calls?.length, 256);
  await refused('ethereum', transaction(nested(5)), CONTEXT, /more than 4 wrappers/);
  await refused('ethereum-typed-data', json(safeTx(nested(4))), CONTEXT, /more than 4 wrappers/);
  for (const sent of [many(257), multicall(many(128), many(128)), multiSend(...Array(1000).fill(ether(1n)))])
    await refused('ethereum', transaction(sent), CONTEXT, /more than 256 calls/);
});

const PAYING = execute(ACCOUNT, usdc(5n));
const PAYMASTER = {
  paymaster: STRANGER,
  paymasterVerificationGasLimit: 150_000n,
  paymasterPostOpGasLimit: 250_000n,
};

test("a user operation has the EntryPoint's digest, and its fee is its total gas cost", async () => {
  const cases = [
    [{}, '0.006', 'calls'],
    [PAYMASTER, '0.01', 'calls'],
    [{ ...PAYMASTER, paymasterData: '0x01' }, '0.01', 'calls,unread-bytes'],
  ] as const;
  for (const [more, fee, riskFlags] of cases) {
    const decoded = await readTyped(typedOperation(PAYING, more));
    const hash = getUserOperationHash({
      chainId: 1,
      entryPointAddress: ENTRY_POINT,
      entryPointVersion: '0.8',
      userOperation: userOperation(PAYING, more),
    });
    assert.equal(bytesToHex(decoded.digests[0]!.digest), hash);
    assert.deepEqual(outline(decoded), [`${ACCOUNT} transfer 5 USDC [${riskFlags}]`]);
    assert.deepEqual([decoded.calls?.[0]?.facts.fee, decoded.basicFacts?.fee], [fee, undefined]);
    assert.equal(fieldOf(decoded, 'paymaster')?.startsWith(STRANGER), 'paymaster' in more || undefined);
  }
  const dear = await readTyped(typedOperation(PAYING, { preVerificationGas: 9n * 10n ** 10n - 300_000n }));
  assert.match(dear.summary, /^WARNING: a fee of up to 900 ETH for a payment of 5 USDC/);
});

test('initCode is a separate inner call with the risk flag delegations', async () => {
  const factoryData = call(FACTORY, 'createAccount(address,uint256)', KEY, 0n).data;
  const read = async (sent: Sent, more: object) => outline(await readTyped(typedOperation(sent, more)));
  assert.deepEqual(await read(PAYING, { factory: FACTORY, factoryData }), [
    `${ACCOUNT} createAccount ${FACTORY} [calls,delegations]`,
    `${ACCOUNT} transfer 5 USDC [calls]`,
  ]);
  assert.deepEqual(await read({ to: ACCOUNT }, { factory: STRANGER, factoryData }), [
    `${ACCOUNT} - ${STRANGER} [calls,delegations,unread-bytes]`,
  ]);
  const own = (address: string) => ({ factory: '0x7702', authorization: { address } });
  assert.deepEqual(await read(execute(KEY, usdc(5n)), own(DELEGATE)), [
    `key - ${DELEGATE} [delegations]`,
    'key transfer 5 USDC [calls]',
  ]);
  const unlisted = await readTyped(typedOperation(execute(KEY, usdc(5n)), own(ROUTER)));
  assert.deepEqual(
    [unlisted.calls, unlisted.riskFlags],
    [undefined, ['calls', 'delegations', 'unread-bytes']],
  );
});

test('a user operation without execute is a self-call, and one with unlisted contracts has no inner calls', async () => {
  const upgrade = call(ACCOUNT, 'upgradeTo(address)', STRANGER);
  const functions = [{ abi: 'function upgradeTo(address code)' }];
  const contracts = CONTRACTS.map((each) => (each.address === ACCOUNT ? { ...each, functions } : each));
  const listed = await readTyped(typedOperation(upgrade), { ...CONTEXT, contracts });
  assert.deepEqual(outline(listed), [`${ACCOUNT} upgradeTo ${ACCOUNT} [calls,self-calls]`]);
  const noAccount = await readTyped(typedOperation(PAYING), without(ACCOUNT));
  assert.ok(noAccount.calls === undefined && noAccount.riskFlags?.includes('unread-bytes'));
  assert.match(fieldOf(noAccount, 'not read') ?? '', new RegExp(`add .*${ACCOUNT}`));
  const noEntryPoint = await readTyped(typedOperation(PAYING), without(ENTRY_POINT));
  assert.deepEqual([noEntryPoint.calls, noEntryPoint.riskFlags], [undefined, ['unlisted-accounts']]);
  assert.match(fieldOf(noEntryPoint, 'not listed') ?? '', new RegExp(`add .*${ENTRY_POINT}`));
  const typed = typedOperation(PAYING);
  const short = { ...typed, message: { ...typed.message, paymasterAndData: STRANGER } };
  await refused('ethereum-typed-data', json(short), CONTEXT, /fewer than 52 bytes/);
});

test('decodes the calls of all operations in handleOps', async () => {
  const operations = [PAYING, execute(KEY, ether(1n))].map((sent) =>
    toPackedUserOperation(userOperation(sent)),
  );
  const data = encodeFunctionData({
    abi: entryPoint08Abi,
    functionName: 'handleOps',
    args: [operations, BOB],
  });
  const decoded = await readSent({ to: ENTRY_POINT, data });
  assert.deepEqual(outline(decoded), [`${ACCOUNT} transfer 5 USDC [calls]`, 'key transfer 1 ETH [calls]']);
  assert.equal(fieldOf(decoded, 'beneficiary'), BOB);
  assert.equal(fieldOf(decoded, 'wrapper 2 operation gas'), 'at most 0.006 ETH');
});
