/** The page Requests: what waits for a decision, and what is running. */
import type { CommandResult } from '../../../service/schemas.js';
import type { ConsoleState } from '../state.js';
import { ask } from './client.js';
import { empty, head } from './components.js';
import { confirm } from './dialogue.js';
import { element, type Part } from './elements.js';
import { addressOf, type Page, type Visit } from './page.js';
import { pager, search } from './paging.js';
import { decide } from './passkeys.js';
import { content, explanation, type Messages, type Request, stateText, title } from './request.js';

/** The messages of open requests by the id of their request, which is a hash of them. */
const read = new Map<string, Messages>();

export const REQUESTS: Page<void> = {
  name: 'requests',
  title: 'Requests',
  icon: 'M3 13h5l2 3h4l2-3h5M3 13l3-8h12l3 8v6H3z',
  load: ({ state }) => readMessages(state),
  draw: ({ state }) => [
    head('Requests'),
    search(state),
    state.requests.length === 0
      ? empty(state.find === '' ? 'No requests are open.' : 'No open request has that text.')
      : element('ul', { id: 'open' }, state.requests.map(item)),
    pager(state),
  ],
  actions: {
    approved: (id, visit) => askToDecide(id, 'approved', visit),
    rejected: (id, visit) => askToDecide(id, 'rejected', visit),
    page: (page, { state: { find } }) => location.assign(addressOf('requests', { page, find })),
  },
  forms: {
    search: (form) =>
      location.assign(addressOf('requests', { find: form.querySelector('input')!.value.trim() })),
  },
};

const item = (request: Request): HTMLElement =>
  element(
    'li',
    { id: `request-${request.id}`, class: 'request card' },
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

function askToDecide(
  id: string,
  decision: 'approved' | 'rejected',
  { state, tell }: Visit,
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
