/**
 * Pairwise setup (docs/security/protocol.md §6): a seed shared with each peer, from which every quorum
 * derives sharings of zero, and the state of the two-party multiplication.
 */
import { z } from 'zod';
import { equalBytes, Secret } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { hash, hashToScalar } from '../../core/transcript.js';
import type { KeyShare } from './key-share.js';
import type { Multiplication, MultiplicationSetup, OnFailedCheck } from './multiplication/multiplication.js';
import type { AnyRound, MessageOf, PeerMap, Run } from './session/run.js';
import { directRound, ofPeer, peerMap } from './session/run.js';
import { shareProofRound, storeAndConfirm } from './share-proof.js';

/** One party's secrets with its peers. Wiped when disposed. */
export interface PairwiseSetup extends Disposable {
  /** The id of the session that created the setup. It identifies the setup at all its parties. */
  readonly sid: Uint8Array;
  /** This party and the peers, in canonical order. */
  readonly parties: readonly PartyName[];
  /** seed_ij, 32 bytes, per peer. */
  readonly seeds: PeerMap<Secret>;
  readonly multiplication: MultiplicationSetup;
}

const step = 'setup';

const rounds = {
  commit: directRound({
    step,
    name: 'seed commit',
    direct: z.strictObject({ V: bytesField(32) }),
    maxBytes: 64,
  }),
  open: directRound({
    step,
    name: 'seed open',
    direct: z.strictObject({ seed: bytesField(32), blind: bytesField(32) }),
    maxBytes: 128,
  }),
};

export const setupRounds = (multiplication: Multiplication): readonly AnyRound[] => [
  ...Object.values(rounds),
  ...multiplication.setupRounds,
];

export const confirmedSetupRounds = (multiplication: Multiplication): readonly AnyRound[] => [
  ...setupRounds(multiplication),
  shareProofRound(multiplication.curve, step),
];

type SeedPart = MessageOf<typeof rounds.open>;

const seedCommitment = (run: Run, from: PartyName, to: PartyName, { seed, blind }: SeedPart): Uint8Array =>
  hash('zero seed commit', [run.sid, from, to, seed, blind]);

/** Agrees on a seed with every peer: both commit to 32 random bytes, then reveal them. */
async function zeroSeeds(run: Run): Promise<PeerMap<Secret>> {
  const own = peerMap(run.peers, () => ({ seed: run.random(32), blind: run.random(32) }));
  try {
    // Round 1
    const committed = await run.exchange(
      rounds.commit,
      peerMap(run.peers, (peer) => ({ V: seedCommitment(run, run.self, peer, ofPeer(own, peer)) })),
    );

    // Round 2
    const opened = await run.exchange(rounds.open, own);
    await run.check('zero seed commitment', (peer) =>
      equalBytes(ofPeer(committed, peer).V, seedCommitment(run, peer, run.self, ofPeer(opened, peer))),
    );

    return peerMap(run.peers, (peer) => {
      const mine = ofPeer(own, peer).seed;
      const theirs = ofPeer(opened, peer).seed;
      const ordered = run.self < peer ? [mine, theirs] : [theirs, mine];
      const seed = Secret.own(hash('zero seed', [run.sid, ...ordered]));
      theirs.fill(0);
      return seed;
    });
  } finally {
    for (const { seed } of own.values()) seed.fill(0);
  }
}

/** Combines the parts of a pairwise setup. Disposing the result disposes them. */
export const pairwiseSetup = (parts: Omit<PairwiseSetup, typeof Symbol.dispose>): PairwiseSetup => ({
  ...parts,
  [Symbol.dispose]: () => {
    for (const seed of parts.seeds.values()) seed.dispose();
    parts.multiplication[Symbol.dispose]();
  },
});

/** Creates a pairwise setup with all peers, as a part of the session `run`. The caller disposes it. */
export async function setup(
  run: Run,
  multiplication: Multiplication,
  onFailedCheck: OnFailedCheck,
): Promise<PairwiseSetup> {
  const seeds = await zeroSeeds(run);
  try {
    const { sid, parties } = run;
    return pairwiseSetup({
      sid,
      parties,
      seeds,
      multiplication: await multiplication.setup(run, onFailedCheck),
    });
  } catch (error) {
    for (const seed of seeds.values()) seed.dispose();
    throw error;
  }
}

/**
 * Creates a pairwise setup for the sharing of `share` in a session of its own, and waits until all
 * participants have confirmed it. Older setups may then be erased. Calls `store` before it sends the
 * confirmation. The caller disposes the setup.
 */
export async function confirmedSetup(
  run: Run,
  multiplication: Multiplication,
  share: KeyShare,
  onFailedCheck: OnFailedCheck,
  store?: (made: PairwiseSetup) => Promise<void>,
): Promise<PairwiseSetup> {
  const made = await setup(run, multiplication, onFailedCheck);
  await storeAndConfirm(run, shareProofRound(multiplication.curve, step), 'setup', share, made, store);
  return made;
}

/**
 * This party's share ζ_i of a sharing of zero: the ζ_i of all participants add up to 0 mod q. `sid` must be
 * fresh.
 */
export function zeroShare(run: Run, seeds: PeerMap<Secret>, sid: Uint8Array, q: bigint): bigint {
  const sum = run.peers.reduce((zeta, peer) => {
    const prf = hashToScalar('zero share', [ofPeer(seeds, peer).bytes, sid], q);
    return run.self < peer ? zeta + prf : zeta - prf;
  }, 0n);
  return ((sum % q) + q) % q;
}
