/**
 * Computes the commitments of all protocols, so that a cheater can commit to a value that it is going to
 * falsify. The commitment then opens correctly, and only the check of the value itself can detect the attack.
 * The formulas are from docs/security/protocol.md.
 */
import type { z } from 'zod';
import { hash } from '#src/core/transcript.js';
import type { Point } from '#src/mpc/crypto/curve/curve.js';
import type { FieldPath } from '../released/schemas.js';
import type { Part } from './cheat.js';
import { CHEAT } from './scenarios.js';

export interface Commitment {
  /**
   * The round of the same step that sends the commitment V. `part` is the part of its message that contains
   * V.
   */
  readonly round: string;
  readonly part: Part;
  /** Whether the commitment covers the field at this path of the opening. */
  readonly binds: (path: FieldPath) => boolean;
  /** Computes V for an opening that has been decoded with its schema. */
  readonly of: (sid: Uint8Array, to: string, opening: unknown) => Uint8Array;
}

interface Dealing {
  readonly F: readonly Point[];
  readonly proof: readonly { readonly A: Point; readonly z: bigint }[];
  readonly rid: Uint8Array;
  readonly blind: Uint8Array;
}

const dealing = (step: string): Commitment => ({
  round: 'commit',
  part: 'broadcast',
  binds: () => true,
  of: (sid, _to, opening) => {
    const { F, proof, rid, blind } = opening as Dealing;
    const points = F.map((point) => point.toBytes());
    const proofs = proof.flatMap(({ A, z }) => [A.toBytes(), z]);
    return hash('dkg commit', [sid, step, CHEAT, points, proofs, rid, blind]);
  },
});

interface Modulus extends Readonly<Record<'N' | 's' | 't', bigint>> {
  readonly prm: Readonly<Record<'A' | 'z', readonly bigint[]>>;
  readonly coin: Uint8Array;
  readonly blind: Uint8Array;
}

interface Seed {
  readonly seed: Uint8Array;
  readonly blind: Uint8Array;
}

interface NoncePoints {
  readonly items: readonly { readonly R: Point }[];
  readonly blind: Uint8Array;
}

/** The commitments, indexed by the round that opens them and the part of its message. */
const COMMITMENTS: Readonly<Record<string, Commitment>> = {
  'keygen/open broadcast': dealing('keygen'),
  'refresh/open broadcast': dealing('refresh'),
  'reshare/open broadcast': dealing('reshare'),
  'setup/seed open direct': {
    round: 'seed commit',
    part: 'direct',
    binds: () => true,
    of: (sid, to, opening) => {
      const { seed, blind } = opening as Seed;
      return hash('zero seed commit', [sid, CHEAT, to, seed, blind]);
    },
  },
  'paillier/open broadcast': {
    round: 'commit',
    part: 'broadcast',
    binds: () => true,
    of: (sid, _to, opening) => {
      const { N, s, t, prm, coin, blind } = opening as Modulus;
      return hash('paillier commit', [sid, CHEAT, N, s, t, prm.A, prm.z, coin, blind]);
    },
  },
  'presign/open direct': {
    round: 'commit',
    part: 'broadcast',
    binds: ([key, , field]) => key === 'blind' || field === 'R',
    of: (sid, _to, opening) => {
      const { items, blind } = opening as NoncePoints;
      const points = items.map(({ R }) => R.toBytes());
      return hash('presign commit', [sid, CHEAT, points, blind]);
    },
  },
};

export interface Opening {
  readonly step: string;
  readonly round: string;
  readonly part: Part;
  readonly path: FieldPath;
  readonly schema: z.ZodType;
}

/** Returns the commitment that covers this field, or undefined if there is none. */
export function commitmentTo({ step, round, part, path }: Opening): Commitment | undefined {
  const commitment = COMMITMENTS[`${step}/${round} ${part}`];
  return commitment?.binds(path) ? commitment : undefined;
}
