/** The decoder of Solana messages, and how rules evaluate its decoded fields. */
import type { Mutant } from '../mutant.js';

/**
 * Returns mutants of one file that one test kills. If a row has no third string, the edit replaces the check
 * with `false`.
 */
const of = (
  file: string,
  named: string,
  ...rows: readonly (readonly [name: string, from: string, to?: string])[]
): Mutant[] =>
  rows.map(([name, from, to = 'false']) => ({
    name,
    file,
    edits: [[from, to]],
    test: 'content/solana',
    named,
  }));

export const mutants: readonly Mutant[] = [
  ...of(
    'content/solana/message',
    'a message that is malformed',
    ['lookup tables are accepted', 'cursor.length() > 0', 'cursor.length() < 0'],
    ['bytes may follow a message', '!cursor.isAtEnd'],
    ['a length may be padded', 'high === 0'],
    ['an account may occur twice', 'twice !== undefined'],
    ['any version is decoded', "version !== 'legacy' && version !== 0"],
  ),
  ...of('content/solana/decode', 'a message that is malformed', [
    'the key need not be a signer',
    '!message.signers.includes(own)',
  ]),
  ...of('content/content', 'a message that is malformed', [
    'a key may sign solana and text',
    'alone && names.some',
    'false && names.some',
  ]),
  ...of(
    'content/solana/instructions',
    'rejects unknown instructions, and known ones with unusual accounts or data',
    ['payments from other accounts are accepted', 'payer !== instruction.own'],
    ['a token may have other decimals', 'data[9] !== token.decimals'],
    ['tokens may be sent from any account', 'source !== associatedAccount(own, mint)'],
    ['a nonce may be advanced after the first instruction', 'instruction.index > 0'],
    ['any program may create an account', 'program !== TOKEN_PROGRAM'],
    ['a memo may name any account', '!instruction.message.signers.includes(account)'],
  ),
  ...of('content/solana/instructions', 'the owner of a token account', [
    'an account creation may name any owner',
    'account !== associatedAccount(to, mint)',
  ]),
  ...of('content/solana/token-accounts', 'the owner of a token account', [
    'the owner of a token account is not verified',
    'associatedAccount(owner, mint) === account',
    'true',
  ]),
  ...of(
    'content/solana/costs',
    'rejects unknown instructions, and known ones with unusual accounts or data',
    ['a second price hides the first', 'budget.size < settings.length'],
  ),
  ...of(
    'content/solana/costs',
    'the fee includes the signature fees, priority fee and rent that the key pays',
    ['rent does not count as a fee', 'step.payer === own'],
  ),
  ...of(
    'content/solana/decode',
    'rules add up all transfers of an asset, and evaluate each asset separately',
    ['a durable nonce has no risk flag', "['durable-nonces']", '[]'],
    [
      'the assets of a message with a durable nonce have no risk flag',
      '({ facts, riskFlags })',
      '({ facts, riskFlags: [] })',
    ],
  ),
  ...of('content/outflows', 'the summary begins with a warning if the fee is out of proportion', [
    'a summary hides a high Solana fee',
    'fee >= lowestHighFee(paid, coin, decimals)',
    'false',
  ]),
  ...of('content/solana/decode', 'a rule for another chain', [
    'a Solana token is mistaken for Bitcoin',
    'chain: SOLANA,',
    '',
  ]),
  ...of(
    'approvals/rules/comparisons',
    'addresses are case-sensitive, and are not mistaken for Bitcoin addresses',
    [
      "an address that differs in case counts as the key's own",
      '(normalizedAddress(value) ?? value) === (normalizedAddress(own) ?? own)',
      'value.toLowerCase() === own.toLowerCase()',
    ],
  ),
];
