/** What a recovered key signs until its terms have come back. A backup holds no terms. */
import { defaultKindsOn } from '../../content/content.js';
import { MpcError } from '../../core/errors.js';
import { deriveKey, type Path } from '../../crypto/curve/derivation.js';
import type { CurveName } from '../../crypto/curve/names.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { DEFAULT_TERMS, type KeyTerms } from '../../storage/keystore/terms.js';
import { rootKeyOf } from '../root-key.js';
import { lossesOf } from './losses.js';

export const recoveredTerms = (curve: CurveName): KeyTerms => ({
  ...DEFAULT_TERMS,
  kinds: defaultKindsOn(curve),
});

interface Item {
  readonly kind: string;
  readonly path: Path;
  readonly message: Uint8Array;
}

/**
 * A key on Ed25519 may have signed `solana` before it was lost, and `bytes` would then pay past all readers and rules. Every
 * transaction names its signers. So this throws `DISAGREEMENT` for bytes that contain the key, until the key has terms again.
 */
export function checkNoPayment(store: Keystore, sharing: Sharing, items: readonly Item[]): void {
  const key = printId(sharing.keyId);
  if (sharing.curve.name !== 'Ed25519' || !lossesOf(store).lacksTerms(key)) return;
  const namesKey = ({ kind, message, path }: Item): boolean =>
    kind === 'bytes' &&
    Buffer.from(message).includes(
      Buffer.from(deriveKey(rootKeyOf(sharing), path).publicKey.toUncompressed()),
    );
  if (items.some(namesKey))
    throw new MpcError(
      'DISAGREEMENT',
      `the bytes could be a payment on Solana, and ${store.party} has recovered the key ${key} without its message types`,
      {
        hint: `say what the key signs: ecdsa-mpc keys terms ${key.slice(0, 8)} --kinds solana, or --kinds bytes`,
      },
    );
}
