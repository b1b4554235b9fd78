/**
 * Limits what a key signs after it was recovered from a backup. A backup does not contain the key's
 * attributes (name, message types and state), so the key has default attributes until the real ones are
 * restored.
 */

import { MpcError } from '../../../core/errors.js';
import { deriveKey, type Path } from '../../../mpc/crypto/curve/derivation.js';
import type { CurveName } from '../../../mpc/crypto/curve/names.js';
import { printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import { defaultKindsOn } from '../../../policy/content/content.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '../../../policy/key-attributes.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { rootKeyOf } from '../root-key.js';
import { recoveryStateOf } from './losses.js';

export const recoveredAttributes = (curve: CurveName): KeyAttributes => ({
  ...DEFAULT_ATTRIBUTES,
  kinds: defaultKindsOn(curve),
});

interface MessageToSign {
  readonly kind: string;
  readonly path: Path;
  readonly message: Uint8Array;
}

/**
 * Throws `DISAGREEMENT` if a recovered key still lacks its attributes, and a message of the type `bytes`
 * could be a Solana transaction.
 *
 * Before the party lost its data, an Ed25519 key may have been limited to the message type `solana`. After
 * the recovery the key has the default type `bytes`. A requester could then submit a Solana payment as
 * `bytes`, and bypass the Solana decoder and the rules for payments.
 *
 * Every Solana transaction contains the public keys of its signers. So a message is refused if it contains
 * the public key that would sign it.
 */
export function checkNoSolanaPayment(
  store: Keystore,
  sharing: Sharing,
  items: readonly MessageToSign[],
): void {
  const key = printId(sharing.keyId);
  if (sharing.curve.name !== 'Ed25519' || !recoveryStateOf(store).lacksAttributes(key)) return;
  const containsSigningKey = ({ kind, message, path }: MessageToSign): boolean =>
    kind === 'bytes' &&
    Buffer.from(message).includes(
      Buffer.from(deriveKey(rootKeyOf(sharing), path).publicKey.toUncompressed()),
    );
  if (items.some(containsSigningKey))
    throw new MpcError(
      'DISAGREEMENT',
      `the bytes could be a payment on Solana, and ${store.party} has recovered the key ${key} without its message types`,
      {
        hint: `say what the key signs: ecdsa-mpc keys terms ${key.slice(0, 8)} --kinds solana, or --kinds bytes`,
      },
    );
}
