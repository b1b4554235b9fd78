/** Runs a session of FROST on seeded randomness, and notes what the signers draw, send and keep. */
import { Secret, toHex } from '#src/core/bytes.js';
import { policyFromPlain } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { deriveKey } from '#src/mpc/crypto/curve/derivation.js';
import { targetOf } from '#src/mpc/crypto/schnorr/target.js';
import { makeKeyShare, makeSharing } from '#src/mpc/protocol/key-share.js';
import {
  type SchnorrPartial,
  schnorrDescriptor,
  schnorrRounds,
  signSchnorr,
} from '#src/mpc/protocol/sign-schnorr.js';
import { seeded, session, shown } from './program.js';
import { shares } from './text.js';
import { bytesOf, scalarOf, sha256 } from './text-notation.js';
import { byParty, type SchnorrCurve, type SchnorrInputs } from './vectors.js';

export function schnorrInputsOf(seed: string): SchnorrInputs {
  const random = seeded(seed);
  const hex = (length: number): string => toHex(random(length));
  return {
    // The ids of the signers have a gap, and another order than their names.
    policy: ['and', 'dave', ['threshold', 2, 'charlie', 'bob', 'alice']],
    x: hex(31),
    coefficients: [hex(31), hex(31)],
    chainCode: hex(32),
    keygenSid: hex(32),
    quorum: ['alice', 'charlie', 'dave'],
    items: [[], [0, 5], [1], [2]].map((path, b) => ({ message: hex(20 * b), path })),
  };
}

export async function runSchnorr(
  name: SchnorrCurve,
  seed: string,
  inputs: SchnorrInputs,
): Promise<Record<'drawn' | 'answers', unknown>> {
  const { quorum } = inputs;
  const curve = curveByName(name);
  const xs = new Map(shares(inputs.policy, scalarOf(inputs.x), inputs.coefficients.map(scalarOf)));
  const publicShares = new Map([...xs].map(([party, x]) => [party, curve.multiplyBase(curve.mod(x))]));
  const [publicKey, chainCode] = [curve.multiplyBase(scalarOf(inputs.x)), bytesOf(inputs.chainCode)];
  const sharing = makeSharing(
    { curve, policy: policyFromPlain(inputs.policy), epoch: 0, publicKey, publicShares },
    { chainCode, onceWhole: false, sid: bytesOf(inputs.keygenSid) },
  );
  const items = inputs.items.map(({ message, path }) => {
    const derived = deriveKey({ publicKey, chainCode }, path);
    const digest = sha256(bytesOf(message));
    return {
      ...targetOf(derived.publicKey, derived.offset),
      digest,
      M: name === 'Ed25519' ? bytesOf(message) : digest,
    };
  });

  let names: readonly Uint8Array[] = [];
  const kept = new Map<string, readonly SchnorrPartial[]>();
  let echo: Uint8Array | undefined;
  const { opening, results, sent, drawn } = await session(
    `${seed} sign`,
    quorum,
    () => ({
      descriptor: { operation: 'sign', ...schnorrDescriptor(items) },
      sharings: [sharing],
      rounds: schnorrRounds(curve, items.length),
    }),
    async (run) => {
      using share = makeKeyShare(sharing, run.self, Secret.fromBigint(curve.mod(xs.get(run.self)!), 32));
      return await signSchnorr(run, share, items, (given) => {
        echo = run.echo(schnorrRounds(curve, items.length)[0]!);
        names = given;
        return {
          gate: async () => {},
          receivers: quorum,
          keeper: { made: (made) => void kept.set(run.self, made), signed: () => undefined },
        };
      });
    },
  );
  const answers = {
    shid: sharing.shid,
    ...opening,
    nonces: byParty(quorum, (j) => sent(j, 'nonces', 'broadcast')),
    echo,
    signatures: items.map(({ K, g, t }, b) => ({
      K,
      g: Number(g),
      t,
      name: names[b],
      rho: byParty(quorum, (j) => kept.get(quorum.find((peer) => peer !== j)!)![b]!.peers.get(j)!.rho),
      R: kept.get('alice')![b]!.R,
      z: byParty(quorum, (j) => sent<{ z: Uint8Array[] }>(j, 'partial signature', 'direct').z[b]),
      signature: results.alice![b]!.bytes,
    })),
  };
  return { drawn: drawn('nonce', ['fresh', 2 * items.length]), answers: shown(answers) };
}
