/** Formats an error and its hint as one line, for logs and reports. */
import type { MpcError } from './errors.js';

export const withHint = ({ message, hint }: Pick<MpcError, 'message' | 'hint'>): string =>
  hint === undefined ? message : `${message}: ${hint}`;
