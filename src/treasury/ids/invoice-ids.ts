/**
 * Builds the id of a payment from its payee and its invoice number, as in `Acme-Ltd:INV-2041`. An invoice
 * then has one id at every console, also after its payee's address has changed.
 *
 * Two payees or invoices never share an id. Neither part has a colon, and a part that cannot be written
 * without loss ends in `~` and a hash, which no other part has. Another format would let invoices pay again.
 */
import { createHash } from 'node:crypto';
import { normalName } from '../../core/display-name.js';
import { MpcError } from '../../core/errors.js';
import type { FormerPayees } from '../../signer/daemon/approvals/former-payees.js';

/** Two parts of this length leave room for the suffix of a retry. */
const MAX_PART = 60;
const HASH_DIGITS = 16;

function partOf(text: string, plain: RegExp): string {
  if (plain.test(text) && text.length <= MAX_PART) return text.replaceAll(' ', '-');
  const words = text.replace(/[\u0300-\u036f]/g, '').match(/[A-Za-z0-9]+/g) ?? [];
  const hash = createHash('sha256').update(text).digest('hex').slice(0, HASH_DIGITS);
  return `${words.join('-').slice(0, MAX_PART - HASH_DIGITS - 1)}~${hash}`;
}

/** `payee` is the name in the approval policy, or else the address in lower case. */
export const invoicePrefixOf = (payee: string): string =>
  `${partOf(normalName(payee), /^[A-Za-z0-9]+( [A-Za-z0-9]+)*$/)}:`;

/**
 * Returns the prefixes that the payee at `address` has had under its former names, or without a name. A name
 * can pass to another payee, so such an id counts only if its payment went to one of this payee's addresses.
 */
export const formerPrefixesOf = (former: FormerPayees, address: string): string[] =>
  former
    .lineageOf(address)
    .flatMap((each) => [...former.namesOf(each), each])
    .map(invoicePrefixOf);

/** Case, the style of dashes, invisible characters and a leading `#` do not tell invoices apart. */
const numberIn = (invoice: string): string =>
  normalName(normalName(invoice).toUpperCase())
    .replace(/[\u00ad\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g, '')
    .replace(/[\u2010-\u2015\u2212]/g, '-')
    .replace(/\s+/g, ' ')
    .replace(/^[ #]+| $/g, '');

const invoiceSuffixOf = (invoice: string): string => partOf(numberIn(invoice), /^[A-Z0-9][A-Z0-9./_-]*$/);

/** Returns `id`, and what follows each of the payee's first words in it, as in `Acme Ltd #7` or `acme-7`. */
function afterNameIn(id: string, prefix: string): string[] {
  const rests = [id];
  for (const word of prefix.replace(/[~:].*/, '').split('-')) {
    const beginning = new RegExp(`^${word}[^a-z0-9]+`, 'i').exec(rests.at(-1)!);
    if (beginning === null) break;
    rests.push(rests.at(-1)!.slice(beginning[0].length));
  }
  return rests;
}

/** Removes the suffix of one of the first retries. A higher number is more likely part of the invoice's. */
export const stemOf = (id: string): string => id.replace(/#[2-9]$/, '');

/**
 * Returns the suffixes of the invoices that `id` may stand for, at a payee with these prefixes. An id that
 * Send has not built has the invoice's number, alone or after the first words of the payee's name.
 */
export function invoicesIn(id: string, prefixes: readonly string[]): string[] {
  const own = prefixes.find((prefix) => id.startsWith(prefix));
  if (own !== undefined) return [stemOf(id.slice(own.length))];
  // A suffix such as `#3` may belong to the invoice's number, or count an attempt.
  const numbers = [...new Set([id, stemOf(id)])]
    .flatMap((each) => prefixes.flatMap((prefix) => afterNameIn(each, prefix)))
    .flatMap((rest) => [rest, rest.replace(/^inv(oice)?[^a-z0-9]+/i, '')]);
  return [...new Set(numbers)].map(invoiceSuffixOf);
}

/** Returns the last word of an id or a suffix. All spellings of one invoice's number share it. */
export const lastWordOf = (text: string): string =>
  text
    .toLowerCase()
    .replace(/~[0-9a-f]{16}$/, '')
    .match(/[a-z0-9]+/g)
    ?.at(-1) ?? '';

/** Returns the last words of the invoices that `id` may stand for. The suffix of a long number is cut. */
export function endingsOf(id: string): string[] {
  const cut = id.length >= MAX_PART - HASH_DIGITS ? [invoiceSuffixOf(id)] : [];
  return [...new Set([id, stemOf(id), ...cut].map(lastWordOf))];
}

const wordsIn = (text: string): string[] =>
  (text.toUpperCase().match(/[A-Z]+|\d+/g) ?? []).map((word) => word.replace(/^0+(?=\d)/, ''));

/** Returns what follows the prefix in an id that Send has built for this payee, or else all of the id. */
function numberPartOf(id: string, payee: string): string {
  const prefix = id.includes(':') ? invoicePrefixOf(payee) : undefined;
  return prefix && id.startsWith(prefix) ? id.slice(prefix.length) : id;
}

/** Whether `typed` is the id itself, or the invoice number from which Send has built it. */
export const isTypedAs = (id: string, payee: string, typed: string): boolean =>
  id === typed || id === invoicePrefixOf(payee) + invoiceSuffixOf(typed);

/**
 * Returns what all spellings of one invoice's id share. Case, punctuation and leading zeros do not count, nor
 * does a leading name of the client or the payee, "invoice" or "inv". `1-23` and `12-3` stay apart.
 */
export function normalInvoiceOf(id: string, payee: string, client = ''): string {
  // The hash in an id from Send stays if the words before it were cut, or if there are none.
  const words = wordsIn(numberPartOf(id, payee).replace(/^(.{1,42})~[0-9a-f]{16}$/, '$1'));
  for (const name of [client, payee, 'invoice', 'inv'])
    for (const word of wordsIn(name)) {
      if (words.length < 2 || words[0] !== word) break;
      words.shift();
    }
  return words.join(' ').replace(/(?<=\D) | (?=\D)/g, '') || id;
}

export function invoiceIdOf(payee: string, invoice: string): string {
  if (numberIn(invoice) === '')
    throw new MpcError('USAGE', 'the invoice number is empty', {
      hint: 'without an invoice, say what the payment is for, such as rent-2027-01',
    });
  return invoicePrefixOf(payee) + invoiceSuffixOf(invoice);
}
