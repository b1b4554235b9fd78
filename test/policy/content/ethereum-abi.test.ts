/** Tests the parsing of function declarations and the decoding of arguments against viem and ethers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionFragment } from 'ethers';
import * as fc from 'fast-check';
import { type AbiParameter, bytesToHex, concatHex, type Hex, hexToBytes, stringToHex, toHex } from 'viem';
import { type AbiValue, decodeCall } from '#src/policy/content/ethereum/abi.js';
import { loadLibrary } from '#src/policy/content/ethereum/library.js';
import { parseSignature } from '#src/policy/content/ethereum/signature.js';
import {
  BOB,
  calldata,
  randomCall,
  readSent,
  type Sent,
  transactionOf,
  USDC,
  VAULT,
  vaultWith,
  WETH,
} from '../../support/input/abi-calls.js';
import { refused } from '../../support/input/content.js';
import { cases, refusalWith } from '../../support/input/fuzz.js';
import { either } from '../../support/torture.js';

const library = await loadLibrary();

test('parses function declarations in the syntax of Solidity, ethers, viem and cast', () => {
  const text = 'pay((address,uint256[2][])[],address,bytes,int256)';
  const { selector } = FunctionFragment.from(text);
  for (const declaration of [
    text,
    `${text}(uint256,bool)`,
    'function pay(tuple(address to, uint[2][] sums)[] orders, address payable back, bytes data, int x)',
    'pay((address payable to,uint256 [2] [] sums)[] calldata orders,address back,bytes memory,int x) payable',
    `function pay (
       (address to, uint256[2][] sums)[] memory orders, // who, and (how much
       address /* unused */, bytes calldata data, int256 x
     ) external payable virtual override(A, B) onlyOwner returns (uint256 paid, Order memory);`,
  ]) {
    const signature = parseSignature(declaration);
    assert.deepEqual(
      [signature.name, signature.text, signature.selector],
      ['pay', text, selector],
      declaration,
    );
  }
  const names = parseSignature('f(address, uint x, bytes memory)').parameters.map(({ name }) => name);
  assert.deepEqual(names, ['arg0', 'x', 'arg2']);
});

test('rejects a declaration that is not a valid ABI function', () => {
  const wrong: readonly (readonly [string, RegExp])[] = [
    ['', /is not a function/],
    ['0xa9059cbb', /is not a function/],
    ['event Paid(address to)', /is not a function/],
    ['constructor(address owner)', /is not a function/],
    ['deposit', /ends before "\("/],
    ['f(uint256 a', /ends before "\)"/],
    ['f(uint256 a b)', /has "b" in the place of "\)"/],
    ['f(uint256 a,)', /without a type/],
    ['f(uint256 a))', /after its parameters/],
    ['f(uint256 \u0430)', /\\u\{430\}/],
    ['f(IERC20 token)', /the type "IERC20"/],
    ['f(uint7 a)', /the type "uint7"/],
    ['f(bytes33 a)', /the type "bytes33"/],
    ['f(uint a, uint a)', /two parameters named a/],
    ['f((uint a, uint a) b)', /two parameters named a/],
    ['f(uint arg1, uint)', /two parameters named arg1/],
    ['f(()[] a)', /tuple without members/],
    ['f(tuple a)', /tuple without members/],
    ['f(uint[0][] a)', /list of 0 items/],
    ['f(uint[4097] a)', /list of 4097 items/],
    ['function f(); function g()', /two functions/],
    [`f(uint ${'a'.repeat(65)})`, /more than 64 characters/],
    [`f(uint${'[]'.repeat(13)})`, /more than 12 tuples and lists/],
    [`f(${'('.repeat(7)}uint${')[]'.repeat(7)})`, /more than 12 tuples and lists/],
    [`f${'('.repeat(8000)}`, /more than 12 tuples and lists/],
    [`f(${'uint,'.repeat(2000)}uint)`, /more than 8192 characters/],
  ];
  for (const [declaration, message] of wrong)
    assert.throws(() => parseSignature(declaration), { code: 'CONFIG', message }, declaration.slice(0, 50));
  assert.ok(parseSignature(`f(uint${'[]'.repeat(12)})`));
});

/** Returns a viem argument with all its strings converted to hex. */
function withHex(parameter: AbiParameter, value: unknown): unknown {
  const [, item] = /^(.*)\[\d*\]$/.exec(parameter.type) ?? [];
  if (item !== undefined)
    return (value as unknown[]).map((each) => withHex({ ...parameter, type: item }, each));
  if ('components' in parameter)
    return parameter.components.map((member, index) => withHex(member, (value as unknown[])[index]));
  return parameter.type === 'string' ? stringToHex(value as string) : value;
}

const asHex = (value: AbiValue): unknown =>
  value instanceof Uint8Array ? bytesToHex(value) : Array.isArray(value) ? value.map(asHex) : value;

test('decodes the arguments that viem encodes for random functions to the same values', async () => {
  await fc.assert(
    fc.property(randomCall, fc.uint8Array({ maxLength: 40 }), ({ declaration, inputs, args, data }, more) => {
      const signature = parseSignature(declaration);
      assert.equal(signature.selector, data.slice(0, 10));
      const { values, rest } = decodeCall(
        signature,
        hexToBytes(concatHex([data, bytesToHex(more)])),
        library,
      );
      assert.deepEqual(
        values.map(asHex),
        inputs.map((input, index) => withHex(input, args[index])),
      );
      assert.deepEqual(rest, more);
    }),
    cases(either(60, 200)),
  );
});

/** A random mutation: it changes one byte, appends bytes, or truncates the data. */
const change = fc.oneof(
  { weight: 5, arbitrary: fc.record({ at: fc.nat(), bits: fc.integer({ min: 1, max: 255 }) }) },
  { weight: 1, arbitrary: fc.record({ more: fc.uint8Array({ minLength: 1, maxLength: 33 }) }) },
  { weight: 1, arbitrary: fc.record({ fewer: fc.integer({ min: 1, max: 64 }) }) },
);

function changed(data: Hex, how: typeof change extends fc.Arbitrary<infer T> ? T : never): Hex {
  const bytes = hexToBytes(data);
  if ('more' in how) return concatHex([data, bytesToHex(how.more)]);
  if ('fewer' in how) return bytesToHex(bytes.subarray(0, -how.fewer));
  // Half of the changes hit the last byte of a word, where a change rarely makes the encoding invalid.
  const at = how.at % 2 === 0 ? how.at : 3 + 32 * (how.at % Math.ceil(bytes.length / 32));
  return bytesToHex(bytes.map((byte, index) => (index === at % bytes.length ? byte ^ how.bits : byte)));
}

/**
 * Asserts that different calls never decode to the same display fields. Returns the number of distinct calls
 * that could be decoded.
 */
async function assertAllDiffer(
  calls: readonly Sent[],
  context: Parameters<typeof readSent>[1],
): Promise<number> {
  const seen = new Map<string, Hex>();
  for (const sent of calls) {
    const decoded = await readSent(sent, context).catch((error) =>
      assert.ok(refusalWith('CONTENT')(error), error),
    );
    if (decoded === undefined) continue;
    const [fields, bytes] = [JSON.stringify(decoded.fields), bytesToHex(transactionOf(sent))];
    assert.equal(seen.get(fields) ?? bytes, bytes, fields);
    seen.set(fields, bytes);
  }
  return seen.size;
}

test('two calls that differ in any byte never have the same display fields', async () => {
  let pairs = 0;
  await fc.assert(
    fc.property(
      randomCall,
      fc.array(change, { minLength: 6, maxLength: 6 }),
      async ({ declaration, data }, changes) => {
        const others = changes.map((how) => ({ data: changed(data, how) }));
        const calls = [{ data }, { data, value: 1n }, { data, value: 2n }, ...others];
        pairs += (await assertAllDiffer(calls, vaultWith(declaration))) - 3;
      },
    ),
    cases(either(30, 80)),
  );
  assert.ok(pairs > either(35, 100), `only ${pairs} changed calls were read`);
});

test('changing any byte of a payment, a function with units or a built-in function changes the display', async () => {
  const pay = 'pay(address token, (address to, uint256 sum)[] all, uint256 least, uint256 until)';
  const context = vaultWith({
    abi: pay,
    asset: 'token',
    amount: 'all.sum',
    to: 'all.to',
    units: { least: 'WETH', until: 'time' },
  });
  const honest: readonly (Sent & { data: Hex })[] = [
    { data: calldata(pay, USDC, [[BOB, 2n ** 256n - 1n]], 5n, 1_700_000_000n) },
    { data: calldata('safeTransferFrom(address,address,uint256)', BOB, VAULT, 7n) },
    { to: WETH, data: calldata('withdraw(uint256)', 5n) },
    {
      to: USDC,
      data: concatHex([calldata('transferFrom(address,address,uint256)', VAULT, BOB, 5n), toHex('no. 7')]),
    },
    { to: BOB, value: 1n, data: toHex('Invoice  7 ') },
    { to: '0x4e59b44847b379578588920cA78FbF26c0B4956C', data: `0x${'60'.repeat(40)}` },
    { to: null, data: '0x60006000' },
  ];
  const calls = honest.flatMap((sent) => [
    sent,
    { ...sent, value: 9n },
    { ...sent, data: concatHex([sent.data, '0x00']) },
    ...Array.from(hexToBytes(sent.data), (_, at) => ({
      ...sent,
      data: bytesToHex(hexToBytes(sent.data).map((byte, index) => (index === at ? byte ^ 1 : byte))),
    })),
  ]);
  assert.ok((await assertAllDiffer(calls, context)) > 300);
});

const words = (abi: string, ...numbers: readonly (number | bigint)[]): Hex =>
  concatHex([parseSignature(abi).selector as Hex, ...numbers.map((number) => toHex(number, { size: 32 }))]);

test('accepts only the canonical ABI encoding', async () => {
  const [lists, bytes, small] = [
    'f(uint256[][] a)',
    'g(bytes a, bytes b)',
    'h(uint8 a, bool b, int8 c, bytes1 d)',
  ];
  const context = vaultWith(lists, bytes, small);
  await readSent({ data: words(lists, 32, 2, 64, 128, 1, 7, 1, 7) }, context);
  await readSent({ data: words(bytes, 64, 96, 0, 0) }, context);
  await readSent({ data: words(small, 255, 1, 127, 0) }, context);
  const wrong: readonly (readonly [Hex, RegExp])[] = [
    [words(lists, 32, 2, 64, 64, 1, 7), /overlap/],
    [words(lists, 0), /overlap/],
    [words(lists, 64, 0, 0), /gaps/],
    [words(bytes, 96, 64, 0, 0), /another order/],
    [words(lists, 32, 2n ** 255n), /ends before/],
    [words(lists, 32, 3, 96), /ends before/],
    [words(bytes, 64, 96, 0, 1), /ends before/],
    [words(small, 1, 1, 1), /ends before/],
    [words(bytes, 64, 96, 0, 1, 1), /padding that is not zero/],
    [words(small, 256, 1, 127, 0), /does not fit its type/],
    [words(small, 255, 2, 127, 0), /does not fit its type/],
    [words(small, 255, 1, 128, 0), /does not fit its type/],
    [words(small, 255, 1, 127, 1), /does not fit its type/],
  ];
  for (const [data, why] of wrong) await refused('ethereum', transactionOf({ data }), context, why);
});
