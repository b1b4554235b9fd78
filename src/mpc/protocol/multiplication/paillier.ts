/**
 * Two-party multiplication from Paillier encryption (docs/security/protocol.md §7, `paillier`). The
 * arithmetic is in paillier-jobs.ts, which runs on worker threads.
 *
 * Pairwise setup: CGGMP24 (ePrint 2021/060), auxiliary information. Each party creates a Paillier modulus N_i
 * and ring-Pedersen parameters (s_i, t_i) of the same modulus. It proves Π^prm and Π^mod to all, and Π^fac to
 * each peer.
 *
 * Use: the receiver sends C = encrypt(χ) with Π^enc. The sender answers with D_l = C^{a_l}·encrypt(y_l) and
 * Π^aff, and keeps c_l = −y_l. The receiver decrypts D_l to d_l. Nothing wraps around, because |a_l·χ + y_l|
 * < N/2.
 */
import { z } from 'zod';
import { concatBytes, disposeOnFailure, equalBytes, Secret } from '../../../core/bytes.js';
import {
  bytesField,
  decodeAs,
  encodeAs,
  listField,
  naturalField,
  UndecodableError,
} from '../../../core/codec.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import { type Curve, SCALAR_BYTES } from '../../crypto/curve/curve.js';
import { PRODUCTS, type SecurityLevel } from '../../crypto/math/params.js';
import { type ProofContext, proofContext } from '../../crypto/zk/context.js';
import { affProof, encProof, facProof, modProof, prmProof } from '../../crypto/zk/schemas.js';
import type { MessageOf, PeerMap, Run } from '../session/run.js';
import { broadcastRound, mixedRound, ofPeer, peerMap, peerMapAsync, progressOf } from '../session/run.js';
import {
  type IdleWork,
  type Multiplication,
  type MultiplicationSetup,
  type Opened,
  type ScalarPair,
  scalarBytes,
  sessionSecret,
  type TakeScalars,
  takePairs,
  type Use,
} from './multiplication.js';
import * as jobs from './paillier-jobs.js';
import { Precomputed } from './precomputed.js';

/** Gives two different tough primes of the level's length, as big-endian bytes. The caller disposes them. */
export type PrimeSource = (signal: AbortSignal) => Promise<readonly [Secret, Secret]>;

const step = 'paillier';

function roundsOf(level: SecurityLevel) {
  const modulus = naturalField(level.modulusBits);
  const modulusBytes = level.modulusBits / 8;
  return {
    commit: broadcastRound({
      step,
      name: 'commit',
      broadcast: z.strictObject({ V: bytesField(32) }),
      maxBytes: 64,
    }),
    open: broadcastRound({
      step,
      name: 'open',
      broadcast: z.strictObject({
        N: modulus,
        s: modulus,
        t: modulus,
        prm: prmProof(level),
        coin: bytesField(32),
        blind: bytesField(32),
      }),
      maxBytes: 8192 + 140 * modulusBytes,
    }),
    prove: mixedRound({
      step,
      name: 'prove',
      broadcast: z.strictObject({ mod: modProof(level) }),
      direct: z.strictObject({ fac: facProof(level) }),
      maxBytes: 2048 + 112 * modulusBytes,
    }),
  };
}

type Opening = MessageOf<ReturnType<typeof roundsOf>['open']>;

/** V_i = H("paillier commit"; sid, i, N_i, s_i, t_i, Π^prm, coin_i, blind). */
const commitment = (run: Run, party: PartyName, { N, s, t, prm, coin, blind }: Opening): Uint8Array =>
  hash('paillier commit', [run.sid, party, N, s, t, prm.A, prm.z, coin, blind]);

/** Whether another party has the modulus of `party`, too. */
const isRepeated = (moduli: PeerMap<bigint>, party: PartyName): boolean =>
  [...moduli].some(([name, N]) => name !== party && N === moduli.get(party));

/**
 * Runs `act` for each presignature of a use, at the same time. Waits for all even if one fails: no job
 * outlives its use.
 */
async function allOf<T>({ sids }: Use, act: (sid: Uint8Array, b: number) => Promise<T>): Promise<T[]> {
  const results = sids.map(act);
  await Promise.allSettled(results);
  return Promise.all(results);
}

/**
 * Returns a function that takes the scalars of a whole batch of presignatures. If one of the checks has
 * failed, wipes the other results and returns undefined.
 */
function allOrNone(results: readonly (Secret | undefined)[]): TakeScalars | undefined {
  const valid = results.filter((scalars) => scalars !== undefined);
  if (valid.length === results.length) return () => valid.flatMap(takePairs);
  for (const scalars of valid) scalars.dispose();
  return undefined;
}

/** One party's own secret keys, and the verified parameters of its peers. */
export class PaillierSetup implements MultiplicationSetup {
  /** This signal is never aborted, because whether a check fails does not depend on any secret. */
  readonly voided: AbortSignal = new AbortController().signal;
  beforeVoid: ((peer: PartyName) => void) | undefined;
  /**
   * Precomputed values for the receiver's role: each is χ and the opening that paillier-jobs.ts has prepared
   * for it.
   */
  readonly #openings: PeerMap<Precomputed>;
  /**
   * Precomputed values for the sender's role: each has the answers that paillier-jobs.ts has prepared for
   * both inputs.
   */
  readonly #answers: PeerMap<Precomputed>;

  constructor(
    private readonly curve: Curve,
    private readonly level: SecurityLevel,
    /** p₁ ‖ p₂ ‖ s ‖ t ‖ κ. */
    private readonly ownKey: Secret,
    private readonly peers: PeerMap<jobs.Parameters>,
  ) {
    this.#openings = peerMap(peers.keys(), () => new Precomputed());
    this.#answers = peerMap(peers.keys(), () => new Precomputed());
  }

  async prepare({ compute, random }: IdleWork, peer: PartyName, count: number): Promise<void> {
    const pair = this.#pair({ peer });
    await ofPeer(this.#openings, peer).fill(count, async () => {
      using chi = Secret.own(scalarBytes([this.curve.randomScalar(random)]));
      const secret = { ownKey: this.ownKey.bytes, chi: chi.bytes };
      using prepared = Secret.own((await compute(jobs.prepareOpening, { ...pair, secret })).secret);
      return Secret.own(concatBytes(chi.bytes, prepared.bytes));
    });
    await ofPeer(this.#answers, peer).fill(count, async () =>
      Secret.own((await compute(jobs.prepareAnswer, pair)).secret),
    );
  }

  async open(use: Use): Promise<Opened> {
    const opened = await allOf(use, (sid) => this.#openOne(use, sid));
    return { message1: opened.map(({ message1 }) => message1), chi: opened.map(({ chi }) => chi) };
  }

  async #openOne(use: Use, sid: Uint8Array) {
    using prepared = ofPeer(this.#openings, use.peer).take();
    using chi = Secret.own(
      prepared?.bytes.slice(0, SCALAR_BYTES) ?? scalarBytes([this.curve.randomScalar(use.run.random)]),
    );
    const message1 = await use.run.compute(jobs.open, {
      ...this.#pair(use),
      context: this.#context(use, sid, use.run.self),
      secret: {
        ownKey: this.ownKey.bytes,
        chi: chi.bytes,
        prepared: prepared?.bytes.subarray(SCALAR_BYTES),
      },
    });
    return { message1, chi: chi.toBigint() };
  }

  async respond(use: Use, message1: unknown, inputs: readonly ScalarPair[]) {
    const messages = message1 as readonly jobs.Message1[];
    const answers = await allOf(use, (sid, b) => this.#respondToOne(use, sid, messages[b]!, inputs[b]!));
    const c = allOrNone(answers.map((answer) => answer?.c));
    return c && { message2: answers.map((answer) => answer!.message2), c };
  }

  async #respondToOne(use: Use, sid: Uint8Array, message1: jobs.Message1, inputs: ScalarPair) {
    // The precomputed values are never put back, even if this use fails, because a part of them may have been
    // sent.
    using prepared = ofPeer(this.#answers, use.peer).take();
    using a = Secret.own(scalarBytes(inputs));
    const answer = await use.run.compute(jobs.respond, {
      ...this.#pair(use),
      receiverContext: this.#context(use, sid, use.peer),
      senderContext: this.#context(use, sid, use.run.self),
      message1,
      secret: { ownKey: this.ownKey.bytes, a: a.bytes, prepared: prepared?.bytes },
    });
    if (answer === undefined) return undefined;
    return { message2: { D: answer.D, aff: answer.aff }, c: sessionSecret(use.run, answer.secret) };
  }

  async finish(use: Use, { message1 }: Opened, message2: unknown) {
    const results = await allOf(use, async (sid, b) => {
      const result = await use.run.compute(jobs.finish, {
        ...this.#pair(use),
        context: this.#context(use, sid, use.peer),
        C: (message1 as readonly jobs.Message1[])[b]!.C,
        message2: (message2 as readonly jobs.Message2[])[b]!,
        secret: { ownKey: this.ownKey.bytes },
      });
      return result && sessionSecret(use.run, result.secret);
    });
    const d = allOrNone(results);
    return () => d?.();
  }

  /**
   * Returns the bytes of this party's own key, which is the only secret, followed by the encoded parameters
   * of the peers.
   */
  save(): Secret {
    const peers = [...this.peers].map(([name, parameters]) => ({ name, ...parameters }));
    return Secret.own(concatBytes(this.ownKey.bytes, encodeAs(savedPeers(this.level), peers)));
  }

  [Symbol.dispose](): void {
    this.ownKey.dispose();
    for (const store of [...this.#openings.values(), ...this.#answers.values()]) store[Symbol.dispose]();
  }

  #pair({ peer }: Pick<Use, 'peer'>) {
    return { level: this.level, q: this.curve.q, peer: ofPeer(this.peers, peer) };
  }

  #context({ run, step, peer }: Use, sid: Uint8Array, prover: PartyName): ProofContext {
    return proofContext({ sid }, { step, curve: this.curve }, prover, prover === peer ? run.self : peer);
  }
}

/** Stored form of the peers' parameters. */
const savedPeers = (level: SecurityLevel) => {
  const modulus = naturalField(level.modulusBits);
  return z.array(z.strictObject({ name: z.string(), N: modulus, s: modulus, t: modulus }));
};

function restore(curve: Curve, level: SecurityLevel, saved: Secret): PaillierSetup {
  const keyBytes = (4 * level.modulusBits) / 8;
  try {
    const peers = decodeAs(savedPeers(level), saved.bytes.subarray(keyBytes), saved.bytes.length);
    const parameters = new Map(peers.map(({ name, ...parameters }) => [name, parameters]));
    return new PaillierSetup(curve, level, Secret.own(saved.bytes.slice(0, keyBytes)), parameters);
  } catch (cause) {
    if (!(cause instanceof UndecodableError)) throw cause;
    throw new MpcError('FILE', 'a stored Paillier setup is damaged', { cause });
  }
}

/**
 * The Paillier multiplication for a curve and a level. `primes` provides the primes of each pairwise
 * setup.
 */
export function paillierMultiplication(
  curve: Curve,
  level: SecurityLevel,
  primes: PrimeSource,
): Multiplication {
  const rounds = roundsOf(level);
  const modulusBytes = level.modulusBits / 8;
  return {
    name: 'paillier',
    curve,
    worksAhead: true,
    setupRounds: Object.values(rounds),
    messages: (count) => ({
      message1: listField(
        z.strictObject({ C: naturalField(2 * level.modulusBits), enc: encProof(level) }),
        count,
      ),
      message2: listField(
        z.strictObject({
          D: listField(naturalField(2 * level.modulusBits), PRODUCTS),
          aff: affProof(level),
        }),
        count,
      ),
      maxBytes: count * (2048 + 32 * modulusBytes),
    }),
    setup: (run) => setup(run, curve, level, rounds, primes),
    restore: (saved) => restore(curve, level, saved),
  };
}

async function setup(
  run: Run,
  curve: Curve,
  level: SecurityLevel,
  rounds: ReturnType<typeof roundsOf>,
  primes: PrimeSource,
): Promise<MultiplicationSetup> {
  const context = (prover: PartyName, verifier: PartyName | '*', coin?: Uint8Array) =>
    proofContext(run, { step, curve }, prover, verifier, coin);
  const tick = progressOf(run, 'Paillier keys and their proofs', 2 + 3 * run.peers.length);

  // Round 1: N_i = p₁p₂, (s_i, t_i), Π^prm
  const [p1, p2] = await primes(run.signal);
  using _p1 = p1;
  using _p2 = p2;
  const {
    parameters: own,
    prm: prmProof,
    secret,
  } = await run.compute(jobs.makeKeys, {
    context: context(run.self, '*'),
    secret: { p1: p1.bytes, p2: p2.bytes },
  });
  const ownKey = Secret.own(secret.ownKey);
  return await disposeOnFailure(ownKey, async () => {
    tick();
    const opening: Opening = { ...own, prm: prmProof, coin: run.random(32), blind: run.random(32) };
    const committed = await run.broadcast(rounds.commit, { V: commitment(run, run.self, opening) });

    // Round 2
    const opens = run.onArrival(rounds.open, (peer, theirs) =>
      equalBytes(ofPeer(committed, peer).V, commitment(run, peer, theirs)),
    );
    const prmHolds = run.onArrival(rounds.open, async (peer, { N, s, t, prm }) => {
      if (!(await opens(peer))) return false;
      const valid = await run.compute(jobs.verifyPrm, {
        level,
        context: context(peer, '*'),
        parameters: { N, s, t },
        prm,
      });
      tick();
      return valid;
    });
    const opened = await run.broadcast(rounds.open, opening);
    await run.check('commitment to the Paillier modulus', opens);
    const parameters = peerMap(run.peers, (peer): jobs.Parameters => {
      const { N, s, t } = ofPeer(opened, peer);
      return { N, s, t };
    });
    const moduli = peerMap(run.parties, (party) => (party === run.self ? own : ofPeer(parameters, party)).N);
    await run.check('Paillier modulus that nobody else has', (peer) => !isRepeated(moduli, peer));
    await run.check('ring-Pedersen parameters (prm)', prmHolds);

    // Round 3: Π^mod to all, Π^fac to each
    const coin = [opening, ...opened.values()].reduce(
      (sum, part) => sum.map((byte, k) => byte ^ part.coin[k]!),
      new Uint8Array(32),
    );
    const [modProof, facProofs] = await Promise.all([
      run.compute(jobs.proveMod, {
        level,
        context: context(run.self, '*', coin),
        secret: { ownKey: ownKey.bytes },
      }),
      peerMapAsync(run.peers, async (peer) => {
        const proof = await run.compute(jobs.proveFac, {
          level,
          context: context(run.self, peer, coin),
          verifier: ofPeer(parameters, peer),
          secret: { ownKey: ownKey.bytes },
        });
        tick();
        return { fac: proof };
      }),
    ]);
    tick();
    const modulusHolds = run.onArrival(rounds.prove, async (peer, { broadcast, direct }) => {
      const valid = await run.compute(jobs.verifyModulus, {
        level,
        modContext: context(peer, '*', coin),
        facContext: context(peer, run.self, coin),
        parameters: ofPeer(parameters, peer),
        mod: broadcast.mod,
        fac: direct.fac,
        secret: { ownKey: ownKey.bytes },
      });
      tick();
      return valid;
    });
    await run.broadcastAndExchange(rounds.prove, { mod: modProof }, facProofs);
    await run.check('Paillier–Blum modulus (mod) without small factors (fac)', modulusHolds);
    return new PaillierSetup(curve, level, ownKey, parameters);
  });
}
