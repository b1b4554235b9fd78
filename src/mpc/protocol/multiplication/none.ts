/**
 * A placeholder multiplication for Schnorr keys, which need neither a multiplication nor a pairwise setup.
 * It gives their sessions the same parameters as those of all other keys.
 */
import { MpcError } from '../../../core/errors.js';
import type { Curve } from '../../crypto/curve/curve.js';
import type { Multiplication } from './multiplication.js';

function refuse(): never {
  throw new MpcError('BUG', 'a key for Schnorr signatures multiplies nothing');
}

export const noMultiplication = (curve: Curve): Multiplication => ({
  name: 'none',
  curve,
  worksAhead: false,
  setupRounds: [],
  messages: refuse,
  setup: refuse,
  restore: refuse,
});
