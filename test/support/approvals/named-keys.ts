/**
 * Rules that refer to keys by name, and a builder for one more rule, whose operation could change a key's
 * name.
 */

export type Rule = Record<string, unknown>;
export const TREASURY = { name: 'treasury', operation: 'sign', key: 'treasury', approvals: 3 };
export const REHEARSALS = { name: 'rehearsals', operation: 'sign', key: 'rehearsal', approvals: 1 };
export const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2 };
export const side = (operation: string, more: Rule = {}): Rule => ({
  name: 'side',
  operation,
  approvals: 1,
  ...more,
});
export const NEEDS = 'also needs the approvers of a rule for approvals: the key takes or gives up the name';
