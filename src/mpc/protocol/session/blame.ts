/** The errors that peers cause, and the parties that each error names (docs/security/protocol.md §11). */
import { asMpcError, ERROR_CODES, type ErrorCode, MpcError, type PartyName } from '../../../core/errors.js';
import { legible, printable, quotedText } from '../../../core/untrusted.js';
import { type AbortFrame, MAX_PARTIES, MAX_REASON, type WaitingFrame } from './frames.js';
import type { PeerMap } from './run.js';

/** `culprits` provably broke the protocol. */
export const brokeProtocol = (culprits: readonly PartyName[], what: string): MpcError =>
  new MpcError('PROTOCOL', `${culprits.join(', ')} broke the protocol: ${what}`, { culprits });

/** Describes a frame whose decoding has thrown `error`. */
export const undecodableFrame = (error: unknown): string =>
  `an undecodable frame (${printable(asMpcError(error).message, 100)})`;

/**
 * The error for parties that hold different values for `what`, which must be equal. Any of them may have
 * caused the difference, so nobody is named.
 */
export const viewsDiffer = (self: PartyName, peers: readonly PartyName[], what: string): MpcError =>
  new MpcError(
    'EQUIVOCATION',
    `${self}'s view of ${what} differs from ${peers.map((peer) => `${peer}'s`).join(', ')}: someone equivocated`,
  );

/** A peer has cheated, or somebody has stepped between two parties. Even a single peer is not named. */
export class NotGenuineError extends MpcError {}

export function notGenuine(what: string): never {
  throw new NotGenuineError(
    'EQUIVOCATION',
    `${what}: someone has changed messages, or is not who they claim to be`,
  );
}

/** The error for a peer that is gone while the session still needed it. `loss` is the network's error. */
export const peerLeft = (peer: PartyName, place: string, loss: MpcError): MpcError =>
  new MpcError('PEER_LEFT', `${loss.message}, while ${peer} was waited for in ${place}`, {
    culprits: [peer],
    cause: loss,
    hint: loss.hint,
  });

/**
 * Adds to the time-out `reason` which peers did not answer. `pending` are the peers that this party waits
 * for, `place` is the current round, and `notes` are the peers' latest messages about whom they wait for.
 */
export function notHeardFrom(
  reason: MpcError,
  pending: PeerMap<string>,
  place: string,
  notes: PeerMap<WaitingFrame>,
  parties: readonly PartyName[],
): MpcError {
  const culprits = [...pending.keys()];
  const silent =
    culprits.length === 0
      ? `this party was still at work after ${place}`
      : `not heard from ${[...pending].map(([peer, where]) => `${peer} (${where})`).join(', ')}`;
  const said = [...notes].map(([peer, note]) => describeNote(peer, note, parties));
  return new MpcError('TIMEOUT', `${reason.message}: ${[silent, ...said].join('; ')}`, {
    culprits,
    cause: reason,
    hint: reason.hint,
  });
}

function describeNote(peer: PartyName, note: WaitingFrame, parties: readonly PartyName[]): string {
  const names = note.peers.filter((name) => parties.includes(name));
  if (names.length === 0) return `${peer} says that it is at work (${printable(note.place)})`;
  return `${peer} says that it waits for ${names.join(', ')} (${printable(note.place)})`;
}

/** The error codes with which a party leaves a session without having found a protocol violation. */
const LEAVING = new Set<string>(['INTERRUPTED', 'TIMEOUT', 'UNREACHABLE', 'PEER_LEFT'] satisfies ErrorCode[]);

/** Whether the abort only means that its sender gave up or went away. */
export const isLeaving = (frame: AbortFrame): boolean => LEAVING.has(frame.code);

/**
 * The error of a party that receives an abort: `sender` has left or aborted. The reason that the sender gives
 * cannot be verified and is quoted as its claim; only names in `parties` are repeated. `waitedFor` are the
 * peers that this party is waiting for.
 */
export function abortReceived(
  sender: PartyName,
  frame: AbortFrame,
  parties: readonly PartyName[],
  waitedFor: readonly PartyName[],
): MpcError {
  const named = frame.culprits.filter((name) => parties.includes(name));
  const blaming = named.length === 0 ? '' : ` of ${named.join(', ')}`;
  const code = Object.hasOwn(ERROR_CODES, frame.code) ? frame.code : 'something unknown';
  const hearsay = `it reports ${code}${blaming}: ${quotedText(frame.reason)}`;
  if (!isLeaving(frame)) return new MpcError('PEER_ABORTED', `${sender} aborted; ${hearsay}`);
  // If this party and the sender both wait for the same peer, blame that silent peer, and not the sender,
  // which only gave up first.
  const missed = waitedFor.filter((peer) => peer !== sender && named.includes(peer));
  const also = missed.length === 0 ? '' : `; this party waits for ${missed.join(', ')} as well`;
  // A sender that left because of others is not named: it did answer. Its claim about the others is not
  // proof.
  const fallback = named.some((name) => name !== sender) ? [] : [sender];
  const culprits = missed.length === 0 ? fallback : missed;
  return new MpcError('PEER_LEFT', `${sender} left; ${hearsay}${also}`, { culprits });
}

/**
 * The codes of errors whose message the peers may see. Other messages may reveal details of this machine, so
 * peers get only the general meaning of the code.
 */
const SHARED = new Set<ErrorCode>([
  'DISAGREEMENT',
  'PROTOCOL',
  'EQUIVOCATION',
  'PEER_ABORTED',
  'PEER_LEFT',
  'TIMEOUT',
]);

/** An error whose message reveals nothing about this machine, so peers may see it whatever its code is. */
export class DisclosedError extends MpcError {}

/** The part of `error` that peers may see: at most `max` printable characters. */
export function toldOf(error: MpcError, max: number): string {
  const isDisclosed = SHARED.has(error.code) || error instanceof DisclosedError;
  return legible(isDisclosed ? error.message : ERROR_CODES[error.code].meaning, max);
}

export const abortFrame = (operation: string, error: MpcError): AbortFrame => ({
  kind: 'abort',
  operation,
  code: error.code,
  culprits: error.culprits.slice(0, MAX_PARTIES),
  reason: toldOf(error, MAX_REASON),
});
