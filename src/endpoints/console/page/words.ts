/** Words that several parts of the page use. */
import { element, type Part } from './elements.js';

const FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

export const time = (when: string | number): HTMLElement => {
  const date = new Date(when);
  return element('time', { datetime: date.toISOString() }, FORMAT.format(date));
};

/** `alice, bob and charlie` */
export const list = (names: readonly string[]): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

export const count = (number: number, one: string, many = `${one}s`): string =>
  `${number} ${number === 1 ? one : many}`;

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** The beginning of an id, with all of it for those who ask. */
export const shortId = (id: string): HTMLElement => element('code', { title: id }, id.slice(0, 8));

/** Name and value for a list of facts, `dl`. */
export const fact = (name: string, value: Part): Part => [element('dt', {}, name), element('dd', {}, value)];
