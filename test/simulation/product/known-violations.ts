/**
 * The list of known bugs that the simulation finds in this version. Any other violation fails the tests. To
 * fix a bug, first delete its entry. Its seed then reproduces the violation, and `make simulate-product`
 * finds its other forms.
 */
import type { Violation } from './model/guarantees.js';
import type { Fact, Trace } from './model/trace.js';
import type { Action, Plan } from './plan.js';

export type Cause = Action | 'loss with backups' | 'loss without backups';

export interface KnownViolation {
  /** The checks that fail because of the bug, each with a pattern for the violation's text. */
  readonly symptoms: Partial<Record<Violation['check'], RegExp>>;
  /** Groups of causes. At least one cause from each group must precede the violation. */
  readonly after: readonly (readonly Cause[])[];
  /** An additional condition on the plan, or on the observation that violates the guarantee. */
  readonly where?: (plan: Plan, fact: Fact, trace: Trace) => unknown;
  /** A seed that shows the bug, if one is known. */
  readonly seed: number | undefined;
}

/** A violation gets the name of the first entry that matches it. */
export const KNOWN_VIOLATIONS: Readonly<Record<string, KnownViolation>> = {};
