/** The error for an id prefix that matches several requests. */
import { MpcError } from '../../core/errors.js';

const LISTED = 5;

export const severalRequests = (digits: string, ids: readonly string[]): MpcError =>
  new MpcError('USAGE', `the ids of several requests begin with ${digits}`, {
    hint: `give more digits: ${ids.slice(0, LISTED).join(', ')}${ids.length > LISTED ? ', and more' : ''}`,
  });
