/** Gives the message decoders access to a public key and to the public keys that are derived from it. */
import type { Point } from '../../mpc/crypto/curve/curve.js';
import { deriveKey, isPath } from '../../mpc/crypto/curve/derivation.js';
import type { SigningKey } from './message-type.js';
import type { NetworkName } from './networks.js';

/**
 * Creates a {@link SigningKey} from a public key. A key without a BIP-32 chain code has no derived keys. For
 * example, keys created by version 0.1.0 have no chain code.
 */
export const signingKeyOf = (
  publicKey: Point,
  chainCode: Uint8Array | undefined,
  network?: NetworkName,
): SigningKey => ({
  curve: publicKey.curve.name,
  network,
  publicKey: (path) => {
    if (path.length === 0) return publicKey.toBytes();
    return chainCode === undefined || !isPath(path)
      ? undefined
      : deriveKey({ publicKey, chainCode }, path).publicKey.toBytes();
  },
});
