/** Sessions that make Schnorr signatures, for parties in memory. */
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import type { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { targetOf } from '#src/mpc/crypto/schnorr/target.js';
import type { Delivery } from '#src/mpc/protocol/deliver-partials.js';
import type { KeyShare, Sharing } from '#src/mpc/protocol/key-share.js';
import {
  type SchnorrItem,
  type SchnorrPartial,
  schnorrDescriptor,
  schnorrRounds,
  signSchnorr,
} from '#src/mpc/protocol/sign-schnorr.js';
import type { TestParty } from './memory-network.js';

/** A random message for the key X + offset·G. */
export function schnorrItem({ curve, publicKey }: Sharing, offset = 0n): SchnorrItem {
  const message = randomBytes(100);
  const digest = messageDigest(message);
  const target = targetOf(publicKey.add(curve.multiplyBase(offset)), offset);
  return { ...target, digest, M: curve.name === 'Ed25519' ? message : digest };
}

export const signSchnorrAt = (
  party: TestParty,
  share: KeyShare,
  items: readonly SchnorrItem[],
  delivery: Delivery<SchnorrPartial> & { readonly named?: (names: readonly Uint8Array[]) => void },
  parties: readonly PartyName[] = party.parties,
): Promise<readonly Signature[] | undefined> =>
  party.session(
    {
      operation: 'sign',
      parties,
      descriptor: schnorrDescriptor(items),
      rounds: schnorrRounds(share.sharing.curve, items.length),
    },
    (run) =>
      signSchnorr(run, share, items, (names) => {
        delivery.named?.(names);
        return delivery;
      }),
  );
