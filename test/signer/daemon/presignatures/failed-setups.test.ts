// The check of a pairwise setup depends on its new secret Δ, so a peer must not fail it unnoticed. These
// tests make bob fail it at alice, in each kind of operation that creates a setup.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { type AbortFrame, decodeFrame, type Frame } from '#src/mpc/protocol/session/frames.js';
import { CommandLog } from '#src/signer/party/key-log.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import type { AuditEventOf } from '#src/signer/storage/audit/record.js';
import { ask, assertAgreement, assertSigned, failure, recordsOf } from '../../../support/daemons/daemons.js';
import { HOLDERS, type Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { errorAt, garbled } from '../../../support/protocol/memory-network.js';
import { TestKeys } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const key = new HoldersOfKey();
after(() => key[Symbol.dispose]());

const QUORUM = ['alice', 'bob'];
/** A key with this policy gets its setup at once, and within every refresh. */
const ALL = { and: HOLDERS };

/** What alice's disk held when she sent an abort to bob. */
interface Told {
  readonly abort: AbortFrame;
  readonly log: string;
}

interface Cheating {
  /** The id of each setup in which bob has cheated. */
  readonly setups: string[];
  readonly told: Told[];
}

/** Makes bob send alice a wrong reversal in every setup. */
function cheatIn(holders: Holders): Cheating {
  const cheating: Cheating = { setups: [], told: [] };
  const path = join(holders.daemons.homes.folderOf('alice'), AUDIT_FILE);
  holders.rule = (from: PartyName, to: PartyName, frame: Frame) => {
    if (from === 'alice' && to === 'bob' && frame.kind === 'abort')
      cheating.told.push({ abort: frame, log: readFileSync(path, 'utf8') });
    if (from !== 'bob' || to !== 'alice' || frame.kind !== 'round' || frame.round !== 'reversal')
      return undefined;
    cheating.setups.push(printId(frame.sid));
    return [garbled(frame)];
  };
  return cheating;
}

/** Returns holders whose key has no setup, and its id. */
async function withoutSetup(): Promise<{ readonly holders: Holders; readonly keyId: string }> {
  const holders = await key.start();
  const keyId = printId(holders.sharing.keyId);
  await holders.runOperation('alice', 'refresh', { key: keyId });
  return { holders, keyId };
}

async function restart(holders: Holders, self: PartyName): Promise<void> {
  holders.daemons.kill(self);
  await holders.daemons.lose(self);
  await holders.daemons.start(self);
}

function assertBobNamed({ code, culprits, message }: MpcError): void {
  assert.deepEqual([code, culprits], ['PROTOCOL', ['bob']], message);
}

/** Asserts that bob's only try was on alice's disk before her abort left, and that it outlasts a restart. */
async function assertCaught(holders: Holders, keyId: string, { setups, told }: Cheating): Promise<void> {
  holders.rule = () => undefined;
  const records = recordsOf(holders.daemons, 'alice', 'setup-void');
  const parsed = records.map((line): AuditEventOf<'setup-void'> => JSON.parse(line));
  assert.equal(setups.length, 1);
  assert.deepEqual(
    parsed.map(({ key, setup, peer, erased }) => [key, setup, peer, erased]),
    [[keyId, setups[0], 'bob', true]],
  );
  assert.ok(told[0]!.log.includes(records[0]!), 'the abort has left before the record was on the disk');
  const { sharings } = holders.at('alice').keystore.key(Buffer.from(keyId, 'hex'))!;
  assert.ok(!sharings.some((each) => each.setups.some(({ id }) => printId(id) === setups[0])));
  await restart(holders, 'alice');
  assert.deepEqual(holders.at('alice').context.keys.caughtPeers(), new Map([['bob', new Set([keyId])]]));
  await assertAgreement(holders.daemons);
}

test('a failed setup for a signature is recorded before the peer is told, and the key still signs', async () => {
  const { holders, keyId } = await withoutSetup();
  const cheating = cheatIn(holders);
  assertBobNamed(await failure(holders.assertSigns(QUORUM)));
  assert.deepEqual(
    holders.at('alice').events.filter(({ event }) => event === 'setup-void'),
    [{ event: 'setup-void', party: 'alice', keyId, peer: 'bob', erased: true }],
  );
  await assertCaught(holders, keyId, cheating);
  await holders.assertSigns(['alice', 'charlie']);
  await holders.assertSigns(QUORUM);
});

/** Makes bob refill a pool with alice, which nobody approves. Returns his first warning about it. */
async function failedRefill(holders: Holders): Promise<string> {
  const warnings: string[] = [];
  holders.daemons.kill('bob');
  await holders.daemons.lose('bob');
  const warned = (reason: string): void => void warnings.push(reason);
  const { context, keystore } = await holders.daemons.start('bob', { presignatures: 1, warned });
  // A cheater hides the setup that it has stored in an earlier try, which would call for an approval anyway.
  const { sharing, setups } = holders.key('bob')!.sharings[0]!;
  for (const { id } of setups) keystore.eraseSetup(sharing.keyId, sharing.shid, id);
  context.pool.want({ keyId: sharing.keyId, quorum: QUORUM });
  await until(() => warnings.length > 0, 'the end of the refill');
  await restart(holders, 'bob');
  return warnings[0]!;
}

test('a failed setup for a refill is recorded, and the peer gets no further setup without approval', async () => {
  const { holders, keyId } = await withoutSetup();
  const first = cheatIn(holders);
  assert.match(await failedRefill(holders), /the reversal of base transfers/);
  await assertCaught(holders, keyId, first);
  const second = cheatIn(holders);
  assert.match(await failedRefill(holders), /^alice could not take part: .* a pairwise setup/);
  assert.deepEqual(second.setups, []);
});

test('a setup for a refill is not stored if its peer fails another check while it runs', async () => {
  const { holders } = await withoutSetup();
  const { keys } = holders.at('alice').context;
  holders.rule = (from, _to, frame) => {
    if (from === 'bob' && frame.kind === 'round' && frame.round === 'reversal')
      keys.onFailedSetup(holders.sharing.keyId, { sid: new Uint8Array(32) })('bob');
    return undefined;
  };
  assert.match(await failedRefill(holders), /a pairwise setup/);
  assert.deepEqual(holders.key('alice')!.sharings[0]!.setups, []);
});

test('a failed setup within a refresh is recorded, and the old shares still sign', async () => {
  const holders = await key.start();
  const sharing = (await holders.runOperation('alice', 'keygen', { policy: ALL })).sharing!;
  const keyId = printId(sharing.keyId);
  const cheating = cheatIn(holders);
  assertBobNamed(await failure(holders.runOperation('alice', 'refresh', { key: keyId })));
  await assertCaught(holders, keyId, cheating);
  for (const self of HOLDERS) {
    const epochs = holders
      .at(self)
      .keystore.key(sharing.keyId)!
      .sharings.map((each) => each.sharing.epoch);
    assert.equal(epochs.at(-1), 0);
  }
  assertSigned(sharing, await ask(holders.daemons, 'alice', sharing, { quorum: HOLDERS }));
});

test('a failed setup after a key generation is recorded for the new key', async () => {
  const holders = await key.start();
  const cheating = cheatIn(holders);
  await failure(holders.runOperation('alice', 'keygen', { policy: ALL }));
  const keyIds = holders
    .at('alice')
    .keystore.list()
    .map(({ keyId }) => printId(keyId));
  await assertCaught(holders, keyIds.find((id) => id !== printId(holders.sharing.keyId))!, cheating);
});

test('a failed setup after a resharing is recorded, and that resharing does not end it', async () => {
  const holders = await key.start();
  const keyId = printId(holders.sharing.keyId);
  const cheating = cheatIn(holders);
  await failure(holders.runOperation('alice', 'reshare', { key: keyId, policy: ALL }));
  await assertCaught(holders, keyId, cheating);
});

test('a failed setup in a command without a daemon is recorded before the peer is told', async () => {
  const { holders, keyId } = await withoutSetup();
  const { daemons, sharing } = holders;
  for (const self of HOLDERS) daemons.kill(self);
  const cheating = cheatIn(holders);
  const outcomes = await daemons.homes.command(
    async ({ keystore, work }) => {
      using log = new CommandLog(keystore, '0.0.0', () => {});
      return await new TestKeys(keystore, log).presign(work, 'presign', sharing.keyId, QUORUM, 1);
    },
    { parties: QUORUM, intercept: (from, to, bytes) => holders.rule(from, to, decodeFrame(bytes)) },
  );
  assertBobNamed(errorAt(outcomes, 'alice'));
  for (const self of HOLDERS) await daemons.start(self);
  await assertCaught(holders, keyId, cheating);
});

test('a daemon that cannot record a failed setup stops, and does not tell the peer why', async (context) => {
  const { holders } = await withoutSetup();
  const { audit, faults } = holders.at('alice');
  const append = audit.append.bind(audit);
  const failing: typeof append = (event, ...rest) => {
    if (event.event === 'setup-void') throw new MpcError('FILE', 'no space left');
    append(event, ...rest);
  };
  context.mock.method(audit, 'append', failing);
  const { told } = cheatIn(holders);
  void holders.assertSigns(QUORUM).catch(() => {});
  await until(() => told.length > 0, 'the abort');
  assert.equal(faults[0]?.message, 'no space left');
  const { code, culprits, reason } = told[0]!.abort;
  assert.deepEqual([code, culprits], ['PROTOCOL', ['bob']]);
  assert.match(reason, /the check of the reversal of base transfers fails$/);
});
