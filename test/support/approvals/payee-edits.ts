/** Single edits of payees, on the text of a policy. */
import type { EditBase } from '#src/policy/authoring/edits.js';
import { changePayees, type NewPayee, type PayeeName } from '#src/policy/authoring/payee-edits.js';

export const addPayee = (text: string, payee: NewPayee, base?: EditBase): string =>
  changePayees(text, { edits: [{ edit: 'add-payee', ...payee }], now: new Date() }, base);

export const removePayee = (text: string, payee: PayeeName, base?: EditBase): string =>
  changePayees(text, { edits: [{ edit: 'remove-payee', ...payee }], now: new Date() }, base);
