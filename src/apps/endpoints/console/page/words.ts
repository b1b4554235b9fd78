/** Small text formatting helpers that several pages use. */
import { type DomContent, element } from './elements.js';

const FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

export const time = (when: string | number): HTMLElement => {
  const date = new Date(when);
  return element('time', { datetime: date.toISOString() }, FORMAT.format(date));
};

/** Joins names, as in `alice, bob and charlie`. */
export const list = (names: readonly string[]): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

export const count = (number: number, one: string, many = `${one}s`): string =>
  `${number} ${number === 1 ? one : many}`;

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Shows the beginning of an id, with the full id as a tooltip. */
export const shortId = (id: string): HTMLElement => element('code', { title: id }, id.slice(0, 8));

/** One name and value for a description list (`dl`). */
export const fact = (name: string, value: DomContent): DomContent => [
  element('dt', {}, name),
  element('dd', {}, value),
];

/** Who has decided on a request at a party, by the field `by` of its audit record. */
export const DECIDERS = {
  asker: 'the requester',
  user: 'the operator',
  rule: 'the settings',
  command: 'the approval hook',
  policy: 'the approval policy',
};
