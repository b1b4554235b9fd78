// Tests `ecdsa-mpc nodes`, without a daemon and with running ones.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { freePort } from '../network/node.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { API_KEY, TestNode } from '../support/network/chain-node.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { command } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { startAnvil } from '../support/programs/anvil.js';

reuseProcesses();

const NAMES = ['alice', 'bob'];
const { cwd } = await clusterFolders()('nodes', NAMES);
const daemons = await DaemonProcesses.prepare(cwd, NAMES, () => ({}));
const file = join(daemons.stateOf('alice'), 'settings.json');
const [known, unknown] = [await TestNode.start(1), await TestNode.start(59144)];
known.instead = (method, response) => method === 'eth_blockNumber' && response.end('{"result":"0x10"}');
after(() => {
  for (const node of [known, unknown]) node.stop();
});

/** Runs `nodes`, checks its exit status and that it prints no API key, and returns all its output. */
async function nodes(status: number, args: readonly string[], input = '', self = 'alice'): Promise<string> {
  const ended = await command(['nodes', ...args, `--self=${self}`], { cwd, input });
  const output = ended.stdout + ended.stderr;
  assert.equal(ended.status, status, output);
  assert.ok(!output.includes(API_KEY), output);
  return output;
}

test('without a daemon, nodes are added, checked and removed, and the other settings stay as they are', async () => {
  const down = `http://127.0.0.1:${await freePort()}/${API_KEY}`;
  const api = `"api": {"address": "127.0.0.1:8443", "nodes": [{"chain": 1, "url": "${down}"}]}`;
  const before = `{\n\t"keepResults": "8d",\n\t${api}`;
  writeFileSync(file, `${before}\n}\n`);
  assert.match(await nodes(0, ['add'], `${known.url}\r\n`), /Added node 2 for Ethereum.*\n.*once it starts/);
  assert.match(await nodes(0, ['add', known.url]), /Kept node 2/);
  assert.match(await nodes(0, ['add', unknown.url]), /coin of chain 59144 is unknown.*"chains"/);
  const saved = readFileSync(file, 'utf8');
  assert.ok(saved.startsWith(before));

  assert.match(await nodes(3, ['add', down]), /cannot be reached \(ECONNREFUSED\)/);
  for (const input of ['', `ws://127.0.0.1/${API_KEY}`, `${known.url}\n${unknown.url}`])
    assert.match(await nodes(2, ['add', '-'], input), /not one HTTP or HTTPS URL/);
  for (const name of ['0', '4', `${known.url}x`])
    assert.match(await nodes(2, ['remove', name]), /no such node/);
  assert.equal(readFileSync(file, 'utf8'), saved);

  assert.match(
    await nodes(0, []),
    /^1\. Ethereum.*\n +✗ cannot be reached.*\n2\. .*\n +✓ at block 16\n3\. chain 59144/,
  );
  assert.match(await nodes(0, ['remove', '-'], unknown.url), /no other node for chain 59144/);
  await nodes(0, ['remove', '1']);
  assert.deepEqual(JSON.parse(readFileSync(file, 'utf8')), {
    keepResults: '8d',
    api: { address: '127.0.0.1:8443', nodes: [] },
    nodes: [{ chain: 1, url: known.url }],
  });
});

test('running daemons take a node without a restart, and pay through it on anvil', async (context) => {
  const anvil = await startAnvil();
  context.after(() => anvil.stop());
  daemons.configure('alice', {});
  await daemons.startAll();
  for (const self of NAMES)
    assert.match(
      await nodes(0, ['add', anvil.url], '', self),
      /^✓ Added node 1 for chain 31337.*\n.* uses it\n$/,
    );
  assert.match(await nodes(0, []), /✓ at block 0, in use/);
});

test('a change of api.nodes needs no restart, and a change that the daemon has not taken is reported', async () => {
  const api = { address: `127.0.0.1:${await freePort()}` };
  await daemons.stopAll();
  daemons.configure('alice', { api });
  await daemons.start('alice');
  daemons.configure('alice', { api: { ...api, nodes: [{ chain: 1, url: known.url }] } });
  assert.match(await nodes(0, []), /the settings file lists other nodes/);
  await daemons.call('alice', 'reload', {});
  assert.equal((await daemons.call('alice', 'nodes', {})).nodes[0]?.block, 16);

  writeFileSync(join(cwd, 'other.json'), '{}', { mode: 0o600 });
  assert.match(await nodes(2, ['add', unknown.url, '--settings=other.json']), /reads another settings file/);
  daemons.configure('alice', {});
  assert.match(
    await nodes(2, ['add', unknown.url]),
    /node is saved, but .*`api` of the settings has changed/,
  );
  await daemons.stopAll();
});
