/** The error for a form of signature that only ECDSA has. */
import { MpcError } from '../../../core/errors.js';

export const noSuchForm = (form: string, hint: string): MpcError =>
  new MpcError('USAGE', `a Schnorr signature has no form ${form}: it is 64 bytes`, { hint });
