/** The decoder of a single contract call, and the lists of contracts and chains. */
import type { Mutant } from '../mutant.js';

const ofCalls = (name: string, file: string, edit: readonly [string, string], named: string): Mutant => ({
  name,
  file: `content/ethereum/${file}`,
  edits: [edit],
  test: 'content/ethereum-calls',
  named,
});

const ofLists = (name: string, file: string, edit: readonly [string, string], named: string): Mutant => ({
  name,
  file: `config/${file}`,
  edits: [edit],
  test: 'config/contract-list',
  named,
});

export const mutants: readonly Mutant[] = [
  {
    name: 'calldata: offsets may point anywhere',
    file: 'content/ethereum/abi',
    edits: [['start + numberAt(at, input) !== end', 'false']],
    test: 'content/ethereum-abi',
    named: 'accepts only the canonical ABI encoding',
  },
  {
    name: 'calldata: trailing bytes are not shown',
    file: 'content/ethereum/listed-call',
    edits: [['...restFields(decoded.rest),', '']],
    test: 'content/ethereum-abi',
    named: 'changing any byte of a payment, a function with units or a built-in function changes the',
  },
  ofCalls(
    'calldata: trailing bytes have no risk flag',
    'listed-call',
    ['decoded.rest.length > 0', 'false'],
    'shows undecodable bytes in full, and sets a risk flag',
  ),
  ofCalls(
    'calldata: opaque bytes have no risk flag',
    'listed-call',
    ['decoded.leaves.some(isOpaque)', 'false'],
    'shows undecodable bytes in full, and sets a risk flag',
  ),
  ofCalls(
    'calldata: a listed call has no risk flag',
    'listed-call',
    [": ['calls'],", ': [],'],
    'shows every argument',
  ),
  ofCalls(
    'calldata: several tokens are all counted as the first',
    'listed-call',
    ['others.length > 0', 'false'],
    'a payroll',
  ),
  ofCalls(
    'calldata: a call without recipients satisfies every allowlist',
    'listed-call',
    ['payees.length === 0 ? undefined : payees', 'payees'],
    'a payroll',
  ),
  ofCalls(
    'calldata: a payment reference has no risk flag',
    'payment',
    ['reference === undefined ? [] : WITH_BYTES', '[]'],
    'a short text after a payment',
  ),
  ofCalls(
    'calldata: bytes after a token payment have no risk flag',
    'payment',
    ['rest.length === 0 ? [] : WITH_BYTES', '[]'],
    'a short text after a payment',
  ),
  ofCalls(
    'calldata: a text without attached coin counts as a payment',
    'call',
    ['call.value === 0n ? undefined : ', ''],
    'a short text after a payment',
  ),
  ofCalls(
    'calldata: any token is treated as the wrapped coin',
    'built-in',
    ['return isNamed &&', 'return'],
    'the wrapped coin',
  ),
  ofCalls(
    'calldata: the approve function of a collection is decoded at every contract',
    'built-in',
    ['isCollection || functions.length === 0', 'true'],
    "rejects approve and transferFrom of a vault's shares unless its entry lists them",
  ),
  ofCalls(
    'calldata: a deployment has no risk flag',
    'deployment',
    ["riskFlags: ['deployments']", 'riskFlags: []'],
    "a deployment shows the new contract's address, and the size and hash of its code",
  ),
  ofLists(
    'catalog: two functions may have the same selector',
    'contract-list',
    ['other !== undefined', 'false'],
    'rejects two functions of a contract with the same selector',
  ),
  ofLists(
    'catalog: a contract address may have a wrong checksum',
    'contract-list',
    ['hasWrongChecksum(address)', 'false'],
    'each contract must be listed once, with a correct checksum and a printable name',
  ),
  ofLists(
    'catalog: a built-in chain may rename its coin',
    'chain-list',
    ['builtIn !== coin', 'false'],
    'rejects a duplicate chain, a changed built-in coin, and a symbol with two meanings',
  ),
  ofLists(
    'catalog: a token may have the symbol of the coin',
    'chain-list',
    ['symbol.toLowerCase() === coins.get(chain)?.toLowerCase()', 'false'],
    'rejects a duplicate chain, a changed built-in coin, and a symbol with two meanings',
  ),
];
