// Tests that the current version knows the payment ids of each release's daemons, and finishes their open
// payments.
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Authenticator } from '../../support/approvals/approvals.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { ETHER } from '../../support/network/ledger.js';
import { StandInNode } from '../../support/network/stand-in-node.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { decide, SETTINGS } from '../../support/released/busy-daemons.js';
import {
  type KnownPayments,
  type PaymentId,
  pay,
  reached,
  readKnown,
  recordPayments,
} from '../../support/released/paying-daemons.js';
import { PARTIES } from '../../support/released/release.js';
import { FIXTURES, IS_RECORDING, RELEASE } from '../../support/released/released-formats.js';
import { fieldsOf } from '../../support/released/same-fields.js';
import { restoreState } from '../../support/released/state-folders.js';
import { goBackTo, returnToToday } from '../../support/released/then.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const makeFolder = clusterFolders();
const settingsFor = ({ address }: StandInNode): object => ({ ...SETTINGS, nodes: [address] });

async function prepare(name: string, node: StandInNode): Promise<DaemonProcesses> {
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder(name, PARTIES, { multiplication: 'ot', policy });
  return await DaemonProcesses.prepare(cwd, PARTIES, () => settingsFor(node));
}

const present = `payments-${RELEASE}`;
const releases = new Set(readdirSync(FIXTURES).filter((name) => name.startsWith('payments-')));
if (IS_RECORDING) releases.add(present);

for (const release of releases)
  describe(release, () => {
    const folder = join(FIXTURES, release);
    // Approvers of 0.5 have signed a nonce, so a waiting payment gives that up and gets a new request.
    const asksAgain = release === 'payments-0.5.0';
    let node: StandInNode;
    let daemons: DaemonProcesses;
    let known: KnownPayments;
    before(async () => {
      if (IS_RECORDING && release === present) {
        using first = await StandInNode.start();
        await recordPayments(await prepare('record', first), first.ledger, folder);
      }
      known = readKnown(folder);
      node = await StandInNode.start();
      Object.assign(node.ledger, known.chain, { isAutomatic: false });
      daemons = await prepare(release, node);
      await goBackTo(join(folder, 'alice', 'audit.log'), daemons.cwd);
      for (const self of PARTIES) {
        restoreState(join(folder, self), daemons.stateOf(self));
        daemons.configure(self, settingsFor(node));
      }
      await daemons.startAll();
    });
    after(async () => {
      await daemons.stopAll();
      node[Symbol.dispose]();
      returnToToday();
    });

    test('shows each payment as the release did, and no party takes its id for a new one', async () => {
      for (const [id, { reason, ...recorded }] of Object.entries(known.payments)) {
        const { request, nonce, ...lasting } = recorded;
        const shown = asksAgain && id === 'waiting' ? lasting : recorded;
        // Right after the start, an open payment waits for its holders.
        const payment = await reached(daemons, id as PaymentId, ({ cause }) => cause !== 'holders');
        assert.deepEqual(fieldsOf(shown, payment), shown);
        await assert.rejects(pay(daemons, 'charlie', id as PaymentId, '0.5'), { code: 'DISAGREEMENT' });
      }
      assert.equal((await pay(daemons, 'charlie', 'paid')).hash, known.payments.paid.hash);
      assert.equal((await pay(daemons, 'charlie', 'rejected')).state, 'failed');
    });

    // The short form continues the payments of 0.5 and 0.6 here, and those of 0.7 in upgraded-payments.test.ts.
    if (!TORTURE && release === 'payments-0.7.0') return;

    test('sends a payment again, and keeps all approvals except those of an unsigned payment of 0.5', async () => {
      const { ledger } = node;
      const { sent, waiting } = known.payments;
      const bea = ['bea', Authenticator.restore(known.bea)] as const;
      await until(() => ledger.pool[0]?.hash === sent.hash, 'the transaction');
      await decide(daemons, 'bob', sent.replacement!.request!, bea);
      await until(() => ledger.pool[0]?.hash !== sent.hash, 'its replacement');
      ledger.isAutomatic = true;
      ledger.mine();
      const { request } = await reached(daemons, 'waiting', (each) => each.request);
      assert.equal(request !== waiting.request, asksAgain);
      assert.equal(await decide(daemons, 'bob', request!, bea), asksAgain ? 'waiting' : 'approved');
      // The fixture lacks ann's passkey. upgraded-old-payments.test.ts has such payments approved again.
      if (asksAgain) await daemons.call('alice', 'cancel-payment', { id: 'waiting' });
      await reached(daemons, 'waiting', ({ state }) => state === (asksAgain ? 'failed' : 'paid'));
      assert.deepEqual(
        ledger.paid.map(([, wei]) => wei),
        [ETHER / 10n, 3n * ETHER, ...(asksAgain ? [] : [4n * ETHER])],
      );
      await daemons.atRest();
      await daemons.stopAll();
      const { faults, missing } = await daemons.verifyLogs();
      assert.deepEqual([faults, missing], [[], []]);
    });
  });
