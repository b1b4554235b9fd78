/** The error for the first digits of an id that several requests begin with. */
import { MpcError } from './errors.js';

const LISTED = 5;

export const severalRequests = (digits: string, ids: readonly string[]): MpcError =>
  new MpcError('USAGE', `the ids of several requests begin with ${digits}`, {
    hint: `give more digits: ${ids.slice(0, LISTED).join(', ')}${ids.length > LISTED ? ', and more' : ''}`,
  });
