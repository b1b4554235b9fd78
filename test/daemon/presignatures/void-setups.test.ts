// Each failed check in an oblivious transfer leaks some information about the pairwise setup to the peer.
// These tests make sure that a setup is never used again after one failed check.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { CommandLog } from '#src/party/key-log.js';
import { printId } from '#src/protocol/key-share.js';
import { AuditLog } from '#src/storage/audit/log.js';
import { assertAgreement, failure, recordsOf, settled } from '../../support/daemons/daemons.js';
import { type Holders, HoldersOfKey } from '../../support/daemons/holders.js';
import { garbled } from '../../support/protocol/memory-network.js';

const key = new HoldersOfKey();
after(() => key[Symbol.dispose]());

const QUORUM = ['alice', 'bob'];
const setupsOf = (holders: Holders): string[] =>
  holders.key('alice')!.sharings[0]!.setups.map(({ id }) => printId(id));

/** Makes bob cheat while he signs with alice. Returns the id of the pairwise setup that they used. */
async function cheat(holders: Holders): Promise<string> {
  const [setup] = setupsOf(holders);
  holders.rule = (from, _to, frame) =>
    from === 'bob' && frame.kind === 'round' && frame.step === 'presign' && frame.round === 'commit'
      ? [garbled(frame)]
      : undefined;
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
  {
    using log = AuditLog.open(store.folder, 'alice', 1);
    log.append({ event: 'opened', party: 'alice', version: '0.0.0' });
    log.sync();
  }
  assert.match(holders.daemons.linesOf('alice')[0]!, /"event":"continued"/);
  {
    using log = new CommandLog(store, '0.0.0', () => {});
    assert.ok(log.audit.isVoid(setup));
  }
  await holders.daemons.start('alice');
  await settled();
  await assertSignsWithout(context, holders, setup);
  assert.ok(!setupsOf(holders).includes(setup));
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
