// The Paillier multiplication: its products are correct, and altered or replayed messages are refused.
// Cheating parties are in test/adversary: moduli, ring-pedersen, ranges, multiplication, replay.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { decode, decodeAs, encodeAs } from '#src/core/codec.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { add, encrypt, scale } from '#src/mpc/crypto/paillier/cipher.js';
import type { ProofContext } from '#src/mpc/crypto/zk/context.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { secretsIn } from '#src/mpc/protocol/compute/secrets.js';
import type {
  MultiplicationSetup,
  ScalarPair,
  Use,
} from '#src/mpc/protocol/multiplication/multiplication.js';
import {
  type Message1,
  type Message2,
  makeKeys,
  proveFac,
  proveMod,
  verifyModulus,
  verifyPrm,
} from '#src/mpc/protocol/multiplication/paillier-jobs.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Compute, Run } from '#src/mpc/protocol/session/run.js';
import {
  errorAt,
  type Intercept,
  runParties,
  type TestParty,
  valuesOf,
} from '../../../support/protocol/memory-network.js';
import { testPrivateKey, testRingPedersen } from '../../../support/protocol/primes.js';
import { assertProducts } from '../../../support/protocol/products.js';
import { CONTEXT, DRAWN_UNIT, LEVEL, leastDraws } from '../../../support/protocol/proofs.js';
import { quickSetups, setUpAt, testMultiplication } from '../../../support/protocol/protocols.js';

const curve = curveByName('P-256');
const setups = quickSetups(curve, ['alice', 'bob', 'charlie']);
after(() => {
  for (const setup of setups.values()) setup[Symbol.dispose]();
});

const stateOf = (name: string): MultiplicationSetup => setups.get(name)!.multiplication;
const compute = inlineCompute(randomBytes);

/** A use by `self` with `peer`, with only the parts of a run that it needs. */
const use = (self: string, peer: string, ...sids: readonly string[]): Use => ({
  run: { self, random: randomBytes, compute: (job, input) => compute(job, input) } as Run,
  step: 'presign',
  sids: (sids.length === 0 ? ['sid'] : sids).map((sid) => new TextEncoder().encode(sid)),
  peer,
});

const scalar = () => curve.randomScalar(randomBytes);

/** alice is the receiver, bob the sender. */
async function exchange(inputs: readonly ScalarPair[], ...sids: readonly string[]) {
  const opened = await stateOf('alice').open(use('alice', 'bob', ...sids));
  const answer = await stateOf('bob').respond(use('bob', 'alice', ...sids), opened.message1, inputs);
  assert.ok(answer);
  return { opened, message2: answer.message2, c: answer.c() };
}

const honest = exchange([[scalar(), scalar()]]);
/** The only message of a use for one presignature. */
const only = <T>(messages: unknown): T => (messages as readonly [T])[0];

test('c + d = a·χ for all inputs of a batch, also at the edges of their range', async () => {
  const inputs: ScalarPair[] = [
    [scalar(), scalar()],
    [0n, 1n],
    [curve.q - 1n, scalar()],
  ];
  const sids = ['first', 'second', 'third'];
  const { opened, message2, c } = await exchange(inputs, ...sids);
  const d = (await stateOf('alice').finish(use('alice', 'bob', ...sids), opened, message2))();
  assertProducts(curve, inputs, opened.chi, c, d);
});

test('one bad message of a batch is enough to refuse the batch, and no message fits another place in it', async () => {
  // That exchange has secrets while it runs.
  await honest;
  const live = Secret.live;
  const sids = ['first', 'second'];
  const inputs: ScalarPair[] = [
    [1n, 2n],
    [3n, 4n],
  ];
  const { opened, message2 } = await exchange(inputs, ...sids);
  const [first, second] = opened.message1 as readonly Message1[];
  for (const message1 of [
    [second, first],
    [first, first],
  ])
    assert.equal(await stateOf('bob').respond(use('bob', 'alice', ...sids), message1, inputs), undefined);
  const [one, two] = message2 as readonly Message2[];
  for (const answer of [
    [two, one],
    [one, one],
  ])
    assert.equal((await stateOf('alice').finish(use('alice', 'bob', ...sids), opened, answer))(), undefined);
  assert.equal(Secret.live, live);
});

test('a pairwise setup works after save and restore', async () => {
  const multiplication = testMultiplication(curve, 0);
  const before = Secret.live;
  const saved = stateOf('alice').save();
  const alice = multiplication.restore(saved);
  saved.dispose();
  const opened = await alice.open(use('alice', 'bob'));
  const inputs: ScalarPair[] = [[scalar(), scalar()]];
  const answer = await stateOf('bob').respond(use('bob', 'alice'), opened.message1, inputs);
  const d = (await alice.finish(use('alice', 'bob'), opened, answer!.message2))();
  assertProducts(curve, inputs, opened.chi, answer!.c(), d);
  alice[Symbol.dispose]();
  assert.equal(Secret.live, before);
});

test('a damaged pairwise setup is not restored', () => {
  const multiplication = testMultiplication(curve, 0);
  using saved = stateOf('alice').save();
  const { bytes } = saved;
  for (const damaged of [
    bytes.slice(0, 1000),
    bytes.slice(0, -1),
    Uint8Array.of(...bytes, 0),
    bytes.slice(1),
  ]) {
    using secret = Secret.own(damaged);
    assert.throws(() => multiplication.restore(secret), { code: 'FILE' });
  }
});

test('the sender hides each input by a new mask, from the whole range ±2^ℓ′', async () => {
  const { opened } = await honest;
  const { C } = only<Message1>(opened.message1);
  const drawing = inlineCompute(leastDraws());
  const bob = use('bob', 'alice');
  const run = { ...bob.run, compute: (job, input) => drawing(job, input) } as Run;
  const inputs: ScalarPair = [scalar(), scalar()];
  const answer = await stateOf('bob').respond({ ...bob, run }, opened.message1, [inputs]);
  const { D } = only<Message2>(answer!.message2);
  const key = testPrivateKey(0);
  const [c] = answer!.c() as readonly [ScalarPair];
  for (const l of [0, 1] as const) {
    const y = curve.mod(-c[l]);
    const expected = -(2n ** 848n) + BigInt(l);
    assert.equal(y, curve.mod(expected));
    assert.equal(D[l], add(key, scale(key, C, inputs[l]), encrypt(key, expected, DRAWN_UNIT)));
  }
});

test('both messages can be encoded within their limit', async () => {
  const schemas = testMultiplication(curve, 0).messages(1);
  const { opened, message2 } = await honest;
  for (const [schema, message] of [
    [schemas.message1, opened.message1],
    [schemas.message2, message2],
  ] as const) {
    const bytes = encodeAs(schema, message);
    assert.ok(bytes.length <= schemas.maxBytes);
    assert.deepEqual(decodeAs(schema, bytes, schemas.maxBytes), message);
  }
});

test('the sender refuses a first message that is altered, replayed or meant for another', async () => {
  const { opened } = await honest;
  const { C, enc } = only<Message1>(opened.message1);
  const { N, NN } = testPrivateKey(0);
  const other = only<Message1>((await stateOf('alice').open(use('alice', 'bob'))).message1);
  const refused = (message: Message1, at = use('bob', 'alice'), state = stateOf('bob')) =>
    state.respond(at, [message], [[1n, 2n]]).then((answer) => assert.equal(answer, undefined));
  await refused({ C: (C * (1n + N)) % NN, enc });
  await refused({ C: 0n, enc });
  await refused({ C: N, enc });
  await refused({ C: C + NN, enc });
  await refused({ C: other.C, enc });
  await refused({ C, enc: other.enc });
  await refused({ C, enc }, use('bob', 'alice', 'another sid'));
  await refused({ C, enc }, use('bob', 'charlie'));
  await refused({ C, enc }, use('charlie', 'alice'), stateOf('charlie'));
});

test('the receiver refuses a second message that is altered, replayed or meant for another', async () => {
  const { opened, message2 } = await honest;
  const { D, aff } = only<Message2>(message2);
  const { N, NN } = testPrivateKey(0);
  const refused = (message: Message2, at = use('alice', 'bob'), from = opened) =>
    stateOf('alice')
      .finish(at, from, [message])
      .then((d) => assert.equal(d(), undefined));
  for (const l of [0, 1]) {
    const withD = (value: bigint) => ({ D: D.with(l, value), aff });
    await refused(withD((D[l]! * (1n + N)) % NN));
    await refused(withD(0n));
    await refused(withD(N));
    await refused(withD(D[l]! + NN));
    await refused(withD(D[1 - l]!));
  }
  await refused({ D: D.toReversed(), aff: { ...aff, S: aff.S.toReversed(), T: aff.T.toReversed() } });
  await refused({ D, aff }, use('alice', 'bob', 'another sid'));
  await refused({ D, aff }, use('alice', 'charlie'));
  const again = await stateOf('alice').open(use('alice', 'bob'));
  await refused({ D, aff }, use('alice', 'bob'), again);
});

test('the scalars given to a job are wiped after it', async () => {
  const scalars: Uint8Array[] = [];
  const watched = (at: Use): Use => {
    const run: Pick<Run, 'compute'> = {
      compute: (job, input) => {
        scalars.push(...secretsIn(input).filter(({ length }) => length <= 64));
        return compute(job, input);
      },
    };
    return { ...at, run: { ...at.run, ...run } };
  };
  const opened = await stateOf('alice').open(watched(use('alice', 'bob')));
  const answer = await stateOf('bob').respond(watched(use('bob', 'alice')), opened.message1, [[1n, 2n]]);
  assert.ok(answer);
  assert.deepEqual(scalars, [new Uint8Array(32), new Uint8Array(64)]);
});

test('the proofs about a modulus are bound to the coin of all parties', async () => {
  const coins = new Map<string, Uint8Array>();
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'round' && frame.step === 'paillier' && frame.round === 'open') {
      const opening = decode(frame.broadcast!, 1 << 20) as { readonly coin: Uint8Array };
      coins.set(from, opening.coin);
    }
    return undefined;
  };
  const contexts: ProofContext[] = [];
  const watched: Compute = (job, input, options) => {
    const { context, modContext, facContext } = input as Record<string, ProofContext>;
    if (job.name !== makeKeys.name && job.name !== verifyPrm.name)
      contexts.push(...[context, modContext, facContext].filter((given) => given !== undefined));
    return compute(job, input, options);
  };
  const act = (party: TestParty) =>
    setUpAt(party, testMultiplication(curve, party.parties.indexOf(party.self)));
  valuesOf(await runParties(['alice', 'bob'], act, { intercept, compute: watched }));
  const [first, second] = [...coins.values()];
  assert.equal(contexts.length, 8);
  for (const { extra } of contexts)
    assert.deepEqual(
      extra,
      first!.map((byte, k) => byte ^ second![k]!),
    );
});

test('a modulus is accepted only with both Π^mod and Π^fac', async () => {
  const [owner, verifier] = [testRingPedersen(0), testRingPedersen(1)];
  const parametersOf = ({ N, s, t }: typeof owner) => ({ N, s, t });
  const proving = { level: LEVEL, context: CONTEXT, secret: { ownKey: owner.toBytes() } };
  const input = {
    ...{ level: LEVEL, modContext: CONTEXT, facContext: CONTEXT, parameters: parametersOf(owner) },
    mod: await compute(proveMod, proving),
    fac: await compute(proveFac, { ...proving, verifier: parametersOf(verifier) }),
    secret: { ownKey: verifier.toBytes() },
  };
  const elsewhere = { ...CONTEXT, sid: randomBytes(32) };
  assert.equal(await compute(verifyModulus, input), true);
  assert.equal(await compute(verifyModulus, { ...input, modContext: elsewhere }), false);
  assert.equal(await compute(verifyModulus, { ...input, facContext: elsewhere }), false);
});

test('two owners of one modulus are both named, and each of them names the other', async () => {
  const parties = ['alice', 'bob', 'charlie'];
  const outcomes = await runParties(parties, (party) =>
    setUpAt(party, testMultiplication(curve, party.self === 'alice' ? 0 : 1)),
  );
  assert.deepEqual(errorAt(outcomes, 'alice').culprits, ['bob', 'charlie']);
  assert.deepEqual(errorAt(outcomes, 'bob').culprits, ['charlie']);
  assert.deepEqual(errorAt(outcomes, 'charlie').culprits, ['bob']);
});
