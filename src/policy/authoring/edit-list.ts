/**
 * The edits of an approval policy as data. Commands and forms build a list of them, and the daemon keeps that
 * list with the proposal, so that it can apply them again if another change takes effect first.
 */
import { z } from 'zod';
import { type ApprovalPolicy, passkeySchema } from '../policy.js';
import * as edits from './edits.js';
import { setAt } from './json-edits.js';
import { addBudgets, addPaymentRule, changeBudgets, removeBudget } from './limit-edits.js';
import { isSameName, refusal } from './lookups.js';
import { changePayees, type PayeeEdit } from './payee-edits.js';

/** An import can replace the address of each payee, and add it to another list. */
export const MAX_EDITS = 10_000;
/** Each step parses the whole policy. Edits of payees that follow each other are one step, and so are those of caps. */
const MAX_STEPS = 50;

const text = z.string().max(1000);
const texts = z.array(text).max(1000);
const chainNumber = z.int().min(1);
const chain = z.union([chainNumber, z.literal('solana')]);
const row = <Name extends string, Shape extends z.ZodRawShape>(name: Name, shape: Shape) =>
  z.strictObject({ edit: z.literal(name), ...shape });

export const roleField = z.enum(['approver', 'clerk', 'viewer']);

export const payeeEditSchemas = [
  row('add-payee', {
    address: text,
    name: text.optional(),
    list: text.optional(),
    notBefore: text.optional(),
  }),
  row('replace-payee', { payee: text, address: text, notBefore: text.optional() }),
  row('rename-payee', { payee: text, name: text }),
  row('remove-payee', { payee: text, list: text.optional() }),
] as const;

/** The edits that a form of the console sends as they are. */
export const plainEditSchemas = [
  ...payeeEditSchemas,
  row('remove-person', { name: text }),
  row('remove-passkey', { name: text, passkey: text.optional() }),
  row('add-token', { chain, address: text, symbol: text, decimals: z.int() }),
  row('remove-token', { chain: chain.optional(), name: text }),
  row('remove-contract', { chain: chainNumber.optional(), name: text }),
  row('add-budget', {
    name: text,
    symbols: texts,
    chains: z.array(chain).max(100),
    to: texts.optional(),
    key: texts.optional(),
    perDay: text.optional(),
    perMonth: text.optional(),
    monthZone: text.optional(),
  }),
  row('change-budget', {
    name: text,
    newName: text.optional(),
    to: texts.nullish(),
    key: texts.nullish(),
    perDay: text.nullish(),
    perMonth: text.nullish(),
    monthZone: text.nullish(),
  }),
  row('remove-budget', { name: text }),
  row('add-payment-rule', { chain, asset: text, amount: text.optional(), perDay: text, approvals: z.int() }),
] as const;

const editSchema = z.discriminatedUnion('edit', [
  ...plainEditSchemas,
  row('add-person', {
    name: text,
    isNew: z.boolean(),
    passkeys: z.array(passkeySchema).max(100),
    role: roleField.optional(),
    groups: texts.optional(),
    asks: texts.optional(),
  }),
  row('add-contract', {
    chain: chainNumber,
    address: text,
    name: text,
    functions: z.array(z.union([z.string(), z.record(z.string(), z.unknown())])).optional(),
  }),
  row('add-party', { name: text, console: text }),
  row('remove-party', { name: text }),
]);
export type Edit = z.output<typeof editSchema>;

export const editListSchema = z.array(editSchema).min(1).max(MAX_EDITS);

export const isPayeeEdit = <Each extends { readonly edit: string }>(each: Each): each is Each & PayeeEdit =>
  payeeEditSchemas.some(({ shape }) => shape.edit.value === each.edit);

type OtherEdit = Exclude<Edit, PayeeEdit | { edit: 'add-budget' | 'change-budget' }>;

const OTHER_EDITS: {
  readonly [Each in OtherEdit as Each['edit']]: Pick<edits.PolicyTextEdit<Each>, 'ofDraft'>;
} = {
  'add-person': edits.addApprover,
  'remove-person': edits.removeApprover,
  'remove-passkey': edits.removePasskey,
  'add-token': edits.addToken,
  'remove-token': edits.removeToken,
  'add-contract': edits.addContract,
  'remove-contract': edits.removeContract,
  'remove-budget': removeBudget,
  'add-payment-rule': addPaymentRule,
  'add-party': edits.addParty,
  'remove-party': edits.removeParty,
};

/** Whether `next` can be applied in one pass with the edits of `step`. */
function continues(step: readonly [Edit, ...Edit[]], next: Edit): boolean {
  if (isPayeeEdit(next)) return isPayeeEdit(step[0]);
  if (next.edit !== 'change-budget') return next.edit === 'add-budget' && step[0].edit === next.edit;
  return step.every(
    (each) => each.edit === next.edit && each.newName === undefined && !isSameName(each.name, next.name),
  );
}

/** Applies the edits in their order to a draft. Holds count from `now`. Throws as each edit does. */
export function applyEdits(draft: ApprovalPolicy, list: readonly Edit[], now: Date): ApprovalPolicy {
  const steps: [Edit, ...Edit[]][] = [];
  for (const each of list) {
    const last = steps.at(-1);
    if (last && continues(last, each)) last.push(each);
    else steps.push([each]);
  }
  if (steps.length > MAX_STEPS)
    throw refusal(
      `a proposal can have at most ${MAX_STEPS} steps`,
      'split it; changes of payees that follow each other count as one step',
    );
  return steps.reduce((policy, step) => {
    const [first] = step;
    if (isPayeeEdit(first)) return changePayees.ofDraft(policy, { edits: step.filter(isPayeeEdit), now });
    if (first.edit === 'add-budget')
      return addBudgets.ofDraft(
        policy,
        step.filter((each) => each.edit === 'add-budget'),
      );
    if (first.edit === 'change-budget')
      return changeBudgets.ofDraft(
        policy,
        step.filter((each) => each.edit === 'change-budget'),
      );
    return OTHER_EDITS[first.edit].ofDraft(policy, first as never);
  }, draft);
}

/** Returns the text of the policy that replaces `inForce`, and differs from it by the edits. */
export function successorText(inForce: ApprovalPolicy, list: readonly Edit[], now: Date): string {
  return setAt(applyEdits(inForce, list, now).text, ['previous'], inForce.hash);
}
