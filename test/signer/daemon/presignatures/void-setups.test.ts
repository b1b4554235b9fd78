// Each failed check in an oblivious transfer leaks some information about the pairwise setup to the peer.
// These tests make sure that a setup is never used again after one failed check.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { ControlServer } from '#src/apps/endpoints/control/server.js';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { Status } from '#src/signer/api/schemas.js';
import { CommandLog } from '#src/signer/party/key-log.js';
import { describeStatus } from '#src/signer/service/describe/describe.js';
import { AUDIT_FILE, AuditLog } from '#src/signer/storage/audit/log.js';
import { assertAgreement, failure, nobody, recordsOf, settled } from '../../../support/daemons/daemons.js';
import { type Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { assembledAt } from '../../../support/daemons/params.js';
import { command } from '../../../support/processes/command.js';
import { garbled } from '../../../support/protocol/memory-network.js';
import { until } from '../../../support/until.js';

const key = new HoldersOfKey();
after(() => key[Symbol.dispose]());

const QUORUM = ['alice', 'bob'];
const setupsOf = (holders: Holders): string[] =>
  holders.key('alice')!.sharings[0]!.setups.map(({ id }) => printId(id));

function garbleCommits(holders: Holders): void {
  holders.rule = (from, _to, frame) =>
    from === 'bob' && frame.kind === 'round' && frame.step === 'presign' && frame.round === 'commit'
      ? [garbled(frame)]
      : undefined;
}

/** Makes bob cheat while he signs with alice. Returns the id of the pairwise setup that they used. */
async function cheat(holders: Holders): Promise<string> {
  const [setup] = setupsOf(holders);
  garbleCommits(holders);
  const { code, culprits } = await failure(holders.assertSigns(QUORUM));
  assert.deepEqual([code, culprits], ['PROTOCOL', ['bob']]);
  holders.rule = () => undefined;
  await settled();
  return setup!;
}

function refuseToErase(context: TestContext, holders: Holders): void {
  const refuse = (): never => {
    throw new MpcError('FILE', 'read-only file system');
  };
  context.mock.method(holders.at('alice').keystore, 'eraseSetup', refuse, { times: 1 });
}

/** Asserts that alice and bob can sign, and that alice does not load the given pairwise setup to do so. */
async function assertSignsWithout(context: TestContext, holders: Holders, setup: string): Promise<void> {
  const { mock } = context.mock.method(holders.at('alice').keystore, 'loadSetup');
  await holders.assertSigns(QUORUM);
  const read = mock.calls.map(({ arguments: [, , id] }) => printId(id));
  assert.ok(read.length > 0 && !read.includes(setup));
}

test('a failed check erases the pairwise setup, writes an audit record and emits an event', async () => {
  const holders = await key.start();
  const setup = await cheat(holders);
  assert.deepEqual(setupsOf(holders), []);
  const keyId = printId(holders.sharing.keyId);
  const [record] = recordsOf(holders.daemons, 'alice', 'setup-void');
  assert.ok(record?.includes(`"key":"${keyId}","setup":"${setup}","peer":"bob","erased":true`));
  assert.deepEqual(
    holders.at('alice').events.filter(({ event }) => event === 'setup-void'),
    [{ event: 'setup-void', party: 'alice', keyId, peer: 'bob', erased: true }],
  );
  await holders.assertSigns(QUORUM);
  await assertAgreement(holders.daemons);
});

test('an invalidated setup that cannot be erased is not used again, even if the audit log does not list it', async (context) => {
  const holders = await key.start();
  refuseToErase(context, holders);
  context.mock.method(holders.at('alice').audit, 'isVoid', () => false);
  const setup = await cheat(holders);
  assert.deepEqual(setupsOf(holders), [setup]);
  await assertSignsWithout(context, holders, setup);
});

test('an operation does not load a setup that was invalidated after the operation had chosen it', async (context) => {
  const holders = await key.start();
  const { keys } = holders.at('alice').context;
  const { id } = holders.key('alice')!.sharings[0]!.setups[0]!;
  refuseToErase(context, holders);
  const setup = await cheat(holders);
  const agree = keys.agree.bind(keys);
  const chosen: typeof agree = async (...use) => ({ ...(await agree(...use)), setup: id });
  context.mock.method(keys, 'agree', chosen, { times: 1 });
  await assertSignsWithout(context, holders, setup);
});

test('a request is retried if another operation erases the setup that it has chosen', async (context) => {
  const holders = await key.start();
  const { keys, store } = holders.at('alice').context;
  const agree = keys.agree.bind(keys);
  const erasing: typeof agree = async (...use) => {
    const agreed = await agree(...use);
    keys.store.eraseSetup(holders.sharing.keyId, agreed.shid, agreed.setup!);
    return agreed;
  };
  context.mock.method(keys, 'agree', erasing, { times: 1 });
  await holders.assertSigns(QUORUM);
  assert.deepEqual(store.key(holders.sharing.keyId)!.sharings[0]!.setups[0]!.parties, QUORUM);
});

test('a setup that cannot be erased stays invalid after a restart, for commands, and in the next log file', async (context) => {
  const holders = await key.start();
  refuseToErase(context, holders);
  const setup = await cheat(holders);
  holders.daemons.kill('alice');
  const store = { folder: holders.daemons.homes.folderOf('alice'), party: 'alice' };
  rotateLog(holders);
  assert.match(holders.daemons.linesOf('alice')[0]!, /"event":"continued"/);
  {
    using log = new CommandLog(store, '0.0.0', () => {});
    assert.ok(log.audit.isVoid(setup));
    assert.deepEqual(
      log.audit.failedChecks().map(({ peer, erased }) => [peer, erased]),
      [['bob', false]],
    );
  }
  await holders.daemons.start('alice');
  await settled();
  await assertSignsWithout(context, holders, setup);
  assert.ok(!setupsOf(holders).includes(setup));
});

const caughtAt = (holders: Holders): string[] => [...holders.at('alice').context.keys.caughtPeers().keys()];

async function restartAlice(holders: Holders, meanwhile?: () => void): Promise<void> {
  holders.daemons.kill('alice');
  await holders.daemons.lose('alice');
  meanwhile?.();
  await holders.daemons.start('alice');
  await settled();
}

/** Starts the next file of alice's audit log. Her daemon must not be running. */
function rotateLog(holders: Holders): void {
  using log = AuditLog.open(holders.daemons.homes.folderOf('alice'), 'alice', 1);
  log.append({ event: 'opened', party: 'alice', version: '0.0.0' });
  log.sync();
}

/** Leaves alice's disk as a crash does that comes between the record of a failed check and the erasure. */
function skipErasure(context: TestContext, holders: Holders): void {
  context.mock.method(holders.at('alice').keystore, 'eraseSetup', () => {}, { times: 1 });
}

test('a failed check is on the disk before the setup is erased', async (context) => {
  const holders = await key.start();
  const { keystore } = holders.at('alice');
  const erase = keystore.eraseSetup.bind(keystore);
  const written: boolean[] = [];
  const noting: typeof erase = (...setup) => {
    const log = readFileSync(join(keystore.folder, AUDIT_FILE), 'utf8');
    written.push(log.includes('"setup-void"'));
    erase(...setup);
  };
  context.mock.method(keystore, 'eraseSetup', noting);
  await cheat(holders);
  assert.deepEqual(written, [true]);
});

test('a setup that a crash has left behind stays invalid', async (context) => {
  const holders = await key.start();
  skipErasure(context, holders);
  const setup = await cheat(holders);
  await restartAlice(holders);
  assert.deepEqual([setupsOf(holders), caughtAt(holders)], [[setup], ['bob']]);
  await assertSignsWithout(context, holders, setup);
});

test('a setup is erased even if the failed check cannot be recorded', async (context) => {
  const holders = await key.start();
  const { audit } = holders.at('alice');
  const append = audit.append.bind(audit);
  const failing: typeof append = (event, ...rest) => {
    if (event.event === 'setup-void') throw new MpcError('FILE', 'no space left');
    append(event, ...rest);
  };
  context.mock.method(audit, 'append', failing);
  garbleCommits(holders);
  void holders.assertSigns(QUORUM).catch(() => {});
  await until(() => holders.at('alice').faults.length > 0, 'the end of the daemon');
  assert.deepEqual(setupsOf(holders), []);
});

test('a failed check outlasts a refresh and the log file, and ends with a resharing of its key', async () => {
  const holders = await key.start();
  const keyId = printId(holders.sharing.keyId);
  await cheat(holders);
  await holders.runOperation('alice', 'refresh', { key: keyId });
  const other = printId((await holders.runOperation('alice', 'keygen', {})).sharing!.keyId);
  await holders.runOperation('alice', 'reshare', { key: other });
  await restartAlice(holders, () => rotateLog(holders));
  assert.deepEqual(caughtAt(holders), ['bob']);
  await holders.runOperation('alice', 'reshare', { key: keyId });
  assert.deepEqual(caughtAt(holders), []);
  await restartAlice(holders, () => rotateLog(holders));
  assert.deepEqual(caughtAt(holders), []);
});

for (const [event, params] of [
  ['holders', {}],
  ['erased', { policy: { and: ['bob', 'charlie'] } }],
] as const)
  test(`a setup that was left behind is erased before the record ${event} ends its failed check`, async (context) => {
    const holders = await key.start();
    skipErasure(context, holders);
    const setup = await cheat(holders);
    const { audit } = holders.at('alice');
    const append = audit.append.bind(audit);
    const wasStored: boolean[] = [];
    const noting: typeof append = (record, ...rest) => {
      const setups = holders.key('alice')?.sharings.flatMap((each) => each.setups) ?? [];
      if (record.event === event) wasStored.push(setups.some(({ id }) => printId(id) === setup));
      append(record, ...rest);
    };
    context.mock.method(audit, 'append', noting);
    await holders.runOperation('alice', 'reshare', { key: printId(holders.sharing.keyId), ...params });
    assert.deepEqual([wasStored, caughtAt(holders)], [[false], []]);
  });

test('status names a peer that has failed a check, and the remedy', async (context) => {
  const holders = await key.start();
  await cheat(holders);
  await restartAlice(holders);
  const alice = holders.at('alice');
  const party = { certificateExpires: new Date(), peerFacts: () => ({ up: true }) } as never;
  const facts = { party, version: '0', since: new Date(), approval: 'auto' };
  const status = async (): Promise<Status> => ({ ...describeStatus({ ...alice, ...facts }), address: '' });
  const { service } = assembledAt(alice, status);
  const { folder } = alice.keystore;
  const server = await ControlServer.listen({
    path: join(folder, 'control.sock'),
    party: 'alice',
    handle: () => service.run('status', {}, nobody()),
  });
  context.after(() => server.close());
  const { stdout, stderr } = await command(['status', '--self=alice', `--state=${folder}`]);
  const keyId = printId(holders.sharing.keyId);
  assert.match(
    stdout,
    new RegExp(`^Failed check: +bob has failed a check .* reshare --key ${keyId}`, 'm'),
    stderr,
  );
});

test('a peer cannot fill the disk by interrupting pairwise setups', async () => {
  const holders = await key.start({}, ['alice']);
  const { keyId, shid } = holders.sharing;
  using secret = Secret.random(32);
  const ids = Array.from({ length: 65 }, () => randomBytes(32));
  for (const id of ids) {
    const info = { id, parties: QUORUM, multiplication: 'ot 2', security: 112 };
    holders
      .at('alice')
      .keystore.addSetup(keyId, shid, { info, seeds: new Map([['bob', secret]]), state: secret });
  }
  assert.deepEqual(setupsOf(holders), ids.slice(1).toReversed().map(printId));
});
