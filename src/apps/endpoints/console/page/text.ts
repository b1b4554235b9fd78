/**
 * Renders untrusted text, such as decoded messages and the notes of requesters. The daemon sends such text
 * with escapes, such as `\u{fc}` for `ü`. This file turns the harmless escapes back into letters. It also
 * adds thousands separators to amounts, and splits addresses into groups.
 */
import { address } from './components.js';
import { type DomContent, element } from './elements.js';
import { type TextSegment, textSegments } from './segments.js';

export { amount } from './segments.js';

/** A text with more segments than this is rendered without styling, so that it cannot slow the page down. */
const MAX_SEGMENTS = 2_000;

export const renderSegments = (segments: readonly TextSegment[]): DomContent =>
  segments.length > MAX_SEGMENTS
    ? segments.map(({ text }) => text).join('')
    : segments.map(({ is, text }) =>
        is === 'text' ? text : is === 'address' ? address(text) : element('span', { class: is }, text),
      );

/**
 * Renders a standalone text, such as a note, in the writing direction of its own language. Escapes that are
 * not converted to letters are highlighted. If `isSpelt` is true, no escape is converted.
 */
export const readable = (text: string, isSpelt = false): DomContent =>
  element('bdi', {}, renderSegments(textSegments(text, isSpelt)));
