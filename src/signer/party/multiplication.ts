/**
 * Selects the protocol with which two parties multiply their secrets for ECDSA. The cluster file chooses
 * between oblivious transfer (`ot`) and Paillier encryption.
 */

import type { Curve } from '../../mpc/crypto/curve/curve.js';
import { isEcdsa } from '../../mpc/crypto/curve/names.js';
import { securityLevel } from '../../mpc/crypto/math/params.js';
import type { Multiplication } from '../../mpc/protocol/multiplication/multiplication.js';
import { noMultiplication } from '../../mpc/protocol/multiplication/none.js';
import { otMultiplication } from '../../mpc/protocol/multiplication/ot.js';
import { type PrimeSource, paillierMultiplication } from '../../mpc/protocol/multiplication/paillier.js';
import type { ClusterConfig } from '../config/cluster.js';

type MultiplicationSettings = Pick<ClusterConfig, 'multiplication' | 'security'>;

/** Returns the multiplication protocol for a key on `curve`. `primes` is used only for Paillier. */
export const multiplicationOf = (
  { multiplication, security }: MultiplicationSettings,
  curve: Curve,
  primes: PrimeSource,
): Multiplication =>
  !isEcdsa(curve.name)
    ? noMultiplication(curve)
    : multiplication === 'ot'
      ? otMultiplication(curve)
      : paillierMultiplication(curve, securityLevel(security), primes);
