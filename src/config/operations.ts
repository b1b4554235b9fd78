/**
 * The table of operations, with the properties that settings.json and approvals.json need. The table is here
 * because both files are parsed without loading the code in party/operations. The compiler checks that each
 * operation's implementation agrees with its row.
 */
import { RISK_FLAG_NAMES, type RiskFlag } from '../content/risk-flags.js';

interface OperationRow {
  /**
   * Whether the approval mode `"auto"` and approval hooks reject the operation unless `approveAlso` lists it.
   */
  readonly needsPerson: boolean;
  /**
   * Set if the operation has no rules of its own, and the rules of this other operation apply to it. If the
   * value is `approvals`, approvers decide in every approval mode. Otherwise the operation is a batch
   * operation that consists of requests for the other operation.
   */
  readonly judgedAs?: 'approvals' | 'refresh' | 'reshare';
  /** Whether a rule for the operation can name a key. */
  readonly hasKey: boolean;
  /** The effect of a request on the name of its key. */
  readonly keyName: 'kept' | 'set' | 'set at new holders' | 'freed';
  /**
   * The rule for the operation in the first draft of approvals.json, or `null` if the draft has no general
   * rule for it.
   */
  readonly draft: { readonly name: string; readonly approvals: number } | null;
  /**
   * The warning for a rule that needs no approver. It completes the sentence "the rule … without human
   * approval". With `null`, there is no warning.
   */
  readonly unseen: string | null;
  /**
   * How the approvers of this operation can bypass the approvers of a key's signatures. It completes the
   * sentence "they can …". The value is `null` if they cannot.
   */
  readonly bypass: string | null;
}

const BATCH_OPERATION = { hasKey: false, keyName: 'kept', draft: null, unseen: null, bypass: null } as const;

const ROWS = {
  sign: {
    needsPerson: false,
    hasKey: true,
    keyName: 'kept',
    // The draft has several rules for specific message types instead, because a general rule would defeat
    // their limits.
    draft: null,
    // The warnings for `sign` depend on the conditions of the rule.
    unseen: null,
    bypass: null,
  },
  keygen: {
    needsPerson: false,
    hasKey: false,
    // A new key has no previous name to lose, and a pending key keeps its name when it is completed.
    keyName: 'kept',
    draft: { name: 'new keys', approvals: 2 },
    unseen: null,
    bypass: 'create a key for other holders, under a name that the rule covers',
  },
  import: {
    needsPerson: true,
    hasKey: true,
    keyName: 'set',
    draft: null,
    unseen: null,
    bypass: 'bring in a key that they know, under a name that the rule covers',
  },
  refresh: {
    needsPerson: false,
    hasKey: true,
    keyName: 'kept',
    draft: { name: 'new shares', approvals: 0 },
    unseen: null,
    bypass: null,
  },
  reshare: {
    needsPerson: true,
    hasKey: true,
    keyName: 'set at new holders',
    draft: { name: 'other holders of keys', approvals: 2 },
    unseen: 'lets keys be given to other holders',
    bypass: 'give its key to holders who ask nobody',
  },
  terms: {
    needsPerson: false,
    hasKey: true,
    keyName: 'set',
    draft: { name: 'terms of keys', approvals: 2 },
    unseen: 'lets keys be disabled, or their message types changed,',
    bypass: 'enable its key, or change what the key signs',
  },
  delete: {
    needsPerson: true,
    hasKey: true,
    keyName: 'freed',
    draft: { name: 'deletion of keys', approvals: 2 },
    unseen: 'lets keys be deleted',
    bypass: null,
  },
  approvals: {
    needsPerson: false,
    hasKey: false,
    keyName: 'kept',
    draft: { name: 'changes of this file', approvals: 2 },
    // No warning is needed, because a rule for this operation without approvers is an error.
    unseen: null,
    bypass: null,
  },
  unfreeze: {
    needsPerson: true,
    judgedAs: 'approvals',
    hasKey: false,
    keyName: 'kept',
    draft: null,
    unseen: null,
    bypass: null,
  },
  'refresh-all': { ...BATCH_OPERATION, needsPerson: false, judgedAs: 'refresh' },
  'reshare-all': { ...BATCH_OPERATION, needsPerson: true, judgedAs: 'reshare' },
} as const satisfies Record<string, OperationRow>;

export type OperationName = keyof typeof ROWS;
export type OperationRowOf<N extends OperationName> = (typeof ROWS)[N];

export const OPERATION_ROWS: Readonly<Record<OperationName, OperationRow>> = ROWS;
export const OPERATION_NAMES = Object.keys(ROWS) as readonly OperationName[];

/** An operation that rules and `approveAlso` can name. */
export type RuleOperation = {
  [N in OperationName]: OperationRowOf<N> extends { judgedAs: string } ? never : N;
}[OperationName];

/** Returns the operation whose rules apply to a request for `operation`. */
export const ruleOperationOf = (operation: string): string =>
  OPERATION_ROWS[operation as OperationName]?.judgedAs ?? operation;

/** Whether approvers decide on the operation in every approval mode. */
export const isForApproversOnly = (operation: string): boolean =>
  OPERATION_ROWS[operation as OperationName]?.judgedAs === 'approvals';

/** Whether the operation is a batch operation, in which one approval covers many requests. */
export const isBatchOperation = (operation: string): operation is 'refresh-all' | 'reshare-all' =>
  ruleOperationOf(operation) !== operation && !isForApproversOnly(operation);

export const RULE_OPERATIONS = OPERATION_NAMES.filter(
  (name): name is RuleOperation => ruleOperationOf(name) === name,
);

/**
 * A value of `approveAlso`: raw digests, whole batch operations, a risk flag, or an operation that needs
 * human approval by default.
 */
export type ApproveAlsoValue =
  | 'digests'
  | 'lots'
  | RiskFlag
  | { [N in RuleOperation]: OperationRowOf<N>['needsPerson'] extends true ? N : never }[RuleOperation];

export const APPROVE_ALSO_VALUES = [
  'digests',
  ...RISK_FLAG_NAMES,
  ...RULE_OPERATIONS.filter((name) => ROWS[name].needsPerson),
  'lots',
] as readonly ApproveAlsoValue[];
