/** Formats the public data of a sharing for results and events. */
import { toHex } from '../../core/bytes.js';
import { formatPolicy } from '../../mpc/crypto/access/policy.js';
import { printId, type Sharing } from '../../mpc/protocol/key-share.js';

export const describeSharing = ({ keyId, epoch, curve, policy, publicKey }: Sharing) => ({
  keyId: printId(keyId),
  epoch,
  curve: curve.name,
  policy: formatPolicy(policy),
  publicKey: toHex(publicKey.toUncompressed()),
});
