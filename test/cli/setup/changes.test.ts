// Founds a cluster from a separate machine for the CA, and then adds and removes a party, all with `setup` on
// real terminals. The operators approve on the command line. The long form kills `setup` at each step.
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pastedLines } from '#src/cli/pasted-text.js';
import { freePort, HOST } from '../../network/node.js';
import { Operator, type Script, SHORTCUTS } from '../../support/programs/operators.js';
import { NO_TERMINAL, Terminal } from '../../support/programs/terminal.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';
import { TORTURE } from '../../support/torture.js';

const { folder: root, remove } = temporaryFolder();
const team: Operator[] = [];
const arrive = (name: string): Operator => new Operator(name, join(root, name), team);
after(async () => {
  await Promise.all([...team].map((operator) => operator.leave()));
  remove();
});

const addresses: Record<string, string> = {};
for (const name of ['alice', 'bob', 'charlie'])
  addresses[`Address of ${name}`] = `${HOST}:${await freePort()}`;

const read = ({ folder }: Operator, file: string): string => readFileSync(join(folder, file), 'utf8');

async function newMachine(choice: string): Promise<Script> {
  const port = await freePort();
  return {
    'Your choice:': choice,
    'Your choice [1]': '1',
    'URL of the console': `http://localhost:${port}`,
    'The console listens on': '',
    'Paste the public recovery key': '../recovery.pub.pem',
    'Has `backup keygen` printed': 'yes',
    'URL of the node': '',
    'URL of the webhook': '',
    'Names of the approvers': 'none',
  };
}

/** Approves every request at every daemon until `work` has ended. Then clears the screens. */
async function approving(...work: Promise<void>[]): Promise<string> {
  let isOver = false;
  const approve = async (operator: Operator): Promise<void> => {
    for (const { id } of (await operator.call('requests', {})).requests)
      await operator.call('approve', { id });
  };
  const all = Promise.all(work).finally(() => (isOver = true));
  // A daemon may not run yet, or may have approved the request already.
  for (all.catch(() => {}); !isOver; await sleep(500)) await Promise.allSettled(team.map(approve));
  await all;
  const shown = team.map(({ text }) => text).join('\n');
  for (const operator of team) operator.clearScreen();
  return shown;
}

const holdersAt = async (operator: Operator): Promise<string[][]> =>
  (await operator.call('keys', {})).keys.map(({ parties, policy }) => [...parties, policy.slice(0, 11)]);

test('parties are added and removed without an editor', { skip: NO_TERMINAL }, async (context) => {
  const [ca, alice, bob] = [arrive('ca'), arrive('alice'), arrive('bob')];
  await ca.type('ecdsa-mpc backup keygen --type p256 --out recovery', root);
  await approving(
    ca.setup(
      {
        'Your choice': () => (existsSync(join(ca.folder, 'cluster.json')) ? '4' : '1'),
        'Names of all': 'alice bob',
        ...addresses,
        'How many': '',
        'Which party is': 'CA',
      },
      TORTURE,
    ),
    alice.setup({ ...(await newMachine('2')), 'To create it here': 'treasury' }),
    bob.setup(await newMachine('2')),
  );
  assert.ok(!existsSync(join(ca.folder, 'state')));
  assert.deepEqual(await holdersAt(bob), [['alice', 'bob', 'Threshold(2']]);

  // The CA's machine certifies charlie, and alice gives him shares.
  const charlie = arrive('charlie');
  const joined = charlie.setup(await newMachine('4'));
  const installed = Promise.all([
    ca.setup(
      { 'Your choice': '2', 'Name of the new party': 'charlie', 'charlie is listed': 'yes', ...addresses },
      TORTURE,
    ),
    ...[alice, bob].map((each) => each.setup({ 'Your choice': '5' })),
  ]);
  const reshared = installed.then(() =>
    alice.setup(
      {
        'Your choice': '3',
        'Name of the new party': 'charlie',
        'charlie is listed': 'yes',
        'Paste the CSR': '',
        'Has every operator': 'yes',
        'Give charlie shares': 'yes',
      },
      TORTURE,
    ),
  );
  assert.match(await approving(joined, reshared), /It changes the parties, by adding charlie/);
  assert.deepEqual(await holdersAt(charlie), [['alice', 'bob', 'charlie', 'Threshold(2']]);

  // A bundle without bob is refused while he holds the key.
  const bundle = JSON.parse(read(ca, 'charlie.bundle'));
  const file = JSON.parse(bundle.cluster);
  const cluster = JSON.stringify({ ...file, parties: file.parties.toSpliced(1, 1), policy: undefined });
  const early = new Terminal(charlie.folder, 'setup', SHORTCUTS);
  context.after(() => early.kill());
  await early.answer('Your choice', '5');
  await early.answer(
    'Paste the bundle',
    pastedLines({ kind: 'bundle', party: 'charlie', content: JSON.stringify({ ...bundle, cluster }) }).join(
      '\n',
    ),
  );
  await early.sees(/bob still holds the key treasury/);
  await early.kill();

  // alice has a private address in her cluster file, as version 0.6 advised behind NAT.
  const dialled = addresses['Address of alice']!;
  const local = dialled.replace(HOST, 'localhost');
  writeFileSync(join(alice.folder, 'cluster.json'), read(alice, 'cluster.json').replace(dialled, local));
  const isListed = (): boolean => read(alice, 'cluster.json').includes('bob');
  await approving(
    alice.setup(
      {
        'Your choice': () => (isListed() ? '4' : '6'),
        'cluster.json has localhost': 'yes',
        'Which party leaves': 'bob',
        'Is the machine of bob still running': 'yes',
        'Are the payments': 'yes',
      },
      TORTURE,
    ),
    charlie.setup({ 'Your choice': '5' }),
  );
  assert.deepEqual(
    [await holdersAt(alice), await holdersAt(bob)],
    [[['alice', 'charlie', 'Threshold(2']], []],
  );
  assert.equal(read(alice, 'cluster.json'), read(charlie, 'cluster.json'));
  assert.ok(read(charlie, 'cluster.json').includes(dialled));
  assert.equal(JSON.parse(read(alice, 'state/alice/settings.json')).listen, local);
  for (const each of [alice, charlie]) assert.equal((await each.call('status', {})).links.length, 1);
});
