// Reshares an Ethereum key to different holders, with daemon processes that talk over TLS and are killed at
// any moment. In the end, the new holders must be able to pay from the old address, and no other party may
// have a share.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { recoverTransactionAddress } from 'viem';
import { connect } from '#src/apps/sdk/connect.js';
import { accountOf } from '#src/apps/sdk/viem.js';
import { asMpcError, type PartyName } from '#src/core/errors.js';
import { CONTROL_SOCKET } from '#src/signer/config/settings.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { Chance, count, TORTURE } from '../support/torture.js';

const ALL = ['alice', 'bob', 'charlie', 'dave', 'erin', 'frank'];
const OLD = { threshold: 3, of: ['alice', 'bob', 'charlie', 'dave'] };
const NEW = { threshold: 2, of: ['alice', 'erin', 'frank'] };
const makeFolder = clusterFolders();

/** Starts six daemons, and creates a key that the first four hold. */
async function start(name: string) {
  const fields = { multiplication: 'ot', policy: { threshold: 2, of: ALL } };
  const { cwd } = await makeFolder(name, ALL, fields);
  const daemons = await DaemonProcesses.prepare(cwd, ALL, () => ({
    presignatures: 0,
    approval: 'auto',
    approveAlso: ['reshare'],
  }));
  await daemons.startAll();
  const params = { name: 'treasury', curve: 'secp256k1', policy: OLD, kinds: ['ethereum'] } as const;
  await daemons.request('alice', 'keygen', { ...params, kinds: [...params.kinds] });
  return { daemons, address: await addressAt(daemons, 'alice') };
}

const accountAt = async (daemons: DaemonProcesses, self: PartyName) =>
  accountOf(await (await connect({ socket: join(daemons.stateOf(self), CONTROL_SOCKET) })).key('treasury'));

const addressAt = async (daemons: DaemonProcesses, self: PartyName): Promise<string> =>
  (await accountAt(daemons, self)).address;

/** Signs a payment at `self`, and checks that it comes from `address`. */
async function assertPays(daemons: DaemonProcesses, self: PartyName, address: string): Promise<void> {
  const account = await accountAt(daemons, self);
  const payment = { type: 'eip1559', chainId: 1, nonce: 9, gas: 21_000n, maxFeePerGas: 10n ** 9n } as const;
  const to = '0x3535353535353535353535353535353535353535';
  const serializedTransaction = await account.signTransaction({ ...payment, to, value: 1n });
  const sender = await recoverTransactionAddress({ serializedTransaction: serializedTransaction as never });
  assert.equal(sender, address);
}

/** Returns the parties that hold a share. All daemons must be running. */
async function holders(daemons: DaemonProcesses): Promise<PartyName[]> {
  const found = await Promise.all(
    ALL.map(async (self) => ((await daemons.call(self, 'keys', {})).keys.length > 0 ? [self] : [])),
  );
  return found.flat();
}

// These tests run only in torture mode. In a normal run, test/signer/daemon/keys/reshare.test.ts covers parties that
// stop in the middle of a resharing.
describe('processes are killed while the holders change', () => {
  for (let life = 1; life <= 12; life += 1)
    test(`run ${life}`, { skip: !TORTURE && 'only in the long form' }, async (context) => {
      const chance = new Chance(context);
      const { daemons, address } = await start(`life-${life}`);
      for (const [policy, parties] of [
        [NEW, NEW.of],
        [OLD, OLD.of],
      ] as const) {
        const initiator = async () => (await holders(daemons))[0]!;
        for (let tries = 0; (await holders(daemons)).join() !== parties.join(); tries += 1) {
          assert.ok(tries < 20, `${parties.join()} do not get the key`);
          const victims = tries > 3 ? [] : chance.shuffle(ALL).slice(0, chance.between(1, 3));
          const asked = daemons.request(await initiator(), 'reshare', { key: 'treasury', policy }).then(
            () => undefined,
            (error: unknown) => asMpcError(error),
          );
          await sleep(chance.between(0, 1_500));
          await Promise.all(victims.map((self) => daemons.kill(self)));
          count(context, 'daemons killed', victims.length);
          // Restart the killed daemons, because the request waits for them.
          await daemons.startAll();
          await asked;
          await daemons.atRest();
          // Give the daemons time to pass on their confirmations.
          await sleep(500);
        }
        await assertPays(daemons, parties[1]!, address);
      }
      assert.deepEqual((await daemons.verifyLogs()).faults, []);
      await daemons.stopAll();
    });
});
