/**
 * Renders the search field and the page buttons for the list of open requests. That list can have thousands
 * of entries.
 */
import type { ConsoleState } from '../state.js';
import { field } from './components.js';
import { type DomContent, element } from './elements.js';
import { count } from './words.js';

/** The search field. It is shown only if the requests do not fit on one page or a search is active. */
export const search = ({ pages, find }: ConsoleState): DomContent =>
  pages === 1 && find === ''
    ? undefined
    : element(
        'form',
        { id: 'search', class: 'inline', 'data-do': 'search', role: 'search' },
        field(
          'Find requests by id, requester, note or title',
          element('input', { value: find, type: 'search', maxlength: '200', autocomplete: 'off' }),
        ),
        element('button', {}, 'Find'),
      );

export function pager({ page, pages, moreRequests, find }: ConsoleState): DomContent {
  if (moreRequests === 0) return undefined;
  const others = `${count(moreRequests, 'other request')} ${moreRequests === 1 ? 'is' : 'are'} open.`;
  const button = (text: string, to: number): DomContent =>
    to === page || to < 1 || to > pages
      ? undefined
      : element('button', { id: `page-${text.toLowerCase()}`, 'data-do': 'page', value: String(to) }, text);
  return element(
    'nav',
    { id: 'pages', class: 'pager', 'aria-label': 'Request pages' },
    element('p', {}, `Page ${page} of ${pages}${find === '' ? '' : ' of the search'}. ${others}`),
    element(
      'div',
      { class: 'buttons' },
      button('First', 1),
      button('Previous', page - 1),
      button('Next', page + 1),
      button('Last', pages),
    ),
  );
}
