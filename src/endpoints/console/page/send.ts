/** The dialogs in which an approver sends a payment, speeds it up or cancels it. */

import type { PaymentResult } from '../../../api/payment-schemas.js';
import type { Payment } from '../../../core/payment.js';
import type { NonceChallenge } from '../../../service/approvers/nonces.js';
import type { AccountView, Balances } from '../sections/payments.js';
import type { ActionResult, PaymentAction } from '../sections/sending.js';
import type { ShownRequest } from '../state.js';
import { Challenges } from './challenges.js';
import { ask, ResponseError } from './client.js';
import { field, notice, PLAIN, quiet } from './components.js';
import { type ConfirmationOptions, confirm, whatIsWrong } from './dialogue.js';
import { type DomContent, element } from './elements.js';
import { feeCeiling, money, recipient, roundedFee, totalText } from './money.js';
import type { PageContext } from './page.js';
import { signAsPerson } from './passkeys.js';
import { readable } from './text.js';
import { capital, count, fact } from './words.js';

type DryRun = PaymentResult<'pay-dry-run'>;

/**
 * Shows a dialog whose button prompts for the passkey and performs the action. Returns whether that happened.
 */
export async function confirmWithPasskey(
  action: PaymentAction,
  dialog: Omit<ConfirmationOptions, 'act'>,
  { state, tell, refresh }: PageContext,
): Promise<boolean> {
  const challenges = new Challenges<NonceChallenge>('/payments/challenge');
  await challenges.prepare(action);
  let isDone = false;
  await confirm({
    ...dialog,
    async act() {
      try {
        const result = await challenges.use(action, async (challenge) =>
          ask<ActionResult>('/payments', {
            action,
            signed: await signAsPerson(challenge, state.approvals.people),
          }),
        );
        tell('states' in result ? withdrawalOutcomeOf(result.states) : outcomeOf(action, result));
        isDone = true;
      } catch (error) {
        // `fetch` throws a TypeError if the connection fails. The daemon may have received the call.
        if (!(error instanceof TypeError)) throw error;
        throw new Error(
          'the console did not answer, so this may have worked. Try again: it cannot pay twice',
        );
      } finally {
        refresh();
      }
    },
  });
  return isDone;
}

function withdrawalOutcomeOf(states: readonly Payment['state'][]): string {
  const part = (title: string, ...wanted: Payment['state'][]): string | [] => {
    const { length } = states.filter((state) => wanted.includes(state));
    return length === 0 ? [] : `${title}: ${count(length, 'payment')}.`;
  };
  return [
    part('Will not be paid', 'failed'),
    part('May still be paid', 'waiting', 'sent'),
    part('Already paid', 'paid'),
    part('Undecided', 'undecided'),
  ]
    .flat()
    .join(' ');
}

function outcomeOf({ kind }: PaymentAction, { id, state, replacement, file }: Payment): string {
  if (kind === 'send-file') return `Submitted: the file${file ? ` ${file.name}` : ''}.`;
  if (state === 'failed')
    return kind === 'cancel' ? `Cancelled: the payment ${id}.` : `The payment ${id} has failed.`;
  if (state === 'paid' || state === 'undecided') return `The payment ${id} is ${state}.`;
  if (kind === 'send') return `Submitted: the payment ${id}.`;
  const what = `${kind === 'cancel' ? 'cancellation' : 'speed-up'} of the payment ${id}`;
  return replacement?.state === 'failed' ? `The ${what} has failed.` : `Submitted: the ${what}.`;
}

/**
 * The id for a key's next payment. It stays in the browser until the daemon has confirmed a payment with it.
 * So a retry has the same id after a reload, in another tab, and after signing in again.
 */
const nextId = {
  of: (key: string): string => localStorage.getItem(`payment-id ${key}`) ?? nextId.renew(key),
  keep: (key: string, id: string): void => localStorage.setItem(`payment-id ${key}`, id),
  renew(key: string): string {
    const id = `${new Date().toISOString().slice(0, 10)}-${crypto.randomUUID().slice(0, 8)}`;
    nextId.keep(key, id);
    return id;
  },
};

const OTHER = 'other';

/** Builds the form's fields. `read` returns their values, or throws an error that says what is missing. */
function sendForm({ key, payees }: AccountView, balances: Balances) {
  const option = (value: string, text: string): HTMLElement => element('option', { value }, text);
  const payee = element(
    'select',
    {},
    option('', 'Choose…'),
    payees.map(({ name, address }) =>
      option(address, `${name} (${address.slice(0, 6)}…${address.slice(-4)})`),
    ),
    option(OTHER, 'Another address'),
  );
  const typed = element('input', { ...PLAIN, maxlength: '200', placeholder: '0x…' });
  const [payeeField, typedField] = [field('Recipient', payee), field('Recipient’s address', typed)];
  if (payees.length === 0) payee.value = OTHER;
  payeeField.hidden = payees.length === 0;
  typedField.hidden = payees.length > 0;
  payee.addEventListener('change', () => {
    typedField.hidden = payee.value !== OTHER;
  });
  // A phone's keypad for numbers has only the decimal separator of its language, and an amount needs a point.
  const inputmode = (0.5).toLocaleString() === '0.5' ? 'decimal' : undefined;
  const number = element('input', { ...PLAIN, maxlength: '160', inputmode });
  const hasOneChain = balances.every(({ chain }) => chain === balances[0]?.chain);
  const asset = element(
    'select',
    {},
    balances.length > 1 ? option('', 'Choose…') : undefined,
    balances.map(({ asset, chainName }, at) =>
      option(String(at), hasOneChain ? asset : `${asset} on ${chainName}`),
    ),
  );
  const id = element('input', { ...PLAIN, maxlength: '128', value: nextId.of(key) });
  id.addEventListener('input', () => nextId.keep(key, id.value));
  const renew = element('button', { type: 'button' }, 'New id');
  renew.addEventListener('click', () => {
    id.value = nextId.renew(key);
  });
  const note = element('input', { maxlength: '500', autocomplete: 'off' });
  const missing = (what: string): never => {
    throw new Error(what);
  };
  return {
    content: [
      payeeField,
      typedField,
      element('div', { class: 'pair' }, field('Amount', number), field('Asset', asset)),
      field('Note (optional; approvers see it)', note),
      element('div', { class: 'inline' }, field('Payment id', id), renew),
      element(
        'p',
        { class: 'quiet small' },
        'One id pays at most once. Use the invoice’s number, if there is one.',
      ),
    ],
    read() {
      // Users may paste an address that is split into groups.
      const to =
        (payee.value === OTHER
          ? typed.value.trim().replace(/^0x.*/s, (text) => text.replaceAll(/\s/g, ''))
          : payee.value) || missing('choose or enter a recipient');
      const exact = number.value.trim() || missing('enter an amount, such as 250.5');
      const chosen = balances[Number(asset.value || missing('choose an asset'))]!;
      return {
        id: id.value.trim() || missing('enter a payment id, or tap New id'),
        amount: exact,
        asset: chosen.asset,
        chain: chosen.chain,
        to,
        note: note.value.trim() || undefined,
      };
    },
  };
}

const ruleLines = ({ rules }: DryRun['requests'][number]['verdict']): DomContent =>
  rules
    .filter(({ state }) => state !== 'refuses')
    .map(({ rule, description }) => fact('rule', [readable(rule), element('br'), quiet(description)]));

export const budgetLines = ({ budgets = [] }: DryRun['requests'][number]['verdict']): DomContent =>
  budgets.map(({ budget, period, unit, left }) =>
    fact('budget', [
      readable(budget),
      element('br'),
      quiet(`${money(left, unit)} would be left ${period === 'day' ? 'today' : 'this month'}`),
    ]),
  );

export const warningNotices = ({ warnings = [] }: DryRun['requests'][number]['verdict']): DomContent =>
  warnings.map((text) => notice('caution', readable(`${capital(text)}.`)));

/** The daemon names the payment in its errors, which adds nothing in a form for one payment. */
function withoutId(error: unknown): never {
  if (error instanceof ResponseError) error.message = error.message.replace(/^payment ".*?": /, '');
  throw error;
}

/** Shows the reviewed payment, and sends it if the user confirms. Returns whether that happened. */
function confirmToSend(
  { key, name }: AccountView,
  request: DryRun['requests'][number],
  { note, chainName }: Pick<Payment, 'note'> & { readonly chainName: string },
  pageContext: PageContext,
): Promise<boolean> {
  const { payments, verdict } = request;
  // A denied payment would use up its id, so the form reports the denial instead of submitting the payment.
  if (verdict.decision === 'rejected') throw new Error(verdict.summary.replace(/\.$/, ''));
  const payment = payments[0]!;
  const { id, chain, asset, to, fee, maxFee, feeAsset, duplicateOf } = payment;
  return confirmWithPasskey(
    { kind: 'send', key, id, chain, asset, to, amount: payment.amount, note },
    {
      title: `Send ${money(payment.amount, asset)}?`,
      content: [
        element(
          'dl',
          {},
          fact('to', recipient(payment)),
          fact('network', chainName),
          fact('from', name),
          fact('fee', [
            `about ${roundedFee(fee, feeAsset)}`,
            element('br'),
            quiet(feeCeiling(maxFee, feeAsset)),
          ]),
          fact('id', id),
          note && fact('note', element('bdi', {}, note)),
          ruleLines(verdict),
          budgetLines(verdict),
        ),
        warningNotices(verdict),
        duplicateOf &&
          notice(
            'caution',
            `This may be a duplicate of the payment ${duplicateOf.id} of ${duplicateOf.since.slice(0, 10)}, `,
            duplicateOf.same === 'id'
              ? duplicateOf.from
                ? 'for which another account has used this id.'
                : 'whose id differs only in case.'
              : 'which has the same payee, asset and amount.',
          ),
        verdict.decision === 'approved'
          ? notice('caution', 'This payment needs no approval. It is sent at once, and cannot be undone.')
          : notice(
              'plain',
              `${verdict.summary.replace('The request would', 'The payment will')} Sending is no approval.`,
            ),
      ],
      verb: 'Send with passkey',
      dismissal: 'Back',
    },
    pageContext,
  );
}

export async function askToRetry(
  account: AccountView,
  failed: AccountView['payments'][number],
  pageContext: PageContext,
): Promise<unknown> {
  const { key, id, amount, asset, chain, to, note } = failed;
  const order = { key, id, amount, asset, chain, to, note, retry: true };
  const { known, requests } = await ask<DryRun>('/payments/review', order).catch(withoutId);
  if (known[0] !== undefined)
    throw new Error(`this payment was already retried as ${known[0].id}, whose state is “${known[0].state}”`);
  return confirmToSend(account, requests[0]!, failed, pageContext);
}

export function askToSend(account: AccountView, balances: Balances, pageContext: PageContext): Promise<void> {
  const { key, name } = account;
  const form = sendForm(account, balances);
  return confirm({
    title: `Send from ${name}`,
    content: form.content,
    verb: 'Review',
    async act() {
      const order = form.read();
      const { known, requests } = await ask<DryRun>('/payments/review', { key, ...order }).catch(withoutId);
      if (known[0] !== undefined)
        throw new Error(
          known[0].state === 'waiting'
            ? 'this payment was already submitted, and still waits. Cancel it before you send it under a new id, or both may be paid'
            : known[0].state === 'failed'
              ? 'this payment has failed: tap Retry in the list of payments'
              : `this payment was already submitted, and its state is “${known[0].state}”. Only if you want to pay again, tap New id`,
        );
      const { chainName } = balances.find(({ chain }) => chain === order.chain)!;
      const isSent = await confirmToSend(account, requests[0]!, { note: order.note, chainName }, pageContext);
      if (!isSent) return 'stay';
      nextId.renew(key);
      return undefined;
    },
  });
}

const REPLACEMENT = 'Above the payment’s fee ceiling, the replacement may need approvals.';
const CANCELLATION = `The parties stop sending the transaction, and replace it with one that pays only a fee. The payment can still be mined first. ${REPLACEMENT}`;

export const ORIGINAL_STANDS = 'The original payment stands, and may still be paid.';

function cannotCancel(why: unknown): never {
  throw new Error(
    `the speed-up is rejected. ${ORIGINAL_STANDS} Ask an operator if you want it cancelled, because ${whatIsWrong(why)}`,
  );
}

/** Follows the rejection of a speed-up, by which an approver may have meant to stop the payments. */
export async function offerToCancel(
  { key = '', speedsUp }: ShownRequest,
  pageContext: PageContext,
): Promise<void> {
  for (const [at, { id, path }] of speedsUp.entries()) {
    const others = speedsUp.length - at - 1;
    const dialog = {
      title: 'Cancel the payment too?',
      content: [
        notice('caution', ORIGINAL_STANDS, others > 0 ? ` The same holds for ${others} more.` : undefined),
        element('dl', {}, fact('id', id)),
        element('p', {}, CANCELLATION),
      ],
      verb: 'Cancel with passkey',
      dismissal: 'Let it stand',
      isDanger: true,
    };
    // The console acts only on a key's own account, where another payment may have the same id.
    if (path !== '') cannotCancel('it is from a derived key');
    if (!(await confirmWithPasskey({ kind: 'cancel', key, id }, dialog, pageContext).catch(cannotCancel)))
      return;
  }
}

export function askToReplace(
  kind: 'speed-up' | 'cancel',
  payment: Payment,
  pageContext: PageContext,
): Promise<unknown> {
  const { key, id, state } = payment;
  const effect =
    kind === 'speed-up'
      ? state === 'sent'
        ? `The transaction is replaced with one that offers a higher fee. Only one of the two can be mined. ${REPLACEMENT}`
        : 'The unsigned payments of its request are asked for again, with the present fees and the parties that are connected. Their approvals so far are lost.'
      : state === 'sent'
        ? CANCELLATION
        : 'The payment ends, unless it is signed first. Its id cannot be used again.';
  return confirmWithPasskey(
    { kind, key, id },
    {
      title: kind === 'cancel' ? 'Cancel this payment?' : 'Speed up this payment?',
      content: [
        element(
          'dl',
          {},
          fact('amount', money(payment.amount, payment.asset)),
          fact('to', recipient(payment)),
          fact('id', id),
        ),
        notice('plain', effect),
      ],
      verb: kind === 'cancel' ? 'Cancel with passkey' : 'Speed up with passkey',
      dismissal: 'Back',
      isDanger: kind === 'cancel',
    },
    pageContext,
  );
}

export function askToWithdraw(
  { key, files }: AccountView,
  id: string,
  pageContext: PageContext,
): Promise<unknown> {
  const { name, totals, states, earlier } = files.find((each) => each.id === id)!;
  const rows = (label: string, number: number | undefined, effect: string): DomContent =>
    number ? fact(label, `${count(number, 'payment')}: ${effect}`) : undefined;
  return confirmWithPasskey(
    { kind: 'cancel-file', key, id },
    {
      title: 'Withdraw this file?',
      content: element(
        'dl',
        {},
        fact('file', readable(name)),
        fact('total', totalText(totals)),
        rows('waiting', states.waiting, 'will fail, unless signed first'),
        rows('sent', states.sent, 'will be cancelled for a fee, unless mined first'),
        rows('paid', states.paid, 'cannot be taken back'),
        rows('earlier', earlier, 'submitted before this file, so check afterwards whether they go on'),
      ),
      verb: 'Withdraw with passkey',
      dismissal: 'Back',
      isDanger: true,
    },
    pageContext,
  );
}
