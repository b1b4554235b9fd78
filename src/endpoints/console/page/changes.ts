/**
 * Renders a change of the approval policy. The daemon describes the change as a list of fields: first the
 * warnings, and then one field for each difference.
 */
import type { Mark } from '../../../content/marks.js';
import { address, notice } from './components.js';
import { type DomContent, element } from './elements.js';
import { splitAtAddresses } from './segments.js';

/**
 * Renders a line of text from the daemon. Addresses and fingerprints in the line are shown in groups of four
 * characters.
 */
export const grouped = (line: string): DomContent =>
  splitAtAddresses(line).map((part, at) => (at % 2 === 0 ? part : address(part)));

export const bullets = (lines: readonly DomContent[]): DomContent =>
  lines.length === 0
    ? undefined
    : element(
        'ul',
        { class: 'bullets' },
        lines.map((line) => element('li', {}, line)),
      );

export const changeList = (
  fields: readonly { readonly name: string; readonly value: string }[],
  marks: readonly Mark[] = [],
): HTMLElement =>
  element(
    'ul',
    { class: 'changes' },
    fields.map(({ name, value }, at) => {
      if (name === 'warning')
        return element('li', { class: 'warned' }, notice('bad', element('strong', {}, 'Warning: '), value));
      const [headline = '', ...details] = value.split('\n');
      return element(
        'li',
        { class: marks.find(({ field }) => field === at)?.is },
        element('p', {}, element('strong', {}, grouped(headline))),
        bullets(details.map((line) => grouped(line.slice('- '.length)))),
      );
    }),
  );

/** Renders the text of an approval policy in a collapsed section. */
export const wholeFile = (title: string, text: string): HTMLElement =>
  element('details', {}, element('summary', {}, title), element('pre', { class: 'raw' }, text));
