/**
 * The table of the operations that a request can ask for, with the properties that settings.json and
 * approvals.json need. The operations are implemented in src/signer/party/operations. The table is kept
 * apart, so that the two JSON files can be parsed without loading the implementations. The compiler checks
 * that each implementation agrees with its row.
 *
 * The comments below refer to two settings:
 *
 * - `approval` is the *approval mode*. It says who decides on requests: the operator, an approval hook, or
 *   the approval policy. In the mode `"auto"`, the daemon approves automatically.
 * - `approveAlso` lists the kinds of risky requests that `"auto"` and approval hooks may approve.
 */
import { RISK_FLAG_NAMES, type RiskFlag } from './content/risk-flags.js';

interface OperationRow {
  /**
   * Whether the operation counts as risky. The mode `"auto"` and approval hooks reject a risky operation,
   * unless `approveAlso` lists it.
   */
  readonly needsPerson: boolean;
  /**
   * Set if the approval policy has no rules for this operation. The value names the operation whose rules
   * apply instead:
   *
   * - `approvals`: the rules for changing the approval policy. Approvers must then decide, whatever the
   *   approval mode is.
   * - `refresh` or `reshare`: used by the *batch operations*, which refresh or reshare many keys.
   */
  readonly judgedAs?: 'approvals' | 'refresh' | 'reshare';
  /** Whether a rule for the operation can name a key. */
  readonly hasKey: boolean;
  /**
   * What the operation does to the name of its key:
   *
   * - `kept`: the name stays.
   * - `set`: the request can give the key a name.
   * - `set at new holders`: the name stays, but parties that get their first share learn it from the request.
   * - `freed`: the name becomes available to other keys.
   */
  readonly keyName: 'kept' | 'set' | 'set at new holders' | 'freed';
  /**
   * The default rule for this operation in a new approvals.json. It is `null` if there is no default rule
   * that covers the whole operation.
   */
  readonly draft: { readonly name: string; readonly approvals: number } | null;
  /**
   * The warning about a rule that allows this operation without any approver. The text completes the sentence
   * "the rule … without human approval". With `null`, there is no such warning.
   */
  readonly unseen: string | null;
  /**
   * How approvers could use this operation to bypass a stricter rule for signing. For example, if signing
   * needs three approvers and resharing needs one, that one approver could move the key to other holders. The
   * text completes the warning "they can …". With `null`, there is no such warning.
   */
  readonly bypass: string | null;
}

const BATCH_OPERATION = { hasKey: false, keyName: 'kept', draft: null, unseen: null, bypass: null } as const;

const ROWS = {
  sign: {
    needsPerson: false,
    hasKey: true,
    keyName: 'kept',
    // A new approvals.json has several rules for specific message types, but no general rule for signing. A
    // general rule would allow every message, and so defeat the limits in the specific rules.
    draft: null,
    // There is no fixed text, because the warnings about a rule for signing depend on what the rule allows.
    unseen: null,
    bypass: null,
  },
  keygen: {
    needsPerson: false,
    hasKey: false,
    // `kept`, because `keygen` never renames a key. A new key has no earlier name. If the request completes
    // an interrupted key generation, that key keeps its name.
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
    draft: { name: 'key holders', approvals: 2 },
    unseen: 'lets keys be given to other holders',
    bypass: 'give its key to holders who ask nobody',
  },
  terms: {
    needsPerson: false,
    hasKey: true,
    keyName: 'set',
    draft: { name: 'key attributes', approvals: 2 },
    unseen: 'lets keys be disabled, or their message types changed,',
    bypass: 'enable its key, or change what the key signs',
  },
  delete: {
    needsPerson: true,
    hasKey: true,
    keyName: 'freed',
    draft: { name: 'key deletions', approvals: 2 },
    unseen: 'lets keys be deleted',
    bypass: null,
  },
  approvals: {
    needsPerson: false,
    hasKey: false,
    keyName: 'kept',
    draft: { name: 'policy changes', approvals: 2 },
    // No warning is needed: a rule that allows this operation without approvers is refused as an error.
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
 * A value in the setting `approveAlso`. Each value allows one kind of risky request:
 *
 * - `digests`: raw (blind) signing of a hash.
 * - `lots`: an approval hook decides on a whole batch operation at once, and not on each key.
 * - A risk flag: signing messages that have this flag. A flag names something dangerous in a message.
 * - The name of an operation whose row has `needsPerson`: that operation.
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
