/** The line that tells a person what has just happened. */
import type { ConsoleState } from '../state.js';
import { element } from './elements.js';
import { type Request, title } from './request.js';

/** How long news cover a corner of the window. */
const NEWS_MILLIS = 15_000;

/** Read out by screen readers when it changes. */
export const news = element('p', { role: 'status', class: 'news' });

let fading: ReturnType<typeof setTimeout> | undefined;

/** Says something for a while, or until something else is said. */
export function tell(text: string): void {
  clearTimeout(fading);
  news.textContent = text;
  fading = setTimeout(() => {
    news.textContent = '';
  }, NEWS_MILLIS);
}

// On a phone the news cover the header, so the next touch clears them.
document.addEventListener('pointerdown', () => tell(''));

let known: ReadonlyMap<string, Request> | undefined;
/** When the newest request came that was shown. */
let newest = '';

/** Forgets which requests were shown, so that those of another view are no news. */
export function forgetRequests(): void {
  known = undefined;
}

/** Tells those who do not look what is new. */
export function announce({ requests, records }: ConsoleState): void {
  const open = new Map(requests.map((request) => [request.id, request]));
  // An older request has only moved up from another page.
  const added =
    known === undefined ? [] : requests.filter(({ id, since }) => !known?.has(id) && since >= newest);
  const done = records.flatMap((record) => (record.event === 'done' ? (known?.get(record.id) ?? []) : []));
  const told = [
    ...added.map((request) => `New request: ${title(request)}.`),
    ...done.filter(({ id }) => !open.has(id)).map((request) => `Done: ${title(request)}.`),
  ];
  if (told.length > 0) tell(told.length > 2 ? `${told[0]} And ${told.length - 1} more.` : told.join(' '));
  known = open;
  for (const { since } of requests) if (since > newest) newest = since;
}
