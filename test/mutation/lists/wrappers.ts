/** No wrapper hides a call, its payer, or what is grave about it. */
import type { Edit, Mutant } from '../mutant.js';

/**
 * The mutants that one test file kills: name, file in content/ethereum, edit, and the test that must fail.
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
      'a SafeMessage is never grave',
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
      'any listed contract is a delegate',
      'nested',
      ['move.to)?.delegate !== true', 'move.to) === undefined'],
      'an execTransaction that cannot be read',
    ],
    [
      'a refund is read as a payment',
      'nested',
      ['if (hasRefund)', 'if (false)'],
      'a SafeTx that cannot be read',
    ],
    [
      'a transaction is read in part',
      'transaction-reading',
      ['if (fault !== undefined)', 'if (false)'],
      'an execTransaction that cannot be read',
    ],
    [
      'a SafeTx is read in part',
      'signed-calls',
      ['if (fault !== undefined)', 'if (false)'],
      'a SafeTx that cannot be read',
    ],
    [
      'a call that cannot be read hides what is grave',
      'signed-calls',
      [', ...steps.map(({ grave }) => grave)', ''],
      'a SafeTx that cannot be read',
    ],
    ['the address 0 is not the Safe', 'safe', ['to === NO_ADDRESS ?', 'false ?'], 'every way to a self-call'],
    [
      'a self-call is not grave',
      'leaf',
      ["graveOf(action.grave, ['self-calls'])", 'action.grave'],
      'every way to a self-call',
    ],
    [
      'a batch is no delegatecall',
      'nested',
      ["isDelegated ? ['delegatecalls'] : []", '[]'],
      'the summary of a batch',
    ],
    [
      'coin for a Safe is no call',
      'nested',
      ['value !== 0n && !isDelegated', 'false'],
      'an executor sees the call',
    ],
    [
      'the key seems to pay for a Safe',
      'nested',
      ['{ ...facts, account: facts.account ?? account }', 'facts'],
      'the payment in a SafeTx',
    ],
    [
      'a Safe on several chains is read for one',
      'signed-calls',
      ['entries.length > 1', 'false'],
      'without a chain id',
    ],
  ]),
  ...of('content/ethereum-wrappers', [
    [
      'a wrapper is known by its selector',
      'nested',
      ['listed.text === text', 'true'],
      'at a listed contract only',
    ],
    [
      'a wrapper is read at any contract',
      'nested',
      ['isOwn && context.contracts', 'context.contracts'],
      'at a listed contract only',
    ],
    ['wrappers have any depth', 'nested', ['depth >= MAX_DEPTH', 'false'], 'at most 4 wrappers'],
    [
      'a message has any number of calls',
      'nested',
      ['this.#count > MAX_CALLS', 'false'],
      'at most 4 wrappers',
    ],
    ["a paymaster's gas is free", 'user-operation', ['+ before + after', ''], 'all its gas as the fee'],
    [
      'initCode is passed over',
      'user-operation',
      ['if (initCode.length > 0)', 'if (false)'],
      'initCode is a call',
    ],
  ]),
  ...of('content/ethereum-delegations', [
    [
      'an account gets any code',
      'delegation',
      ['listed?.delegate !== true', 'false'],
      'names one chain and a listed delegate',
    ],
    [
      'an authorization holds on every chain',
      'authorization',
      ['chain === 0n', 'false'],
      'names one chain and a listed delegate',
    ],
    [
      'a transaction carries authorizations for other chains',
      'transaction-parts',
      ['chainId !== chain', 'false'],
      'only authorizations for its chain',
    ],
    [
      'a call beside an authorization is passed over',
      'transaction-reading',
      ['data.length === 0 && idle', 'idle'],
      'each authorization of a transaction',
    ],
  ]),
];
