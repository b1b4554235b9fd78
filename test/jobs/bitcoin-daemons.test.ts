/**
 * Tests daemons that sign for a multisig wallet listed in cluster.json, and for P2PKH. The settings of bob
 * allow `other-scripts`, and those of charlie do not.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { DaemonProcesses, errorIn, resultIn } from '../support/daemons/daemon-processes.js';
import {
  ann,
  descriptorOf,
  finalised,
  keyOf,
  own,
  PAYEE,
  psbtOf,
  shared,
  signedBy,
  single,
} from '../support/input/psbts.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { TORTURE } from '../support/torture.js';
import '../support/shortcuts.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();

test('a party signs multisig and P2PKH only if it allows other-scripts, and ordinary payments regardless', {
  skip: !TORTURE && 'runs only in the long form',
}, async () => {
  const descriptor = descriptorOf({ isWrapped: true });
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder('psbt', PARTIES, { multiplication: 'ot', policy, wallets: [descriptor] });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    presignatures: 0,
    approval: 'auto',
    approveAlso: self === 'charlie' ? ['import'] : ['import', 'other-scripts'],
  }));
  await daemons.startAll();
  writeFileSync(join(cwd, 'old.key'), own.privateExtendedKey, { mode: 0o600 });
  resultIn(
    await daemons.run('alice', 'import', 'old.key', '--yes', '--json', '--name=old', '--kinds=bitcoin'),
  );
  const signing = (psbt: string, other: string) => {
    writeFileSync(join(cwd, 'payment.psbt'), psbt);
    const options = ['--kind=bitcoin', '--message-file=payment.psbt', '--format=signed', '--json'];
    return daemons.run('alice', 'sign', '--key=old', `--quorum=alice,${other}`, ...options);
  };
  const finish = async (psbt: string, other: string) =>
    finalised(resultIn(await signing(psbt, other)).signatures![0]!.signature);

  const payment = { address: PAYEE, value: 99_990_000n };
  const multisig = psbtOf([shared('m/0/5', { isWrapped: true })], [payment]).toBuffer();
  const cosigned = await signedBy(ann, multisig, { key: keyOf(ann), wallets: [{ descriptor }] });
  for (const psbt of [cosigned, psbtOf([single('m/0/1', 'pkh')], [payment]).toBase64()]) {
    assert.match(JSON.stringify(errorIn(await signing(psbt, 'charlie'))), /other-scripts/);
    await finish(psbt, 'bob');
  }
  await finish(
    psbtOf([{ ...single('m/0/1'), claimed: 10n ** 8n, sequence: 0 }], [payment]).toBase64(),
    'charlie',
  );
  await daemons.stopAll();
});
