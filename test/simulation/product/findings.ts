/**
 * Classifies the violations of a run as known or new, and shrinks a plan to the steps that are needed to
 * reproduce a violation.
 */
import assert from 'node:assert/strict';
import { shrink } from '../shrink.js';
import { type History, simulate } from './history.js';
import { type Cause, KNOWN_VIOLATIONS } from './known-violations.js';
import type { Violation } from './model/guarantees.js';
import { APPROVERS, describePlan, KEYS, PARTIES, type Plan, planOf } from './plan.js';

export interface Finding extends Pick<Violation, 'check' | 'text'> {
  /** The violation's name in the list of known violations, or undefined if it is new. */
  readonly known: string | undefined;
}

/**
 * Returns the start of the finding's text without names and numbers, so that similar findings compare as
 * equal.
 */
const wordingOf = ({ text }: Finding): string =>
  text
    .replace(new RegExp(`\\b(${[...PARTIES, ...APPROVERS, ...KEYS].join('|')}|[0-9a-f.]+)\\b,?`, 'g'), '')
    .slice(0, 100);

const isSame = (one: Finding, other: Finding): boolean =>
  one.check === other.check && (one.known ?? wordingOf(one)) === (other.known ?? wordingOf(other));

/** Returns the run's violations, keeping only the first of each group of similar ones. */
export function findingsOf({ plan, violations, trace }: History): Finding[] {
  const all = violations.map(({ check, text, fact }): Finding => {
    const losses = trace
      .all('lost', {}, fact.n)
      .map(({ hasBackups }): Cause => (hasBackups ? 'loss with backups' : 'loss without backups'));
    const before = [...trace.actions(fact.n), ...losses];
    const entry = Object.entries(KNOWN_VIOLATIONS).find(
      ([, { symptoms, after, where = () => true }]) =>
        where(plan, fact, trace) &&
        symptoms[check]?.test(text) &&
        after.every((group) => group.some((action) => before.includes(action))),
    );
    return { check, text, known: entry?.[0] };
  });
  return all.filter((finding, at) => all.findIndex((each) => isSame(each, finding)) === at);
}

export const describeFinding = ({ check, text, known }: Finding): string =>
  `${check}: ${text} [${known ? `known: ${known}` : 'NEW'}]`;

/**
 * Returns the simplifications to try when shrinking a plan: drop presignatures and real sessions, start a
 * step without waiting for messages, or make one payment instead of several.
 */
const simpler = ({ steps }: Plan): ((plan: Plan) => Plan)[] => [
  (plan) => ({ ...plan, presignatures: 0, hasRealSessions: false }),
  ...steps.flatMap((step, at) =>
    [{ afterMessages: 0 }, ...(step.action === 'pay' ? [{ count: 1 }] : [])].map(
      (fields) => (plan: Plan) => ({
        ...plan,
        steps: plan.steps.with(at, { ...plan.steps[at]!, ...fields }),
      }),
    ),
  ),
];

/**
 * Shrinks the plan as far as possible while it still produces the finding. Returns that plan and a report.
 */
export async function explain(
  plan: Plan,
  finding: Finding,
): Promise<{ readonly least: Plan; readonly report: string }> {
  let shown = finding;
  const fails = async (tried: Plan): Promise<boolean> => {
    const found = findingsOf(await simulate(tried)).find((each) => isSame(each, finding));
    shown = found ?? shown;
    return found !== undefined;
  };
  const least = await shrink(plan, fails, simpler);
  return { least, report: [...describePlan(least), describeFinding(shown)].join('\n') };
}

/**
 * Simulates the seed. If it produces a violation that is not known, fails with a report of the shrunk plan.
 */
export async function assertNothingNew(seed: number): Promise<void> {
  const plan = planOf(seed);
  const finding = findingsOf(await simulate(plan)).find(({ known }) => known === undefined);
  if (finding !== undefined)
    assert.fail(
      `${(await explain(plan, finding)).report}\nreplay it: make simulate-product SEED=${seed} ARGS=--log`,
    );
}
