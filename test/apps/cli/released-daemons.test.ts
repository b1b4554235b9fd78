// Tests that the current version can continue from the saved state of each release's daemons, with their open
// requests, stored partial signatures, freezes and history.
import assert from 'node:assert/strict';
import { verify } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { CommandName } from '#src/signer/api/schemas.js';
import { Authenticator } from '../../support/approvals/approvals.js';
import { DaemonProcesses, errorIn, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import {
  decide,
  FOLDERS,
  insideOf,
  type Known,
  paymentOf,
  recordBusyDaemons,
  SETTINGS,
} from '../../support/released/busy-daemons.js';
import { PARTIES } from '../../support/released/release.js';
import { FIXTURES, IS_RECORDING, RELEASE } from '../../support/released/released-formats.js';
import { fieldsOf } from '../../support/released/same-fields.js';
import { restoreState } from '../../support/released/state-folders.js';
import { goBackTo, returnToToday } from '../../support/released/then.js';
import { TORTURE } from '../../support/torture.js';

const makeFolder = clusterFolders();

async function prepare(name: string): Promise<DaemonProcesses> {
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder(name, PARTIES, { multiplication: 'ot', policy });
  return await DaemonProcesses.prepare(cwd, PARTIES, () => SETTINGS);
}

const present = `daemons-${RELEASE}`;
const releases = new Set(readdirSync(FIXTURES).filter((name) => name.startsWith('daemons-')));
if (IS_RECORDING) releases.add(present);
const latest = [...releases].at(-1);

/**
 * Releases kept a copy of each peer's spend totals after a loss. Theirs were empty, so each peer is heard.
 */
function withHeardPeers(_key: string, value: unknown): unknown {
  if (!(value instanceof Object && 'isHeld' in value && 'sums' in value)) return value;
  const { sums, ...loss } = value;
  assert.deepEqual(Object.values(sums as object).flat(), []);
  return { ...loss, heard: Object.keys(sums as object) };
}

for (const release of releases)
  describe(release, () => {
    const folder = join(FIXTURES, release);
    let daemons: DaemonProcesses;
    let known: Known;
    before(async () => {
      if (IS_RECORDING && release === present) await recordBusyDaemons(await prepare('record'), folder);
      known = JSON.parse(readFileSync(join(folder, 'known.json'), 'utf8'), withHeardPeers);
      daemons = await prepare(release);
      await goBackTo(join(folder, 'alice', 'audit.log'), daemons.cwd);
      for (const name of Object.keys(FOLDERS)) {
        restoreState(join(folder, name), daemons.stateOf(name));
        daemons.configure(name, SETTINGS);
      }
    });
    after(async () => {
      await daemons.stopAll();
      returnToToday();
    });

    /** Waits for a durable request of `self`, which must succeed, and returns its first signature. */
    async function resultOf(self: string, id: string): Promise<Readonly<Record<string, string>>> {
      const { state, result, error } = await daemons.call(self, 'request-state', { id, wait: 240_000 });
      assert.equal(state, 'done', error?.message);
      return (result as { signatures: Record<string, string>[] }).signatures[0]!;
    }

    test('reads the journals, the unfinished batch operation and the recovery records unchanged', async () => {
      for (const [name, party] of Object.entries(FOLDERS)) {
        const expected = known.inside[name];
        assert.deepEqual(fieldsOf(expected, await insideOf(daemons.stateOf(name), party)), expected);
      }
    });

    test('reports clients, history, retained messages and results as the release did', async () => {
      // Start only alice, so that none of the open requests can finish.
      await daemons.start('alice');
      // Hints may be reworded.
      const answers: typeof known.answers = JSON.parse(JSON.stringify(known.answers), (name, value) =>
        name === 'hint' ? undefined : value,
      );
      for (const [name, params, answer] of answers)
        assert.deepEqual(fieldsOf(answer, await daemons.call('alice', name as CommandName, params)), answer);
    });

    // The short form continues the requests of only the latest release.
    if (!TORTURE && release !== latest) return;

    test('completes interrupted signings with the stored partial signatures, in both schemes', async () => {
      await daemons.startAll();
      for (const [self, key, hash] of [
        ['alice', 'ecdsa', 'sha256'],
        ['charlie', 'schnorr', null],
      ] as const) {
        const id = known.ids[key];
        const { der, signature = der! } = await resultOf(self, id);
        const { pem } = await daemons.call(self, 'public-key', { key });
        assert.ok(verify(hash, Buffer.from('cut off'), pem, Buffer.from(signature, 'hex')), key);
        // bob released its partial signature before the fixture was saved, and must not release a second one.
        const isShare = (line: string): boolean => line.includes('"signing"') && line.includes(id);
        for (const state of [join(folder, 'bob'), daemons.stateOf('bob')])
          assert.equal(readFileSync(join(state, 'audit.log'), 'utf8').split('\n').filter(isShare).length, 1);
      }
    });

    test("keeps a waiting request's approval and the spend totals, and finds a result by its idempotency key", async () => {
      await decide(daemons, 'bob', known.ids.waiting, ['bea', Authenticator.restore(known.bea)]);
      await resultOf('alice', known.ids.waiting);
      const pay = (amount: string, fields = {}) =>
        daemons.run('alice', 'sign', '--quorum=alice,bob', '--json', ...paymentOf(daemons, amount, fields));
      const { der } = await resultOf('alice', known.ids.paid);
      assert.equal(resultIn(await pay('0.7')).signature, der);
      assert.match(errorIn(await pay('0.11', { nonce: 99 })).message, /24 hours|per day/);
    });

    test('keeps freezes, delivers a rejection to the party that had missed it, and the logs verify', async () => {
      const { keys } = await daemons.status('alice');
      const { operators, people } = keys.find(({ name }) => name === 'frozen')!.frozen!;
      assert.deepEqual([operators, people.map(({ person }) => person)], [['alice'], ['cleo']]);
      const atBob = (await daemons.status('bob')).keys.find(({ name }) => name === 'frozen')!.frozen!;
      assert.deepEqual([atBob.operators, atBob.people.length], [['alice'], 1]);
      await daemons.atRest();
      await daemons.stopAll();
      const hasRejection = (state: string): boolean =>
        readFileSync(join(state, 'audit.log'), 'utf8').includes('paid already');
      assert.deepEqual([join(folder, 'charlie'), daemons.stateOf('charlie')].map(hasRejection), [
        false,
        true,
      ]);
      const { faults, missing } = await daemons.verifyLogs();
      assert.deepEqual([faults, missing], [[], []]);
    });
  });
