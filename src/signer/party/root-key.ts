/**
 * The extended public key of a sharing: the public key together with its chain code, as in BIP-32. Child keys
 * are derived from it.
 */
import { MpcError } from '../../core/errors.js';
import type { ExtendedKey } from '../../mpc/crypto/curve/derivation.js';
import { printId, type Sharing } from '../../mpc/protocol/key-share.js';

/** Throws `USAGE` for a key without a chain code. */
export function rootKeyOf({
  publicKey,
  history,
  keyId,
}: Pick<Sharing, 'publicKey' | 'history' | 'keyId'>): ExtendedKey {
  if (history !== undefined) return { publicKey, chainCode: history.chainCode };
  throw new MpcError('USAGE', `no keys can be derived from the key ${printId(keyId)} yet`, {
    hint: 'refresh the key first: keys of version 0.1.0 get their chain code then',
  });
}
