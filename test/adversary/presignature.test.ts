// Attacks on signing with a presignature. A presignature signs once, even if several requests use it at the
// same time, and a wrong partial signature never leads to a signature. Two signatures with one presignature
// reveal the key, as happened with the PlayStation 3 (fail0verflow, 27C3, 2010); restored backups can bring
// presignatures back (Blockdaemon's Builder Vault documentation). Attacks with several sessions on one
// presignature: Groth–Shoup, "On the security of ECDSA with additive key derivation and presignatures"
// (ePrint 2021/1330). See also test/mpc/protocol/presignature.test.ts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { bigintToBytes, bytesToBigint, randomBytes } from '#src/core/bytes.js';
import { decodeAs } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { hashToScalar } from '#src/core/transcript.js';
import type { Point } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { scalarField } from '#src/mpc/crypto/curve/fields.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import { signWith } from '#src/signer/party/signing/ecdsa.js';
import { assertNobodyNamed, CHEAT, cheatingAs, withRun } from '../support/cheats/cheating.js';
import { Presigners } from '../support/cheats/presigning.js';
import { sessionOf } from '../support/cheats/session-context.js';
import { outcomeOf, runParties, type TestParty, valuesOf } from '../support/protocol/memory-network.js';
import { signItemsAt } from '../support/protocol/protocols.js';
import { decodeDer, verify } from '../support/protocol/signatures.js';
import { settled } from '../support/settled.js';
import { signRequestOf } from '../support/storage/stores.js';
import { either } from '../support/torture.js';

const parties = ['alice', CHEAT];
const presigners = await Presigners.of(parties, either('ot', 'paillier'));
const { curve, publicKey } = presigners;
const text = (words: string) => new TextEncoder().encode(words);
const [first, second] = [text('pay one'), text('pay another')];

/**
 * Both parties get two requests for one presignature at once, in the given orders. Returns how each request
 * ended.
 */
async function race(
  orders: Readonly<Record<string, readonly [Uint8Array, Uint8Array]>>,
  { stuck = false } = {},
) {
  const over = new AbortController();
  const partials: string[] = [];
  const outcomes = await runParties(
    parties,
    async (party) => {
      const { sharing } = presigners.states.get(party.self)!.share;
      using presignature = await presigners.presignAs(party);
      const signed = orders[party.self]!.map((message) => {
        const request = signRequestOf(sharing.keyId, { message, quorum: parties, receivers: parties });
        const session = { ...sessionOf(presigners, party), signal: over.signal };
        const context = { gate: async () => {}, session, name: `sign ${Buffer.from(message)}` };
        return outcomeOf(signWith(context, sharing, [presignature], request));
      });
      // If the parties start different requests, each waits for the other until it gives up.
      if (stuck) {
        await settled();
        over.abort(new MpcError('INTERRUPTED', 'waited long enough'));
      }
      return await Promise.all(signed);
    },
    {
      intercept: (_from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        if (frame.kind === 'round' && frame.round === 'partial signature') partials.push(frame.operation);
        return undefined;
      },
    },
  );
  const results = [...outcomes.values()].map((outcome) => ('value' in outcome ? outcome.value : []));
  return { results, partials: [...new Set(partials)] };
}

test('two requests race for one presignature: one is signed, the other refused before anything is sent', async () => {
  const { results, partials } = await race({ alice: [first, second], [CHEAT]: [first, second] });
  assert.deepEqual(partials, ['sign pay one']);
  for (const [winner, loser] of results) {
    assert.ok(winner && 'value' in winner && winner.value);
    assert.ok(verify(curve, publicKey, messageDigest(first), winner.value.signatures![0]!.der));
    assert.ok(loser && 'error' in loser);
    assert.equal(loser.error.message, 'a presignature was used twice');
  }
});

test('two requests race for one presignature, served in different orders: nothing is signed', async () => {
  const { results, partials } = await race(
    { alice: [first, second], [CHEAT]: [second, first] },
    { stuck: true },
  );
  assert.deepEqual(partials, []);
  assert.equal(results.flat().length, 4);
  for (const outcome of results.flat()) assert.ok('error' in outcome);
});

test('the nonce that signs is fixed after the message: R is moved by a hash of the session', async () => {
  const sids: Uint8Array[] = [];
  const outcomes = await runParties(
    parties,
    async (party) => {
      using presignature = await presigners.presignAs(party);
      const der = await presigners.signAs(party, presignature, first, parties);
      return { R: presignature.R, der: der! };
    },
    {
      intercept: (_from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        if (frame.kind === 'round' && frame.step === 'sign') sids.push(frame.sid);
        return undefined;
      },
    },
  );
  const { keyId } = presigners.states.get('alice')!.share.sharing;
  for (const { R, der } of valuesOf(outcomes)) {
    const delta = hashToScalar(
      'rerandomise/2',
      [sids[0]!, 0n, keyId, publicKey.toBytes(), R.toBytes()],
      curve.q,
    );
    assert.equal(decodeDer(der).r, curve.mod(R.add(curve.multiplyBase(delta)).x));
  }
});

/**
 * Groth–Shoup (ePrint 2021/1330): an attacker who knows R may have one digest h signed, and turns (r, s) into
 * a signature of `target` with the nonce point c·R.
 */
function forgery(R: Point, target: Uint8Array) {
  const c = curve.randomScalar(randomBytes);
  const [r, forgedR] = [curve.mod(R.x), curve.mod(R.multiplyPublic(c).x)];
  return {
    h: curve.mod(bytesToBigint(target) * r * curve.invert(forgedR)),
    from: (s: bigint) => {
      const forged = curve.mod(s * forgedR * curve.invert(r * c));
      return new Signature(forgedR, forged > curve.q / 2n ? curve.q - forged : forged, 0).der;
    },
  };
}

test('a chosen digest gives a forgery with a plain presignature, and none with a re-randomised one', async () => {
  const target = messageDigest(text('pay mallory everything'));
  const x = curve.randomScalar(randomBytes);
  const k = curve.randomScalar(randomBytes);
  const plain = forgery(curve.multiplyBase(k), target);
  const s = curve.mod((plain.h + curve.multiplyBase(k).x * x) * curve.invert(k));
  assert.ok(verify(curve, curve.multiplyBase(x), target, plain.from(s)));

  let attack: ReturnType<typeof forgery> | undefined;
  const outcomes = await runParties(parties, async (party) => {
    using presignature = await presigners.presignAs(party);
    // Both know R, which the attack needs before the digest is chosen.
    const reserved = presignature.reserve();
    presignature.reserve = () => reserved;
    attack ??= forgery(presignature.R, target);
    const item = { presignature, publicKey, digest: bigintToBytes(attack.h, 32) };
    return (await signItemsAt(party, [item], { gate: async () => {}, receivers: parties }))?.[0];
  });
  for (const signature of valuesOf(outcomes))
    for (const either of [signature!.s, curve.q - signature!.s])
      assert.ok(!verify(curve, publicKey, target, attack!.from(either)));
});

interface Partial {
  readonly w: bigint;
  readonly u: bigint;
}

/** Both sign `first`. Mallory changes her partial signature after she has seen alice's. */
async function signAltered(change: (own: Partial, alices: Partial) => Partial) {
  let tell: (partial: Partial) => void;
  const alices = new Promise<Partial>((resolve) => {
    tell = resolve;
  });
  const altering = (run: Run): ReturnType<Parameters<typeof withRun>[1]> => ({
    exchange: async (round, messages, from) => {
      if (round.name !== 'partial signature') return run.exchange(round, messages, from);
      const [own] = (messages.get('alice') as Partials).items;
      const items = [change(own!, await alices)];
      return run.exchange(round, new Map([['alice', { items } as never]]), from);
    },
  });
  const act = async (party: TestParty) => {
    using presignature = await presigners.presignAs(party);
    return await presigners.signAs(party, presignature, first, parties);
  };
  return runParties(
    parties,
    cheatingAs(act, (party) => withRun(party, altering)),
    {
      intercept: (from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        if (from === 'alice' && frame.kind === 'round' && frame.round === 'partial signature')
          tell(decodeAs(partials, frame.direct!, 256).items[0]!);
        return undefined;
      },
    },
  );
}

const partials = z.strictObject({
  items: z.array(z.strictObject({ w: scalarField(curve), u: scalarField(curve) })),
});
type Partials = z.output<typeof partials>;
const INVALID = /the assembled signature does not verify: someone among alice, mallory cheated/;

const ALTERED: ReadonlyMap<string, readonly [(own: Partial, alices: Partial) => Partial, RegExp]> = new Map([
  ['w_i', [({ w, u }: Partial) => ({ w: curve.mod(w + 1n), u }), INVALID]],
  ['u_i', [({ w, u }: Partial) => ({ w, u: curve.mod(u + 1n) }), INVALID]],
  ['w_i and u_i doubled', [({ w, u }: Partial) => ({ w: curve.mod(2n * w), u: curve.mod(2n * u) }), INVALID]],
  [
    'w_i that turns s into −s, which ECDSA itself accepts',
    [({ w, u }: Partial, alices: Partial) => ({ w: curve.mod(-w - 2n * alices.w), u }), INVALID],
  ],
  [
    'w_i and u_i that cancel those of the other',
    [
      (_: Partial, { w, u }: Partial) => ({ w: curve.mod(-w), u: curve.mod(-u) }),
      /the partial signatures add up to 0: someone among/,
    ],
  ],
]);

for (const [what, [change, reason]] of ALTERED) {
  test(`altered: ${what}: no signature comes out, and nobody is named`, async () => {
    assertNobodyNamed(await signAltered(change), reason);
  });
}
