/** No wrapper hides a call, its payer, or its risk flags. */
import type { Edit, Mutant } from '../mutant.js';

/**
 * Returns the mutants that one test file kills. A row has the name, the file in content/ethereum, the edit,
 * and the test that must fail.
 */
const of = (test: string, rows: readonly (readonly [string, string, Edit, string])[]): Mutant[] =>
  rows.map(([name, file, edit, named]) => ({
    name,
    file: `content/ethereum/${file}`,
    edits: [edit],
    test,
    named,
  }));

export const mutants: readonly Mutant[] = [
  ...of('content/ethereum-safe', [
    [
      'a SafeMessage never has a risk flag',
      'signed-calls',
      ['entriesOf(typed).length === 0', 'true'],
      'a SafeMessage is a blind',
    ],
    [
      'a new Safe may make any delegatecall',
      'safe-creation',
      ["['delegatecalls']", '[]'],
      'a new Safe shows',
    ],
    [
      'any listed contract counts as a delegate',
      'nested',
      ['rawCall.to)?.delegate !== true', 'rawCall.to) === undefined'],
      'rejects an execTransaction that cannot be decoded',
    ],
    [
      'a refund is decoded as a payment',
      'nested',
      ['if (hasRefund)', 'if (false)'],
      'an undecodable SafeTx adds no decoded fields, starts with a warning, and keeps all risk',
    ],
    [
      'a transaction is decoded only in part',
      'decode-transaction',
      ['if (problem !== undefined)', 'if (false)'],
      'rejects an execTransaction that cannot be decoded',
    ],
    [
      'a SafeTx is decoded only in part',
      'signed-calls',
      ['if (problem !== undefined)', 'if (false)'],
      'an undecodable SafeTx adds no decoded fields, starts with a warning, and keeps all risk',
    ],
    [
      'an undecodable call hides risk flags',
      'signed-calls',
      [', ...steps.map(({ riskFlags }) => riskFlags)', ''],
      'an undecodable SafeTx adds no decoded fields, starts with a warning, and keeps all risk',
    ],
    [
      'the address 0 is not treated as the Safe',
      'safe',
      ['to === ZERO_ADDRESS ?', 'false ?'],
      'every kind of self-call gets the risk flag self-calls',
    ],
    [
      'a self-call has no risk flag',
      'leaf',
      ["riskFlagsOf(effect.riskFlags, ['self-calls'])", 'effect.riskFlags'],
      'every kind of self-call gets the risk flag self-calls',
    ],
    [
      'a batch of calls does not count as a delegatecall',
      'nested',
      ["isDelegatecall ? ['delegatecalls'] : []", '[]'],
      'the summary of a batch',
    ],
    [
      "coin attached to a Safe's transaction is not a separate call",
      'nested',
      ['value !== 0n && !isDelegatecall', 'false'],
      'execTransaction shows the call and the signatures, and attached coin is a separate payment',
    ],
    [
      'the key seems to pay for a Safe',
      'nested',
      ['{ ...facts, account: facts.account ?? account }', 'facts'],
      'a payment in a SafeTx is an inner call made by the Safe, and has no risk flag',
    ],
    [
      'a Safe on several chains is decoded for one of them',
      'signed-calls',
      ['entries.length > 1', 'false'],
      'without a chain id',
    ],
  ]),
  ...of('content/ethereum-wrappers', [
    [
      'a wrapper is recognised by its selector alone',
      'nested',
      ['listed.text === text', 'true'],
      'decodes a wrapper only at a listed contract that lists no other function with the same',
    ],
    [
      'a wrapper is decoded at any contract',
      'nested',
      ['isOwn && context.contracts', 'context.contracts'],
      'decodes a wrapper only at a listed contract that lists no other function with the same',
    ],
    [
      'wrappers may be nested to any depth',
      'nested',
      ['depth >= MAX_DEPTH', 'false'],
      'allows at most 4 nested wrappers and 256 calls in a message',
    ],
    [
      'a message may have any number of calls',
      'nested',
      ['this.#count > MAX_CALLS', 'false'],
      'allows at most 4 nested wrappers and 256 calls in a message',
    ],
    [
      "a paymaster's gas is not counted",
      'user-operation',
      ['+ paymasterVerificationGas + paymasterPostOpGas', ''],
      "a user operation has the EntryPoint's digest, and its fee is its total gas cost",
    ],
    [
      'initCode is ignored',
      'user-operation',
      ['if (initCode.length > 0)', 'if (false)'],
      'initCode is a separate inner call with the risk flag delegations',
    ],
  ]),
  ...of('content/ethereum-delegations', [
    [
      'an account may delegate to any code',
      'delegation',
      ['listed?.delegate !== true', 'false'],
      'an authorization must name one chain, and either a listed delegate or the zero address',
    ],
    [
      'an authorization may be valid on every chain',
      'authorization',
      ['chain === 0n', 'false'],
      'an authorization must name one chain, and either a listed delegate or the zero address',
    ],
    [
      'a transaction carries authorizations for other chains',
      'transaction-parts',
      ['chainId !== chain', 'false'],
      'rejects a transaction with an authorization for another chain or for an unlisted delegate',
    ],
    [
      'a call next to an authorization is ignored',
      'decode-transaction',
      ['data.length === 0 && placeholderRecipients', 'placeholderRecipients'],
      'treats each authorization in a transaction as a separate inner call',
    ],
  ]),
];
