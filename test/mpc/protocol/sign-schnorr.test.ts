// Sessions of FROST: nested policies, derived keys, who is blamed, and when partial signatures are sent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ED25519_TORSION_SUBGROUP, ed25519 } from '@noble/curves/ed25519.js';
import { schnorr } from '@noble/curves/secp256k1.js';
import { fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { decode, encode, type PlainData } from '#src/core/codec.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { short } from '#src/mpc/crypto/schnorr/suites.js';
import type { KeyShare } from '#src/mpc/protocol/key-share.js';
import { fromStoredPartial, toStoredPartial } from '#src/mpc/protocol/partial-signature.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import {
  type SchnorrItem,
  type SchnorrPartial,
  type StoredSchnorrItem,
  schnorrRoundsAgain,
  signSchnorrAgain,
  storedSchnorrDescriptor,
} from '#src/mpc/protocol/sign-schnorr.js';
import { assertNamed, assertNobodyNamed, CHEAT } from '../../support/cheats/cheating.js';
import { errorAt, type Intercept, runParties, valueAt } from '../../support/protocol/memory-network.js';
import { keygenAt } from '../../support/protocol/protocols.js';
import { schnorrItem, signSchnorrAt } from '../../support/protocol/schnorr.js';

/** The leaves are not in the order of their names. */
const PARTIES = ['alice', 'bob', 'charlie', 'dave', CHEAT];
const POLICY = parsePolicy(
  { and: [CHEAT, { threshold: 2, of: ['dave', { or: ['charlie', 'bob'] }, 'alice'] }] },
  PARTIES,
);
const QUORUM = ['alice', 'bob', CHEAT];

/** Changes the frames of a round that the cheat sends to `victims`. */
const changing =
  (round: string, change: (frame: RoundFrame) => Partial<RoundFrame>, victims = QUORUM): Intercept =>
  (from, to, bytes) => {
    const frame = decodeFrame(bytes) as RoundFrame;
    const isHit = from === CHEAT && victims.includes(to) && frame.round === round;
    return isHit ? [encodeFrame({ ...frame, ...change(frame) })] : undefined;
  };

const edited = <T>(bytes: Uint8Array | null | undefined, edit: (value: T) => PlainData): Uint8Array =>
  encode(edit(decode(bytes!, 1 << 16) as T));

type Nonces = { D: Uint8Array; E: Uint8Array }[];
const withNonces = (edit: (list: Nonces) => PlainData, victims?: PartyName[]): Intercept =>
  changing('nonces', ({ broadcast }) => ({ broadcast: edited(broadcast, edit) }), victims);
const withShares = (edit: (z: Uint8Array[]) => PlainData): Intercept =>
  changing('partial signature', ({ direct }) => ({
    direct: edited<{ z: Uint8Array[] }>(direct, ({ z }) => ({ z: edit(z) })),
  }));
const wrongLast = withShares((z) => z.with(-1, z.at(-1)!.with(-1, z.at(-1)!.at(-1)! ^ 1)));

const keys = await Promise.all(
  (['Ed25519', 'BIP-340'] as const).map(async (name) => {
    const curve = curveByName(name);
    return { name, curve, made: await runParties(PARTIES, (party) => keygenAt(party, curve, POLICY)) };
  }),
);

for (const { name, curve, made } of keys) {
  const shareOf = (party: PartyName): KeyShare => valueAt(made, party);
  const { sharing } = shareOf('alice');
  const two = (): SchnorrItem[] => [schnorrItem(sharing), schnorrItem(sharing, 5n)];

  const assertValid = (signatures: readonly Signature[] | undefined, items: readonly SchnorrItem[]): void => {
    const judge = name === 'Ed25519' ? ed25519 : schnorr;
    assert.equal(signatures?.length, items.length);
    for (const [b, { M, K }] of items.entries()) assert.ok(judge.verify(signatures[b]!.bytes, M, short(K)));
  };

  /**
   * A session of the usual quorum. `released` are the honest parties that were about to send their partial
   * signatures.
   */
  async function session(intercept: Intercept, receivers = ['alice']) {
    const [items, released] = [two(), new Set<PartyName>()];
    const outcomes = await runParties(
      QUORUM,
      (party) =>
        signSchnorrAt(party, shareOf(party.self), items, {
          receivers,
          gate: async () => void (party.self === CHEAT || released.add(party.self)),
        }),
      { intercept },
    );
    return { outcomes, released };
  }

  test(`${name}: every quorum of a nested policy signs, under the key and derived keys`, async () => {
    const offsets = [
      0n,
      1n,
      curve.q - 1n,
      ...Array.from({ length: 5 }, () => curve.randomScalar(randomBytes)),
    ];
    const secrets = Secret.live;
    for (const pair of ['alice bob', 'alice charlie', 'alice dave', 'bob dave', 'charlie dave']) {
      const items = offsets.map((offset) => schnorrItem(sharing, offset));
      const receivers = pair.split(' ');
      const outcomes = await runParties([...receivers, CHEAT], (party) =>
        signSchnorrAt(party, shareOf(party.self), items, { gate: async () => {}, receivers }),
      );
      for (const receiver of receivers) assertValid(valueAt(outcomes, receiver), items);
      assert.equal(valueAt(outcomes, CHEAT), undefined);
    }
    assert.equal(Secret.live, secrets, 'nonces are left');
  });

  test(`${name}: no nonce serves twice, in a session or in the next one`, async () => {
    const item = schnorrItem(sharing);
    const points: string[] = [];
    const intercept: Intercept = (from, to, bytes) => {
      const { round, broadcast } = decodeFrame(bytes) as RoundFrame;
      if (round === 'nonces' && from === 'alice' && to === 'bob')
        points.push(...(decode(broadcast!, 1 << 16) as Nonces).flatMap(({ D, E }) => [toHex(D), toHex(E)]));
      return undefined;
    };
    for (let round = 0; round < 2; round += 1)
      await runParties(
        QUORUM,
        (party) =>
          signSchnorrAt(party, shareOf(party.self), [item, item], {
            gate: async () => {},
            receivers: ['bob'],
          }),
        { intercept },
      );
    assert.equal(new Set(points).size, 8);
  });

  test(`${name}: the sender of any wrong partial signature is blamed, and no signature is returned`, async () => {
    const { outcomes } = await session(wrongLast);
    const { code, culprits } = errorAt(outcomes, 'alice');
    assert.deepEqual([code, culprits], ['PROTOCOL', [CHEAT]]);
    assert.equal(errorAt(outcomes, 'bob').code, 'UNDECIDED');
    const forAll = errorAt((await session(wrongLast, QUORUM)).outcomes, 'alice');
    assert.deepEqual([forAll.code, forAll.culprits], ['UNDECIDED', [CHEAT]]);
  });

  test(`${name}: the sender of a partial signature of q or more, or of a list of another length, is blamed`, async () => {
    const q = fromHex(curve.q.toString(16))!;
    for (const edit of [
      (z: Uint8Array[]) => z.with(0, q),
      (z: Uint8Array[]) => z.slice(1),
      (z: Uint8Array[]) => [...z, z[0]!],
    ]) {
      const { code, culprits } = errorAt((await session(withShares(edit))).outcomes, 'alice');
      assert.deepEqual([code, culprits], ['PROTOCOL', [CHEAT]]);
    }
  });

  test(`${name}: the sender of undecodable nonce points is blamed, and no partial signature is sent`, async () => {
    const outside = (point: Uint8Array): Uint8Array =>
      name === 'Ed25519'
        ? Uint8Array.of(
            0xed,
            ...ed25519.Point.fromBytes(point.subarray(1))
              .add(ed25519.Point.fromHex(ED25519_TORSION_SUBGROUP[1]!))
              .toBytes(),
          )
        : new Uint8Array(33).fill(0xff).with(0, 2);
    for (const edit of [
      (list: Nonces) => list.with(1, { ...list[1]!, D: outside(list[1]!.D) }),
      (list: Nonces) => list.with(0, { ...list[0]!, E: outside(list[0]!.E) }),
      (list: Nonces) => list.slice(1),
    ]) {
      const { outcomes, released } = await session(withNonces(edit));
      assertNamed(outcomes, /nonces/);
      assert.equal(released.size, 0);
    }
  });

  test(`${name}: if one signer gets other nonce points, nobody is blamed and no partial signature is sent`, async () => {
    const { outcomes, released } = await session(withNonces((list) => list.toReversed(), ['bob']));
    assertNobodyNamed(outcomes, /nonces/);
    assert.equal(released.size, 0);
  });

  test(`${name}: signers with other messages or keys do not begin`, async () => {
    const [item, other] = two() as [SchnorrItem, SchnorrItem];
    for (const changed of [
      { ...item, digest: other.digest },
      { ...item, K: other.K },
    ]) {
      const outcomes = await runParties(QUORUM, (party) =>
        signSchnorrAt(party, shareOf(party.self), [party.self === 'bob' ? changed : item], {
          gate: async () => {},
          receivers: ['alice'],
        }),
      );
      assert.equal(errorAt(outcomes, 'alice').code, 'DISAGREEMENT');
    }
  });

  /** A session in which all signers store their partial signatures, and none is sent. */
  async function cutOff(items: readonly SchnorrItem[]): Promise<ReadonlyMap<PartyName, StoredSchnorrItem[]>> {
    const stored = new Map<PartyName, StoredSchnorrItem[]>();
    const intercept: Intercept = (from, _to, bytes) => {
      const { round } = decodeFrame(bytes) as RoundFrame;
      if (round === 'ready' && !stored.has(from)) early.push(from);
      if (round === 'partial signature') early.push(from);
      return undefined;
    };
    const early: PartyName[] = [];
    await runParties(
      QUORUM,
      (party) => {
        let names: readonly Uint8Array[] = [];
        const made = async (shares: readonly SchnorrPartial[]): Promise<boolean> => {
          await new Promise((resolve) => setTimeout(resolve, 20));
          const read = shares.map(
            (share) => fromStoredPartial(curve, toStoredPartial(share)) as SchnorrPartial,
          );
          stored.set(
            party.self,
            items.map((item, b) => ({ ...item, partial: read[b]!, name: names[b]! })),
          );
          return true;
        };
        return signSchnorrAt(party, shareOf(party.self), items, {
          receivers: QUORUM,
          named: (given) => {
            names = given;
          },
          keeper: { made, signed: () => undefined },
          gate: async () => Promise.reject(new MpcError('INTERRUPTED', 'cut off')),
        });
      },
      { intercept },
    );
    assert.deepEqual(early, [], 'a message has left too early');
    return stored;
  }

  const again = (
    itemsOf: (party: PartyName) => readonly StoredSchnorrItem[],
    intercept: Intercept = () => undefined,
  ) =>
    runParties(
      QUORUM,
      (party) => {
        const items = itemsOf(party.self);
        const options = {
          descriptor: storedSchnorrDescriptor(items),
          rounds: schnorrRoundsAgain(curve, items.length),
        };
        return party.session(options, (run) =>
          signSchnorrAgain(run, items, { gate: async () => {}, receivers: ['alice'] }),
        );
      },
      { intercept },
    );

  test(`${name}: stored partial signatures finish a session, always with the same signatures, and a wrong one is named`, async () => {
    const items = two();
    const stored = await cutOff(items);
    const finished = async () => valueAt(await again((party) => stored.get(party)!), 'alice');
    const signatures = await finished();
    assertValid(signatures, items);
    assert.deepEqual(await finished(), signatures);
    const { code, culprits } = errorAt(await again((party) => stored.get(party)!, wrongLast), 'alice');
    assert.deepEqual([code, culprits], ['PROTOCOL', [CHEAT]]);
  });

  test(`${name}: stored partial signatures of two sessions do not meet`, async () => {
    const items = two();
    const [first, second] = [await cutOff(items), await cutOff(items)];
    const outcomes = await again((party) => (party === 'bob' ? second : first).get(party)!);
    assert.equal(errorAt(outcomes, 'alice').code, 'DISAGREEMENT');
  });
}
