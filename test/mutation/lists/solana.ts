/** The reader of Solana, and what rules make of its facts. */
import type { Mutant } from '../mutant.js';

/** Mutants of one file that one test kills. Without a third text, the check is never true. */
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
    ['lookup tables pass', 'cursor.length() > 0', 'cursor.length() < 0'],
    ['bytes may follow a message', '!cursor.isAtEnd'],
    ['a length may be padded', 'high === 0'],
    ['an account may stand twice', 'twice !== undefined'],
    ['any version is read', "version !== 'legacy' && version !== 0"],
  ),
  ...of('content/solana/decode', 'a message that is malformed', [
    'the key need not sign',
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
    ['payments of others pass', 'payer !== instruction.own'],
    ['a token may have other decimals', 'data[9] !== token.decimals'],
    ['tokens may leave any account', 'source !== associatedAccount(own, mint)'],
    ['a nonce may be advanced later', 'instruction.index > 0'],
    ['any program may create an account', 'program !== TOKEN_PROGRAM'],
    ['a memo may name any account', '!instruction.message.signers.includes(account)'],
  ),
  ...of('content/solana/instructions', 'the owner of a token account', [
    'a creation may name any owner',
    'account !== associatedAccount(to, mint)',
  ]),
  ...of('content/solana/token-accounts', 'the owner of a token account', [
    'an owner is believed',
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
    ['rent costs nothing', 'step.payer === own'],
  ),
  ...of(
    'content/solana/decode',
    'rules add up all transfers of an asset, and evaluate each asset separately',
    ['a durable nonce is not grave', "['durable-nonces']", '[]'],
    ['the assets of a durable message are not grave', '({ facts, riskFlags })', '({ facts, riskFlags: [] })'],
  ),
  ...of('content/outflows', 'the summary begins with a warning if the fee is out of proportion', [
    'a summary hides a high fee of Solana',
    'fee >= high ||',
    '',
  ]),
  ...of('content/solana/decode', 'a rule for another chain', [
    'a token of Solana passes for Bitcoin',
    'chain: SOLANA,',
    '',
  ]),
  ...of('approvals/comparisons', 'addresses are case-sensitive, and are not mistaken for Bitcoin addresses', [
    'an address in another case is the own one',
    '(normalizedAddress(value) ?? value) === (normalizedAddress(own) ?? own)',
    'value.toLowerCase() === own.toLowerCase()',
  ]),
];
