/** A key with its derived keys, as readers see them. */
import type { Point } from '../crypto/curve/curve.js';
import { deriveKey, isPath } from '../crypto/curve/derivation.js';
import type { SigningKey } from './kind.js';
import type { NetworkName } from './networks.js';

/** The key X of a sharing; without its chain code (keys of version 0.1.0) it has no derived keys. */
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
