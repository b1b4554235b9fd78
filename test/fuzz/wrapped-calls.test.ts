/**
 * Fuzzes calls that wrap other calls, and tests their limits. Each must be refused with a readable message,
 * or be shown differently from every other call.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { bytesToHex, hexToBytes, zeroAddress, zeroHash } from 'viem';
import { entryPoint08Abi, toPackedUserOperation } from 'viem/account-abstraction';
import { encodeFunctionData } from 'viem/utils';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import type { DecodedMessage } from '#src/policy/content/message-type.js';
import { cases, refusalWith, spoiled } from '../support/input/fuzz.js';
import {
  ACCOUNT,
  addOwner,
  BOB,
  CONTEXT,
  call,
  DELEGATE,
  ENTRY_POINT,
  ether,
  exec,
  execute,
  executeBatch,
  FACTORY,
  KEY,
  LIBRARY,
  MULTICALL3,
  multicall,
  multiSend,
  ROUTER,
  readSent,
  readTyped,
  SAFE,
  type Sent,
  safeTx,
  swap,
  transaction,
  usdc,
  userOperation,
  WALLET,
  without,
} from '../support/input/wrapped-calls.js';

const isRefusal = refusalWith('CONTENT');

async function unlessRefused(read: Promise<DecodedMessage>): Promise<DecodedMessage | undefined> {
  const decoded = await read.catch((error: unknown) =>
    isRefusal(error) ? undefined : Promise.reject(error),
  );
  for (const line of decoded === undefined ? [] : describe(decoded)) assert.match(line, /^[ -~]{0,80}$/);
  assert.notEqual(decoded?.calls?.length, 0);
  return decoded;
}

const operation = userOperation(execute(ACCOUNT, ether(1n)), {
  factory: FACTORY,
  factoryData: call(FACTORY, 'createAccount(address,uint256)', KEY, 0n).data,
  paymaster: BOB,
  paymasterData: '0x0102',
});

const HONEST: readonly Sent[] = [
  exec(
    multiSend(usdc(1n), addOwner(zeroAddress), { ...call(LIBRARY, 'migrate(address)', BOB), operation: 1 }),
  ),
  exec(multicall(swap(), swap(BOB))),
  multicall(multicall(swap()), swap()),
  multicall(multicall(swap(), swap())),
  call(ROUTER, 'multicall(uint256,bytes[])', 5n, [swap().data]),
  call(ROUTER, 'multicall(bytes32,bytes[])', zeroHash, [swap().data]),
  executeBatch(KEY, usdc(1n), ether(1n)),
  call(ACCOUNT, 'executeBatch(address[],uint256[],bytes[])', [BOB], [0n], ['0x']),
  call(MULTICALL3, 'aggregate3Value((address,bool,uint256,bytes)[])', [[BOB, false, 1n, '0x']]),
  call(MULTICALL3, 'tryAggregate(bool,(address,bytes)[])', false, [[BOB, '0x']]),
  {
    to: ENTRY_POINT,
    data: encodeFunctionData({
      abi: entryPoint08Abi,
      functionName: 'handleOps',
      args: [[toPackedUserOperation(operation)], BOB],
    }),
  },
];

test('two wrapped transactions that differ in any byte never have the same fields', async () => {
  const authorizationList = [await WALLET.signAuthorization({ address: DELEGATE, chainId: 1, nonce: 4 })];
  const accessList = [{ address: BOB, storageKeys: [zeroHash] }];
  const honest = [
    ...HONEST.map((sent) => transaction(sent)),
    transaction({ to: KEY }, { authorizationList, accessList }),
  ];
  const seen = new Map<string, string>();
  const remember = (message: Uint8Array, { fields }: DecodedMessage): void => {
    const shown = JSON.stringify(fields);
    assert.equal(seen.get(shown) ?? bytesToHex(message), bytesToHex(message), shown);
    seen.set(shown, bytesToHex(message));
  };
  for (const message of honest) remember(message, await decodeMessage('ethereum', message, CONTEXT));
  const flipped = fc
    .tuple(fc.constantFrom(...honest), fc.integer({ min: 0, max: 2 ** 20 }), fc.constantFrom(1, 2, 128))
    .map(([message, at, bit]) => message.with(at % message.length, message[at % message.length]! ^ bit));
  await fc.assert(
    fc.property(
      fc.oneof(
        { weight: 4, arbitrary: flipped },
        { weight: 1, arbitrary: spoiled(fc.constantFrom(...honest)) },
      ),
      async (message) => {
        const decoded = await unlessRefused(decodeMessage('ethereum', message, CONTEXT));
        if (decoded !== undefined) remember(message, decoded);
      },
    ),
    cases(1000),
  );
  assert.ok(seen.size > 100, `only ${seen.size} transactions were read`);
});

test('a mutated call has the same risk flags in a SafeTx as in execTransaction, and only one at an unlisted Safe', async () => {
  const inner = [multiSend(usdc(1n), addOwner(), multiSend(ether(1n))), usdc(1n), ...HONEST];
  const sents = fc
    .constantFrom(...inner)
    .chain((sent) =>
      spoiled(fc.constant(hexToBytes(sent.data!))).map((data) => ({ ...sent, data: bytesToHex(data) })),
    );
  await fc.assert(
    fc.property(sents, async (sent) => {
      const [sentByKey, signed] = [
        await unlessRefused(readSent(exec(sent))),
        await unlessRefused(readTyped(safeTx(sent))),
      ];
      assert.equal(signed?.calls?.length, sentByKey?.calls?.length);
      if (signed !== undefined && signed.calls === undefined)
        assert.ok(signed.riskFlags?.includes('unread-bytes'));
      for (const name of sentByKey?.riskFlags ?? [])
        assert.ok(name === 'calls' || signed?.riskFlags?.includes(name));
      assert.deepEqual((await readTyped(safeTx(sent), without(SAFE))).riskFlags, ['unlisted-accounts']);
    }),
    cases(100),
  );
});

test('nested calls are decoded completely within the limits, and refused beyond them', async () => {
  const widths = fc.array(fc.oneof(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 140 })), {
    minLength: 1,
    maxLength: 6,
  });
  await fc.assert(
    fc.property(widths, async (levels) => {
      const tree = levels.reduce(
        (inner, width) => multicall(...Array(width - 1).fill(swap()), inner),
        swap(),
      );
      const count = levels.reduce((sum, width) => sum + width);
      const decoded = await unlessRefused(readSent(tree));
      assert.equal(
        decoded?.calls?.length,
        levels.length <= 4 && count <= 256 ? count - levels.length + 1 : undefined,
      );
    }),
    cases(20),
  );
});
