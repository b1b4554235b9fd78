/** Signs by FROST, on Ed25519 and BIP-340 (docs/protocol.md §8, Schnorr signatures). */
import { equalBytes } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { messageDigest } from '../../crypto/curve/digest.js';
import { suiteOf } from '../../crypto/schnorr/suites.js';
import { targetOf } from '../../crypto/schnorr/target.js';
import type { Sharing } from '../../protocol/key-share.js';
import {
  type SchnorrItem,
  schnorrDescriptor,
  schnorrRounds,
  schnorrRoundsAgain,
  signSchnorr,
  signSchnorrAgain,
  storedSchnorrDescriptor,
} from '../../protocol/sign-schnorr.js';
import type { ReadMessage } from '../operations/operation.js';
import { openSession } from '../session.js';
import { readItems } from './messages.js';
import { keyAt, type Scheme, signingTerms, termsOf } from './scheme.js';

export const schnorr: Scheme = {
  hasPresignatures: false,

  async sign(context, asked) {
    const { keys, session, name, shared, beforeShares, keeperOf } = context;
    const { key: keyId, quorum, receivers } = asked;
    const use = { operation: 'sign', parties: quorum, terms: termsOf(asked), shared };
    using state = await keys.open(context, keyId, use);
    const { sharing } = state.share;
    const items = itemsOf(
      sharing,
      context.messages ?? (await readItems(asked.items, sharing, session.cluster)),
    );
    context.presigned?.();
    const plan = {
      id: `${name} signature`,
      operation: 'sign',
      parties: quorum,
      keyId,
      sharings: [sharing],
      rounds: schnorrRounds(sharing.curve, items.length),
      terms: { ...signingTerms(asked), ...schnorrDescriptor(items) },
    };
    const digests = items.map(({ digest }) => digest);
    const signatures = await openSession(session, plan, (run) =>
      signSchnorr(run, state.share, items, (names) => {
        const facts = { keyId, epoch: sharing.epoch, quorum, receivers, digests, presignatures: names };
        return { receivers, beforeShares: () => beforeShares?.(facts), keeper: keeperOf?.(facts) };
      }),
    );
    return { sharing, receivers, signatures };
  },

  again(sharing, messages, { shares, presignatures: names }) {
    const items = itemsOf(sharing, messages).map((item, b) => {
      const share = shares[b]!;
      invariant('z' in share, 'a stored share is of another scheme');
      return { ...item, share, name: names[b]! };
    });
    return {
      rounds: schnorrRoundsAgain(sharing.curve, items.length),
      terms: storedSchnorrDescriptor(items),
      run: (run, delivery) => signSchnorrAgain(run, items, delivery),
    };
  },
};

function itemsOf(sharing: Sharing, messages: readonly ReadMessage[]): SchnorrItem[] {
  const { signsWhole } = suiteOf(sharing.curve);
  return messages.flatMap(({ message, digests }) =>
    digests.map(({ digest, path }) => {
      // Signers and logs name the digest, so it must stand for what is signed.
      invariant(
        !signsWhole || equalBytes(digest, messageDigest(message)),
        'a digest is not that of its message',
      );
      const { publicKey, offset } = keyAt(sharing, path);
      return { ...targetOf(publicKey, offset), digest, M: signsWhole ? message : digest };
    }),
  );
}
