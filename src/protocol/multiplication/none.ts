/**
 * A placeholder multiplication for Schnorr keys, which need none. Its pairwise setup is empty, so these keys
 * can go through the same steps as all other keys.
 */
import { Secret } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import type { Curve } from '../../crypto/curve/curve.js';
import type { Multiplication, MultiplicationSetup } from './multiplication.js';

function refuse(): never {
  throw new MpcError('BUG', 'a key for Schnorr signatures multiplies nothing');
}

const emptySetup = (): MultiplicationSetup => ({
  open: refuse,
  respond: refuse,
  finish: refuse,
  save: () => Secret.own(new Uint8Array(1)),
  voided: new AbortController().signal,
  beforeVoid: undefined,
  [Symbol.dispose]: () => {},
});

export const noMultiplication = (curve: Curve): Multiplication => ({
  name: 'none',
  curve,
  worksAhead: false,
  setupRounds: [],
  messages: refuse,
  setup: async () => emptySetup(),
  restore: emptySetup,
});
