/** The Payments page. It shows one key's balances, its receiving address, and its payments. */
import type { PaymentState } from '../../../core/payment.js';
import type { AccountView, Balances, PaymentsView } from '../sections/payments.js';
import { ask, ResponseError } from './client.js';
import {
  badge,
  button,
  buttons,
  card,
  empty,
  field,
  head,
  notice,
  quiet,
  rows,
  section,
  type Tone,
} from './components.js';
import { errorText } from './dialogue.js';
import { type DomContent, element } from './elements.js';
import { addressOf, type ConsolePage, type PageContext } from './page.js';
import { receivingAddress } from './receive.js';
import { line } from './rules.js';
import { askToReplace, askToRetry, askToSend, money, recipient } from './send.js';
import { readable } from './text.js';
import { capital, fact, time } from './words.js';

type ShownPayment = AccountView['payments'][number];

/** How often the page loads open payments again. A new block changes nothing in the daemon's polled state. */
const OPEN_MILLIS = 5_000;

const TONES = {
  waiting: 'caution',
  sent: 'plain',
  paid: 'good',
  failed: 'bad',
  undecided: 'bad',
} as const satisfies Record<PaymentState, Tone>;

/** The balances of each key, or the text of the error that the daemon gave instead. */
const knownBalances = new Map<string, Balances | string>();
const loadingBalances = new Set<string>();
let nextLoad: ReturnType<typeof setTimeout> | undefined;
/** Set from a tap until its dialog closes, so that a double tap opens only one dialog. */
let isAsking = false;

export const PAYMENTS: ConsolePage<PaymentsView> = {
  name: 'payments',
  title: 'Payments',
  icon: 'M3 6h18v12H3zM12 14.5a2.5 2.5 0 1 0 0-5 2.5 2.5 0 0 0 0 5M6.5 12h.01M17.5 12h.01',
  async load({ query, refresh }, signal) {
    const view = await ask<PaymentsView>(`/payments?${query}`, undefined, signal);
    // A slow node must not hold back the rest of the page.
    if (view.account !== undefined) void loadBalances(view.account.key, refresh);
    clearTimeout(nextLoad);
    if (view.account?.payments.some(isOpen))
      nextLoad = setTimeout(() => signal.aborted || document.hidden || refresh(), OPEN_MILLIS);
    return view;
  },
  draw(pageContext, view) {
    if (view === undefined) return head('Payments');
    const { account } = view;
    if (account === undefined) return [head('Payments'), empty('No key signs Ethereum transactions.')];
    const { key, name, noSend } = account;
    return [
      head(
        'Payments',
        `Key ${name}`,
        ...(noSend === undefined && assetsOf(key).length > 0
          ? [button('Send…', 'send', '', { class: 'first' })]
          : []),
      ),
      keyChoice(view.keys, account),
      element(
        'div',
        { id: 'account', class: 'cards account' },
        card(element('h2', {}, 'Balances'), balanceList(knownBalances.get(key))),
        card(element('h2', {}, 'Receive'), receivingAddress(account.address)),
      ),
      noSend && element('p', { id: 'no-send', class: 'quiet small' }, sentences(noSend)),
      paymentList(account, pageContext),
    ];
  },
  actions: {
    async copy(text, { tell }) {
      await navigator.clipboard.writeText(text).catch(() => {
        throw new Error('the browser did not allow copying: tap the address to select it');
      });
      tell('Copied the address.');
    },
    send: (_, pageContext, view) =>
      once(() => askToSend(view!.account!, assetsOf(view!.account!.key), pageContext)),
    retry: (id, pageContext, view) => once(() => askToRetry(view!.account!, withId(view, id), pageContext)),
    'speed-up': (id, pageContext, view) =>
      once(() => askToReplace('speed-up', withId(view, id), pageContext)),
    cancel: (id, pageContext, view) => once(() => askToReplace('cancel', withId(view, id), pageContext)),
  },
  forms: {
    key: (form) => location.assign(addressOf('payments', { key: String(new FormData(form).get('key')) })),
  },
};

async function once(askUser: () => Promise<unknown>): Promise<void> {
  if (isAsking) return;
  isAsking = true;
  try {
    await askUser();
  } finally {
    isAsking = false;
  }
}

const withId = (view: PaymentsView | undefined, id: string): ShownPayment =>
  view!.account!.payments.find((each) => each.id === id)!;

const isOpen = ({ state }: ShownPayment): boolean => state === 'waiting' || state === 'sent';

const sentences = ({ message, hint }: NonNullable<AccountView['problem']>): string =>
  `${capital(message)}.${hint ? ` ${capital(hint)}` : ''}`;

async function loadBalances(key: string, refresh: () => void): Promise<void> {
  if (loadingBalances.has(key)) return;
  loadingBalances.add(key);
  const loaded = await ask<{ balances: Balances }>(`/balances/${key}`).then(
    ({ balances }) => balances,
    (error) => (error instanceof ResponseError ? errorText(error) : 'The balances could not be loaded.'),
  );
  loadingBalances.delete(key);
  if (JSON.stringify(loaded) === JSON.stringify(knownBalances.get(key))) return;
  knownBalances.set(key, loaded);
  refresh();
}

function assetsOf(key: string): Balances {
  const balances = knownBalances.get(key);
  return typeof balances === 'object' ? balances : [];
}

/** Decimals after the fourth are small, so that an exact balance fits on one line of a phone. */
function balance(number: string, asset: string): DomContent {
  const [large, small] = money(number, asset).split(/(?<=^[\d,]+\.\d{4})(\d+).*/);
  return small === undefined ? large : [large, element('span', { class: 'small' }, small), ` ${asset}`];
}

function balanceList(balances: Balances | string | undefined): DomContent {
  if (balances === undefined) return quiet('Loading…');
  if (typeof balances === 'string') return notice('caution', balances);
  if (balances.length === 0)
    return quiet(
      'No chain has a node. An operator can add one: ',
      element('code', {}, 'ecdsa-mpc nodes add URL'),
    );
  return rows(
    balances.map(({ asset, chainName, amount, problem = 'no answer' }) =>
      element(
        'li',
        {},
        line(
          element('span', { class: 'balance amount' }, amount === undefined ? asset : balance(amount, asset)),
          quiet(chainName),
        ),
        amount === undefined
          ? element('p', { class: 'warning small' }, 'Unknown: ', readable(problem))
          : undefined,
      ),
    ),
  );
}

function keyChoice(keys: PaymentsView['keys'], shown: AccountView): DomContent {
  const all = keys.some(({ key }) => key === shown.key) ? keys : [shown, ...keys];
  const options = all.map(({ key, name }) =>
    element('option', { value: key, selected: key === shown.key ? '' : undefined }, name),
  );
  return all.length < 2
    ? undefined
    : element(
        'form',
        { id: 'key-choice', class: 'inline finder', 'data-do': 'key' },
        field('Key', element('select', { name: 'key' }, options)),
        element('button', {}, 'Show'),
      );
}

function paymentList(
  { key, payments, next, problem, noSend, mayCancel }: AccountView,
  { query }: PageContext,
): DomContent {
  const link = (text: string, after?: string): DomContent =>
    element('a', { class: 'button', href: addressOf('payments', { key, after }) }, text);
  return section(
    query.has('after') ? 'Older payments' : 'Latest payments',
    problem !== undefined
      ? notice('bad', sentences(problem))
      : payments.length === 0
        ? empty('No payments yet.')
        : card(rows(payments.map((payment) => item(payment, mayCancel, noSend === undefined)))),
    buttons(query.has('after') ? link('Latest') : undefined, next && link('Older', next)),
  );
}

const requestLink = (id: string, text: string): HTMLElement =>
  element('a', { href: addressOf(`requests/${id}`) }, text);

/** The payment's reason says what it waits behind, unless something else holds it back too. */
const behindNotice = ({ behind, reason }: ShownPayment): DomContent =>
  behind === undefined || reason?.includes(`the nonce ${behind.nonce}`)
    ? undefined
    : notice(
        'caution',
        behind.payment === undefined
          ? `Waits until the nonce ${behind.nonce} is used`
          : `Waits behind the payment ${behind.payment}`,
      );

function replacementNotice({ replacement }: ShownPayment): DomContent {
  if (replacement === undefined) return undefined;
  const { kind, state, reason, request } = replacement;
  const progress = { waiting: 'is waiting', sent: 'has been sent', failed: 'has failed' }[state];
  return notice(
    state === 'failed' ? 'bad' : 'plain',
    `The ${kind === 'cancel' ? 'cancellation' : 'speed-up'} ${progress}`,
    reason && [': ', readable(reason)],
    '. ',
    request && requestLink(request, 'Open its request'),
  );
}

function item(payment: ShownPayment, mayCancel: boolean, maySend: boolean): HTMLElement {
  const { id, state, reason, hash, fee, feeAsset = '', block, request, note, by, client, party } = payment;
  const asker = by ?? (client === undefined ? 'the operator' : `the client ${client}`);
  const action = (text: string, name: string, look?: string): DomContent =>
    button(`${text}…`, name, id, { class: look, 'aria-label': `${text} ${id}` });
  return element(
    'li',
    // A payment's id can contain quotes, and `update` puts an element's id into a selector.
    { id: `payment-${encodeURIComponent(id)}`, class: 'payment' },
    line(
      element('h3', {}, `${money(payment.amount, payment.asset)} `, quiet(`on ${payment.chainName}`)),
      badge(state, TONES[state]),
    ),
    reason && notice(state === 'sent' ? 'caution' : TONES[state], readable(capital(reason))),
    behindNotice(payment),
    isOpen(payment) ? replacementNotice(payment) : undefined,
    element(
      'dl',
      {},
      fact('to', recipient(payment)),
      fact('id', id),
      note && fact('note', readable(note)),
      fact('asked by', [`${asker} at ${party}, `, time(payment.since)]),
      hash && fact('hash', element('code', {}, hash)),
      fee && fact('fee', money(fee, feeAsset)),
      block === undefined ? undefined : fact('block', `${block}${payment.final ? '' : ', not final yet'}`),
      request && fact('request', requestLink(request, 'Open the request')),
    ),
    maySend && state === 'failed' ? buttons(action('Retry', 'retry')) : undefined,
    mayCancel && payment.actions.length > 0
      ? buttons(
          maySend && payment.actions.includes('speed-up') ? action('Speed up', 'speed-up') : undefined,
          action('Cancel', 'cancel', 'danger'),
        )
      : undefined,
  );
}
