/** Runs the program on seeded randomness, and notes what it draws, sends and keeps. */
import { createCipheriv, createHash } from 'node:crypto';
import { bytesToBigint, concatBytes, fromHex, type Random, Secret, toHex } from '#src/core/bytes.js';
import { policyBytes, policyFromPlain } from '#src/mpc/crypto/access/policy.js';
import { curveByName, Point } from '#src/mpc/crypto/curve/curve.js';
import { deriveKey } from '#src/mpc/crypto/curve/derivation.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { dkg, dkgRounds } from '#src/mpc/protocol/dkg.js';
import { type ScalarPair, scalarsIn } from '#src/mpc/protocol/multiplication/multiplication.js';
import { OtSetup, otMultiplication } from '#src/mpc/protocol/multiplication/ot.js';
import type { Extension } from '#src/mpc/protocol/multiplication/ot-extension.js';
import type { Correction } from '#src/mpc/protocol/multiplication/ot-products.js';
import { Presignature, presign, presignRounds } from '#src/mpc/protocol/presign.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import type { SessionOptions } from '#src/mpc/protocol/session/session.js';
import { setup, setupRounds } from '#src/mpc/protocol/setup.js';
import { reserveItems, sign, signRounds } from '#src/mpc/protocol/sign.js';
import { changed } from '../../../support/cheats/cheating.js';
import { Recording } from '../../../support/cheats/recording.js';
import { type Intercept, runParties, valueAt } from '../../../support/protocol/memory-network.js';
import { pairKeys, receiverKept, senderKept } from '../../../support/protocol/ot.js';
import { UNRECORDED } from '../../../support/protocol/protocols.js';
import { type Answers, type ByParty, byParty, type CurveName, type Drawn, type Inputs } from './vectors.js';

/** AES-256-CTR under the SHA-256 of `seed`. */
export function seeded(seed: string): Random {
  const stream = createCipheriv(
    'aes-256-ctr',
    createHash('sha256').update(seed).digest(),
    new Uint8Array(16),
  );
  return (length) => new Uint8Array(stream.update(new Uint8Array(length)));
}

export function inputsOf(seed: string): Inputs {
  const random = seeded(seed);
  const hex = (length: number): string => toHex(random(length));
  const quorum = ['alice', 'bob'];
  return {
    // Every kind of gate, and leaves that are not in canonical order.
    policy: ['or', ['and', 'dave', 'charlie'], ['threshold', 2, 'bob', 'alice']],
    quorum,
    items: [[], [0, 5]].map((path) => ({ digest: hex(32), path })),
    baseTransfers: byParty(quorum, () => ({ T: hex(32), k0: hex(2048), k1: hex(2048), Delta: hex(16) })),
  };
}

/** `value` as the file has it. */
export function shown(value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString(16).padStart(64, '0');
  if (value instanceof Uint8Array) return toHex(value);
  if (value instanceof Point) return toHex(value.toBytes());
  if (Array.isArray(value)) return value.map(shown);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, shown(each)]));
}

const sha256 = (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest();

/** One session of `parties`. */
export async function session<T>(
  seed: string,
  parties: readonly string[],
  options: (self: string) => Partial<SessionOptions>,
  body: (run: Run) => Promise<T>,
) {
  const recording = new Recording();
  const draws = byParty(parties, (): string[] => []);
  let descriptor: unknown;
  const intercept: Intercept = (from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'hello') descriptor = frame.descriptor;
    return recording.intercept(from, to, bytes);
  };
  const outcomes = await runParties(
    parties,
    ({ self, session }) => {
      const stream = seeded(`${seed} ${self}`);
      const random: Random = (length) => {
        const bytes = stream(length);
        draws[self]!.push(toHex(bytes));
        return bytes;
      };
      return session({ ...options(self), random, compute: inlineCompute(random) }, body);
    },
    { intercept },
  );
  const results = byParty(parties, (party) => valueAt(outcomes, party));
  const peerOf = (self: string): string => parties.find((party) => party !== self)!;
  const { sid, step } = recording.between(parties[0]!, parties[1]!)[0]!.frame;
  return {
    opening: { descriptor, sid },
    results,
    recording,
    /** Each party's draws under their names. A name with a count takes a list. */
    drawn: (...names: readonly (string | readonly [string, number])[]): ByParty<unknown> =>
      byParty(parties, (party) => {
        const rest = [...draws[party]!];
        const take = (name: (typeof names)[number]) =>
          typeof name === 'string' ? [name, rest.shift()] : [name[0], rest.splice(0, name[1])];
        return Object.fromEntries(names.map(take));
      }),
    sent: <M = Record<string, unknown>>(from: string, round: string, part: 'broadcast' | 'direct'): M =>
      recording.part({ step, round }, part, from, peerOf(from)) as M,
  };
}

/** The pairwise setup of `ot` that the base transfers of the inputs leave at `self`. */
function otSetupOf(name: CurveName, { quorum, baseTransfers }: Inputs, self: string): OtSetup {
  const peer = quorum.find((party) => party !== self)!;
  const keysOf = (receiver: string) => {
    const { T, k0, k1, Delta } = baseTransfers[receiver]!;
    return pairKeys(fromHex(k0 + k1), fromHex(T), fromHex(Delta));
  };
  const kept = concatBytes(receiverKept(keysOf(self)), senderKept(keysOf(peer)));
  return new OtSetup(curveByName(name), new Map([[peer, Secret.own(kept)]]));
}

/** A key generation, a pairwise setup, a batch of presignatures, and their signatures. */
export async function runProgram(
  name: CurveName,
  seed: string,
  inputs: Inputs,
): Promise<{ readonly drawn: Drawn; readonly answers: Answers }> {
  const { quorum } = inputs;
  const count = inputs.items.length;
  const curve = curveByName(name);
  const policy = policyFromPlain(inputs.policy);
  const parties = ['alice', 'bob', 'charlie', 'dave'];

  const keygen = await session(
    `${seed} keygen`,
    parties,
    () => ({ descriptor: { operation: 'keygen' }, rounds: dkgRounds({ curve, policy }) }),
    (run) => dkg(run, { curve, policy }),
  );
  const { sharing, confirmation } = keygen.results.alice!;
  const { publicKey, publicShares, keyId, shid } = sharing;
  const { chainCode } = sharing.history!;
  const sharings = [sharing];

  const multiplication = { ...otMultiplication(curve), setupRounds: [] };
  const setUp = await session(
    `${seed} setup`,
    quorum,
    () => ({ descriptor: { operation: 'setup' }, sharings, rounds: setupRounds(multiplication) }),
    (run) =>
      setup(run, { ...multiplication, setup: async () => otSetupOf(name, inputs, run.self) }, UNRECORDED),
  );

  const presigning = await session(
    `${seed} presign`,
    quorum,
    () => ({
      descriptor: { operation: 'presign', count },
      sharings,
      rounds: Object.values(presignRounds(multiplication, count)),
    }),
    async (run) => {
      const made = setUp.results[run.self]!;
      const ot = made.multiplication;
      const seen: Partial<Record<'inputs' | 'c' | 'd', readonly ScalarPair[] | undefined>> = {};
      const watched = changed(ot, {
        respond: async (use, message1, pairs) => {
          const { message2, c } = (await ot.respond(use, message1, pairs))!;
          [seen.inputs, seen.c] = [pairs, c()];
          return { message2, c: () => seen.c! };
        },
        finish: async (...args) => {
          seen.d = (await ot.finish(...args))();
          return () => seen.d;
        },
      });
      const share = keygen.results[run.self]!;
      const input = { share, setup: { ...made, multiplication: watched }, multiplication };
      return (await presign(run, input, count)).map((presignature, b) => {
        using secret = presignature.reserve();
        const [phi, u, v] = scalarsIn(secret.bytes) as [bigint, bigint, bigint];
        const { binding, R } = presignature;
        return { binding, R, phi, u, v, sk: seen.inputs![b]![1], c: seen.c![b], d: seen.d![b] };
      });
    },
  );

  const keys = inputs.items.map(({ path }) => deriveKey({ publicKey, chainCode }, path));
  const reserved = byParty(quorum, (self) =>
    reserveItems(
      presigning.results[self]!.map((made, b) => ({
        ...keys[b]!,
        presignature: new Presignature(curve, made.binding, made.R, made),
        digest: fromHex(inputs.items[b]!.digest)!,
      })),
    ),
  );
  const signing = await session(
    `${seed} sign`,
    quorum,
    (self) => ({
      descriptor: { operation: 'sign', ...reserved[self]!.descriptor },
      sharings,
      rounds: signRounds(curve, count),
    }),
    (run) => sign(run, { gate: async () => {}, reserved: reserved[run.self]!, receivers: quorum }),
  );
  const partialOf = (self: string, b: number) =>
    signing.sent<{ items: Record<'w' | 'u', Uint8Array>[] }>(self, 'partial signature', 'direct').items[b]!;

  const drawn = {
    keygen: keygen.drawn('nonce', 'a', ['coefficients', 2], 'proofNonce', 'rid', 'blind', 'holdingNonce'),
    setup: setUp.drawn('nonce', 'seed', 'blind'),
    presign: presigning.drawn('nonce', ['r', count], ['phi', count], 'blind', 'x', ['aHat', count]),
    sign: signing.drawn('nonce'),
  };
  const answers = {
    keygen: {
      ...keygen.opening,
      parties: byParty(parties, (self) => {
        const { F, proof } = keygen.sent(self, 'open', 'broadcast');
        const { V } = keygen.sent(self, 'commit', 'broadcast');
        return { F, proof, V, x: keygen.results[self]!.x.bytes, X: publicShares.get(self) };
      }),
      X: publicKey,
      keyId,
      chainCode,
      policy: policyBytes(policy),
      shid,
      holding: keygen.sent('alice', 'confirm', 'direct').digest,
      certificate: confirmation,
    },
    setup: {
      ...setUp.opening,
      V: byParty(quorum, (self) => setUp.sent(self, 'seed commit', 'direct').V),
      seed: setUp.results.alice!.seeds.get('bob')!.bytes,
    },
    presign: {
      ...presigning.opening,
      parties: byParty(quorum, (self) => {
        const { u, x, t } = presigning.sent<{ message1: Extension }>(self, 'commit', 'direct').message1;
        const { V } = presigning.sent(self, 'commit', 'broadcast');
        const peer = quorum.find((party) => party !== self)!;
        const { echo } = presigning.recording.find({ step: 'presign', round: 'open' }, self, peer)!.frame;
        return { V, echo, uSha256: sha256(u), xHat: x, tHatSha256: sha256(t) };
      }),
      presignatures: presigning.results.alice!.map(({ binding, R }, b) => ({
        sid: binding.sid,
        parties: byParty(quorum, (self) => {
          const { items, message2 } = presigning.sent<{ items: object[]; message2: Correction[] }>(
            self,
            'open',
            'direct',
          );
          const { a, eta, mu } = message2[b]!;
          const { sk, c, d, u, v } = presigning.results[self]![b]!;
          return { sk, aTildeSha256: sha256(a), eta, mu, c, d, ...items[b], u, v };
        }),
        R,
      })),
    },
    sign: {
      ...signing.opening,
      ready: signing.sent('alice', 'ready', 'direct').nonces,
      signatures: signing.results.alice!.map(({ r, s, recovery }, b) => {
        // The program shows δ only in u′ = u + δ·φ.
        const { phi, u, R } = presigning.results.alice![b]!;
        const delta = curve.mod((bytesToBigint(partialOf('alice', b).u) - u) * curve.invert(phi));
        const { offset: e, publicKey: Xe } = keys[b]!;
        const RPrime = R.add(curve.multiplyBase(delta));
        return {
          e,
          Xe,
          delta,
          RPrime,
          parties: byParty(quorum, (self) => partialOf(self, b)),
          r,
          s,
          recovery,
        };
      }),
    },
  };
  return { drawn: drawn as Drawn, answers: shown(answers) as Answers };
}
