/** The UI components from which pages are built. Their CSS is in `../style.ts`. */
import { type DomContent, element, svgElement } from './elements.js';

export type Tone = 'plain' | 'good' | 'caution' | 'bad';

/** The header of a page, with its title, an optional subtitle and its buttons. */
export const head = (title: DomContent, line?: DomContent, ...actions: readonly DomContent[]): HTMLElement =>
  element(
    'div',
    { class: 'head', id: 'head' },
    element(
      'div',
      {},
      element('h1', { id: 'title', tabindex: '-1' }, title),
      line === undefined ? undefined : element('p', {}, line),
    ),
    actions.length === 0 ? undefined : buttons(actions),
  );

export function section(title: string, ...parts: readonly DomContent[]): HTMLElement {
  const id = title.toLowerCase().replaceAll(/[^a-z0-9]+/g, '-');
  return element(
    'section',
    { id: `section-${id}`, 'aria-labelledby': id },
    element('h2', { id }, title),
    parts,
  );
}

export const card = (...parts: readonly DomContent[]): HTMLElement =>
  element('div', { class: 'card' }, parts);

/** A placeholder card that is shown instead of an empty list. */
export const empty = (...parts: readonly DomContent[]): HTMLElement =>
  element('div', { class: 'card empty' }, parts);

/** A list with separator lines. The items must be `li` elements. */
export const rows = (...items: readonly DomContent[]): HTMLElement => element('ul', { class: 'rows' }, items);

export const badge = (text: DomContent, tone: Tone = 'plain'): HTMLElement =>
  element('span', { class: `badge ${tone}` }, text);

export const notice = (tone: Tone, ...parts: readonly DomContent[]): HTMLElement =>
  element('p', { class: `notice ${tone}` }, parts);

export const quiet = (...parts: readonly DomContent[]): HTMLElement =>
  element('span', { class: 'quiet' }, parts);

export const buttons = (...parts: readonly DomContent[]): HTMLElement =>
  element('div', { class: 'buttons' }, parts);

/**
 * A button. A click calls the current page's handler `actions[action]` (see `page.ts`), and passes `value` to
 * it. For styling, `attributes.class` can contain `first` (the primary button), `danger` and `plain`.
 */
export const button = (
  text: DomContent,
  action: string,
  value = '',
  attributes: Readonly<Record<string, string | undefined>> = {},
): HTMLElement => element('button', { type: 'button', 'data-do': action, value, ...attributes }, text);

/** An `input`, `select` or `textarea` with a label above it. */
export const field = (label: string, control: HTMLElement): HTMLElement =>
  element('label', { class: 'field' }, element('span', {}, label), control);

/**
 * A table to put inside a card. In a narrow window, each row becomes a list of labelled values with the first
 * cell as its heading.
 */
export const table = (
  columns: readonly string[],
  lines: readonly { readonly id?: string; readonly cells: readonly DomContent[] }[],
): HTMLElement =>
  element(
    'table',
    {},
    element(
      'thead',
      {},
      element(
        'tr',
        {},
        columns.map((name) => element('th', { scope: 'col' }, name)),
      ),
    ),
    element(
      'tbody',
      {},
      lines.map(({ id, cells }) =>
        element(
          'tr',
          { id },
          cells.map((cell, at) => element('td', { 'data-label': columns[at] }, element('div', {}, cell))),
        ),
      ),
    ),
  );

/**
 * Renders a complete address or fingerprint in groups of four characters. The gaps are only visual, so copied
 * text has no spaces.
 */
export const address = (text: string): HTMLElement =>
  element(
    'span',
    { class: 'address', translate: 'no' },
    (text.match(/^0x|.{1,4}/gs) ?? []).map((group) => [element('span', {}, group), element('wbr')]),
  );

/**
 * A decorative icon, hidden from screen readers because the text next to it says the same. `path` is the `d`
 * attribute of an SVG path in a 24 × 24 box.
 */
export const icon = (path: string): SVGElement =>
  svgElement(
    'svg',
    { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' },
    svgElement('path', { d: path }),
  );

/** The attributes of an input whose text the browser must neither complete nor correct. */
export const PLAIN = { autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' };
