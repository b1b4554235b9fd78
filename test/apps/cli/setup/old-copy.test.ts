// A machine of a 4-of-4 cluster is lost. Its off-site copy is older than a key, its recovery key and a refresh.
// `setup` restores the configuration from that copy, and the shares from a peer's folder, with real daemons.
import assert from 'node:assert/strict';
import { createPublicKey, verify } from 'node:crypto';
import { cpSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { freePort, HOST } from '../../../signer/network/node.js';
import { Operator } from '../../../support/programs/operators.js';
import {
  approvingAt,
  createRecoveryKeys,
  inTurn,
  newMachine,
} from '../../../support/programs/setup-scripts.js';
import { NO_TERMINAL } from '../../../support/programs/terminal.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';
import { until } from '../../../support/until.js';

const NAMES = ['alice', 'bob', 'charlie', 'dave'];
const { folder: root, remove } = temporaryFolder();
const team: Operator[] = [];
after(async () => {
  await Promise.all([...team].map((operator) => operator.leave()));
  remove();
});

const copy = (from: string, to: string): void =>
  cpSync(join(root, from), join(root, to), { recursive: true });

async function approved(operator: Operator, line: string): Promise<string> {
  const typed = operator.type(line);
  await approvingAt(
    team,
    typed.then(() => {}),
  );
  return await typed;
}

test("a lost machine of 4 of 4 comes back from an old copy and a peer's folder, and signs", {
  skip: NO_TERMINAL,
}, async () => {
  createRecoveryKeys(root, [...NAMES, 'second', 'third']);
  const lost = new Operator('alice', join(root, 'lost'), team);
  const bob = new Operator('bob', join(root, 'bob'), team);
  const others = ['charlie', 'dave'].map((name) => new Operator(name, join(root, name), team));
  const joining = [lost, ...others];
  const addresses: Record<string, string> = {};
  for (const name of NAMES) addresses[`Address of ${name}`] = `${HOST}:${await freePort()}`;
  await approvingAt(
    team,
    ...joining.map(async (operator) => await operator.setup(await newMachine(operator, '2'))),
    bob.setup({
      ...(await newMachine(bob, '1')),
      ...addresses,
      'Names of all': NAMES.join(' '),
      'How many': '4',
      'To create it here': () =>
        joining.every(({ text }) => text.includes('Requests now wait')) ? 'treasury' : undefined,
      'Paste your copy': '',
    }),
  );
  await until(async () => !(await lost.call('status', {})).backups.hints, 'the complete folder');
  copy('lost/backups', 'alice/backups');
  await approved(bob, 'ecdsa-mpc keygen --name releases --curve Ed25519 --kinds text');
  await lost.type('ecdsa-mpc backup setup ../public/second.pub.pem');
  await approved(bob, 'ecdsa-mpc refresh --all');
  await lost.leave();

  const alice = new Operator('alice', join(root, 'alice'), team);
  copy('dave/backups/dave', 'alice/from-dave');
  for (const name of ['alice', 'second']) copy(`offline/${name}.key.pem`, `alice/${name}.key.pem`);
  const [passphrase, sealed] = [join(alice.folder, 'passphrase'), join(root, 'sealed')];
  /** Removes the passphrase file, as the script that installs the service does. */
  const stopService = async (): Promise<void> => {
    await until(() => alice.text.includes('Waiting for the daemon to stop'), 'the request to stop', 300);
    renameSync(passphrase, sealed);
    await alice.stopDaemon('SIGTERM');
  };
  const shown = await approvingAt(
    team,
    stopService(),
    bob.setup({ 'Your choice': '2', 'Which parties are lost': 'alice', 'Address of alice': '' }),
    ...others.map((operator) => operator.setup({ 'Your choice': '5' })),
    alice.setup({
      ...(await newMachine(alice, '5')),
      'Folder with the backups': inTurn('backups', 'from-dave'),
      'File with the private recovery key': inTurn('alice.key.pem', 'second.key.pem'),
      'Compare these with': 'yes',
      'Press Enter to go on without': () =>
        alice.text.includes('type restore') && !alice.text.includes('from-dave') ? 'restore' : undefined,
      'passphrase of the stored keys': () => {
        renameSync(sealed, passphrase);
        return readFileSync(passphrase, 'utf8');
      },
      'Paste the public recovery key': '../public/third.pub.pem',
      'To do that here': 'refresh',
      'Has every operator': 'yes',
      'If your safe has another copy': 'delete',
    }),
  );

  assert.match(shown, /but keep backups\/alice/);
  const { keys, backups } = await alice.call('status', {});
  assert.deepEqual([keys.map(({ share }) => share), backups.missing], [['complete', 'complete'], []]);
  for (const [key, hash] of [
    ['treasury', 'sha256'],
    ['releases', null],
  ] as const) {
    const { pem } = await bob.call('public-key', { key });
    await approved(alice, `ecdsa-mpc sign --key ${key} --kind text --message back --out ${key}.sig`);
    const signature = readFileSync(join(alice.folder, `${key}.sig`));
    assert.ok(verify(hash, Buffer.from('back'), createPublicKey(pem), signature));
  }
});
