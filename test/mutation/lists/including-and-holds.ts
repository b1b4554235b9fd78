/** Approvers that a rule must include, holds on payees, and monthly limits. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'included approvers are not needed',
    file: 'approvals/rules/rules',
    edits: [['awaited?.count ?? 0', '0']],
    test: 'approvals/including',
    named: 'a rule waits for the approver that it includes',
  },
  {
    name: 'one approver fills several seats',
    file: 'approvals/rules/including',
    edits: [
      [
        'matchingSize(seats.map(({ people }) => people))',
        'seats.filter(({ people }) => people.length).length',
      ],
    ],
    test: 'approvals/including',
    named: 'each entry needs a different approver',
  },
  {
    name: 'one console fills all seats',
    file: 'approvals/rules/including',
    edits: [['if (needed <= 0)', 'if (true)']],
    test: 'approvals/including',
    named: 'a third approver does not supply the second console',
  },
  {
    name: 'a hold refuses nothing',
    file: 'approvals/rules/comparisons',
    edits: [['if (running.length === 0)', 'if (true)']],
    test: 'approvals/holds',
    named: 'a payee matches from the end of its hold',
  },
  {
    name: 'a hold has ended if the time is not known',
    file: 'approvals/rules/comparisons',
    edits: [['now !== undefined && now.getTime() >= until', 'now === undefined || now.getTime() >= until']],
    test: 'approvals/holds',
    named: 'a hold never ends if the time is not known',
  },
  {
    name: 'a list with a hold may be used for names',
    file: 'approvals/checks',
    edits: [['if (held !== undefined)', 'if (false)']],
    test: 'approvals/holds',
    named: 'refuses a hold without a zone',
  },
  {
    name: 'the total of the day is cached for the month',
    file: 'approvals/rules/rules',
    edits: [['spent(rule, sum, period)', "spent(rule, sum, 'day')"]],
    test: 'approvals/months',
    named: 'the limits per day and per month each have their own total',
  },
];
