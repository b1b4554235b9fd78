/**
 * Presigns and signs in one session, for digests that have no presignature yet (docs/security/protocol.md §8,
 * Both in one session). The rounds and checks are those of presign.ts, followed by those of sign.ts. The
 * hellos fix the digests before any nonce point is drawn.
 */
import type { Signature } from '../crypto/curve/ecdsa.js';
import type { Delivery } from './deliver-partials.js';
import type { Multiplication } from './multiplication/multiplication.js';
import { type PresignInput, presign, presignRounds } from './presign.js';
import type { AnyRound, Run } from './session/run.js';
import { type DigestItem, type EcdsaPartial, reserveItems, sign, signRounds } from './sign.js';

/** `count`: number of signatures. */
export const presignAndSignRounds = (multiplication: Multiplication, count: number): readonly AnyRound[] => [
  ...Object.values(presignRounds(multiplication, count)),
  ...signRounds(multiplication.curve, count),
];

/**
 * Signs `items`, which the descriptor of `run` must determine, for example by `digestsDescriptor`.
 * `deliveryOf` is called with the names of the presignatures as soon as these are made. From then on the
 * session does not use the pairwise setup. Returns and throws as {@link presign} and {@link sign}.
 */
export async function presignAndSign(
  run: Run,
  input: PresignInput,
  items: readonly DigestItem[],
  deliveryOf: (names: readonly Uint8Array[]) => Delivery<EcdsaPartial>,
): Promise<readonly Signature[] | undefined> {
  const presignatures = await presign(run, input, items.length);
  try {
    using reserved = reserveItems(
      items.map(({ digest, publicKey, offset }, b) => ({
        presignature: presignatures[b]!,
        digest,
        publicKey,
        offset,
      })),
    );
    const { receivers, gate, keeper } = deliveryOf(presignatures.map(({ binding }) => binding.sid));
    return await sign(run, { reserved, receivers, gate, keeper });
  } finally {
    for (const presignature of presignatures) presignature[Symbol.dispose]();
  }
}
