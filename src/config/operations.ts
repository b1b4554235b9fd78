/**
 * The table of the operations that a request can ask for, with the properties that settings.json and
 * approvals.json need. The table is here, and not in party/operations, so that both files can be parsed
 * without importing that code. The compiler checks that each operation's implementation agrees with its row.
 *
 * Two settings are relevant here. `approval` is the *approval mode*, which says who decides on requests: the
 * operator, an approval hook, the approval policy, or nobody (`"auto"`). `approveAlso` lists risky things
 * that `"auto"` and approval hooks may approve too.
 */
import { RISK_FLAG_NAMES, type RiskFlag } from '../content/risk-flags.js';

interface OperationRow {
  /**
   * Whether the approval mode `"auto"` and approval hooks reject the operation unless `approveAlso` lists it.
   */
  readonly needsPerson: boolean;
  /**
   * Set if the approval policy has no rules for this operation. The value is another operation, whose rules
   * apply instead.
   *
   * - `approvals` is the operation that changes the approval policy. With this value, approvers decide in
   *   every approval mode.
   * - With the other values, this operation is a *batch operation*: it runs the other operation on many keys.
   */
  readonly judgedAs?: 'approvals' | 'refresh' | 'reshare';
  /** Whether a rule for the operation can name a key. */
  readonly hasKey: boolean;
  /**
   * What the operation does to the name of its key. The name stays (`kept`), is given by the request (`set`),
   * or becomes available to other keys (`freed`). With `set at new holders`, the request tells the existing
   * name to parties that get their first share.
   */
  readonly keyName: 'kept' | 'set' | 'set at new holders' | 'freed';
  /**
   * The default rule for this operation in a new approvals.json. It is `null` if there is no default rule
   * that covers the whole operation.
   */
  readonly draft: { readonly name: string; readonly approvals: number } | null;
  /**
   * The warning for a rule that needs no approver. It completes the sentence "the rule … without human
   * approval". With `null`, there is no warning.
   */
  readonly unseen: string | null;
  /**
   * The text of a warning for a rule that needs fewer approvers than a rule for signing. It says how these
   * fewer approvers could use the operation to bypass the rule for signing, and completes the sentence "they
   * can …". The value is `null` if they cannot.
   */
  readonly bypass: string | null;
}

const BATCH_OPERATION = { hasKey: false, keyName: 'kept', draft: null, unseen: null, bypass: null } as const;

const ROWS = {
  sign: {
    needsPerson: false,
    hasKey: true,
    keyName: 'kept',
    // A new approvals.json has several rules for specific message types instead. A rule that allows every
    // message would defeat the limits of those rules.
    draft: null,
    // The warnings for `sign` depend on the conditions of the rule.
    unseen: null,
    bypass: null,
  },
  keygen: {
    needsPerson: false,
    hasKey: false,
    // The name is never changed: a new key has no previous name to lose. If the request completes a key whose
    // creation was interrupted, that key keeps its name.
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
 * A value in the setting `approveAlso`. It allows one of these:
 *
 * - `digests`: raw (blind) signing of a hash.
 * - `lots`: deciding on a whole batch operation at once.
 * - A risk flag: high-risk messages that have this flag.
 * - An operation whose row has `needsPerson`.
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
