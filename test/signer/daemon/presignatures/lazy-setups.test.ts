// Tests that each quorum creates its pairwise setup once, when it first needs it.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { operationOf } from '#src/signer/party/operations/table.js';
import { SetupTurns } from '#src/signer/party/setup-turns.js';
import {
  ask,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
} from '../../../support/daemons/daemons.js';
import { HOLDERS, HONEST, type Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { errorAt, garbled } from '../../../support/protocol/memory-network.js';
import { until } from '../../../support/until.js';

const key = new HoldersOfKey();
const threeOfFour = new DaemonsWithKey([...HOLDERS, 'dave'], 3);
after(() => {
  key[Symbol.dispose]();
  threeOfFour[Symbol.dispose]();
});

/** Returns the parties of each pairwise setup that `self` has stored, newest first. */
const setupsAt = (daemons: Daemons, self: PartyName, { keyId }: Sharing): string[] =>
  daemons
    .at(self)
    .keystore.key(keyId)!
    .sharings.flatMap(({ setups }) => setups.map(({ parties }) => parties.join()));

/** Returns a function that says how many pairwise setups `self` has stored since this call. */
function countSetups(context: TestContext, daemons: Daemons, self: PartyName): () => number {
  const { mock } = context.mock.method(daemons.at(self).keystore, 'addSetup');
  return () => mock.callCount();
}

const refresh = (holders: Holders) =>
  holders.runOperation('alice', 'refresh', { key: printId(holders.sharing.keyId) });

const signWith = async (daemons: Daemons, sharing: Sharing, quorum: readonly PartyName[]): Promise<void> =>
  assertSigned(sharing, await ask(daemons, quorum[0]!, sharing, { quorum: [...quorum] }));

test('a new 2-of-3 key has no pairwise setup, and each quorum creates its own once', async (context) => {
  const holders = await key.start();
  const { daemons } = holders;
  const made = countSetups(context, daemons, 'alice');
  const sharing = (await holders.runOperation('alice', 'keygen', {})).sharing!;
  for (const self of HOLDERS) assert.deepEqual(setupsAt(daemons, self, sharing), []);
  for (const peer of ['bob', 'charlie', 'bob', 'charlie']) await signWith(daemons, sharing, ['alice', peer]);
  assert.equal(made(), 2);
  assert.deepEqual(setupsAt(daemons, 'alice', sharing), ['alice,charlie', 'alice,bob']);
  assert.deepEqual(setupsAt(daemons, 'bob', sharing), ['alice,bob']);
});

test('a setup among all parties serves every quorum, until a refresh erases it', async (context) => {
  const holders = await key.start();
  const made = countSetups(context, holders.daemons, 'alice');
  await holders.assertSigns(['alice', 'bob']);
  await holders.assertSigns(['alice', 'charlie']);
  await refresh(holders);
  assert.equal(made(), 0);
  for (const self of HOLDERS) assert.deepEqual(setupsAt(holders.daemons, self, holders.sharing), []);
});

test('a Schnorr key never gets a pairwise setup', async () => {
  const holders = await key.start();
  const policy = { and: HOLDERS };
  const { sharing } = await holders.runOperation('alice', 'keygen', { curve: 'Ed25519', policy });
  assert.deepEqual(setupsAt(holders.daemons, 'alice', sharing!), []);
});

test('a pool that is in demand gets its setup with the refill', async (context) => {
  const holders = await key.start({ presignatures: 2 });
  const kind = { keyId: holders.sharing.keyId, quorum: ['alice', 'charlie'] };
  const { pool } = holders.at('alice').context;
  const made = countSetups(context, holders.daemons, 'alice');
  await holders.assertSigns(kind.quorum);
  await refresh(holders);
  await until(() => made() === 1 && pool.level(kind) === 2, 'the refill');
  assert.deepEqual(setupsAt(holders.daemons, 'charlie', holders.sharing), ['alice,charlie']);
  await holders.assertSigns(kind.quorum);
  assert.equal(made(), 1);
});

test('a setup goes on when the caller that needs it gives up', async (context) => {
  const holders = await key.start({ presignatures: 2 });
  const { daemons, sharing } = holders;
  await refresh(holders);
  const made = countSetups(context, daemons, 'alice');
  const caller = new AbortController();
  let begun = 0;
  holders.rule = (from, _to, frame) => {
    if (from !== 'alice' || frame.kind !== 'round' || `${frame.step}/${frame.round}` !== 'setup/seed commit')
      return undefined;
    begun += 1;
    caller.abort(new MpcError('TIMEOUT', 'the caller has given up'));
    return undefined;
  };
  await failure(ask(daemons, 'alice', sharing, { signal: caller.signal }));
  await holders.assertSigns(['alice', 'bob']);
  assert.deepEqual([begun, made()], [1, 1]);
});

test('when a cosigner dies, 16 requests at both other parties create one setup', async (context) => {
  const holders = await key.start({ presignatures: 2 });
  const { daemons, sharing } = holders;
  await refresh(holders);
  await holders.assertSigns(['alice', 'bob']);
  await holders.loseBob();
  const made = countSetups(context, daemons, 'charlie');
  const initiators = Array.from({ length: 16 }, (_, at) => (at % 2 === 0 ? 'alice' : 'charlie'));
  for (const outcome of await Promise.all(
    initiators.map((self) => ask(daemons, self, sharing, { quorum: HONEST })),
  ))
    assertSigned(sharing, outcome);
  assert.equal(made(), 1);
});

test('a crash in any round of a setup leaves the key and the other setups usable', async (context) => {
  const holders = await key.start();
  const { daemons, sharing } = holders;
  await refresh(holders);
  await holders.assertSigns(['alice', 'charlie']);
  const made = countSetups(context, daemons, 'charlie');
  for (const round of ['setup/seed commit', 'ot/base transfers', 'ot/reversal', 'setup/confirm']) {
    let isReached = false;
    holders.rule = (from, _to, frame) => {
      const isRound = from === 'bob' && frame.kind === 'round' && `${frame.step}/${frame.round}` === round;
      isReached ||= isRound;
      return isReached ? [] : undefined;
    };
    void ask(daemons, 'bob', sharing, { quorum: ['alice', 'bob'] }).catch(() => {});
    await until(() => isReached, round);
    await holders.loseBob();
    holders.rule = () => undefined;
    await holders.assertSigns(['alice', 'charlie']);
    await daemons.start('bob');
  }
  await holders.assertSigns(['alice', 'bob']);
  assert.equal(made(), 0);
});

/**
 * Makes bob refill a pool with alice. Asserts that alice creates a setup only for the signature after that.
 */
async function assertNeedsRequest(context: TestContext, holders: Holders): Promise<void> {
  const warnings: string[] = [];
  holders.daemons.kill('bob');
  await holders.daemons.lose('bob');
  const warned = (reason: string): void => void warnings.push(reason);
  const bob = await holders.daemons.start('bob', { presignatures: 1, warned });
  const { keyId, shid } = holders.sharing;
  for (const { id } of holders.key('bob')!.sharings[0]!.setups) bob.keystore.eraseSetup(keyId, shid, id);
  const made = countSetups(context, holders.daemons, 'alice');
  bob.context.pool.want({ keyId, quorum: ['alice', 'bob'] });
  await until(() => made() > 0 || warnings.some((text) => /a pairwise setup/.test(text)), 'the refill');
  assert.equal(made(), 0);
  const requests = [1, 2, 3].map(() => holders.assertSigns(['alice', 'bob']));
  await Promise.all(requests);
  assert.equal(made(), 1);
}

test('a peer that claims to have lost a setup gets a new one only for an approved request', async (context) => {
  await assertNeedsRequest(context, await key.start());
});

/** Returns holders among which bob has failed a check at alice. */
async function withCaughtBob(): Promise<Holders> {
  const holders = await key.start();
  holders.rule = (from, _to, frame) =>
    from === 'bob' && frame.kind === 'round' && frame.step === 'presign' && frame.round === 'commit'
      ? [garbled(frame)]
      : undefined;
  await failure(holders.assertSigns(['alice', 'bob']));
  holders.rule = () => undefined;
  return holders;
}

test('a peer that has failed a check gets a new setup only for an approved request', async (context) => {
  await assertNeedsRequest(context, await withCaughtBob());
});

test('a peer that has failed a check still needs an approved request after a restart', async (context) => {
  const holders = await withCaughtBob();
  holders.daemons.kill('alice');
  await holders.daemons.lose('alice');
  await holders.daemons.start('alice');
  await assertNeedsRequest(context, holders);
});

test('with Paillier, a shared operation creates no setup', async () => {
  const { daemons, sharing } = await threeOfFour.make();
  daemons.homes.multiplyBy('paillier');
  const outcomes = await daemons.homes.command(
    ({ keys, work }) => keys.presign(work, 'refill', sharing.keyId, HOLDERS, 1, { shared: true }),
    { parties: HOLDERS },
  );
  for (const self of HOLDERS) assert.equal(errorAt(outcomes, self).code, 'NOT_ALONE');
});

test('a turn is given up if the key store cannot be read', async () => {
  const [turns, { signal }] = [new SetupTurns(), new AbortController()];
  const first = await turns.take('key', () => false, signal);
  const second = turns.take('key', () => assert.fail('EIO'), signal);
  first![Symbol.dispose]();
  await assert.rejects(second, /EIO/);
  assert.equal(await turns.take('key', () => true, AbortSignal.timeout(60_000)), undefined);
});

test('quorums of three get one setup with the key, and keep their own if that is lost', async (context) => {
  const { daemons, sharing: first } = await threeOfFour.make();
  await daemons.startAll();
  const { daemon, context: alice, keystore } = daemons.at('alice');
  const request = operationOf('keygen').requestOf({}, { ...alice, client: undefined });
  const sharing = (await daemon.ask(request, nobody())).sharing!;
  assert.deepEqual(setupsAt(daemons, 'alice', sharing), ['alice,bob,charlie,dave']);

  keystore.eraseSetup(first.keyId, first.shid, keystore.key(first.keyId)!.sharings[0]!.setups[0]!.id);
  const made = countSetups(context, daemons, 'bob');
  for (const third of ['charlie', 'dave', 'charlie', 'dave'])
    await signWith(daemons, first, ['alice', 'bob', third]);
  assert.equal(made(), 2);
  assert.deepEqual(setupsAt(daemons, 'bob', first), ['alice,bob,dave', 'alice,bob,charlie']);
});
