// Two operators make mistakes while they found a cluster. `setup` must not tick those off, and corrects them.
import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Item } from '#src/apps/cli/setup/checklist.js';
import { freePort, HOST } from '../../../signer/network/node.js';
import { TestNode } from '../../../support/network/chain-node.js';
import { Operator } from '../../../support/programs/operators.js';
import {
  approvingAt,
  createRecoveryKeys,
  inTurn,
  interrupt,
  newMachine,
  onceReady,
} from '../../../support/programs/setup-scripts.js';
import { NO_TERMINAL } from '../../../support/programs/terminal.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';
import { until } from '../../../support/until.js';

const { folder: root, remove } = temporaryFolder();
const team: Operator[] = [];
const alice = new Operator('alice', join(root, 'alice'), team);
const bob = new Operator('bob', join(root, 'bob'), team);
const [mainnet, testnet] = [await TestNode.start(1), await TestNode.start(11155111)];
for (const node of [mainnet, testnet])
  node.instead = (method, response) => method === 'eth_blockNumber' && response.end('{"result":"0x10"}');
after(async () => {
  await Promise.all([...team].map((operator) => operator.leave()));
  for (const node of [mainnet, testnet]) node.stop();
  remove();
});

const options = { skip: NO_TERMINAL };
const newAddress = async (): Promise<string> => `${HOST}:${await freePort()}`;
const read = ({ folder }: Operator, file: string): string => readFileSync(join(folder, file), 'utf8');

async function checklistAt(operator: Operator): Promise<Record<string, Item>> {
  const { steps }: { steps: Item[] } = JSON.parse(await operator.type('ecdsa-mpc setup --json'));
  return Object.fromEntries(steps.map((item) => [item.step, item]));
}

const openStepsAt = async (operator: Operator): Promise<string[]> =>
  Object.values(await checklistAt(operator)).flatMap(({ step, done }) => (done ? [] : step));

const api = await newAddress();

test(
  'an address and a shared recovery key are corrected, and an application gets its secret',
  options,
  async () => {
    createRecoveryKeys(root, ['alice', 'bob']);
    const [wrong, right] = [await newAddress(), await newAddress()];
    const joining = bob.setup({
      ...(await newMachine(bob, '2')),
      [`The bundle has ${right} for bob, not ${wrong}`]: 'yes',
      'Paste the public recovery key': inTurn('../public/alice.pub.pem', '../public/bob.pub.pem'),
      'URL of the node': inTurn(testnet.url, ''),
    });
    const founder = {
      ...(await newMachine(alice, '1')),
      'Names of all': 'alice bob',
      'Address of alice': await newAddress(),
      'Address of bob': wrong,
      'How many': '',
      'Paste the public recovery key': inTurn('../public/alice.pub.pem', ''),
    };
    const onceInvited = (): undefined => (bob.text.includes('CSR for bob') ? interrupt() : undefined);
    await assert.rejects(alice.setup({ ...founder, 'Paste the CSR of': onceInvited }), /interrupted/);
    await alice.hangUp();
    const shown = await approvingAt(
      team,
      joining,
      alice.setup({
        ...founder,
        'Your choice [1]': '2',
        'Your choice:': '2',
        'Address of bob': right,
        'URL of the node': inTurn(mainnet.url, ''),
        'To create it here': onceReady(bob, 'treasury'),
        'Name of an application': inTurn('shop', ''),
        'The API listens on': api,
        'Keys with which shop': '',
        'URL at which shop': '',
        'Paste your copy': '',
      }),
    );
    assert.match(shown, /it also opens the backups of alice/);
    assert.equal(read(bob, 'cluster.json'), read(alice, 'cluster.json'));
    assert.equal((await bob.call('status', {})).address, right);

    const [, id, secret] = /access key id: +(\S+)\nsecret access key: +(\S+)/.exec(shown)!;
    assert.equal(shown.split(secret!).length, 2);
    const request = {
      ca: read(alice, 'certs/rootCA.pem'),
      headers: { authorization: `Bearer ${id}.${secret}` },
    };
    const status = await new Promise((resolve, reject) =>
      get(`https://${api}/v1/keys/treasury`, request, (response) => resolve(response.resume().statusCode)).on(
        'error',
        reject,
      ),
    );
    assert.equal(status, 200);
  },
);

test("a node is not ticked off on another chain than the peer's", options, async () => {
  const { node, applications } = await checklistAt(bob);
  assert.deepEqual([node!.done, applications!.unused], [false, true]);
  assert.match(node!.text, /alice has one on Ethereum/);
  await approvingAt(team, bob.setup({ ...(await newMachine(bob, '')), 'URL of the node': mainnet.url }));
  assert.deepEqual(await openStepsAt(bob), ['chat']);
});

test('no step stays ticked off once its files no longer work', options, async () => {
  const file = join(alice.folder, 'state/alice/settings.json');
  const settings = readFileSync(file, 'utf8');
  const broken = {
    ...JSON.parse(settings),
    // Reserved for documentation, so no machine has this address. It is only tried for listening.
    listen: '192.0.2.1:8001',
    console: {
      address: await newAddress(),
      origin: 'https://alice.example.org',
      cert: 'gone.pem',
      key: 'gone.key',
    },
    backup: { to: 'gone.pub.pem' },
    api: undefined,
  };
  const key = join(alice.folder, 'certs/alice-key.pem');
  writeFileSync(file, JSON.stringify(broken));
  renameSync(key, `${key}.away`);
  const open = await openStepsAt(alice);
  renameSync(`${key}.away`, key);
  writeFileSync(file, JSON.stringify({ ...JSON.parse(settings), api: { address: await newAddress() } }));
  const { daemon } = await checklistAt(alice);
  writeFileSync(file, settings);
  assert.deepEqual(open, ['listen', 'console', 'recovery', 'certificate', 'daemon', 'chat', 'applications']);
  assert.match(daemon!.text, /^needs a restart: `api`/);
});

test("a peer's address and the console are corrected in a running cluster", options, async () => {
  const moved = `localhost:${await freePort()}`;
  const shown = await approvingAt(
    team,
    alice.setup({ 'Your choice [1]': '7', 'Your choice:': '2', 'Address of bob': moved }),
    bob.setup({ 'Your choice [1]': '5' }),
  );
  assert.match(shown, /bob\s+must\s+renew\s+it\s+if\s+applications/);
  assert.equal(read(bob, 'cluster.json'), read(alice, 'cluster.json'));
  assert.equal((await bob.call('status', {})).address, moved);
  await until(async () => (await alice.call('status', {})).links[0]!.up, 'the connection', 120);

  const script = await newMachine(bob, '4');
  await bob.setup({ ...script, 'Your choice [1]': '7' });
  assert.equal((await bob.call('offered-approvals', { peer: 'bob' })).console, script['URL of the console']);
});
