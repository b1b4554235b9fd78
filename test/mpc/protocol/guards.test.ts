// Checks of the protocols that no honest run reaches: wrong arguments, damaged state, and steps that fail.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { concatBytes, fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { decode, encode, UndecodableError } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { derivePrivateKey, isPrivateKey } from '#src/mpc/backup/hpke.js';
import { challenge } from '#src/mpc/backup/pve.js';
import {
  oaepEncode,
  privateKeyFromPem,
  recipientFromPoint,
  recoveryKeyOf,
  shortForm,
} from '#src/mpc/backup/recipient.js';
import { MAX_TRUSTEES, recipientFromBytes, recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { proofContext } from '#src/mpc/crypto/zk/context.js';
import { agreeOnSharing, agreeOnSharingRounds } from '#src/mpc/protocol/agree-on-sharing.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { type KeyShare, makeKeyShare } from '#src/mpc/protocol/key-share.js';
import { proveFac } from '#src/mpc/protocol/multiplication/paillier-jobs.js';
import { fromStoredPartial, toStoredPartial } from '#src/mpc/protocol/partial-signature.js';
import { presign } from '#src/mpc/protocol/presign.js';
import { reshare, reshareRounds } from '#src/mpc/protocol/reshare.js';
import { decodeFrame, encodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import type { SessionOptions } from '#src/mpc/protocol/session/session.js';
import { isShareOf } from '#src/mpc/protocol/share-check.js';
import { schnorrRoundsAgain, signSchnorrAgain } from '#src/mpc/protocol/sign-schnorr.js';
import { decodedField, isSameSharing, recordOf, sharingOfRecord } from '#src/mpc/protocol/stored-sharing.js';
import { checkSuccession, type KnownSharing, nextEpoch } from '#src/mpc/protocol/succession.js';
import { Recording } from '../../support/cheats/recording.js';
import { allShares } from '../../support/protocol/backups.js';
import { errorAt, type Intercept, runParties, valuesOf } from '../../support/protocol/memory-network.js';
import { testRingPedersen } from '../../support/protocol/primes.js';
import { presignAt, quickKey, quickSetups, testMultiplication } from '../../support/protocol/protocols.js';
import { schnorrItem, signSchnorrAt } from '../../support/protocol/schnorr.js';

const THREE = ['alice', 'bob', 'charlie'];
const TWO = ['alice', 'bob'];
const policy = parsePolicy({ threshold: 2, of: THREE }, THREE);
const curve = curveByName('P-256');

const sharesAt = (epoch: number): KeyShare[] =>
  allShares('BIP-340', policy, { secret: 5n, epoch }).map(({ subject, x }) =>
    makeKeyShare(subject, subject.party, Secret.own(x)),
  );
const shares = sharesAt(1);
const shareOf = (party: string): KeyShare => shares[THREE.indexOf(party)]!;
const { sharing } = shareOf('alice');
const item = schnorrItem(sharing);
const knownAt = (epoch: number, confirmed: boolean): KnownSharing => ({
  sharing: sharesAt(epoch)[0]!.sharing,
  confirmed,
});

/** The message of alice's error in a session with bob. */
const failureOf = async (
  body: (run: Run) => Promise<unknown>,
  options: Partial<SessionOptions> = {},
): Promise<string> =>
  errorAt(await runParties(TWO, (party) => party.session(options, body)), 'alice').message;

test('a session makes 1 to 64 presignatures', async () => {
  const input = {
    share: shareOf('alice'),
    setup: quickSetups(curve, TWO, 'ot').get('alice')!,
    multiplication: testMultiplication(curve, 0, 'ot'),
  };
  for (const count of [0, 65])
    assert.match(await failureOf((run) => presign(run, input, count)), /presignatures in one session/);
});

test('FROST refuses a quorum with a spare signer', async () => {
  const ended = await runParties(THREE, (party) =>
    signSchnorrAt(party, shareOf(party.self), [item], { gate: async () => {}, receivers: TWO }),
  );
  assert.match(errorAt(ended, 'alice').message, /the quorum is not reduced/);
});

test('stored partial signatures of different nonces are not sent', async () => {
  const share = { R: item.K, z: 1n, peers: new Map() };
  const delivery = { receivers: TWO, gate: async () => assert.fail('about to send') };
  const again = (run: Run) =>
    signSchnorrAgain(run, [{ ...item, partial: share, name: randomBytes(32) }], delivery);
  assert.match(
    await failureOf(again, { rounds: schnorrRoundsAgain(sharing.curve, 1) }),
    /view of schnorr round ready differs/,
  );
});

test('receivers send each other no answer', async () => {
  const recording = new Recording();
  valuesOf(
    await runParties(
      TWO,
      (party) => signSchnorrAt(party, shareOf(party.self), [item], { gate: async () => {}, receivers: TWO }),
      recording,
    ),
  );
  assert.deepEqual(
    recording.between('alice', 'bob').map(({ frame }) => frame.round),
    ['nonces', 'ready', 'partial signature'],
  );
});

for (const isStored of [false, true])
  for (const receivers of [['alice'], TWO])
    test(`a partial signature for ${receivers.join(' and ')} counts as used at once, unless it is stored (${isStored}) and stays`, async () => {
      const intercept: Intercept = (from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        const isHit = from === 'bob' && frame.kind === 'round' && frame.round === 'partial signature';
        return isHit ? [encodeFrame({ ...frame, direct: encode(0) })] : undefined;
      };
      const used = new Set<string>();
      const keeper = { made: async () => isStored, signed: () => undefined };
      await runParties(
        TWO,
        (party) =>
          signSchnorrAt(party, shareOf(party.self), [item], {
            receivers,
            keeper,
            gate: async () => void used.add(party.self),
          }),
        { intercept },
      );
      assert.equal(used.has('alice'), !isStored || receivers.includes('bob'));
    });

test('a partial signature of ECDSA is read as it was stored', () => {
  const { R, ...scalars } = fromStoredPartial(curve, toStoredPartial({ R: curve.G, w: 2n, u: 3n }));
  assert.deepEqual([R.equals(curve.G), scalars], [true, { w: 2n, u: 3n }]);
});

test('a quorum agrees neither on a pending key nor on a sharing that is not stored', async () => {
  const stored = { ...sharing, confirmed: false, pending: true, setups: [], loadShare: () => assert.fail() };
  const options = { rounds: agreeOnSharingRounds(curve), sharings: [sharing] };
  assert.match(await failureOf((run) => agreeOnSharing(run, curve, [stored]), options), /the key is pending/);
  assert.match(await failureOf((run) => agreeOnSharing(run, curve, []), options), /does not hold/);
  assert.match(await failureOf((run) => agreeOnSharing(run, curve, [stored])), /does not hold/);
});

/** charlie gives up the key. */
const succession = { old: sharing, policy: parsePolicy({ and: TWO }, TWO), holders: THREE, lost: [] };
const inForce = { sharing, confirmed: true };
const resharing = (
  known: (self: string) => KnownSharing[],
  confirm = (_self: string): void => {},
  options = {},
) =>
  runParties(
    THREE,
    ({ self, session }) =>
      session({ rounds: reshareRounds(succession) }, (run) =>
        reshare(run, succession, shareOf(self), known(self), {
          beforeDealing: async () => {},
          note: () => {},
          store: async () => {},
          confirm: () => confirm(self),
        }),
      ),
    options,
  );

test('a party tells of the confirmed sharing, however many later attempts it knows', async () => {
  const attempts = Array.from({ length: 16 }, (_, at) => knownAt(2 + at, false));
  const ended = await resharing((self) => (self === 'alice' ? [...attempts, inForce] : []));
  assert.deepEqual(
    valuesOf(ended).map(({ epoch }) => epoch),
    [18, 18, 18],
  );
});

test('a resharing fails at a party that cannot erase its old share', async () => {
  for (const party of ['alice', 'charlie']) {
    const ended = await resharing(
      () => [inForce],
      (self) => {
        if (self === party) throw new MpcError('FILE', 'the disk is full');
      },
    );
    assert.equal(errorAt(ended, party).code, 'FILE');
  }
});

test('a dealer is named who withholds a share, or deals one to a party that leaves', async () => {
  for (const victim of ['alice', 'charlie']) {
    const intercept: Intercept = (from, to, bytes) => {
      const frame = decodeFrame(bytes);
      if (from !== 'bob' || to !== victim || frame.kind !== 'round' || frame.round !== 'open')
        return undefined;
      return [
        encodeFrame({ ...frame, direct: encode({ share: to === 'alice' ? null : curve.scalarBytes(1n) }) }),
      ];
    };
    const { culprits, message } = errorAt(await resharing(() => [inForce], undefined, { intercept }), victim);
    assert.deepEqual(culprits, ['bob']);
    assert.match(message, /share against its commitments/);
  }
});

test('an earlier sharing neither confirms the one in force nor prevents its replacement', () => {
  const earlier = knownAt(0, true);
  assert.throws(() => checkSuccession(succession, THREE, [earlier]), /no participant has seen epoch 1/);
  checkSuccession(succession, ['alice'], [earlier, inForce]);
});

test('attempts do not carry the epoch beyond the limit of the confirmed one', async () => {
  const epochs = new Map(TWO.map((party) => [party, 1000]));
  assert.match(
    await failureOf((run) => nextEpoch(run, 1000, epochs, 0)),
    /has not seen epoch 1000 confirmed/,
  );
});

test('sharings with one shid differ if another field does', () => {
  assert.equal(isSameSharing(sharing, { ...sharing, epoch: 2 }), false);
});

test('a party outside the sharing has no share', () => {
  assert.throws(() => makeKeyShare(sharing, 'zoe', shareOf('alice').x), { code: 'BUG' });
});

test('a share that has been checked costs no second multiplication', (t) => {
  const [X, x] = [curve.multiplyBase(7n), Secret.fromBigint(7n, 32)];
  const { mock } = t.mock.method(curve, 'multiplyBase');
  assert.deepEqual([isShareOf(X, x), isShareOf(X, x), mock.callCount()], [true, true, 1]);
});

test('a stored setup of oblivious transfers has one name for each peer', () => {
  const { bytes } = quickSetups(curve, THREE, 'ot').get('alice')!.multiplication.save();
  const keys = bytes.subarray(0, -encode(['bob', 'charlie']).length);
  assert.deepEqual(decode(bytes.subarray(keys.length), 100), ['bob', 'charlie']);
  for (const names of [
    ['bob', 'charlie', 'bob'],
    ['bob', 'bob'],
  ])
    assert.throws(
      () => testMultiplication(curve, 0, 'ot').restore(Secret.own(concatBytes(keys, encode(names)))),
      /is damaged/,
    );
});

test('a wiped Paillier setup is a bug, and no damaged file', () => {
  const saved = Secret.random(8);
  saved.dispose();
  assert.throws(() => testMultiplication(curve, 0).restore(saved), { code: 'BUG' });
});

test('no proof about the factors is made under invalid parameters', async () => {
  const proof = inlineCompute(randomBytes)(proveFac, {
    level: securityLevel(112),
    context: proofContext({ sid: randomBytes(32) }, { step: 'test', curve }, 'alice', 'bob'),
    verifier: { N: 15n, s: 2n, t: 4n },
    secret: { ownKey: testRingPedersen(0).toBytes() },
  });
  await assert.rejects(proof, /do not parse/);
});

test('a failure of the tool that holds an RSA recovery key does not look like a damaged backup', () => {
  const pem = readFileSync(new URL('../../../../test/fixtures/backup-v1/rsa-oaep.key.pem', import.meta.url));
  const key = recoveryKeyOf(privateKeyFromPem(pem).recipient, () => {
    throw new MpcError('FILE', 'no smart card');
  });
  assert.throws(() => key.decrypt(randomBytes(32), new Uint8Array(384)), /no smart card/);
});

test('too many trustees are refused, in text and in a backup', () => {
  const names = Array.from({ length: MAX_TRUSTEES + 1 }, (_, at) => `t${at}`);
  const keys = names.map((_, at) =>
    shortForm(recipientFromPoint(curve.multiplyBase(BigInt(at + 1)).toUncompressed())!),
  );
  assert.throws(
    () => recipientFromText(JSON.stringify({ policy: { and: names }, keys: {} })),
    /more than 16 trustees/,
  );
  assert.throws(
    () => recipientFromBytes('trustees', encode([['and', ...names], ...keys])),
    /not one key for each/,
  );
});

test('a trustee needs a key of the right type, also one with the name of a built-in property', () => {
  const text = JSON.stringify({ policy: { and: ['constructor', 'ann'] }, keys: {} });
  assert.throws(() => recipientFromText(text), /no key of constructor/);
  assert.throws(
    () => recipientFromBytes('trustees', encode([['and', 'ann', 'ben'], null, null])),
    /not a recovery key/,
  );
});

test('HPKE derives a second candidate if the first is not below the order', () => {
  // The first candidate begins with ffffffffc6.
  using key = derivePrivateKey(fromHex('68706b652d656467652d703235362d72656a656374696f6e00000001c6be4ce7')!);
  assert.equal(toHex(key.bytes), 'd9cbff7adaa1c604a2e4fcfb762c9e1c5ed7d2e33b15fcad4c6c3f23a9637325');
});

test('0 is not a private key of HPKE', () => {
  assert.ok(!isPrivateKey(new Uint8Array(32)));
});

test('OAEP refuses a short seed and a long message', () => {
  assert.throws(() => oaepEncode(new Uint8Array(64), new Uint8Array(31)), /seed/);
  assert.throws(() => oaepEncode(new Uint8Array(319), new Uint8Array(32)), /too long/);
});

test('the challenge of a backup never has fewer rows than asked for', () => {
  const bytes = new Uint8Array(32);
  assert.throws(
    () => challenge(bytes, { R: bytes, c: bytes }, { instances: 256, closed: 256 }),
    /too few positions/,
  );
});

test('a bug in the decoder of a field is not blamed on its sender', () => {
  const bug = (): never => assert.fail(new MpcError('BUG', 'a bug'));
  assert.throws(() => decodedField(bug, bug).safeParse(new Uint8Array()), /a bug/);
});

test('a quorum that lacks a holder does not confirm a sharing', async () => {
  const stored = { ...sharing, confirmed: false, pending: false, setups: [], loadShare: () => assert.fail() };
  const options = { rounds: agreeOnSharingRounds(curve), sharings: [sharing] };
  const ended = await runParties(TWO, (party) =>
    party.session(options, (run) => agreeOnSharing(run, curve, [stored])),
  );
  assert.deepEqual(
    valuesOf(ended).map(({ confirmed }) => confirmed),
    [false, false],
  );
});

test('a resharing refuses public shares that do not belong to the key', async () => {
  const wrong = { ...succession, old: { ...sharing, publicKey: sharing.curve.G } };
  const steps = {
    beforeDealing: async () => {},
    note: () => assert.fail(),
    store: async () => {},
    confirm: () => {},
  };
  const ended = await runParties(THREE, ({ self, session }) =>
    session({ rounds: reshareRounds(wrong) }, (run) => reshare(run, wrong, shareOf(self), [inForce], steps)),
  );
  assert.match(errorAt(ended, 'alice').message, /do not belong to the public key/);
});

test('an aborted job does not start, and the abort replaces the error of a job that has started', async () => {
  const controller = new AbortController();
  let starts = 0;
  const run = (): never => {
    starts++;
    controller.abort(new MpcError('INTERRUPTED', 'interrupted'));
    throw new Error('cut short');
  };
  for (let call = 0; call < 2; call++)
    await assert.rejects(inlineCompute(randomBytes)({ name: '', module: '', run }, {}, controller), {
      code: 'INTERRUPTED',
    });
  assert.equal(starts, 1);
});

test('the multiplication does not see a message whose commitment to R fails', async (t) => {
  const states = await quickKey(curve, succession.policy, TWO, { multiplication: 'ot' });
  const { mock } = t.mock.method(states.get('alice')!.setup.multiplication, 'finish');
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (from !== 'bob' || frame.kind !== 'round' || frame.round !== 'open') return undefined;
    const message = decode(frame.direct!, bytes.length) as object;
    return [encodeFrame({ ...frame, direct: encode({ ...message, blind: randomBytes(32) }) })];
  };
  const multiplication = testMultiplication(curve, 0, 'ot');
  const ended = await runParties(
    TWO,
    (party) => presignAt(party, TWO, states.get(party.self)!, multiplication),
    { intercept },
  );
  assert.match(errorAt(ended, 'alice').message, /commitment to R/);
  assert.equal(mock.callCount(), 0);
});

test('a record of a sharing with an invalid point is undecodable', () => {
  const fields = decode(recordOf(sharing), 4096) as object;
  assert.throws(
    () => sharingOfRecord(encode({ ...fields, publicKey: new Uint8Array(33) })),
    UndecodableError,
  );
});

test('the limit of a resharing counts from the epoch that the holder has seen confirmed', async () => {
  const late = sharesAt(1500);
  const old = late[0]!.sharing;
  const steps = { beforeDealing: async () => {}, note: () => {}, store: async () => {}, confirm: () => {} };
  const ended = await runParties(THREE, ({ self, session }) => {
    const known = [{ sharing: old, confirmed: self !== 'alice' }, inForce];
    return session({ rounds: reshareRounds(succession) }, (run) =>
      reshare(run, { ...succession, old }, late[THREE.indexOf(self)], known, steps),
    );
  });
  assert.match(errorAt(ended, 'alice').message, /alice has not seen epoch 1500 confirmed/);
});
