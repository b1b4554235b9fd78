// A party that signs another message than the others. If its hello says so, the session ends and every party
// shows both hashes (docs/security/protocol.md §1). If it signs the other message secretly, there is no valid
// signature. Every signer hashes the message itself, so a peer cannot replace it (§8).
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toHex } from '#src/core/bytes.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import { signWith } from '#src/signer/party/signing/ecdsa.js';
import { assertNobodyNamed, CHEAT, failureOf } from '../support/cheats/cheating.js';
import { Presigners } from '../support/cheats/presigning.js';
import { sessionOf } from '../support/cheats/session-context.js';
import { errorAt, runParties, type TestParty } from '../support/protocol/memory-network.js';
import { signRequestOf } from '../support/storage/stores.js';
import { either } from '../support/torture.js';

const parties = ['alice', CHEAT];
const presigners = await Presigners.of(parties, either('ot', 'paillier'));
const text = (words: string) => new TextEncoder().encode(words);
const [agreed, other] = [text('pay one'), text('pay a thousand')];

const messageOf = ({ self }: TestParty) => (self === CHEAT ? other : agreed);

test('another message, told: both parties see both hashes, and nothing is signed', async () => {
  const outcomes = await runParties(parties, async (party) => {
    const { self } = party;
    using presignature = await presigners.presignAs(party);
    const { sharing } = presigners.states.get(self)!.share;
    const request = signRequestOf(sharing.keyId, {
      message: messageOf(party),
      ...{ quorum: parties, receivers: parties },
    });
    const context = { gate: async () => {}, session: sessionOf(presigners, party), name: 'sign' };
    return await signWith(context, sharing, [presignature], request);
  });
  const [short, long] = [agreed, other].map((message) => toHex(messageDigest(message)).slice(-20));
  for (const name of parties) {
    const { code, culprits, message } = errorAt(outcomes, name);
    assert.deepEqual([code, culprits], ['DISAGREEMENT', []]);
    assert.match(message, /disagree: digest 1: /);
    assert.ok(message.includes(short!) && message.includes(long!), message);
  }
});

/** The party, whose hello claims that it signs the agreed message. */
const pretending = (party: TestParty): TestParty => ({
  ...party,
  session: (given, body) => {
    const descriptor = { ...given.descriptor, 'digest 1': toHex(messageDigest(agreed)) };
    return party.session({ ...given, descriptor }, body);
  },
});

test('another message, signed in secret: no signature comes out, and nobody is named', async () => {
  const outcomes = await runParties(parties, async (party) => {
    using presignature = await presigners.presignAs(party);
    return await presigners.signAs(pretending(party), presignature, messageOf(party), parties);
  });
  assertNobodyNamed(outcomes, /the assembled signature does not verify/);
  // Mallory is a receiver too, and gets no signature.
  assert.ok(['EQUIVOCATION', 'PEER_ABORTED'].includes(failureOf(errorAt(outcomes, CHEAT)).code));
});
