/**
 * The bugs that the simulation finds in this version. Any other violation fails the tests. To fix a bug,
 * delete its entry: its seed then shows the violation, and `make simulate-product` finds its other forms.
 */
import type { Violation } from './model/guarantees.js';
import type { Fact, Trace } from './model/trace.js';
import type { Action, Plan } from './plan.js';

export type Cause = Action | 'loss with backups' | 'loss without backups';

export interface KnownViolation {
  /** The checks that the bug trips, with a pattern for the sentence of each. */
  readonly symptoms: Partial<Record<Violation['check'], RegExp>>;
  /** One cause of each group comes before the violation. */
  readonly after: readonly (readonly Cause[])[];
  /** A further condition on the plan, or on the fact that violates the guarantee. */
  readonly where?: (plan: Plan, fact: Fact, trace: Trace) => unknown;
  /** A seed that shows the bug, if one is known. */
  readonly seed: number | undefined;
}

/** The first entry that fits a violation names it. */
export const KNOWN_VIOLATIONS: Readonly<Record<string, KnownViolation>> = {};
