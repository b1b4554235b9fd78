/** Bugs in rules and summaries that the comparison with a chain's balances must find. */
import type { Mutant } from '../mutant.js';

const on = (
  chain: string,
  ...rows: readonly (readonly [name: string, file: string, from: string, to: string])[]
): Mutant[] =>
  rows.map(([name, file, from, to]) => ({
    name,
    file,
    edits: [[from, to]],
    test: `approvals/balances-${chain}`,
    named: 'stay within the rules',
  }));

export const mutants: readonly Mutant[] = [
  ...on(
    'ethereum',
    [
      'one attached wei turns a call into a payment of ETH',
      'content/ethereum/listed-call',
      '...paymentFacts(payment),',
      "...(value > 0n && { asset: 'ETH', amount: coinAmount(value) }), ...paymentFacts(payment),",
    ],
    ['transferFrom is attributed to its caller', 'content/ethereum/call', 'owner === account', 'true'],
    [
      'a rule for a token allows attached coin',
      'approvals/rules/limit-conditions',
      'hasCoin(facts)',
      'false',
    ],
    [
      'only the first amount of a list counts',
      'content/ethereum/listed-call',
      'decimal(sum(amounts),',
      'decimal(amounts[0],',
    ],
    [
      'the summary of a batch of calls names only the largest call',
      'content/ethereum/call-summary',
      '...paying,',
      '',
    ],
    ['a truncated summary keeps only its beginning', 'service/describe/describe', 'read.gist &&', 'false &&'],
  ),
  ...on(
    'solana',
    ['rent does not count as a fee', 'content/solana/costs', 'step.payer === own', 'false'],
    [
      'only the first recipient is evaluated',
      'content/solana/decode',
      'new Set(its.map(',
      'new Set(its.slice(0, 1).map(',
    ],
    [
      'payments to one recipient are not added up',
      'content/outflows',
      'groupOf(each) + each.to.address',
      'each',
    ],
    ['a mint is accepted as a wallet', 'content/solana/instructions', 'mint !== undefined', 'false'],
  ),
];
