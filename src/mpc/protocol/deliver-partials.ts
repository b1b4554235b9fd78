/**
 * The last two rounds of a signing session, which all schemes have in common (docs/security/protocol.md §8):
 * the partial signatures, and the answer.
 */
import { z } from 'zod';
import { MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import type { Signature } from '../crypto/curve/ecdsa.js';
import { directRound, type PeerMap, type Round, type Run, toEach } from './session/run.js';

/**
 * Stores a party's partial signatures if they must survive the session. If a callback returns a promise, the
 * party sends nothing until that promise resolves.
 */
export interface PartialKeeper<T> {
  /**
   * Called with the new partial signatures before this party sends `ready`. So no signer sends its partial
   * signature before all signers have stored theirs. Resolves to whether all of the partial signatures are
   * stored.
   */
  readonly made: (partials: readonly T[]) => Promise<boolean> | undefined;
  /** Called at a receiver, before it notifies the other signers that it has the signatures. */
  readonly signed: (signatures: readonly Signature[]) => Promise<void> | undefined;
}

export interface Delivery<T> {
  /** The parties that get the signatures: members of the quorum. */
  readonly receivers: readonly PartyName[];
  /**
   * Called once for all items, before this party sends its partial signatures, or before it uses them itself
   * if it is the only receiver. The partial signatures are held back until the promise resolves. If it
   * rejects, the session ends, and nobody has received anything.
   */
  readonly gate: () => Promise<void>;
  readonly keeper?: PartialKeeper<T> | undefined;
}

export const answerRound = (step: string): Round<never, { ok: true }> =>
  directRound({ step, name: 'answer', direct: z.strictObject({ ok: z.literal(true) }), maxBytes: 16 });

/**
 * The rounds, the message and the assembly function that a signature scheme provides for the last two rounds.
 */
export interface OwnPartials<Message> {
  readonly rounds: { readonly partial: Round<never, Message>; readonly answer: Round<never, { ok: true }> };
  readonly message: Message;
  /** Whether the partial signatures are stored, and so survive the session. */
  readonly areStored: boolean;
  /**
   * Assembles the signatures at a receiver, from the messages of its peers. Throws unless all signatures are
   * valid.
   */
  readonly assemble: (messages: PeerMap<Message>) => readonly Signature[] | Promise<readonly Signature[]>;
}

/**
 * Returns the signatures to receivers, and `undefined` to the other signers once all receivers have answered
 * that they have them. Throws `UNDECIDED` if the session fails after this party has sent its partial
 * signatures, because another receiver may have the signatures.
 */
export async function deliverPartials<Message>(
  run: Run,
  { rounds, message, areStored, assemble }: OwnPartials<Message>,
  input: Delivery<never>,
): Promise<readonly Signature[] | undefined> {
  const { receivers } = input;
  const otherReceivers = receivers.filter((name) => name !== run.self);
  const isReceiver = receivers.includes(run.self);

  // If this party is the only receiver, it never sends its stored partial signatures. They count as used only
  // when those of the other signers have arrived, so the gate runs then. Until that point, this party can
  // still sign with another quorum.
  const isUsedLate = areStored && otherReceivers.length === 0;
  if (!isUsedLate) await input.gate();
  throwIfAborted(run.signal);
  if (otherReceivers.length > 0) run.onFailure((failure) => undecided(otherReceivers, failure));
  const partials = await run.exchange(
    rounds.partial,
    toEach(otherReceivers, message),
    isReceiver ? run.peers : [],
  );
  if (isUsedLate) await input.gate();
  const signatures = isReceiver ? await assemble(partials) : undefined;
  const storing = signatures && input.keeper?.signed(signatures);
  if (storing !== undefined) await storing;

  // Receivers answer the other signers
  const answered = isReceiver ? run.peers.filter((peer) => !receivers.includes(peer)) : [];
  await run.exchange(rounds.answer, toEach(answered, { ok: true as const }), isReceiver ? [] : receivers);
  return signatures;
}

const undecided = (receivers: readonly PartyName[], failure: MpcError): MpcError =>
  new MpcError('UNDECIDED', `${receivers.join(' or ')} may have the signature: ${failure.message}`, {
    culprits: failure.culprits,
    cause: failure,
    hint: `ask ${receivers.join(' and ')}; count the message as signed until you know that it is not`,
  });
