/** Tests the validation of the lists of contracts and chains, and its error messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { invalidFileError, parseFields } from '#src/core/json-file.js';
import { catalogFieldsAt, catalogProblems, catalogShape } from '#src/policy/catalog/catalog.js';
import { BOB, TOKENS, USDC, VAULT } from '../../support/input/abi-calls.js';

const words = {
  fieldsAt: (path: readonly PropertyKey[]) => catalogFieldsAt(path) ?? [],
  size: (what: string) => ({ what, hint: '' }),
  documentation: '',
};

function check(file: object): void {
  const [fault] = catalogProblems(
    parseFields(z.strictObject(catalogShape()), { tokens: TOKENS, ...file }, 'f', words),
  );
  if (fault !== undefined) throw invalidFileError('f', fault);
}

function assertRefused(cases: readonly (readonly [file: object, message: RegExp])[]): void {
  for (const [file, message] of cases)
    assert.throws(() => check(file), { code: 'CONFIG', message, hint: /\w/ }, JSON.stringify(file));
}

const vault = { chain: 1, address: VAULT, name: 'Vault' };
const linea = { chain: 59144, name: 'Linea', coin: 'ETH' };

test('each contract must be listed once, with a correct checksum and a printable name', () => {
  check({
    contracts: [
      vault,
      { ...vault, chain: 10 },
      { ...vault, address: BOB },
      { ...vault, address: USDC, name: 'USDC' },
    ],
  });
  assertRefused([
    [
      { contracts: [vault, { ...vault, address: VAULT.toLowerCase() }] },
      /contracts\[1\]\.address .* is that of contracts\[0\]/,
    ],
    [{ contracts: [{ ...vault, address: VAULT.replace('F', 'f') }] }, /wrong checksum/],
    [{ contracts: [{ ...vault, address: VAULT.slice(0, -1) }] }, /is not an address/],
    [{ contracts: [{ ...vault, name: 'usdc' }] }, /the symbol of a token at another address/],
    ...['', ' Vault', 'a  b', 'V\u200bault', 'a\nb', 'a'.repeat(65)].map(
      (name) => [{ contracts: [{ ...vault, name }] }, /contracts\[0\]\.name .* is not a name/] as const,
    ),
  ]);
});

test('rejects a duplicate chain, a changed built-in coin, and a symbol with two meanings', () => {
  check({ chains: [linea, { chain: 1, name: 'Mainnet', coin: 'ETH' }] });
  assertRefused([
    [{ chains: [linea, linea] }, /chains\[1\]\.chain is 59144, which is listed already/],
    [{ chains: [{ ...linea, chain: 137 }] }, /the coin of chain 137 is POL/],
    [
      { chains: [linea], tokens: [{ ...TOKENS[0], chain: 59144, symbol: 'eth' }] },
      /tokens\[0\]\.symbol "eth" is that of the coin/,
    ],
    [{ chains: [{ ...linea, coin: 'E TH' }] }, /is not a symbol/],
    [{ chains: [{ ...linea, name: '\u202e' }] }, /is not a name/],
  ]);
});

const withFunctions = (...functions: readonly unknown[]): object => ({
  contracts: [{ ...vault, functions }],
});

test('rejects two functions of a contract with the same selector', () => {
  check(withFunctions('f(uint256 a)', 'f(uint128 a)'));
  assertRefused([
    [withFunctions('f(uint a)', 'function f(uint256 b)'), /functions\[1\] "f\(uint256\)" is listed twice/],
    [
      withFunctions('burn(uint256)', 'collate_propagate_storage(bytes16)'),
      /has the selector 0x42966c68, like "burn\(uint256\)"/,
    ],
    [
      withFunctions('f()', 'g(Order o)'),
      /contracts\[0\]\.functions\[1\] "g\(Order o\)" has the type "Order"/,
    ],
  ]);
});

test('the arguments and assets that a function entry names must exist and have the right type', () => {
  const abi = 'f(uint256 sum, int256 delta, (address to, uint96[2] sums)[] all, address WETH)';
  const entry = (roles: object): object => withFunctions({ abi, ...roles });
  check(entry({ asset: 'all[0].to', amount: 'all[].sums[-2]', to: 'all.to', units: { sum: 'ETH' } }));
  assertRefused([
    [entry({ amount: 'sum' }), /functions\[0\]\.amount "sum" requires asset/],
    [entry({ asset: 'USDC', amount: 'total' }), /amount "total" names no value of f/],
    [entry({ asset: 'USDC', amount: 'value' }), /amount "value" names no value/],
    [entry({ asset: 'USDC', amount: 'delta' }), /amount "delta" is of type int256/],
    ...['all', 'all.sums[2]', 'sum[0]', 'sum.a', ''].map(
      (amount) => [entry({ asset: 'USDC', amount }), /names no value/] as const,
    ),
    [entry({ to: 'sum' }), /to "sum" is of type uint256/],
    [entry({ asset: 'DAI' }), /asset "DAI" is neither a token or the coin of chain 1, nor an argument/],
    [entry({ asset: 'sum' }), /asset "sum" is of type uint256/],
    [entry({ asset: 'WETH' }), /both a symbol and an argument/],
    [entry({ units: { 'all.to': 'USDC' } }), /units "all.to" is of type address/],
    [entry({ units: { sum: 'DAI' } }), /units\.sum "DAI" is neither/],
    [entry({ asset: 'USDC', amount: 'sum', units: { sum: 'ETH' } }), /is the amount/],
    [entry({ receiver: 'all.to' }), /receiver is not a known field/],
  ]);
});
