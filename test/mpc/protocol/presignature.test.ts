// A presignature signs one message. Every later attempt to use it fails before anything is sent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { type ReservedItems, reserveItems, sign, signRounds } from '#src/mpc/protocol/sign.js';
import { runParties, type TestParty, valueAt } from '../../support/protocol/memory-network.js';
import { presigned } from '../../support/protocol/presigned.js';
import { signItemsAt } from '../../support/protocol/protocols.js';
import { verify } from '../../support/protocol/signatures.js';

const quorum: PartyName[] = ['alice', 'bob'];
const curve = curveByName('P-256');
const message = new TextEncoder().encode('once');

const used = { code: 'BUG', message: 'a presignature was used twice' };

test('a presignature is reserved once, and not at all after it has been disposed', () => {
  const secretsBefore = Secret.live;
  const [first, second] = presigned(curve, quorum).presignatures;
  using _reserved = first!.reserve();
  assert.throws(() => first!.reserve(), used);
  second![Symbol.dispose]();
  assert.throws(() => second!.reserve(), used);
  assert.equal(Secret.live, secretsBefore + 1);
});

test('what has been reserved signs once: a second message is refused before anything is sent', async () => {
  const { publicKey, presignatures } = presigned(curve, quorum);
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
  const { publicKey, presignatures } = presigned(curve, quorum);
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
