/** The console: shows the state of the daemon as it changes, and lets people decide with their passkeys. */

import type { CommandResult } from '../../../service/schemas.js';
import type { View } from '../paging.js';
import type { ConsoleState } from '../state.js';
import { ask, isSignedIn, Refusal, signIn } from './client.js';
import { confirm } from './dialogue.js';
import { element, type Part, update } from './elements.js';
import { askToFreeze } from './freezes.js';
import { overview } from './overview.js';
import { pager, search } from './paging.js';
import { decide, enrol, useFirst } from './passkeys.js';
import { people } from './people.js';
import { content, explanation, type Messages, type Request, stateText, title } from './requests.js';

/** Between two tries to reach the daemon. */
const RETRY_MILLIS = 2_000;
/** How long news cover the lower end of the window. */
const NEWS_MILLIS = 30_000;

const main = element('main', {});
/** Read out by screen readers when it changes. */
const news = element('p', { role: 'status', class: 'news' });
document.body.append(main, news);

let fading: ReturnType<typeof setTimeout> | undefined;

/** Says something for a while, or until something else is said. */
function tell(text: string): void {
  clearTimeout(fading);
  news.textContent = text;
  fading = setTimeout(() => {
    news.textContent = '';
  }, NEWS_MILLIS);
}

let latest: ConsoleState | undefined;
let view: View = { page: 1, find: '' };
/** Aborted when the person wants another view. */
let looking = new AbortController();

function turnTo(wanted: View): undefined {
  view = wanted;
  known = undefined;
  looking.abort();
  looking = new AbortController();
}

/** The messages of open requests by the id of their request, which is a hash of them. */
const read = new Map<string, Messages>();

function draw(state: ConsoleState): void {
  const { status, requests, waiting, find } = state;
  const focused = document.activeElement;
  document.title = `${waiting === 0 ? '' : `(${waiting}) `}${status.party} – ecdsa-mpc`;
  show(
    element('h1', {}, status.party, element('span', { class: 'quiet' }, ' console')),
    element(
      'section',
      { 'aria-labelledby': 'requests' },
      element('h2', { id: 'requests', tabindex: '-1' }, 'Requests'),
      search(state),
      requests.length === 0
        ? element(
            'p',
            { class: 'quiet' },
            find === '' ? 'No requests are open.' : 'No open request has that text.',
          )
        : element('ul', { id: 'open' }, requests.map(item)),
      pager(state),
      status.approval === 'policy'
        ? undefined
        : element(
            'p',
            { class: 'quiet' },
            `Passkeys decide only on freezes here: the settings of this daemon say “${status.approval}”.`,
          ),
    ),
    people(state),
    overview(state),
  );
  if (focused !== null && !focused.isConnected) document.getElementById('requests')?.focus();
}

const show = (...parts: readonly Part[]): void => update(main, element('main', {}, parts));

const item = (request: Request): HTMLElement =>
  element(
    'li',
    { id: `request-${request.id}`, class: 'request' },
    element('h3', {}, title(request)),
    element('div', { class: 'content' }, contentOf(request)),
    element('p', {}, stateText(request)),
    explanation(request),
    // Nobody can approve what they cannot read.
    request.state !== 'waiting' || request.explanation === undefined || !read.has(request.id)
      ? undefined
      : element(
          'div',
          { class: 'buttons' },
          element('button', { class: 'first', 'data-do': 'approved', value: request.id }, 'Approve…'),
          element('button', { 'data-do': 'rejected', value: request.id }, 'Reject…'),
        ),
  );

const contentOf = (request: Request): Part => content(request, read.get(request.id));

/** What the buttons do, by `data-do`. `value` is that of the button. */
const ACTIONS: Readonly<Record<string, (value: string, state: ConsoleState) => Promise<void> | undefined>> = {
  approved: (id, state) => askToDecide(id, 'approved', state),
  rejected: (id, state) => askToDecide(id, 'rejected', state),
  freeze: (keyId, state) => askToFreeze(keyId, state, tell),
  page(page) {
    document.getElementById('requests')?.focus();
    return turnTo({ ...view, page: Number(page) });
  },
  confirm(fingerprint, { approvals, status }) {
    const enrolment = approvals.enrolments.find((each) => each.fingerprint === fingerprint);
    if (enrolment === undefined) return undefined;
    const { person, offeredAt } = enrolment;
    return confirm({
      title: `Is this your passkey, ${person}?`,
      content: element(
        'p',
        {},
        `Confirm the passkey if you are ${person} and have made it at the console of ${offeredAt}. Then ${status.party} tells all ` +
          'parties that it is yours.',
      ),
      verb: 'Confirm with passkey',
      act: () => useFirst(enrolment),
    });
  },
};

function askToDecide(
  id: string,
  decision: 'approved' | 'rejected',
  state: ConsoleState,
): Promise<void> | undefined {
  const request = state.requests.find((each) => each.id === id);
  if (request === undefined) return undefined;
  const verb = decision === 'approved' ? 'Approve' : 'Reject';
  const reason = element('input', { id: 'reason', maxlength: '200', autocomplete: 'off' });
  return confirm({
    title: `${verb} this request?`,
    content: [
      element('h3', {}, title(request)),
      contentOf(request),
      decision === 'rejected'
        ? element('label', {}, 'Reason (optional; the asker and all holders see it)', reason)
        : undefined,
      element(
        'p',
        { class: 'quiet' },
        'Your device does not show the request again when it asks for the passkey.',
      ),
    ],
    verb: `${verb} with passkey`,
    async act() {
      const { decision: stand } = await decide(id, decision, state.approvals.people, reason.value);
      tell(
        `${verb === 'Approve' ? 'Approved' : 'Rejected'}: ${title(request)}.${stand === 'waiting' ? ' The request needs more approvals.' : ''}`,
      );
    },
  });
}

main.addEventListener('click', ({ target }) => {
  if (target instanceof HTMLButtonElement && latest !== undefined)
    void ACTIONS[target.dataset.do ?? '']?.(target.value, latest);
});

main.addEventListener('submit', (event) => {
  event.preventDefault();
  if ((event.target as Element).id === 'search')
    return turnTo({ page: 1, find: (document.getElementById('find') as HTMLInputElement).value.trim() });
  const { approvals } = latest!;
  const field = document.getElementById('person') as HTMLInputElement;
  const person = field.value;
  void confirm({
    title: `Make a passkey for ${person}`,
    content: element(
      'p',
      {},
      'Use a device that only you have. It asks twice: to make the passkey, and to use it for the first time.',
    ),
    verb: 'Make the passkey',
    async act() {
      await enrol(person, approvals);
      field.value = '';
    },
  });
});

let known: ReadonlyMap<string, Request> | undefined;
/** When the newest request came that was shown. */
let newest = '';

/** Tells those who do not look what is new. */
function announce({ requests, records }: ConsoleState): void {
  const open = new Map(requests.map((request) => [request.id, request]));
  // An older request has only moved up from another page.
  const added =
    known === undefined ? [] : requests.filter(({ id, since }) => !known?.has(id) && since >= newest);
  const done = records.flatMap((record) => (record.event === 'done' ? (known?.get(record.id) ?? []) : []));
  const told = [
    ...added.map((request) => `New request: ${title(request)}.`),
    ...done.filter(({ id }) => !open.has(id)).map((request) => `Done: ${title(request)}.`),
  ];
  if (told.length > 0) tell(told.join(' '));
  known = open;
  for (const { since } of requests) if (since > newest) newest = since;
}

/** Reads the messages of new requests, and forgets those of old ones. */
async function readMessages({ requests }: ConsoleState): Promise<void> {
  for (const id of read.keys()) if (!requests.some((request) => request.id === id)) read.delete(id);
  for (const { id } of requests) {
    if (read.has(id)) continue;
    try {
      const { messages } = await ask<CommandResult<'request'>>(`/requests/${id}`);
      read.set(id, messages);
    } catch {
      // The request has ended in the meantime, or the next state tells what is wrong.
    }
  }
}

async function follow(): Promise<never> {
  for (let seen = 0; ; ) {
    const { signal } = looking;
    try {
      const query = new URLSearchParams({ seen: String(seen), page: String(view.page), find: view.find });
      const { change, state } = await ask<{ change: number; state: ConsoleState }>(
        `/state?${query}`,
        undefined,
        signal,
      );
      // The last page may have gone.
      view = { page: state.page, find: state.find };
      seen = change;
      latest = state;
      if (main.classList.contains('stale')) {
        main.classList.remove('stale');
        tell('');
      }
      draw(state);
      announce(state);
      await readMessages(state);
      draw(state);
    } catch (error) {
      if (error instanceof Refusal && error.code === 'FORBIDDEN') throw error;
      if (signal.aborted) continue;
      main.classList.add('stale');
      tell(error instanceof Refusal ? error.message : 'No connection to the daemon. Trying again…');
      await new Promise((resolve) => setTimeout(resolve, RETRY_MILLIS));
    }
  }
}

/** What there is without a session. */
const signedOut = (...lines: readonly string[]): void =>
  show(
    element('h1', {}, 'Signed out'),
    lines.map((line) => element('p', {}, line)),
  );

async function start(): Promise<void> {
  const link = location.hash.slice(1);
  // The link is of no use any more, and no business of the browser's history.
  history.replaceState(null, '', '/');
  try {
    if (link !== '') await signIn(link);
    if (isSignedIn()) await follow();
    signedOut(
      "Run this command on the daemon's machine, and open the link that it prints:",
      'ecdsa-mpc console',
    );
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    signedOut(error.message, error.hint ?? '');
  }
}

// A link that is opened where the page is already changes nothing but the fragment.
addEventListener('hashchange', () => location.reload());
await start();
