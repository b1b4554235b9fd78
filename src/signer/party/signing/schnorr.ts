/** Signs with FROST, for Ed25519 and BIP-340 (docs/security/protocol.md §8, Schnorr signatures). */
import { equalBytes } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { messageDigest } from '../../../mpc/crypto/curve/digest.js';
import { suiteOf } from '../../../mpc/crypto/schnorr/suites.js';
import { targetOf } from '../../../mpc/crypto/schnorr/target.js';
import type { Sharing } from '../../../mpc/protocol/key-share.js';
import {
  type SchnorrItem,
  schnorrDescriptor,
  schnorrRounds,
  schnorrRoundsAgain,
  signSchnorr,
  signSchnorrAgain,
  storedSchnorrDescriptor,
} from '../../../mpc/protocol/sign-schnorr.js';
import type { DecodedItem, KeyContext } from '../operation.js';
import { openSession } from '../session.js';
import { usableOf } from '../sharings.js';
import { decodeItems } from './messages.js';
import {
  descriptorWithMessageHash,
  keyAt,
  type SignatureScheme,
  type SigningParameters,
  signingPlan,
} from './scheme.js';

export const schnorr: SignatureScheme = {
  hasPresignatures: false,

  async sign(context, asked) {
    const { keys, session, name, gate, keeperOf } = context;
    const { key: keyId, quorum, receivers } = asked;
    const sharings = await sharingsOffered(context, asked);
    // All sharings of a key have the same public key and chain code.
    const [newest] = sharings as readonly [Sharing];
    const items = itemsOf(
      newest,
      context.messages ?? (await decodeItems(asked.items, newest, session.cluster)),
    );
    const digests = items.map(({ digest }) => digest);
    const plan = signingPlan(name, asked, {
      sharings,
      rounds: schnorrRounds(newest.curve, items.length),
      terms: schnorrDescriptor(items),
    });
    return await openSession(session, plan, async (run) => {
      using share = keys.store.loadShare(keyId, run.sharing!.shid);
      const { sharing } = share;
      const signatures = await signSchnorr(run, share, items, (names) => {
        const facts = { keyId, epoch: sharing.epoch, quorum, receivers, digests, presignatures: names };
        return { receivers, gate: () => gate(facts, run.signal), keeper: keeperOf?.(facts) };
      });
      return { sharing, receivers, signatures };
    });
  },

  resendSession(sharing, messages, { partials, presignatures: names }) {
    const items = itemsOf(sharing, messages).map((item, b) => {
      const partial = partials[b]!;
      invariant('z' in partial, 'a stored share is of another scheme');
      return { ...item, partial, name: names[b]! };
    });
    return {
      rounds: schnorrRoundsAgain(sharing.curve, items.length),
      terms: storedSchnorrDescriptor(items),
      run: (run, delivery) => signSchnorrAgain(run, items, delivery),
    };
  },
};

/**
 * Returns the sharings that this party offers to sign with, newest first. The signing session uses the newest
 * sharing that all signers offer.
 *
 * - In a daemon, other operations may normally use the key too (`shared`). All usable sharings are offered.
 * - Otherwise the signers first agree on one sharing in an extra session (docs/security/protocol.md §9,
 *   Settling). That session can complete an interrupted refresh, which erases the old secrets. So it must not
 *   run while other operations may need those secrets.
 */
async function sharingsOffered(context: KeyContext, asked: SigningParameters): Promise<readonly Sharing[]> {
  const { keys, shared } = context;
  if (shared) return usableOf(keys.stored(asked.key)).map(({ sharing }) => sharing);
  const use = { operation: 'sign', parties: asked.quorum, terms: descriptorWithMessageHash(asked) };
  return [(await keys.settle(context, asked.key, use)).sharing];
}

function itemsOf(sharing: Sharing, messages: readonly DecodedItem[]): SchnorrItem[] {
  const { signsWhole } = suiteOf(sharing.curve);
  return messages.flatMap(({ message, digests }) =>
    digests.map(({ digest, path, part = message }) => {
      // Ed25519 signs the message itself and not its digest (`signsWhole`). But the signers and the logs
      // identify the message by its digest, so check that the digest matches the bytes that are signed.
      invariant(
        !signsWhole || equalBytes(digest, messageDigest(part)),
        'a digest is not that of its message',
      );
      const { publicKey, offset } = keyAt(sharing, path);
      return { ...targetOf(publicKey, offset), digest, M: signsWhole ? part : digest };
    }),
  );
}
