/** The session that finishes a signing with stored shares (docs/protocol.md §8, Stored shares). */
import { toHex } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { deriveKey, type Path } from '../../crypto/curve/derivation.js';
import type { Sharing } from '../../protocol/key-share.js';
import type { Descriptor } from '../../protocol/session/session.js';
import { type SigningItem, signAgain, signRounds, storedDescriptor } from '../../protocol/sign.js';
import { inForce } from '../key-ring.js';
import { rootKeyOf } from '../root-key.js';
import { listOf, openSession } from '../session.js';
import { refused } from './fields.js';
import type { KeyContext, KeyOutcome, SignInputs, StoredSigning } from './operation.js';

interface Asked {
  readonly key: Uint8Array;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
}

/**
 * Finishes an earlier attempt with the shares that this party has stored in it. Throws `DISAGREEMENT` unless that attempt had
 * the quorum, the receivers and the digests of the request, whose terms are `asked`.
 * The shares need no share of the key, so they outlast a refresh.
 */
export async function signStored(
  { keys, session, name, beforeShares, keeperOf, messages = [] }: KeyContext & SignInputs,
  stored: StoredSigning,
  { key: keyId, quorum, receivers }: Asked,
  asked: Descriptor,
): Promise<KeyOutcome & Pick<Asked, 'receivers'>> {
  if (listOf(stored.quorum) !== listOf(quorum) || listOf(stored.receivers) !== listOf(receivers))
    throw refused('the stored share of the signature is for another quorum or other receivers');
  const digests = messages.flatMap((reading) => reading.digests);
  if (digests.map(({ digest }) => toHex(digest)).join() !== stored.digests.map(toHex).join())
    throw refused('the stored share of the signature is for other digests');
  const { sharing } = inForce(keys.store.key(keyId)!);
  const items = digests.map(({ digest, path }, b) => ({
    digest,
    publicKey: keyAt(sharing, path).publicKey,
    share: stored.shares[b]!,
    presignature: stored.presignatures[b]!,
  }));
  const rounds = signRounds(session.curve, items.length);
  const terms = { ...asked, ...storedDescriptor(items) };
  const plan = { id: name, operation: 'sign again', parties: quorum, keyId, rounds, terms };
  const delivery = { receivers, beforeShares: () => beforeShares?.(stored), keeper: keeperOf?.(stored) };
  const signatures = await openSession(session, plan, (run) => signAgain(run, items, delivery));
  return { sharing: { ...sharing, epoch: stored.epoch }, receivers, signatures };
}

/** The key under which a signature verifies: the stored one, or a derived one. */
export const keyAt = (sharing: Sharing, path: Path): Pick<SigningItem, 'publicKey' | 'offset'> =>
  path.length === 0 ? { publicKey: sharing.publicKey } : deriveKey(rootKeyOf(sharing), path);
