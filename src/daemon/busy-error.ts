import { MpcError, type PartyName } from '../core/errors.js';

/**
 * A temporary failure: the key is locked, a daily limit is reserved by another session, or the verdict has
 * changed. The request can be retried later.
 */
export class BusyError extends MpcError {
  constructor(what: string, culprits: readonly PartyName[] = []) {
    super('DISAGREEMENT', what, { culprits, hint: 'ask again when the other operation has ended' });
  }
}
