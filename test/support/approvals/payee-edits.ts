/** Single edits of payees, on the text of a policy. */
import type { EditBase } from '#src/approvals/authoring/edits.js';
import { changePayees, type PayeeEdit } from '#src/approvals/authoring/payee-edits.js';

const single =
  <Name extends PayeeEdit['edit']>(edit: Name) =>
  (text: string, change: Omit<Extract<PayeeEdit, { edit: Name }>, 'edit'>, base?: EditBase): string =>
    changePayees(text, { edits: [{ edit, ...change } as PayeeEdit], now: new Date() }, base);

export const addPayee = single('add-payee');
export const replacePayee = single('replace-payee');
export const removePayee = single('remove-payee');
