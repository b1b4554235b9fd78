import { MpcError } from '../../../core/errors.js';

/**
 * Whether an error from reading or verifying a backup says that the file is bad. `USAGE` says that this
 * process cannot check it, as without WebAssembly. A good backup must not count as damaged then.
 */
export const isFaultOfFile = (error: unknown): error is MpcError =>
  error instanceof MpcError && error.code !== 'USAGE';
