/**
 * Fuzzes contract calls, function declarations and ABI files, and tests their limits. Each must be refused
 * with a printable message, or be decoded in the same way as viem decodes it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  bytesToHex,
  concatHex,
  decodeAbiParameters,
  encodeAbiParameters,
  type Hex,
  hexToBytes,
  parseAbi,
  toFunctionSelector,
  toHex,
} from 'viem';
import { declarationsIn } from '#src/policy/catalog/abi-file.js';
import { describe } from '#src/policy/content/content.js';
import { decodeCall, MAX_CALL_BYTES } from '#src/policy/content/ethereum/abi.js';
import { loadLibrary } from '#src/policy/content/ethereum/library.js';
import { parseSignature } from '#src/policy/content/ethereum/signature.js';
import { BOB, calldata, randomCall, readSent, vaultWith } from '../support/input/abi-calls.js';
import {
  allocatedBy,
  cases,
  refusalWith,
  spoiled,
  spoiledText,
  unlessRefused,
} from '../support/input/fuzz.js';

const library = await loadLibrary();

test("a mutated call is refused, or equals viem's encoding of its values", async () => {
  const calls = randomCall.chain((call) =>
    fc.tuple(fc.constant(call), spoiled(fc.constant(hexToBytes(call.data)))),
  );
  await fc.assert(
    fc.property(calls, async ([{ declaration, inputs }, bytes]) => {
      const data = bytesToHex(bytes);
      const decoded = await readSent({ data }, vaultWith(declaration)).catch((error) =>
        assert.ok(refusalWith('CONTENT')(error), error),
      );
      if (decoded?.facts.function !== 'run') return;
      for (const line of describe(decoded)) assert.ok(/^[ -~]*$/.test(line) && line.length <= 80, line);
      // Treat strings as bytes, because viem would replace invalid UTF-8 in a string.
      const types = JSON.parse(JSON.stringify(inputs).replaceAll('string', 'bytes')) as typeof inputs;
      const rest = decoded.fields.find(({ name }) => name === 'unread bytes')?.value ?? '0x';
      const encoded = encodeAbiParameters(
        types,
        decodeAbiParameters(types, `0x${data.slice(10)}${'00'.repeat(32)}`),
      );
      assert.equal(concatHex([encoded, rest as Hex]), `0x${data.slice(10)}`);
    }),
    cases(),
  );
});

test('a mutated declaration is refused, or has the selector that viem computes', async () => {
  await fc.assert(
    fc.property(spoiledText(randomCall.map(({ declaration }) => declaration)), (declaration) => {
      const signature = unlessRefused(() => parseSignature(declaration), refusalWith('CONFIG'));
      if (signature !== undefined)
        assert.equal(signature.selector, toFunctionSelector(`function ${signature.text}`));
    }),
    cases(),
  );
});

test('a mutated ABI file is refused, or gives functions that can be listed', async () => {
  const abi = parseAbi([
    'function pay((address to, uint256[2] sums)[] all, bytes)',
    'event Paid(address to)',
  ]);
  const files = fc.constantFrom(JSON.stringify({ abi }), JSON.stringify({ result: JSON.stringify(abi) }));
  await fc.assert(
    fc.property(fc.oneof(spoiledText(files), fc.json()), (text) => {
      const json: unknown = unlessRefused(
        () => JSON.parse(text),
        () => true,
      );
      const found = unlessRefused(() => declarationsIn(json, 'abi.json'), refusalWith('CONFIG'));
      if (found !== undefined) vaultWith(...found.functions);
    }),
    cases(),
  );
});

const words = (numbers: readonly number[]): Uint8Array =>
  hexToBytes(concatHex(['0x00000000', ...numbers.map((number) => toHex(number, { size: 32 }))]));

test('a short call that expands to a huge number of values is refused before any is decoded', () => {
  // Each of four lists has 500 items, which all point to the next list.
  const level = [500, ...Array<number>(500).fill(500 * 32)];
  const bombs: readonly (readonly [declaration: string, data: Uint8Array])[] = [
    ['f(uint256[][][][] a)', words([32, ...level, ...level, ...level, ...level])],
    ['f(uint256[] a)', words([32, 2 ** 40])],
    ['f(uint256[4096][4096][4096] a)', words([1])],
    ['f(uint256[4096][4096][] a)', words([32, 64, 0])],
    ['f(bytes a)', words([32, 2 ** 31])],
    ['f(bytes a)', new Uint8Array(4 + MAX_CALL_BYTES + 1).fill(32, 35, 36)],
  ];
  for (const [declaration, data] of bombs) {
    const signature = parseSignature(declaration);
    const refuse = () => assert.throws(() => decodeCall(signature, data, library), refusalWith('CONTENT'));
    assert.ok(allocatedBy(refuse) < 10_000, declaration);
  }
});

test('the largest calls are decoded completely, with memory proportional to their size', async () => {
  const abi = 'pay(address[] to, uint256[] sums)';
  const data = calldata(abi, Array(2000).fill(BOB), Array(2000).fill(1_000_000n));
  const { facts, fields } = await readSent(
    { data },
    vaultWith({ abi, asset: 'USDC', amount: 'sums', to: 'to' }),
  );
  assert.deepEqual([facts.amount, fields.filter(({ name }) => name.startsWith('.')).length], ['2000', 4000]);

  const deep = `f(bytes${'[]'.repeat(12)} a)`;
  const memoryFor = (count: number): number => {
    const value = Array.from({ length: 11 }).reduce((inner) => [inner], Array(count).fill('0x01'));
    const bytes = hexToBytes(calldata(deep, value));
    return allocatedBy(() =>
      assert.equal(decodeCall(parseSignature(deep), bytes, library).leaves.length, count),
    );
  };
  assert.ok(memoryFor(1200) < 5 * memoryFor(300));
});
