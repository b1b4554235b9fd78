/** Typed data, the permissions in it, and logins. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a rounded number is signed',
    file: 'content/ethereum/typed-json',
    edits: [["'the typed data', isExact)", "'the typed data', () => true)"]],
    test: 'content/ethereum-typed-data',
    named: 'rejects an ambiguous value',
  },
  {
    name: 'the domain need not match its type',
    file: 'content/ethereum/typed-json',
    edits: [['listOf(defined) !== listOf(derivedMembers)', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'rejects typed data that hides values, or that other libraries would hash differently',
  },
  {
    name: 'a message may match two types',
    file: 'content/ethereum/typed-json',
    edits: [['root !== primary', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'rejects typed data that hides values, or that other libraries would hash differently',
  },
  {
    name: 'a type may have any name',
    file: 'content/ethereum/typed-json',
    edits: [['!TYPE_NAME.test(type)', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'rejects typed data that hides values, or that other libraries would hash differently',
  },
  {
    name: 'a member may have any name',
    file: 'content/ethereum/typed-json',
    edits: [['!MEMBER_NAME.test(name)', 'false']],
    test: 'content/ethereum-typed-data',
    named: 'rejects typed data that hides values, or that other libraries would hash differently',
  },
  {
    name: 'a checksum may be wrong',
    file: 'content/ethereum/typed-values',
    edits: [['json !== value &&', 'false &&']],
    test: 'content/ethereum-typed-data',
    named: 'rejects typed data that hides values, or that other libraries would hash differently',
  },
  {
    name: 'an integer need not fit its type',
    file: 'content/ethereum/typed-values',
    edits: [['fit(value) === value', 'true']],
    test: 'content/ethereum-typed-data',
    named: 'rejects an ambiguous value',
  },
  {
    name: 'rules without allow see more than the basic decoded fields',
    file: 'content/ethereum/typed-data',
    edits: [['...meaning.basicFacts', '...meaning.facts']],
    test: 'content/ethereum-permits',
    named: 'an EIP-3009 payment is a transfer, visible only to rules with allow',
  },
  {
    name: 'the key counts as the payer for every owner',
    file: 'content/ethereum/permits',
    edits: [['owner === scene.signer', 'true']],
    test: 'content/ethereum-permits',
    named: 'sets the decoded field account if the owner is not the key',
  },
  {
    name: 'any contract is treated as Permit2',
    file: 'content/ethereum/permit2',
    edits: [['!isPermit2(scene)', 'false']],
    test: 'content/ethereum-permits',
    named: 'decodes Permit2 types only at the standard address and at listed contracts',
  },
  {
    name: 'only the last entry of a token counts',
    file: 'content/ethereum/permit2',
    edits: [['(totals.get(token) ?? 0n) + amount', 'amount']],
    test: 'content/ethereum-permits',
    named: 'a Permit2 batch has one total for each token',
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
    named: 'a login shows its site, and rules without allow see its domain but not its chain',
  },
];
