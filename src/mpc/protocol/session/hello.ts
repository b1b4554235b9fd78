/**
 * Evaluates the hellos of all participants: do they agree, which sharing do they use, what is the session's
 * sid.
 */
import { equalBytes, toHex } from '../../../core/bytes.js';
import { encode } from '../../../core/codec.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import { printable, quotedPair } from '../../../core/untrusted.js';
import { type HelloFrame, PROTOCOL_VERSION } from './frames.js';
import { type HeldSharing, ofPeer, type PeerMap, peerMap } from './run.js';

const SHOWN_DIFFERENCES = 5;
const HINT = 'start every party with the same version, configuration, key and message';

/** The error for a peer whose hello has the protocol version `theirs`. */
export class OtherProtocolError extends MpcError {
  constructor(peer: PartyName, theirs: number) {
    super(
      'DISAGREEMENT',
      `${peer} speaks version ${theirs} of the protocol, this party version ${PROTOCOL_VERSION}`,
      { hint: `upgrade ecdsa-mpc ${theirs < PROTOCOL_VERSION ? `at ${peer}` : 'here'}` },
    );
  }
}

/**
 * Throws `DISAGREEMENT` when the descriptor of `peer` differs. The message shows each field with both values.
 */
export function checkAgreement(own: HelloFrame, peer: PartyName, theirs: HelloFrame): void {
  const ours = new Map(Object.entries(own.descriptor));
  const others = new Map(Object.entries(theirs.descriptor));
  const differences = [...new Set([...ours.keys(), ...others.keys()])]
    .filter((field) => ours.get(field) !== others.get(field))
    .map((field) => difference(field, peer, others.get(field), ours.get(field)));
  if (differences.length === 0) return;
  const shown = differences.slice(0, SHOWN_DIFFERENCES).join('; ');
  throw new MpcError('DISAGREEMENT', `${peer} and this party disagree: ${shown}`, { hint: HINT });
}

type Value = string | number | undefined;

function difference(field: string, peer: PartyName, theirs: Value, own: Value): string {
  const [a, b] = quotedPair(String(theirs ?? 'nothing'), String(own ?? 'nothing'));
  return `${printable(field)}: ${peer} has ${a}, this party ${b}`;
}

/**
 * Chooses the sharing with the highest epoch among those that every participant lists; `undefined` when
 * nobody lists any. Two interrupted refreshes can leave two sharings of one epoch: then the order of the
 * first participant's list decides. Throws `DISAGREEMENT`, with all lists, when the participants have no
 * sharing in common. The error names the parties whose shares are all older than those that another party has
 * kept.
 */
export function chooseSharing(hellos: PeerMap<HelloFrame>): HeldSharing | undefined {
  const lists = [...hellos.values()].map((hello) => hello.sharings);
  if (lists.every((list) => list.length === 0)) return undefined;
  const [first = [], ...others] = lists;
  const common = first.filter((held) => others.every((list) => list.some((other) => same(held, other))));
  const newest = Math.max(...common.map((held) => held.epoch));
  const chosen = common.find((held) => held.epoch === newest);
  if (chosen) return chosen;
  const { culprits, hint } = explainLists(hellos);
  throw new MpcError('DISAGREEMENT', `no sharing is held by every party: ${describeLists(hellos)}`, {
    culprits,
    hint,
  });
}

/** The highest epoch of a sharing that each participant lists, or 0 if it lists none. */
export const highestEpochs = (hellos: PeerMap<HelloFrame>): PeerMap<number> =>
  peerMap(hellos.keys(), (party) => Math.max(0, ...ofPeer(hellos, party).sharings.map(({ epoch }) => epoch)));

/**
 * Explains why the participants have no sharing in common. Usually some have missed a refresh that others
 * completed. The hint names the parties that claim so: a lying peer must not persuade a user to delete a
 * share.
 */
function explainLists(hellos: PeerMap<HelloFrame>): {
  readonly culprits: readonly PartyName[];
  readonly hint: string;
} {
  const held = [...hellos]
    .map(([party, { sharings }]) => ({ party, all: sharings.map(({ epoch }) => epoch) }))
    .filter(({ all }) => all.length > 0);
  const oldestKept = Math.max(...held.map(({ all }) => Math.min(...all)));
  const behind = held.filter(({ all }) => Math.max(...all) < oldestKept).map(({ party }) => party);
  const ahead = held.filter(({ all }) => Math.min(...all) === oldestKept).map(({ party }) => party);
  if (behind.length === 0) return { culprits: [], hint: 'recover the missing share from its newest backup' };
  const hint =
    `recover a share of epoch ${oldestKept}, and delete nothing before that works: the shares of ` +
    `${behind.join(' and ')} are older, and ${ahead.join(' and ')} reported that older shares are no longer valid; ` +
    'perhaps a state folder was restored from an old copy, or a share from a backup made before a refresh';
  return { culprits: behind, hint };
}

/**
 * Compares both fields: shid is a hash over the epoch, so a peer that lists another epoch does not hold the
 * sharing.
 */
const same = (a: HeldSharing, b: HeldSharing): boolean => a.epoch === b.epoch && equalBytes(a.shid, b.shid);

const describeLists = (hellos: PeerMap<HelloFrame>): string =>
  [...hellos].map(([party, hello]) => `${party} holds ${describeList(hello.sharings)}`).join('; ');

function describeList(sharings: readonly HeldSharing[]): string {
  if (sharings.length === 0) return 'none';
  const shown = sharings.slice(0, 4).map(({ epoch, shid }) => `${toHex(shid).slice(0, 12)} (epoch ${epoch})`);
  const more = sharings.length - shown.length;
  return more > 0 ? `${shown.join(', ')} and ${more} more` : shown.join(', ');
}

/**
 * sid = H("sid"; descriptor, shid of the chosen sharing, names and nonces of all parties in canonical order).
 */
export const sessionId = (hellos: PeerMap<HelloFrame>, own: HelloFrame, sharing?: HeldSharing): Uint8Array =>
  hash('sid', [
    encode(own.descriptor),
    sharing?.shid ?? new Uint8Array(),
    [...hellos].map(([party, hello]) => [party, hello.nonce]),
  ]);

/** H("hello echo"; sid, all hellos in canonical order); `hellos` are the bytes as they were sent. */
export const helloDigest = (sid: Uint8Array, hellos: readonly Uint8Array[]): Uint8Array =>
  hash('hello echo', [sid, hellos]);
