// A presignature signs one message. Every later attempt to use it fails before anything is sent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/crypto/access/policy.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import { messageDigest } from '#src/crypto/curve/digest.js';
import type { SessionContext } from '#src/party/session.js';
import { signWith } from '#src/party/signing/ecdsa.js';
import { makeKeyShare, makeSharing } from '#src/protocol/key-share.js';
import { Presignature } from '#src/protocol/presign.js';
import { decodeFrame } from '#src/protocol/session/frames.js';
import { type ReservedItems, reserveItems, sign, signRounds } from '#src/protocol/sign.js';
import { runParties, type TestParty, valueAt } from '../support/protocol/memory-network.js';
import { signItemsAt } from '../support/protocol/protocols.js';
import { verify } from '../support/protocol/signatures.js';
import { testHistory } from '../support/storage/stored-keys.js';
import { signRequestOf } from '../support/storage/stores.js';

const quorum: PartyName[] = ['alice', 'bob'];
const curve = curveByName('P-256');
const message = new TextEncoder().encode('once');
const scalar = () => curve.randomScalar(randomBytes);

/** A key and each party's part of one presignature, computed directly instead of by presigning. */
function presigned() {
  const [x, r, phi] = [scalar(), scalar(), scalar()];
  const binding = { keyId: randomBytes(16), shid: randomBytes(32), quorum, sid: randomBytes(32) };
  const [phi_a, u_a, v_a] = [scalar(), scalar(), scalar()];
  const values = [
    { phi: phi_a, u: u_a, v: v_a },
    { phi: curve.mod(phi - phi_a), u: curve.mod(r * phi - u_a), v: curve.mod(x * phi - v_a) },
  ];
  const R = curve.multiplyBase(r);
  return {
    publicKey: curve.multiplyBase(x),
    presignatures: values.map((parts) => new Presignature(curve, binding, R, parts)),
  };
}

const used = { code: 'BUG', message: 'a presignature was used twice' };

test('a presignature is reserved once, and not at all after it has been disposed', () => {
  const secretsBefore = Secret.live;
  const [first, second] = presigned().presignatures;
  using _reserved = first!.reserve();
  assert.throws(() => first!.reserve(), used);
  second![Symbol.dispose]();
  assert.throws(() => second!.reserve(), used);
  assert.equal(Secret.live, secretsBefore + 1);
});

test('what has been reserved signs once: a second message is refused before anything is sent', async () => {
  const { publicKey, presignatures } = presigned();
  const partials: string[] = [];
  const signAs = (party: TestParty, reserved: ReservedItems, operation: string) =>
    party.session({ operation, rounds: signRounds(curve, 1) }, (run) =>
      sign(run, { gate: async () => {}, reserved, receivers: quorum }),
    );
  const outcomes = await runParties(
    quorum,
    async (party) => {
      const presignature = presignatures[quorum.indexOf(party.self)]!;
      using reserved = reserveItems([{ presignature, publicKey, digest: messageDigest(message) }]);
      const signatures = await signAs(party, reserved, 'first');
      await assert.rejects(signAs(party, reserved, 'second'), { code: /^(BUG|PEER_ABORTED)$/ });
      return signatures;
    },
    {
      intercept: (_from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        if (frame.kind === 'round' && frame.round === 'partial signature') partials.push(frame.operation);
        return undefined;
      },
    },
  );
  for (const self of quorum)
    assert.ok(verify(curve, publicKey, messageDigest(message), valueAt(outcomes, self)![0]!.der));
  assert.deepEqual(partials, ['first', 'first']);
});

test('a signature takes two messages after the opening, and nothing heavy: no job runs', async () => {
  const { publicKey, presignatures } = presigned();
  const sent = new Map<PartyName, string[]>(quorum.map((self) => [self, []]));
  const outcomes = await runParties(
    quorum,
    async (party) => {
      const presignature = presignatures[quorum.indexOf(party.self)]!;
      const item = { presignature, publicKey, digest: messageDigest(message) };
      return await signItemsAt(party, [item], { gate: async () => {}, receivers: ['alice'] });
    },
    {
      compute: async (job) => assert.fail(`${job.name} runs`),
      intercept: (from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        sent.get(from)!.push(frame.kind === 'round' ? frame.round : frame.kind);
        return undefined;
      },
    },
  );
  assert.ok(verify(curve, publicKey, messageDigest(message), valueAt(outcomes, 'alice')![0]!.der));
  assert.equal(valueAt(outcomes, 'bob'), undefined);
  assert.deepEqual(sent.get('alice'), ['hello', 'ready', 'answer']);
  assert.deepEqual(sent.get('bob'), ['hello', 'ready', 'partial signature']);
});

test('a presignature dies with the sharing that it was made from', async () => {
  const secretsBefore = Secret.live;
  const { presignatures } = presigned();
  for (const presignature of presignatures) {
    using share = anotherShare();
    const request = signRequestOf(share.sharing.keyId, { message, quorum, receivers: quorum });
    const signed = signWith(
      { gate: async () => {}, session: {} as SessionContext, name: 'sign' },
      share.sharing,
      [presignature],
      request,
    );
    await assert.rejects(signed, { code: 'BUG', message: 'a presignature was used with another sharing' });
  }
  assert.equal(Secret.live, secretsBefore);
});

function anotherShare() {
  const x = scalar();
  const X = curve.multiplyBase(x);
  const publicShares = new Map(quorum.map((party) => [party, X]));
  const policy = parsePolicy({ and: quorum }, quorum);
  const parts = { curve, policy, epoch: 1, publicKey: X, publicShares };
  return makeKeyShare(makeSharing(parts, testHistory()), 'alice', Secret.fromBigint(x, 32));
}
