// Presignatures made in batches: each signs on its own, and a fault in one gives up the whole batch.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import type { Point } from '#src/mpc/crypto/curve/curve.js';
import { type ScalarPair, scalarsIn } from '#src/mpc/protocol/multiplication/multiplication.js';
import { sharingState } from '#src/mpc/protocol/refresh.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import { cancelling } from '../../support/cheats/cancelling.js';
import {
  assertNamed,
  assertNobodyNamed,
  CHEAT,
  changed,
  cheatingAs,
  withRun,
} from '../../support/cheats/cheating.js';
import { Presigners } from '../../support/cheats/presigning.js';
import { flipBit, tamper } from '../../support/cheats/tamper.js';
import {
  errorAt,
  runParties,
  type TestParty,
  valueAt,
  valuesOf,
} from '../../support/protocol/memory-network.js';
import {
  presignBatchAt,
  quickSetups,
  signItemsAt,
  testMultiplication,
} from '../../support/protocol/protocols.js';
import { verify } from '../../support/protocol/signatures.js';
import { either } from '../../support/torture.js';

const parties = ['alice', 'bob', CHEAT];
const presigners = await Presigners.of(parties, either('ot', 'paillier'));
const { curve, publicKey, states } = presigners;
const COUNT = 3;

const presign = (party: TestParty) => {
  const multiplication = testMultiplication(curve, parties.indexOf(party.self), presigners.by);
  return presignBatchAt(party, parties, states.get(party.self)!, multiplication, 'presign', COUNT);
};

test('every presignature of a batch has its own name, and all sign in one session', async () => {
  const digests = Array.from({ length: COUNT }, () => randomBytes(32));
  let sid: Uint8Array | undefined;
  const outcomes = await runParties(parties, async (party) => {
    const watched = withRun(party, (run) => {
      sid ??= run.sid;
      return {};
    });
    const presignatures = await presign(watched);
    const names = presignatures.map(({ binding }) => toHex(binding.sid));
    const items = presignatures.map((presignature, b) => ({
      presignature,
      publicKey,
      digest: digests[b]!,
    }));
    return {
      names,
      signatures: await signItemsAt(party, items, { gate: async () => {}, receivers: ['alice'] }),
    };
  });
  const expected = digests.map((_, b) => toHex(hash('batch', [sid!, BigInt(b)])));
  for (const party of parties) assert.deepEqual(valueAt(outcomes, party).names, expected);
  for (const [b, { der }] of valueAt(outcomes, 'alice').signatures!.entries())
    assert.ok(verify(curve, publicKey, digests[b]!, der));
});

test('presigning never converts the key share to a BigInt', async (context) => {
  const conversions = context.mock.method(Secret.prototype, 'toBigint').mock;
  const outcomes = await runParties(parties, presign);
  for (const party of parties) {
    assert.equal(valueAt(outcomes, party).length, COUNT);
    assert.ok(conversions.calls.every((call) => call.this !== states.get(party)!.share.x));
  }
});

interface Opening {
  readonly items: readonly Readonly<Record<'R' | 'pk', Point>>[];
}

/** The party sends what `change` makes of its openings. */
const opening =
  (change: (honest: Opening) => Partial<Opening>) =>
  (party: TestParty): TestParty =>
    withRun(party, (run: Run) => ({
      exchange: (round, messages, from) => {
        if (round.name !== 'open') return run.exchange(round, messages, from);
        const altered = [...messages].map(
          ([peer, message]) => [peer, { ...message, ...change(message as Opening) }] as const,
        );
        return run.exchange(round, new Map(altered), from);
      },
    }));

/** The party adds G to a point of presignature `b`. */
const moving = (point: 'R' | 'pk', b: number) =>
  opening(({ items }) => ({
    items: items.with(b, { ...items[b]!, [point]: items[b]![point].add(curve.G) }),
  }));

test('a fault in one presignature names its maker, and nothing is left of the batch', async () => {
  const secretsBefore = Secret.live;
  const outcomes = await runParties(parties, cheatingAs(presign, moving('pk', COUNT - 1)));
  assertNamed(outcomes, /the check of multiplication inputs against R and pk fails/);
  const own = outcomes.get(CHEAT)!;
  if ('value' in own) for (const presignature of own.value) presignature[Symbol.dispose]();
  assert.equal(Secret.live, secretsBefore);
});

/** A batch by `ot`, on a new pairwise setup. Mallory multiplies what `inputsOf` makes of her inputs. */
function batch(
  cheat: (party: TestParty) => TestParty,
  inputsOf = (inputs: readonly ScalarPair[]) => inputs,
  all = (party: TestParty) => party,
) {
  const setups = quickSetups(curve, parties, 'ot');
  const { multiplication } = setups.get(CHEAT)!;
  const cheating = changed(multiplication, {
    respond: (use, message1, inputs) => multiplication.respond(use, message1, inputsOf(inputs)),
  });
  const act = (party: TestParty) => {
    const setup = setups.get(party.self)!;
    const state = sharingState(
      states.get(party.self)!.share,
      party.self === CHEAT ? { ...setup, multiplication: cheating } : setup,
    );
    return presignBatchAt(all(party), parties, state, testMultiplication(curve, 0, 'ot'), 'presign', COUNT);
  };
  return runParties(parties, cheatingAs(act, cheat));
}

// Two signatures with one r_i reveal the key. So can two with one φ_i. A fresh sk_i keeps the share itself
// out of the products.
test('no two presignatures share a nonce, a mask or a summand of the key, in one batch or in two', async () => {
  const values: unknown[] = [];
  for (const _ of ['first batch', 'second batch']) {
    let sent: Opening['items'] = [];
    const outcomes = await batch(
      opening(({ items }) => {
        sent = items;
        return {};
      }),
    );
    const points = [...sent.flatMap(({ R, pk }) => [R, pk]), ...valueAt(outcomes, 'alice').map(({ R }) => R)];
    values.push(...points.map(({ x }) => x));
    for (const presignature of valuesOf(outcomes).flat()) {
      using secret = presignature.reserve();
      values.push(...scalarsIn(secret.bytes));
    }
  }
  assert.equal(new Set(values).size, 2 * COUNT * (3 + 3 * parties.length));
});

const places = [0, COUNT - 1];

test('the key shares must add up to the public key in every presignature', async () => {
  for (const b of places) {
    const outcomes = await batch(moving('pk', b), (inputs) =>
      inputs.with(b, [inputs[b]![0], inputs[b]![1] + 1n]),
    );
    assertNobodyNamed(outcomes, /the key shares of the quorum do not add up to the public key/);
  }
});

test('a party is named that multiplies other inputs than it shows, in any presignature', async () => {
  for (const b of places) {
    const outcomes = await batch(
      (party) => party,
      (inputs) => inputs.with(b, [inputs[b]![0] + 1n, inputs[b]![1]]),
    );
    assertNamed(outcomes, /the check of multiplication inputs against R and pk fails/);
  }
});

test('a session that fails during the last check on a worker thread returns no presignature', async () => {
  const stop = new AbortController();
  const outcomes = await batch((party) =>
    withRun(
      { ...party, session: (options, body) => party.session({ ...options, signal: stop.signal }, body) },
      (run: Run) => ({
        compute: (job, input, options) => {
          const result = run.compute(job, input, options);
          if (job.name === 'check multiples')
            queueMicrotask(() => stop.abort(new MpcError('INTERRUPTED', 'stopped')));
          return result;
        },
      }),
    ),
  );
  assert.equal(errorAt(outcomes, CHEAT).code, 'INTERRUPTED');
});

test('a party is named that opens another R than committed to, although its products fit', async () => {
  const outcomes = await batch(moving('R', 1), (inputs) =>
    inputs.with(1, [inputs[1]![0] + 1n, inputs[1]![1]]),
  );
  assertNamed(outcomes, /the check of commitment to R fails/);
});

test('nobody goes on, and nobody is named, if a party has another view of the commitments', async () => {
  const { intercept } = tamper({ from: CHEAT, round: 'open' }, flipBit('echo'));
  assertNobodyNamed(
    await runParties(parties, presign, { intercept }),
    /view of presign round commit differs/,
  );
});

test('nonces that cancel give no presignature', async () => {
  const outcomes = await batch((party) => party, undefined, cancelling(curve, parties));
  assertNobodyNamed(outcomes, /the nonce point is the identity/);
});
