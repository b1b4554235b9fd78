/**
 * Fuzzes the message of every round of every protocol, by mutating its bytes and its structure. The result
 * must be undecodable, or be a value of the round's schema that encodes to the same bytes. The original
 * messages come from generating, refreshing and signing with a real key.
 */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import type { z } from 'zod';
import { decode, decodeAs, encode, encodeAs, type PlainData, UndecodableError } from '#src/core/codec.js';
import { type Policy, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { agreeOnSharing, agreeOnSharingRounds } from '#src/mpc/protocol/agree-on-sharing.js';
import { announceRounds, backupRounds } from '#src/mpc/protocol/backup-step.js';
import { dkgRounds } from '#src/mpc/protocol/dkg.js';
import { completePending, pendingRounds } from '#src/mpc/protocol/pending.js';
import { presignRounds } from '#src/mpc/protocol/presign.js';
import { refresh, refreshRounds } from '#src/mpc/protocol/refresh.js';
import { decodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { AnyRound } from '#src/mpc/protocol/session/run.js';
import { setupRounds } from '#src/mpc/protocol/setup.js';
import { signRounds } from '#src/mpc/protocol/sign.js';
import {
  allocatedBy,
  anythingFor,
  cases,
  plainData,
  spoiledData,
  unlessRefused,
} from '../support/input/fuzz.js';
import { hashedBackups } from '../support/protocol/hashed-backups.js';
import { type Intercept, runParties, valuesOf } from '../support/protocol/memory-network.js';
import {
  copyOf,
  presignAt,
  quickKey,
  setUpAt,
  signAt,
  testMultiplication,
  UNRECORDED,
} from '../support/protocol/protocols.js';

const curve = curveByName('secp256k1');
const PARTIES = ['alice', 'bob'];
const POLICY: Policy = parsePolicy({ and: PARTIES }, PARTIES);
const MULTIPLICATION = testMultiplication(curve, 0);

/** The encoded parts of the message that alice sent in each round. */
const sent = new Map<string, { broadcast?: Uint8Array; direct?: Uint8Array }>();

const roundNameOf = (round: { readonly step: string; readonly name: string }) =>
  `${round.step}/${round.name}`;

const listen: Intercept = (from, _to, bytes) => {
  const frame = decodeFrame(bytes);
  if (from !== 'alice' || frame.kind !== 'round') return undefined;
  const { broadcast, direct } = frame;
  sent.set(roundNameOf({ step: frame.step, name: frame.round }), {
    ...(broadcast && { broadcast }),
    ...(direct && { direct }),
  });
  return undefined;
};

before(async () => {
  const states = await quickKey(curve, POLICY, PARTIES, { intercept: listen });
  const act = async (party: Parameters<typeof presignAt>[0]) => {
    const multiplication = testMultiplication(curve, PARTIES.indexOf(party.self));
    const { share } = states.get(party.self)!;
    const backups = hashedBackups(party.self);
    const rounds = refreshRounds(share.sharing, multiplication, backups);
    using refreshed = await party.session({ rounds }, (run) =>
      refresh(run, share, multiplication, UNRECORDED, undefined, backups),
    );
    // Sign once for each receiver. Alice sends a partial signature when bob is the receiver, and an answer
    // when she is the receiver.
    for (const receiver of PARTIES) {
      const name = `for ${receiver}`;
      using presignature = await presignAt(party, PARTIES, refreshed, multiplication, `presign ${name}`);
      await signAt(party, presignature, refreshed.share, new Uint8Array(8), [receiver], `sign ${name}`);
    }
    const { epoch, shid } = share.sharing;
    const setups = [new Uint8Array(32)];
    const loadShare = () => copyOf(share);
    const stored = { epoch, shid, parties: PARTIES, confirmed: false, pending: true, setups, loadShare };
    const settling = { operation: 'settle', rounds: agreeOnSharingRounds(curve), sharings: [stored] };
    await party.session(settling, (run) => agreeOnSharing(run, curve, [stored]));
    await party.session({ operation: 'pending', rounds: pendingRounds(curve) }, (run) =>
      completePending(run, curve, { pending: [shid], holds: () => true, loadShare }),
    );
    return share.sharing;
  };
  const sharings = valuesOf(await runParties(PARTIES, act, { intercept: listen }));
  for (const state of states.values()) state[Symbol.dispose]();
  assert.deepEqual(
    refreshRounds(sharings[0]!, MULTIPLICATION)
      .map(roundNameOf)
      .filter((place) => !sent.has(place)),
    [],
  );
});

const SHARING = { curve, policy: POLICY } as Parameters<typeof refreshRounds>[0];
const WITH_BACKUPS = { policy: POLICY, backups: hashedBackups('alice') };

const ROUNDS: readonly AnyRound[] = [
  ...announceRounds(WITH_BACKUPS),
  ...backupRounds(WITH_BACKUPS),
  ...dkgRounds({ curve, policy: POLICY }),
  ...setupRounds(MULTIPLICATION),
  ...Object.values(presignRounds(MULTIPLICATION, 1)),
  ...signRounds(curve, 1),
  ...agreeOnSharingRounds(curve),
  ...pendingRounds(curve),
  ...refreshRounds(SHARING, MULTIPLICATION).filter(({ step }) => step === 'refresh'),
];

const isRefusal = (error: unknown): boolean => error instanceof UndecodableError;

async function fuzz(
  { maxBytes }: AnyRound,
  schema: z.ZodType,
  honest: Uint8Array | undefined,
): Promise<void> {
  assert.ok(honest, 'it was sent');
  assert.deepEqual(encodeAs(schema, decodeAs(schema, honest, maxBytes)), honest);
  const shapes = spoiledData(fc.constant(decode(honest, maxBytes)), plainData);
  const bytes = fc.oneof(anythingFor(fc.constant(honest)), shapes.map(encodeOrNothing));
  await fc.assert(
    fc.property(bytes, (message) => {
      const value = unlessRefused(() => decodeAs(schema, message, maxBytes), isRefusal);
      if (value !== undefined) assert.deepEqual(encodeAs(schema, value), message);
    }),
    cases(100),
  );
}

for (const round of ROUNDS) {
  for (const part of ['broadcast', 'direct'] as const) {
    const schema = round[part];
    if (schema === undefined) continue;

    test(`${roundNameOf(round)}, ${part} part`, () =>
      fuzz(round, schema, sent.get(roundNameOf(round))?.[part]));
  }
}

test('the setup of ot, in both roles', async () => {
  const messages: RoundFrame[] = [];
  const intercept: Intercept = (_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'round' && frame.step === 'ot') messages.push(frame);
    return undefined;
  };
  const multiplication = testMultiplication(curve, 0, 'ot');
  const outcomes = await runParties(PARTIES, (party) => setUpAt(party, multiplication), { intercept });
  for (const setup of valuesOf(outcomes)) setup[Symbol.dispose]();
  assert.equal(messages.length, 4);
  for (const { round: name, direct } of messages) {
    const round = multiplication.setupRounds.find((each) => each.name === name)!;
    await fuzz(round, round.direct!, direct!);
  }
});

/**
 * Encodes the data, or returns no bytes if the mutated data contains a value that cannot be encoded, such as
 * a fraction.
 */
function encodeOrNothing(plain: PlainData): Uint8Array {
  try {
    return encode(plain);
  } catch {
    return new Uint8Array();
  }
}

test('a message that is longer than its round allows is refused before it is decoded', () => {
  for (const round of ROUNDS) {
    for (const schema of [round.broadcast, round.direct]) {
      if (schema === undefined) continue;
      const long = encode(new Uint8Array(4 * 1024 * 1024 - 100));
      const allocated = allocatedBy(() =>
        assert.throws(() => decodeAs(schema, long, round.maxBytes), isRefusal),
      );
      assert.ok(allocated < 1024, `${roundNameOf(round)}: ${allocated} bytes`);
    }
  }
});
