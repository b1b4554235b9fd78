// Tests that `contracts entry` turns the ABI files of other tools into an entry that the decoder accepts.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseAbi } from 'viem';
import { BOB, calldata, contextWith, readSent, VAULT } from '../../support/input/abi-calls.js';
import { encodedForms } from '../../support/input/saved-forms.js';
import { command, type Ended, unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

reuseProcesses();

const { folder: cwd, remove } = temporaryFolder();
after(remove);

function entryOf(contents: unknown, ...flags: readonly string[]): Promise<Ended> {
  const isRaw = typeof contents === 'string' || contents instanceof Uint8Array;
  writeFileSync(join(cwd, 'abi.json'), isRaw ? contents : JSON.stringify(contents));
  return command(
    ['contracts', 'entry', 'abi.json', '--chain=1', '--address', VAULT, '--name', 'My Vault', ...flags],
    { cwd },
  );
}

const functions = [
  'function deposit(uint256 assets, address receiver)',
  'function pay((address to, uint256[2] sums)[] all, bytes arg1)',
];
const abi = parseAbi([
  'constructor(address owner)',
  'event Paid(address to)',
  'error Late()',
  'receive() external payable',
  'function total() view returns (uint256)',
  'function half(uint256 a) pure returns (uint256)',
  'function deposit(uint256 assets, address receiver) returns (uint256)',
  'function pay((address to, uint256[2] sums)[] all, bytes) payable',
]);
const expected = { chain: 1, address: VAULT, name: 'My Vault', functions };

test('lists the state-changing functions from the ABI file of any tool, in any text encoding', async () => {
  const text = JSON.stringify(abi);
  const files: readonly unknown[] = [
    abi,
    { abi, bytecode: { object: '0x60' }, ast: 'a'.repeat(2_000_000) },
    { _format: 'hh-sol-artifact-1', contractName: 'Vault', abi, bytecode: '0x60' },
    { output: { abi } },
    { status: '1', message: 'OK', result: text },
    { status: '1', message: 'OK', result: [{ SourceCode: '', ABI: text }] },
    [{ name: 'old', constant: true, inputs: [] }, ...abi, ...abi],
    ['event Paid(address to)', 'function total() view returns (uint256)', ...functions],
    ...encodedForms(JSON.stringify(abi, undefined, 2)).map(([, saved]) => saved),
  ];
  for (const [index, file] of files.entries()) {
    const { status, stdout, stderr } = await entryOf(file);
    assert.equal(status, 0, `file ${index}`);
    assert.match(stderr, /^note: .*"asset", "amount" and "to".*docs\/integrations\/ethereum.md\n$/);
    assert.deepEqual(JSON.parse(stdout), expected, `file ${index}`);
  }
  const { stdout } = await entryOf(abi, '--json');
  assert.equal(stdout, `${JSON.stringify(expected)}\n`);
  const data = calldata('deposit(uint256,address)', 5n, BOB);
  const { facts } = await readSent({ data }, contextWith({ contracts: [JSON.parse(stdout)] }));
  assert.deepEqual(facts.arguments, { assets: ['5'], receiver: [BOB] });
});

test('warns about functions that are left out, and about the ABI of a proxy', async () => {
  const odd = [
    { type: 'function', name: 'rate', inputs: [{ name: 'a', type: 'fixed128x18' }] },
    { type: 'function', name: 'f', inputs: [{ name: 'a, uint256 b', type: 'uint256' }] },
  ];
  const some = await entryOf([...odd, ...abi]);
  assert.deepEqual(JSON.parse(some.stdout), expected);
  assert.match(
    some.stderr,
    /^warning: "rate" is left out: it has the type "fixed128x18".*\nwarning: "f" is left out/,
  );
  const proxy = await entryOf([...abi, { type: 'fallback' }, { type: 'event', name: 'Upgraded' }]);
  assert.match(proxy.stderr, /is the ABI of a proxy/);
});

test('refuses invalid files and flags, and gives the reason', async () => {
  const cases: readonly (readonly [file: unknown, flags: readonly string[], why: RegExp])[] = [
    ['| Type | Signature |', [], /abi.json: not valid JSON/],
    [{ bytecode: '0x60' }, [], /the file has no ABI/],
    [[1, 2], [], /the file has no ABI/],
    [
      { status: '0', message: 'NOTOK', result: 'Contract source code not verified' },
      [],
      /Etherscan has answered "Contract source/,
    ],
    [abi, ['--address', VAULT.replace('F', 'f')], /--address .* has a wrong checksum/],
    [abi, ['--address', '0x12'], /--address "0x12" is not an address/],
    [abi, ['--name', ''], /--name "" is not a name/],
    [abi, ['--chain', 'mainnet'], /no chain "mainnet".*the id of the chain, or one of ethereum, op-mainnet/s],
    [abi, ['--chain', 'solana'], /Solana cannot be used here/],
  ];
  for (const [file, flags, why] of cases) {
    const ended = await entryOf(file, ...flags);
    assert.deepEqual([ended.status, ended.stdout], [2, ''], String(why));
    assert.match(unfolded(ended), why);
  }
});

test('--chain takes a name, and an id in hex', async () => {
  for (const chain of ['Base', '0x2105'])
    assert.equal(JSON.parse((await entryOf(abi, '--chain', chain)).stdout).chain, 8453);
});
