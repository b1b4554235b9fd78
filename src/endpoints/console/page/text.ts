/** Draws the texts of readers and askers: letters as letters, amounts with separators, and addresses in groups. */
import { address } from './components.js';
import { element, type Part } from './elements.js';
import { type Segment, textSegments } from './segments.js';

export { amount } from './segments.js';

/** A text with more marked pieces is drawn without marks, so that it cannot stall the page. */
const MAX_PIECES = 2_000;

export const drawn = (segments: readonly Segment[]): Part =>
  segments.length > MAX_PIECES
    ? segments.map(({ text }) => text).join('')
    : segments.map(({ is, text }) =>
        is === 'text' ? text : is === 'address' ? address(text) : element('span', { class: is }, text),
      );

/** An escaped text that is shown on its own, in the direction of its language. Its escapes are marked. */
export const readable = (text: string, isSpelt = false): Part =>
  element('bdi', {}, drawn(textSegments(text, isSpelt)));
