/** Tests the comparison of several parties' logs for a request that any quorum may sign. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import {
  asksToSign,
  forgedLines,
  opened,
  putLog,
  requestId,
  sessionId,
  signed,
  signing,
} from '../../../support/storage/audit-logs.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

const id = requestId(1);
const WITH_BOB = ['alice', 'bob'];
const WITH_CHARLIE = ['alice', 'charlie'];

const asked = (quorum: string[]): AuditEvent[] => [
  { ...asksToSign(1), receiver: 'alice', quorum },
  { event: 'decided', id, decision: 'approved', by: 'policy' },
];
const shares = (quorum: string[], presignature = quorum === WITH_BOB ? 1 : 2): AuditEvent[] => [
  ...asked(quorum),
  { ...signing(1), quorum, presignatures: [sessionId(presignature)] },
];
const done = signed(1, 'bob');
const unneeded: AuditEvent = { event: 'done', id, unneeded: true };
const undecided: AuditEvent = { event: 'undecided', id, reason: 'alice may have it' };
const failed: AuditEvent = { event: 'failed', id, code: 'PEER_LEFT', reason: '' };

/** The logs after alice first proposed bob, and then signed with charlie. */
const SIGNED = {
  alice: [...asked(WITH_BOB), shares(WITH_CHARLIE)[2]!, signed(1, 'alice')],
  charlie: [...shares(WITH_CHARLIE), done],
};

async function verdictOf(logs: Readonly<Record<string, readonly AuditEvent[]>>) {
  const paths = Object.entries(logs).map(([party, events]) =>
    putLog(folder, forgedLines(party, [opened(party), ...events]), party),
  );
  const { faults, missing, signatures } = await verifyLogs(paths);
  const lacking = missing.map(({ party }) => party);
  return { faults: faults.map(({ fault }) => fault).join('; '), lacking, ...signatures };
}

const SOUND = { faults: '', lacking: [], made: 1, confirmed: 1, undecided: [] };

test('accepts any outcome at a holder outside the quorum that signed', async () => {
  const refused: AuditEvent = { event: 'decided', id, decision: 'rejected', by: 'user' };
  const proposed: AuditEvent = {
    event: 'proposed',
    id,
    quorum: ['alice', 'bob', 'dave'],
    receivers: ['alice'],
  };
  for (const bob of [
    [],
    asked(WITH_BOB),
    [...asked(WITH_BOB), unneeded],
    [...asked(WITH_BOB), proposed, unneeded],
    [asked(WITH_BOB)[0]!, refused],
    [...asked(WITH_BOB), failed],
    [...shares(WITH_BOB), undecided],
  ])
    for (const logs of [
      { ...SIGNED, bob },
      { bob, ...SIGNED },
    ])
      assert.deepEqual(await verdictOf(logs), SOUND);
});

test('a durable request stays open across restarts, and verifies both while open and when done', async () => {
  const restarted = (party: string): AuditEvent[] => [
    { event: 'lasting', id },
    { event: 'closed' },
    opened(party),
  ];
  const waiting = {
    alice: [...asked(WITH_BOB), ...restarted('alice')],
    bob: [...asked(WITH_BOB), ...restarted('bob')],
  };
  assert.deepEqual(await verdictOf(waiting), { ...SOUND, made: 0, confirmed: 0 });
  const share = shares(WITH_BOB)[2]!;
  const ended = {
    alice: [...waiting.alice, share, signed(1, 'alice')],
    bob: [...waiting.bob, share, ...restarted('bob'), done],
  };
  assert.deepEqual(await verdictOf(ended), SOUND);
});

test('reports signers of one attempt that disagree on its quorum or presignatures', async () => {
  for (const [charlie, fault] of [
    [shares(WITH_CHARLIE, 7), /presignatures aa0+7, and not aa0+2/],
    [shares(['alice', 'bob', 'charlie'], 2), /quorum alice,bob,charlie, and not alice,charlie/],
    [
      shares(['alice', 'charlie', 'dave'], 7),
      /for which charlie signed with others, as the log of charlie says/,
    ],
    [shares(WITH_BOB), /quorum alice,bob without charlie/],
    [[...asked(WITH_CHARLIE), unneeded], /which ended before charlie signed/],
  ] as const)
    assert.match((await verdictOf({ ...SIGNED, charlie })).faults, fault);
});

test('reports two signatures for one request id', async () => {
  const { faults } = await verdictOf({ ...SIGNED, bob: [...shares(WITH_BOB), done] });
  assert.match(
    faults,
    /^tells of a second signature of 0+1: by alice,bob, while line \d+ of .* tells of one by alice,charlie$/,
  );
});

test('a partial signature without a recorded signature counts as an unknown outcome', async () => {
  const verdict = await verdictOf({
    alice: [...asked(WITH_BOB), failed],
    bob: [...shares(WITH_BOB), undecided],
  });
  assert.deepEqual(verdict, { ...SOUND, made: 0, confirmed: 0, undecided: [id] });
});

test("reports a signer's log that lacks the request, and an initiator's log that lacks the signing", async () => {
  assert.deepEqual((await verdictOf({ ...SIGNED, charlie: asked(WITH_CHARLIE) })).lacking, ['charlie']);
  assert.deepEqual((await verdictOf({ alice: shares(WITH_BOB), bob: [], charlie: [] })).lacking, ['bob']);
  const told = { alice: asked(WITH_BOB), bob: [...asked(WITH_BOB), unneeded] };
  assert.deepEqual((await verdictOf(told)).lacking, ['alice']);
});

test('reports logs that record different recipients, but accepts different amounts', async () => {
  const paying = (to: string, amount: string): AuditEvent[] => [
    asksToSign(1),
    { event: 'facts', id, facts: [{ to: [to], amount }] },
  ];
  // Amounts may differ, because the decimals of a token come from each party's own list.
  assert.equal((await verdictOf({ alice: paying('0xa', '1'), bob: paying('0xa', '10') })).faults, '');
  const { faults } = await verdictOf({ alice: paying('0xa', '1'), bob: paying('0xb', '1') });
  assert.match(faults, /"to" of message 1 is \["0xb"\], and not \["0xa"\]/);
});

test("compares the recipients of inner calls, unless they depend on a party's own lists", async () => {
  const faultsWith = async (riskFlags: string[]) => {
    const read = (to: string): AuditEvent => ({
      event: 'facts',
      id,
      facts: [{}],
      readings: [{ calls: [{ to: [to], grave: riskFlags }] }],
    });
    const alice = SIGNED.alice.toSpliced(1, 0, read('ann'));
    return (await verdictOf({ alice, charlie: SIGNED.charlie.toSpliced(1, 0, read('bea')) })).faults;
  };
  assert.match(await faultsWith(['delegatecalls']), /"to" of call 1 of 1 in message 1 is/);
  assert.equal(await faultsWith(['calls']), '');
});
