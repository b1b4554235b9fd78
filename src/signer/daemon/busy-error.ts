import { MpcError, type PartyName } from '../../core/errors.js';

/**
 * A temporary failure, after which the request can be retried. For example, another operation has locked the
 * key, another session has reserved part of a limit, or the approval policy has changed since the
 * request was checked.
 */
export class BusyError extends MpcError {
  constructor(what: string, culprits: readonly PartyName[] = []) {
    super('DISAGREEMENT', what, { culprits, hint: 'ask again when the other operation has ended' });
  }
}
