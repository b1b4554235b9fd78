/**
 * Renders a change of the approval policy. The daemon describes the change as a list of fields: first the
 * warnings, and then one field for each difference.
 */
import type { Mark } from '../../../../policy/content/marks.js';
import { address, notice } from './components.js';
import { type DomContent, element } from './elements.js';
import { amount, splitAtAddresses } from './segments.js';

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

/** A longer run of warnings, of changes in one part of the policy, or of details is partly collapsed. */
const MAX_IN_FULL = 40;
/** How many entries of such a run stay visible. Its last lines say for which rules a change counts. */
const FIRST_SHOWN = 10;
const LAST_SHOWN = 2;

/**
 * Renders `entries` as list items. The middle of a long run becomes one collapsed text, because an element
 * for each group of each address would make a page with thousands of payees too slow.
 */
function abridged<T extends { readonly value: string }>(
  entries: readonly T[],
  plural: string,
  item: (entry: T) => HTMLElement,
): DomContent {
  if (entries.length <= MAX_IN_FULL) return entries.map(item);
  const middle = entries.slice(FIRST_SHOWN, -LAST_SHOWN);
  return [
    entries.slice(0, FIRST_SHOWN).map(item),
    element(
      'li',
      { class: 'collapsed' },
      element(
        'details',
        {},
        element('summary', {}, `Show ${amount(String(middle.length))} more ${plural}`),
        element('p', { class: 'small' }, middle.map(({ value }) => value).join('\n')),
      ),
    ),
    entries.slice(-LAST_SHOWN).map(item),
  ];
}

interface ChangeField {
  readonly name: string;
  readonly value: string;
}

function changeItem({ name, value, is }: ChangeField & { readonly is: string | undefined }): HTMLElement {
  if (name === 'warning')
    return element(
      'li',
      { class: 'warned' },
      notice('bad', element('strong', {}, 'Warning: '), grouped(value)),
    );
  const [headline = '', ...lines] = value.split('\n');
  const details = abridged(
    lines.map((line) => ({ value: line.slice('- '.length) })),
    'lines',
    (line) => element('li', {}, grouped(line.value)),
  );
  return element(
    'li',
    { class: is },
    element('p', {}, element('strong', {}, grouped(headline))),
    lines.length === 0 ? undefined : element('ul', { class: 'bullets' }, details),
  );
}

/** Each part of the policy is abridged apart, so that thousands of payees cannot hide a change of a rule. */
export function changeList(fields: readonly ChangeField[], marks: readonly Mark[] = []): HTMLElement {
  const marked = new Map(marks.map(({ field, is }) => [field, is]));
  const parts = new Map<string, Parameters<typeof changeItem>[0][]>();
  for (const [at, { name, value }] of fields.entries()) {
    if (!parts.has(name)) parts.set(name, []);
    parts.get(name)!.push({ name, value, is: marked.get(at) });
  }
  return element(
    'ul',
    { class: 'changes' },
    Array.from(parts, ([name, entries]) =>
      abridged(entries, name === 'warning' ? 'warnings' : `changes of ${name}`, changeItem),
    ),
  );
}

/** Renders the text of an approval policy in a collapsed section. */
export const wholeFile = (title: string, text: string): HTMLElement =>
  element('details', {}, element('summary', {}, title), element('pre', { class: 'raw' }, text));
