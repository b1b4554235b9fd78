/** The fields of a notification, and its text. `formats.ts` wraps the text for each chat service. */

import type { PartyName } from '../../../core/errors.js';
import { isolated, isPrintable, legible } from '../../../core/untrusted.js';
import { quotesRequester, summaryWords } from '../../../mpc/crypto/access/policy-words.js';
import { chainName } from '../../../policy/content/ethereum/assets.js';
import { quotedId } from '../../../signer/api/payment-error.js';
import type { NotificationEvent } from '../../../signer/config/notification-settings.js';
import type { RowState } from '../../../signer/daemon/history/row-states.js';
import type { EndState } from '../../../signer/daemon/requests/states.js';
import type { DecodedPayment } from '../../../signer/party/operation.js';
import { type FileProgress, PAYMENT_STATES, type Payment } from '../../../signer/public-types/payment.js';
import { isOutdatedProposal, proposerIn } from '../../../signer/storage/audit/proposal.js';
import { chatId, withoutMarkup } from '../../../treasury/ids/chat-id.js';
import { referenceOf } from '../../../treasury/ledger/invoice-numbers.js';

interface ListedPayment extends DecodedPayment {
  readonly summary: string;
  readonly invoice?: string | undefined;
  readonly state?: RowState['is'] | undefined;
}

/** How many of a request's payments are signed, or have failed unsigned. Only its signers are certain. */
interface PaymentProgress extends Pick<RowState, 'isCertain'> {
  readonly signed: number;
  readonly signedTotal: string | undefined;
  readonly failed: number;
}

/**
 * The fields that are posted to the chat service's webhook. No field may have a name that chat servers
 * interpret, such as `channel`, `type`, `username` or `attachments`.
 */
export interface Notification {
  readonly event: NotificationEvent | 'test';
  readonly party: PartyName;
  readonly time: string;
  readonly id?: string | undefined;
  readonly from?: PartyName | undefined;
  readonly client?: string | undefined;
  readonly operation?: string | undefined;
  readonly summary?: string | undefined;
  /** The request in whose place this one asks for the same payments. */
  readonly replaces?: string | undefined;
  /** The final state of the request. Set only in the message that reports its end. */
  readonly state?: EndState | undefined;
  /** Set if the request has ended only at this party, so that other parties may still complete it. */
  readonly onlyHere?: true | undefined;
  /** Set if a waiting request is posted again: for its age, or because it `expires` within a day. */
  readonly reminder?: 'age' | 'expiry' | undefined;
  readonly expires?: string | undefined;
  /** The approvers whose approvals of a waiting request do not count any more. */
  readonly voided?: readonly string[] | undefined;
  /**
   * A suspension that blocks the request, and new holders without a backup. For a proposed policy also its
   * dangers, and what it would void.
   */
  readonly warnings?: readonly string[] | undefined;
  /** The hash of an approval policy that was installed by hand. */
  readonly policy?: string | undefined;
  /** The total of each asset, if the request has several payments. */
  readonly total?: string | undefined;
  /** The first few of the payments whose transactions the request signs, and the number of the others. */
  readonly payments?: readonly ListedPayment[] | undefined;
  readonly morePayments?: number | undefined;
  /** The number of rows of a payment request. `progress` is set if it has several, and was open here. */
  readonly paymentCount?: number | undefined;
  readonly progress?: PaymentProgress | undefined;
  readonly payment?: Payment | undefined;
  /** The file whose payments have all ended, with the person who has sent it. */
  readonly paymentFile?: (FileProgress & Pick<Payment, 'by'>) | undefined;
  readonly grave?: readonly string[] | undefined;
  readonly clientClaims?: string | undefined;
  readonly note?: string | undefined;
  readonly key?: string | undefined;
  readonly keyName?: string | undefined;
  /** The party whose TLS key or machines the message is about. */
  readonly peer?: PartyName | undefined;
  readonly publicKey?: string | undefined;
  readonly formerPin?: string | undefined;
  readonly pin?: string | undefined;
  /** The chain whose nodes, or on which a key's gas, the message is about. */
  readonly chain?: number | undefined;
  readonly chainName?: string | undefined;
  /** The key's address, its coin with the symbol, and for how many payments that covers the fees. */
  readonly address?: string | undefined;
  readonly balance?: string | undefined;
  readonly paymentsLeft?: number | undefined;
  /** The approvers who can approve a waiting request. */
  readonly approvers?: readonly string[] | undefined;
  /** The approver who rejected the request, froze the key, or was suspended. */
  readonly approver?: string | undefined;
  /** The party whose operator has acted, or must decide. */
  readonly operator?: PartyName | undefined;
  readonly reason?: string | undefined;
  /** What a request is `held` for. */
  readonly cause?: Payment['cause'];
  /**
   * Set only in a message that reports dropped notifications. It is the number of events that did not fit
   * into the delivery queue. Such a message has no other details.
   */
  readonly omitted?: number | undefined;
  /** A link to the console. Its origin always comes from the configuration, never from a request. */
  readonly link?: string | undefined;
}

/** Matches a dot inside a word. This includes the Unicode variants that count as a dot in a domain name. */
const INNER_DOT = /[.\u3002\uff0e\uff61](?=[^\s.,;)("'])/gu;
const DECIMAL = /^[("']?[\d,]+\.\d+%?[.,:;)"']*$/;
/** Matches what may be a payment id inside a sentence, such as a reason. */
const QUOTED = /"([ !#-~]{1,128})"/;

const withoutLinks = (text: string): string =>
  text.replace(/\S+/g, (word) => (DECIMAL.test(word) ? word : word.replace(INNER_DOT, '[.]')));

/**
 * Formats untrusted text so that Slack and Mattermost show it literally. The text is put between backticks,
 * which turns off formatting. That alone is not enough: even between backticks, both services expand the
 * mention `<!here>`, and Slack turns domain names into links. So each markup character is also replaced with
 * its full-width Unicode lookalike, and `example.com` becomes `example[.]com`.
 */
export function literal(text: string): string {
  const safe = legible(text, 500)
    .split(QUOTED)
    .map((part, at) => (at % 2 === 1 ? `"${chatId(part)}"` : withoutLinks(withoutMarkup(part))));
  return `\`${isolated(safe.join('')) || ' '}\``;
}

const idLiteral = (id: string): string => (isPrintable(id) ? `\`${chatId(id)}\`` : literal(id));

/** Returns the ids as the text has them. People paste them, so they must not be shortened. */
export const idLiteralsOf = ({ id, payment, payments = [], paymentFile }: Notification): string[] =>
  [{ id }, payment, ...payments, ...(paymentFile?.unpaid ?? [])].flatMap((each) =>
    each?.id === undefined ? [] : idLiteral(referenceOf({ ...each, id: each.id })),
  );

/** `approve` takes only the whole id. */
export const requestIdLine = ({ id }: Notification): string | undefined => id && `ID: ${idLiteral(id)}`;

const HEADINGS: Readonly<Record<Notification['event'], string>> = {
  waiting: 'Approval needed',
  held: 'Approved request held by a freeze',
  rejected: 'Request rejected',
  denied: 'Request denied automatically',
  done: 'Request done',
  expired: 'Request expired',
  cancelled: 'Request cancelled',
  failed: 'Request failed',
  undecided: 'Outcome of a request unknown',
  frozen: 'Key frozen',
  unfrozen: 'Freeze lifted',
  suspended: 'Approver suspended',
  'suspension-lifted': 'Suspension lifted',
  'policy-installed': 'Approval policy installed by hand',
  'backup-failed': 'Backup failed',
  'limit-problem': 'Problem with a limit',
  paid: 'Payment made',
  'payment-failed': 'Payment failed',
  'payment-undecided': 'Payment undecided',
  'gas-low': 'Gas is running out',
  'gas-restored': 'Enough gas again',
  'nodes-down': 'No node works',
  'nodes-restored': 'A node works again',
  'key-locked': 'TLS key of a party locked',
  'key-unlocked': 'TLS key of a party unlocked',
  'pin-changed': 'Pinned TLS key changed',
  'two-machines': 'Two machines under one name',
  test: 'Test notification',
};

/** A payment request is `done` if any of its rows is signed. */
function signedHeading({ paymentCount = 1, progress }: Notification): string {
  if (paymentCount === 1 || progress?.signed === paymentCount) return 'Request signed';
  return progress?.isCertain ? 'Request signed in part' : 'Request signed in full or in part';
}

function headingOf(notification: Notification): string {
  const { event, operation, voided, reason, reminder } = notification;
  if (notification.paymentFile)
    return `${notification.paymentFile.earlier ? 'New rows of a file' : 'File'} ${event === 'paid' ? 'paid' : 'not paid in full'}`;
  if (reminder) return reminder === 'age' ? 'Approval still needed' : 'Approval needed within a day';
  if (voided) return 'Approval needed again';
  if (event === 'held' && reason !== undefined)
    return notification.paymentCount === undefined ? 'Approved request waits' : 'Approved payments wait';
  if (event === 'done' && operation === 'sign') return signedHeading(notification);
  return isOutdatedProposal(notification) ? 'Proposal outdated' : HEADINGS[event];
}

/** Says where the event has happened. An operator's freeze holds only at their own party. */
function placeOf({ event, party, operator, onlyHere }: Notification): string {
  if ((event === 'frozen' || event === 'unfrozen') && operator !== undefined && operator !== party)
    return `${literal(operator)}, reported by ${literal(party)}`;
  return `${literal(party)}${onlyHere ? ' only' : ''}`;
}

/** Says how far the end of a request holds, unless that is clear from the heading. */
function scopeOf({ event, from = '', onlyHere, omitted, reason }: Notification): string | undefined {
  if (onlyHere) return `Other parties may still complete the request. ${literal(from)} knows its outcome.`;
  if (event === 'held' && reason === undefined)
    return 'It is signed when the key is unfrozen, unless it is rejected or expires first.';
  return event === 'undecided' && !omitted
    ? 'The request may have been signed, or may have taken effect.'
    : undefined;
}

const POLICY_CHANGE = /^policy change: /;

/** The summary of several messages ends with the id of the key, whose name has a line of its own. */
const SEVERAL_MESSAGES = /^(sign \d+ \w+ \([^()]*\)) with the key [0-9a-f]+$/;

/** The events whose `reason` says what the event leaves unchanged, or what to do about it. */
const WARNS: readonly Notification['event'][] = [
  'frozen',
  'unfrozen',
  'suspension-lifted',
  'pin-changed',
  'two-machines',
];

const line = (label: string, value: string | undefined): string | undefined =>
  value && `${label}: ${literal(value)}`;

/** An id that was built from an invoice number says no more than the number, and may end in a hash. */
function idLines({ id, invoice }: Pick<Payment, 'id' | 'invoice'>): (string | false | undefined)[] {
  return [
    invoice && `Invoice: ${idLiteral(invoice)}`,
    referenceOf({ id, invoice }) === id && `Payment id: ${idLiteral(id)}`,
  ];
}

const endLines = ({ id, invoice, amount, asset, to, payee, chain, hash, fee, feeAsset }: Payment) => [
  line('Payment', `${amount} ${asset} to ${to}${payee ? ` (${payee})` : ''} on ${chainName(chain)}`),
  ...idLines({ id, invoice }),
  line('Transaction', hash),
  line('Fee', fee && `${fee} ${feeAsset ?? ''}`.trim()),
];

function fileLines({ name, earlier, states, paid, unpaid }: FileProgress): (string | undefined)[] {
  const tally = PAYMENT_STATES.flatMap((state) => (states[state] ? `${states[state]} ${state}` : []));
  return [
    line('File', name),
    line('Payments', tally.join(', ')),
    line('Rows that were submitted before, and are not counted here', earlier?.toString()),
    ...paid.map(({ amount, asset, chain }) =>
      line('Total paid', `${amount} ${asset} on ${chainName(chain)}`),
    ),
    ...unpaid.map(
      ({ id, state, reason = '' }) =>
        `${state === 'failed' ? 'Failed' : 'Undecided'}: ${idLiteral(id)}: ${literal(reason)}`,
    ),
  ];
}

/** The id of a listed payment has a line of its own, which is never cut. */
const withoutId = (summary: string | undefined, id = ''): string | undefined =>
  summary?.replace(`, with the id ${quotedId(id)}`, '');

const requestText = ({ summary, operation, payments }: Notification): string | undefined =>
  summary === undefined || quotesRequester(operation ?? 'sign')
    ? (withoutId(summary, payments?.[0]?.id)?.replace(SEVERAL_MESSAGES, '$1') ?? operation)
    : summaryWords(summary);

function totalLines({ event, total, paymentCount = 1, progress }: Notification): (string | undefined)[] {
  const { signed = 0, signedTotal, failed = 0, isCertain } = progress ?? {};
  const isWhole = event === 'done' ? paymentCount === 1 || signed === paymentCount : signed + failed === 0;
  if (isWhole) return [line('Total', total)];
  const part = (label: string, count: number, sum?: string): string | undefined =>
    count === 0
      ? undefined
      : line(
          isCertain ? label : `${label} so far (unverified)`,
          `${count} of ${paymentCount} payments${sum ? `, ${sum}` : ''}`,
        );
  return [
    line('Total requested', total),
    part('Signed', signed, signedTotal),
    part('Failed or cancelled', failed),
  ];
}

function paymentLabel({ event, progress }: Notification, state: ListedPayment['state']): string {
  if (!progress?.isCertain) return 'Payment';
  if (event === 'done') return state === 'signed' ? 'Payment' : 'Not signed';
  return state === 'signed' ? 'Already signed' : state === 'failed' ? 'Failed' : 'Payment';
}

/** The summary of a request with one payment is that of the payment, so it is not repeated. */
const paymentLines = (notification: Notification) => [
  ...(notification.payments ?? []).flatMap(({ id, invoice, summary, note, state }, _, all) => [
    all.length > 1 && line(paymentLabel(notification, state), withoutId(summary, id)),
    ...idLines({ id, invoice }),
    line("Payment's note (unverified)", note),
  ]),
  notification.morePayments && `And ${notification.morePayments} more.`,
];

export function chatText(notification: Notification): string {
  const { event, party, from, client, approvers, approver, operator, omitted, summary } = notification;
  const { payment, paymentFile, payments = [payment ?? paymentFile] } = notification;
  const people = new Set(payments.flatMap((each) => each?.by ?? []).concat(proposerIn(notification) ?? []));
  const actor = operator ? `the operator of ${operator}` : approver;
  // A party issues the suspensions that approvers ask for at its console, and tells its peers no name.
  const mayBeByApprover = event === 'suspended' && (operator !== party || notification.reason !== undefined);
  const lines = [
    `${headingOf(notification)} at ${placeOf(notification)}`,
    scopeOf(notification),
    omitted && `${omitted} more of these events occurred, too many to list.`,
    notification.operation === 'approvals'
      ? line('Policy change', summary?.replace(POLICY_CHANGE, '') ?? 'no details are known')
      : line('Request', requestText(notification)),
    ...(notification.warnings ?? []).map((warning) => line('Warning', warning)),
    line('Policy hash', notification.policy),
    ...totalLines(notification),
    line('High risk', notification.grave?.join(', ')),
    ...(payment ? endLines(payment) : paymentLines(notification)),
    ...(paymentFile ? fileLines(paymentFile) : []),
    line('Replaces the request', notification.replaces?.slice(0, 16)),
    line('Key', notification.keyName ?? notification.key),
    line('Party', notification.peer),
    line('Public key', notification.publicKey),
    event === 'pin-changed' && !omitted && line('Former pin', notification.formerPin ?? 'none'),
    event === 'pin-changed' && !omitted && line('New pin', notification.pin ?? 'none'),
    line('Chain', notification.chainName),
    line('Address', notification.address),
    line('Balance', notification.balance),
    line('Payments that it covers', notification.paymentsLeft?.toString()),
    line('Requested by', client ? `${client} at ${from}` : from),
    line(`Client's token, as ${from} reports it`, notification.clientClaims),
    line('Asked for by (unverified)', [...people].join(', ')),
    line("Requester's note (unverified)", notification.note),
    (event === 'suspended' || event === 'suspension-lifted') && line('Approver', approver),
    line('Approval no longer counts', notification.voided?.join(', ')),
    approvers
      ? line('Can approve', actor ?? (approvers.join(', ') || 'nobody at present'))
      : actor && `${line('By', actor)}${mayBeByApprover ? ', or an approver at its console' : ''}`,
    line(WARNS.includes(event) ? 'Warning' : 'Reason', notification.reason),
    line('Expires', notification.expires && `${notification.expires.slice(0, 16).replace('T', ' ')} UTC`),
    requestIdLine(notification),
    notification.link,
  ];
  return lines.filter(Boolean).join('\n');
}
