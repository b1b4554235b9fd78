/**
 * Finishes a signing attempt that was interrupted, for example by a restart. For a durable request, each
 * signer stores its partial signatures before it sends them. The protocol session in this file sends the
 * stored partial signatures again (docs/security/protocol.md §8, Stored partial signatures).
 */
import { toHex } from '../../../core/bytes.js';
import type { KeyContext, SignInputs, StoredSigning } from '../operation.js';
import { refused } from '../request-fields.js';
import { listOf, openSession } from '../session.js';
import { inForce } from '../sharings.js';
import {
  type SignatureScheme,
  type SigningParameters,
  type SignOutcome,
  signingDescriptor,
} from './scheme.js';

/**
 * Finishes an earlier attempt with the partial signatures that this party stored during it. Throws
 * `DISAGREEMENT` unless that attempt had the same quorum, receivers and digests as the request. Resending
 * partial signatures needs no share of the key, so it also works after a refresh.
 */
export async function signStored(
  { keys, session, name, gate, keeperOf, messages = [] }: KeyContext & SignInputs,
  scheme: SignatureScheme,
  stored: StoredSigning,
  asked: SigningParameters,
): Promise<SignOutcome> {
  const { key: keyId, quorum, receivers } = asked;
  if (listOf(stored.quorum) !== listOf(quorum) || listOf(stored.receivers) !== listOf(receivers))
    throw refused('the stored partial signature is for another quorum or other receivers');
  const digests = messages.flatMap((decoded) => decoded.digests);
  if (digests.map(({ digest }) => toHex(digest)).join() !== stored.digests.map(toHex).join())
    throw refused('the stored partial signature is for other digests');
  const { sharing } = inForce(keys.store.key(keyId)!);
  const again = scheme.resendSession(sharing, messages, stored);
  const terms = { ...signingDescriptor(asked), ...again.terms };
  const plan = { id: name, operation: 'sign again', parties: quorum, keyId, rounds: again.rounds, terms };
  const signatures = await openSession(session, plan, (run) =>
    again.run(run, { receivers, gate: () => gate(stored, run.signal), keeper: keeperOf?.(stored) }),
  );
  return { sharing: { ...sharing, epoch: stored.epoch }, receivers, signatures };
}
