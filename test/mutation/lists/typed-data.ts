/** Typed data, the permissions in it, and logins. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a rounded number is signed',
    file: 'content/ethereum/typed-json',
    edits: [["'the typed data', isExact)", "'the typed data', () => true)"]],
    test: 'content/ethereum-typed-data',
    named: 'a value with two meanings',
  },
  {
    name: 'the domain need not fit its type',
    file: 'content/ethereum/typed-json',
    edits: [['listOf(defined) !== listOf(usual)', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'hashed differently by others',
  },
  {
    name: 'a message may fit two types',
    file: 'content/ethereum/typed-json',
    edits: [['root !== primary', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'hashed differently by others',
  },
  {
    name: 'a type may have any name',
    file: 'content/ethereum/typed-json',
    edits: [['!TYPE_NAME.test(type)', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'hashed differently by others',
  },
  {
    name: 'a member may have any name',
    file: 'content/ethereum/typed-json',
    edits: [['!MEMBER_NAME.test(name)', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'hashed differently by others',
  },
  {
    name: 'a checksum may be wrong',
    file: 'content/ethereum/typed-values',
    edits: [['json !== value &&', 'false &&']],
    test: 'content/ethereum-typed-data',
    named: 'hashed differently by others',
  },
  {
    name: 'an integer need not fit its type',
    file: 'content/ethereum/typed-values',
    edits: [['fit(value) === value', 'true']],
    test: 'content/ethereum-typed-data',
    named: 'a value with two meanings',
  },
  {
    name: 'rules without allow see new facts',
    file: 'content/ethereum/typed-data',
    edits: [['...meaning.basicFacts', '...meaning.facts']],
    test: 'content/ethereum-permits',
    named: 'a payment of EIP-3009',
  },
  {
    name: 'the key pays for every owner',
    file: 'content/ethereum/permits',
    edits: [['owner === scene.signer', 'true']],
    test: 'content/ethereum-permits',
    named: 'an owner other than the key',
  },
  {
    name: 'any contract is Permit2',
    file: 'content/ethereum/permit2',
    edits: [['!isPermit2(scene)', 'false']],
    test: 'content/ethereum-permits',
    named: 'at its usual address',
  },
  {
    name: 'only the last entry of a token counts',
    file: 'content/ethereum/permit2',
    edits: [['(sums.get(token) ?? 0n) + amount', 'amount']],
    test: 'content/ethereum-permits',
    named: 'one sum for each token',
  },
  {
    name: 'a login may name any account',
    file: 'content/ethereum/login',
    edits: [
      ['address.toLowerCase() !== signer.toLowerCase()', 'false'],
      ['address !== signer', 'false'],
    ],
    test: 'content/ethereum-login',
    named: 'only looks like a login',
  },
  {
    name: 'rules without allow see the chain of a login',
    file: 'content/ethereum/login',
    edits: [['basicFacts: { domain }', 'basicFacts: { domain, chain }']],
    test: 'content/ethereum-login',
    named: 'a login names its site',
  },
];
