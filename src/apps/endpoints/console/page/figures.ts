/** Renders the cards with the most important numbers at the top of a page. */
import { card } from './components.js';
import { type DomContent, element } from './elements.js';

export const figures = (...parts: readonly DomContent[]): HTMLElement =>
  element('div', { id: 'figures', class: 'cards figures' }, parts);

export const figure = (label: string, value: string, isBad = false): HTMLElement =>
  card(
    element('p', { class: 'quiet small' }, label),
    element('p', { class: `figure${isBad ? ' warning' : ''}` }, value),
  );
