/** Creates the view of a key and its derived keys that decoders use. */
import type { Point } from '../crypto/curve/curve.js';
import { deriveKey, isPath } from '../crypto/curve/derivation.js';
import type { SigningKey } from './message-type.js';
import type { NetworkName } from './networks.js';

/**
 * Creates a {@link SigningKey} from the public key of a sharing. A key without a chain code, such as one
 * created by version 0.1.0, has no derived keys.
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
