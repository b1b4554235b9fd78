/**
 * The secret-dependent operations that a peer can time remotely, by sending a message and waiting for the
 * answer.
 */

import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { modPow as bigintModPow } from 'bigint-crypto-utils';
import {
  bigintToBytes,
  bytesToBigint,
  concatBytes,
  equalBytes,
  randomBytes,
  Secret,
} from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { MASK_BYTES, summandsOf } from '#src/mpc/crypto/curve/summands.js';
import { WIDE_BYTES } from '#src/mpc/crypto/kernel/formula.js';
import { UNIFORM_BYTES } from '#src/mpc/crypto/kernel/points.js';
import { arithmetic } from '#src/mpc/crypto/math/arithmetic.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { sampleUnit } from '#src/mpc/crypto/math/units.js';
import { decrypt, encrypt, scale } from '#src/mpc/crypto/paillier/cipher.js';
import { PublicKey, verifiedPublicKey } from '#src/mpc/crypto/paillier/keys.js';
import { frostPartial, nonceOf } from '#src/mpc/crypto/schnorr/frost.js';
import { scalarBytes } from '#src/mpc/protocol/multiplication/multiplication.js';
import * as transfers from '#src/mpc/protocol/multiplication/ot-base.js';
import { CHOICE_BYTES, type Extension, TRANSFERS } from '#src/mpc/protocol/multiplication/ot-extension.js';
import * as ot from '#src/mpc/protocol/multiplication/ot-jobs.js';
import * as paillier from '#src/mpc/protocol/multiplication/paillier-jobs.js';
import { additiveShare } from '#src/mpc/protocol/presign.js';
import type { Job } from '#src/mpc/protocol/session/run.js';
import { partialSignature } from '#src/mpc/protocol/sign.js';
import { pairKeys, receiverKept, senderKept } from '../support/protocol/ot.js';
import { testPrivateKey, testRingPedersen } from '../support/protocol/primes.js';
import type { Operation } from './compare.js';

/**
 * Builds an operation that compares one fixed secret with 64 random ones from `make`. The fixed secret also
 * comes from `make`, unless `fixed` is given. `prepare` must copy the secret, so that neither kind of secret
 * benefits more from the CPU cache.
 */
function on<T>(make: () => T, prepare: (secret: T) => () => unknown, fixed = make()): Operation {
  // Fixed and random secrets go through the same steps, and are spread over the same number of memory
  // locations. This matters because the work just before the clock starts affects the measured time.
  const again = (): T => (fixed instanceof Uint8Array ? (Uint8Array.from(fixed) as T) : fixed);
  const pairs = Array.from({ length: 64 }, () => [make(), again()] as const);
  return (isFixed) => prepare(pairs[Math.floor(Math.random() * pairs.length)]![Number(isFixed)]!);
}

/** Like {@link on}, for a secret number that is given as bytes. */
const onNumber = (act: (secret: bigint) => unknown, fixed?: Uint8Array, make = scalar): Operation =>
  on(
    make,
    (bytes) => {
      const secret = bytesToBigint(bytes);
      return () => act(secret);
    },
    fixed,
  );

/**
 * Compares a peer's number just above the secret `modulus` with numbers just below it. `sent` gives what the
 * peer sends for its number.
 */
function near(modulus: bigint, act: (x: bigint) => unknown, sent = (x: bigint): bigint => x): Operation {
  const beside = (sign: bigint) => bigintToBytes(sent(modulus + sign * bytesToBigint(scalar())));
  return onNumber(act, beside(1n), () => beside(-1n));
}

/** Runs a job in this thread. */
const run = <I, O>(job: Job<I, O>, input: I): O =>
  job.run(input, { random: randomBytes, aborted: () => false }) as O;

const curve = curveByName('P-256');
const scalar = (): Uint8Array => scalarBytes([curve.randomScalar(randomBytes)]);
/** A scalar whose upper 128 bits are 0. Only one random scalar in 2^128 has this form. */
const shortScalar = (): Uint8Array => scalar().fill(0, 0, 16);
const sparseScalar = (): Uint8Array => scalar().map((byte, k) => (k % 2 === 0 ? byte | 1 : 0));

/** The multiples by secrets of one session, which the arithmetic `openssl` computes in the kernel. */
function multiples(name: CurveName): Readonly<Record<string, Operation>> {
  const on = curveByName(name);
  const point = on.multiplyBase(bytesToBigint(scalar()));
  const ofG = (k: bigint) => on.multiplyBaseAll([k]);
  const ofPoint = (k: bigint) => on.sums([{ multiples: [[point, k]] }]);
  const withTable = (k: bigint) => on.multiplesOf(point, new Array<bigint>(16).fill(k));
  const checked = (k: bigint) => on.areMultiples({ Ps: [point], ks: [k], Qs: [point], ds: [k] }, 'secret');
  return {
    [`multiple of the base point, ${name}`]: onNumber(ofG),
    [`G times a short secret, ${name}`]: onNumber(ofG, shortScalar()),
    [`G times a sparse secret, ${name}`]: onNumber(ofG, sparseScalar()),
    [`multiple of another point, ${name}`]: onNumber(ofPoint),
    [`the same by a short secret, ${name}`]: onNumber(ofPoint, shortScalar()),
    [`the same by a sparse secret, ${name}`]: onNumber(ofPoint, sparseScalar()),
    [`multiples with one table, ${name}`]: onNumber(withTable),
    [`the same by short secrets, ${name}`]: onNumber(withTable, shortScalar()),
    [`check in the exponent, ${name}`]: onNumber(checked),
  };
}

/** Like {@link on}, for secret bytes of this length. */
const onBytes = (length: number, act: (secret: Uint8Array) => unknown, fixed?: Uint8Array): Operation =>
  on(
    () => randomBytes(length),
    (secret) => {
      const copy = Uint8Array.from(secret);
      return () => act(copy);
    },
    fixed,
  );

/** What the transfers compute in the kernel besides multiples. Zeros are the map's exceptional input. */
function hashesAndVectors(name: CurveName): Readonly<Record<string, Operation>> {
  const group = curveByName(name);
  const toCurve = (uniform: Uint8Array) => group.pointsOfHashes([uniform]);
  const tableBytes = 2 * TRANSFERS * WIDE_BYTES;
  const table = randomBytes(tableBytes);
  const bits = randomBytes(CHOICE_BYTES);
  const compute = (scalars: Uint8Array, choice: Uint8Array) =>
    group.withVectors((v) => {
      const [a, b] = v.read(scalars, 2, WIDE_BYTES);
      const chosen = v.add(a!, v.masked(choice, b!));
      const s = v.dot(chosen, b!);
      return v.write([v.combination(s, chosen, s, v.subtract(a!, b!))]);
    });
  return {
    [`hash to the curve, ${name}`]: onBytes(UNIFORM_BYTES, toCurve),
    [`the same of zeros, ${name}`]: onBytes(UNIFORM_BYTES, toCurve, new Uint8Array(UNIFORM_BYTES)),
    [`vectors of zeros, ${name}`]: onBytes(
      tableBytes,
      (scalars) => compute(scalars, bits),
      new Uint8Array(tableBytes),
    ),
    [`vectors masked by zeros, ${name}`]: onBytes(
      CHOICE_BYTES,
      (choice) => compute(table, choice),
      new Uint8Array(CHOICE_BYTES),
    ),
  };
}

/** Times the steps of a setup that depend on Δ. The fixed Δ is 0, so that a branch would show. */
function otSetup(name: CurveName): Readonly<Record<string, Operation>> {
  const context = { sid: randomBytes(32), step: 'timing', curve: name, receiver: 'alice', sender: 'bob' };
  const zero = new Uint8Array(transfers.BASE_TRANSFERS / 8);
  // Of all that `choose` draws, only Δ has this length.
  const choose = (delta: Uint8Array) =>
    transfers.choose(
      { context },
      { random: (length) => (length === delta.length ? delta : randomBytes(length)) },
    );
  const { A } = run(ot.offer, { context });
  const { points, secret } = choose(zero);
  assert.equal(secret.delta, zero);
  const receive = (delta: Uint8Array) =>
    transfers.receive({ context, A, points, secret: { delta, b: secret.b } });

  const keys = pairKeys();
  const keptWith = (delta?: Uint8Array): Uint8Array =>
    senderKept(pairKeys(keys.both, keys.transcript, delta));
  const { extension } = run(ot.reverse, { context, secret: { kept: receiverKept(keys) } });
  const check = (sent: Extension, passes: boolean): Operation =>
    on(
      keptWith,
      (kept) => {
        const input = { context, extension: sent, secret: { kept: Uint8Array.from(kept) } };
        return () => assert.equal(run(ot.acceptReversal, input) !== undefined, passes);
      },
      keptWith(zero),
    );
  return {
    [`base transfers, choose by Δ, ${name}`]: onBytes(zero.length, choose, zero),
    [`base transfers, receive by Δ, ${name}`]: onBytes(zero.length, receive, zero),
    [`check of the reversal by Δ, ${name}`]: check(extension, true),
    [`the same when it fails, ${name}`]: check({ ...extension, t: extension.t.map((byte) => ~byte) }, false),
  };
}

/** The names of these operations end with "kernel", so that one word selects them. */
function kernelOperations(): Readonly<Record<string, Operation>> {
  const groups = [
    ...(['P-256', 'secp256k1', 'Ed25519'] as const).map(multiples),
    ...(['P-256', 'secp256k1'] as const).flatMap((name) => [hashesAndVectors(name), otSetup(name)]),
    { 'hash of zeros': onBytes(64, (secret) => hash('timing', [secret]), new Uint8Array(64)) },
  ];
  const entries = groups.flatMap((group) => Object.entries(group));
  return Object.fromEntries(entries.map(([name, operation]) => [`${name}, kernel`, operation]));
}

function powers(): Readonly<Record<string, Operation>> {
  const keys = Array.from({ length: 7 }, (_, index) => testPrivateKey(index));
  const key = keys[0]!;
  const peer = verifiedPublicKey(PublicKey.parse(key.N, securityLevel(112))!);
  const base = sampleUnit(key.N, randomBytes);
  const t = arithmetic().fixedBase(base, key.N);
  const own = testRingPedersen(0);
  const exponent = () => randomBytes(256);
  const { p1 } = key;
  const short = (1n << 64n) - 1n;
  const hiding = key.nthPower(base);
  return {
    'power modulo N': onNumber((x) => peer.pow(base, x), undefined, exponent),
    'power of a fixed base modulo N': onNumber(t, undefined, exponent),
    'ciphertext times a secret': onNumber((a) => scale(peer, base, a)),
    // A peer can send this ciphertext with a valid proof. Its powers are 1 and −1, so they are short or long.
    'the ciphertext −1 times a sparse secret': onNumber((a) => scale(peer, key.NN - 1n, a), sparseScalar()),
    'ciphertext times a short secret': onNumber((a) => scale(peer, base, a), scalar().fill(0, 0, 4)),
    // A peer chooses both exponents in its proofs. The fixed x is below κ, and nearly all others are above.
    'commitment s/t^x under the own parameters': onNumber(
      (x) => own.commit(1n, -x),
      scalarBytes([own.kappa / 2n]),
      () => randomBytes(32).fill(255, 0, 2),
    ),
    'commitment t^x under the own parameters, x near p': near(own.key.p1, (x) => own.commit(0n, x)),
    'power under the own key, base near p': near(p1, (x) => key.pow(x, short)),
    'power under the own key, base near p²': near(p1 * p1, (x) => key.powSquare(x, short)),
    // With the exponent 1, a peer also chooses the result.
    'power under the own key, result near p': near(p1, (x) => key.pow(x, 1n)),
    'decryption, plaintext near p': near(
      p1,
      (c) => decrypt(key, c),
      (x) => ((1n + x * key.N) * hiding) % key.NN,
    ),
    'first test of a sparse candidate for a prime': onNumber(
      (x) => arithmetic().powerOfTwo(x, curve.q),
      sparseScalar().fill(255, 0, 1),
      () => scalar().fill(255, 0, 1),
    ),
    decryption: on(scalar, (plaintext) => {
      const c = encrypt(key, bytesToBigint(plaintext), sampleUnit(key.N, randomBytes));
      return () => decrypt(key, c);
    }),
    'decryption by the key': on(
      () => randomInt(7),
      (index) => {
        const own = keys[index]!;
        const c = encrypt(own, 1n, sampleUnit(own.N, randomBytes));
        return () => decrypt(own, c);
      },
    ),
  };
}

/** Computes the ECDSA partial signature (w, u) from the secrets φ, u and v. */
function partial(fixed?: Uint8Array): Operation {
  const [h, offset, delta, r] = [curve.q / 3n, 0n, curve.q / 5n, curve.q / 7n];
  const make = () => concatBytes(scalar(), scalar(), scalar());
  return on(
    make,
    (secrets) => {
      const secret = Secret.own(secrets.slice());
      return () => partialSignature(curve, { secret, h, offset }, { delta, r });
    },
    fixed,
  );
}

/**
 * Computes FROST's partial signature z as a session does. The secret under test is the key share. The nonces
 * and the summands are fresh each time.
 */
function schnorrPartial(name: 'Ed25519' | 'BIP-340'): Operation {
  const group = curveByName(name);
  const factors = { rho: group.q / 3n, weight: group.q / 5n };
  const make = () => group.scalarBytes(group.randomScalar(randomBytes));
  return on(
    make,
    (bytes) => {
      const x = Secret.own(bytes.slice());
      const [first, second, mask] = [randomBytes(32), randomBytes(32), randomBytes(MASK_BYTES)];
      return () => {
        const nonces = [nonceOf(group, first, x), nonceOf(group, second, x)] as const;
        return frostPartial(group.G, factors, nonces, summandsOf(group, x, Uint8Array.from(mask)));
      };
    },
    // The fixed share is far below the average, to show whether the size of a share affects the time.
    group.scalarBytes(group.q / 11n),
  );
}

/**
 * Computes sk_i of a presignature. The secret under test is the key share. The summands and the share of zero
 * are fresh each time.
 */
function presigningShare(fixed: Uint8Array): Operation {
  const lambda = curve.q / 3n;
  return on(
    scalar,
    (bytes) => {
      const x = Secret.own(bytes.slice());
      const [mask, zeta] = [randomBytes(MASK_BYTES), curve.randomScalar(randomBytes)];
      return () => additiveShare(curve, lambda, summandsOf(curve, x, Uint8Array.from(mask)), zeta);
    },
    fixed,
  );
}

function paillierAnswer(): Operation {
  const party = (index: number) => {
    const own = testRingPedersen(index);
    const { N, s, t } = own;
    return { peer: { N, s, t }, ownKey: own.toBytes() };
  };
  const [alice, bob] = [party(0), party(1)];
  const context = { sid: randomBytes(32), step: 'timing', curve: curve.name };
  const receiverContext = { ...context, prover: 'alice', verifier: 'bob' };
  const senderContext = { ...context, prover: 'bob', verifier: 'alice' };
  const common = { level: securityLevel(112), q: curve.q };
  const message1 = run(paillier.open, {
    ...common,
    peer: bob.peer,
    context: receiverContext,
    secret: { ownKey: alice.ownKey, chi: scalar() },
  });
  const pair = { ...common, peer: alice.peer, receiverContext, senderContext, message1 };
  const { secret: prepared } = run(paillier.prepareAnswer, pair);
  return on(
    () => concatBytes(scalar(), scalar()),
    (inputs) => {
      const secret = { ownKey: bob.ownKey, a: Uint8Array.from(inputs), prepared };
      return () => run(paillier.respond, { ...pair, secret });
    },
  );
}

/**
 * Times the OT sender's answer, once with its inputs as the secret and once with Δ. Also times the receiver's
 * last step, with the choice bits that determine χ as the secret.
 */
function otAnswers(): Readonly<Record<string, Operation>> {
  const context = {
    sid: randomBytes(32),
    step: 'timing',
    curve: curve.name,
    receiver: 'alice',
    sender: 'bob',
  };
  const common = { context, sids: [context.sid] };
  const keys = pairKeys();
  const open = () => run(ot.open, { ...common, secret: { kept: receiverKept(keys) } });
  const { extension } = open();
  const respond = (kept: Uint8Array, a: Uint8Array, message1 = extension) => {
    const answer = run(ot.respond, { ...common, extension: message1, secret: { kept, a } });
    if (answer === undefined) throw new Error('the transfers do not fit');
    return answer;
  };
  const inputs = () => concatBytes(scalar(), scalar());
  const [kept, a] = [senderKept(keys), inputs()];
  return {
    'answer of ot by the inputs': on(inputs, (secret) => {
      const copy = Uint8Array.from(secret);
      return () => respond(kept, copy);
    }),
    'answer of ot by Δ': on(
      () => senderKept(pairKeys(keys.both, keys.transcript)),
      (secret) => {
        const copy = Uint8Array.from(secret);
        return () => respond(copy, a);
      },
    ),
    'last answer of ot by the choice bits': on(
      () => {
        const opened = open();
        const { corrections } = respond(kept, a, opened.extension);
        return { corrections, secret: { state: opened.secret.state } };
      },
      (secret) => {
        const copy = structuredClone(secret);
        return () => run(ot.finish, { ...common, ...copy });
      },
    ),
  };
}

/** A peer's guess at a tag is wrong only in its last byte, or random. An early exit would tell them apart. */
function guessedTag(): Operation {
  const tag = randomBytes(32);
  return onBytes(tag.length, (guess) => equalBytes(guess, tag), tag.with(-1, ~tag.at(-1)!));
}

/**
 * Operations that leak on purpose. If the measurement does not detect these leaks, a pass of the other
 * operations proves nothing.
 */
export function controls(): Readonly<Record<string, Operation>> {
  const { N } = testPrivateKey(0);
  // V8 drops arithmetic whose result is unused, and computes a repeated value only once.
  const square = (rounds: number) => () => {
    let x = curve.q / 3n;
    for (let round = 0; round < rounds; round += 1) x = (x * x) % curve.q;
    return x;
  };
  return {
    'control: BigInt power, fewer bits set': onNumber((x) => bigintModPow(3n, x, N), sparseScalar()),
    'control: 3 % more work': on<number>(() => 100, square, 103),
  };
}

/** All timed operations in the chosen arithmetic, indexed by the name that the report shows. */
export const operations = (): Readonly<Record<string, Operation>> => ({
  ...kernelOperations(),
  ...powers(),
  'key share in presigning': presigningShare(scalarBytes([curve.q / 11n])),
  'short key share in presigning': presigningShare(shortScalar()),
  'partial signature': partial(),
  'the same with short secrets': partial(concatBytes(shortScalar(), shortScalar(), shortScalar())),
  'partial signature, Ed25519': schnorrPartial('Ed25519'),
  'partial signature, BIP-340': schnorrPartial('BIP-340'),
  'answer of paillier by the inputs': paillierAnswer(),
  ...otAnswers(),
  'comparison of bytes': guessedTag(),
});
