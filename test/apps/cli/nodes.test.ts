// Tests `ecdsa-mpc nodes` without a daemon and with running ones, and payments while nodes fail.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { getBytes, Transaction } from 'ethers';
import { HttpsEndpoint } from '#src/apps/sdk/https.js';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { API_KEY, TestNode } from '../../support/network/chain-node.js';
import { MockProxy } from '../../support/network/http-proxy.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command, LAUNCHER, start } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { startAnvil } from '../../support/programs/anvil.js';
import { until } from '../../support/until.js';

reuseProcesses();

const NAMES = ['alice', 'bob'];
const { cwd } = await clusterFolders()('nodes', NAMES, { multiplication: 'ot' });
const daemons = await DaemonProcesses.prepare(cwd, NAMES, () => ({}));
const file = join(daemons.stateOf('alice'), 'settings.json');
const [known, unknown] = [await TestNode.start(1), await TestNode.start(59144)];
known.instead = (method, response) => method === 'eth_blockNumber' && response.end('{"result":"0x10"}');
const [anvil, standIn] = [await startAnvil(), await TestNode.start(31337)];
const down = `http://127.0.0.1:${await freePort()}/${API_KEY}`;
after(async () => {
  for (const node of [known, unknown, standIn]) node.stop();
  await anvil.stop();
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
  const before = `{\n\t"keepResults": "8d",\n\t"nodes": [{"chain": 1, "url": "${down}"}`;
  writeFileSync(file, `${before}]\n}\n`);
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
    nodes: [{ chain: 1, url: known.url }],
  });
});

const PAYEE = `0x${'35'.repeat(20)}`;
const pay = (id: string) =>
  daemons.call('alice', 'pay', { payments: [{ id, amount: '1', asset: 'ETH', to: PAYEE }] });

const paid = (id: string, self = 'alice') =>
  until(async () => {
    const { payment } = await daemons.call(self, 'payment', { id, wait: 10_000 });
    return payment.state === 'paid' ? payment : undefined;
  }, `${id} is paid`);

const etherOfPayee = async (): Promise<number> =>
  Number(await anvil.call('eth_getBalance', PAYEE, 'latest')) / 1e18;

/** Gives alice these nodes for anvil's chain, without checking them. */
async function useNodes(...urls: string[]): Promise<void> {
  daemons.configure('alice', { nodes: urls.map((url) => ({ chain: anvil.chainId, url })) });
  await daemons.call('alice', 'reload', {});
}

test('running daemons with default settings take a node without a restart, and pay through it', async () => {
  daemons.configure('alice', {});
  await daemons.startAll();
  const key = daemons.request('alice', 'keygen', {
    name: 'treasury',
    curve: 'secp256k1',
    kinds: ['ethereum'],
  });
  await Promise.all([key, daemons.approve(['bob'])]);
  await anvil.fund((await daemons.call('alice', 'public-key', {})).ethereum!);
  await assert.rejects(pay('first'), { hint: /nodes add/ });
  for (const self of NAMES)
    assert.match(
      await nodes(0, ['add', anvil.url], '', self),
      /^✓ Added node 1 for chain 31337.*\n.* uses it\n$/,
    );
  assert.match(await nodes(0, []), /✓ at block 0, in use/);
  const watched = /^Node: +1 for .* works, at block 0.*\nBalance: +treasury on .*: \d/m;
  await until(async () => watched.test((await daemons.run('alice', 'status')).stdout), 'the lines in status');
  await pay('first');
  await daemons.approve(['bob']);
  assert.equal((await paid('first')).hash, (await paid('first', 'bob')).hash);
  assert.equal(await etherOfPayee(), 1);
});

test('while no node works, a payment is refused with the reasons, and is made once one is added', async () => {
  standIn.instead = (_, response) => response.writeHead(429, { 'retry-after': '60' }).end();
  await useNodes(down, unknown.url, standIn.url);
  await assert.rejects(pay('second'), {
    code: 'UNREACHABLE',
    message: /node 1 cannot be reached \(ECONNREFUSED\); node 2 serves chain 59144; node 3 limits its calls/,
  });
  // The third node hangs from here on, and the fourth is asked as well.
  standIn.instead = () => {};
  await useNodes(down, unknown.url, `${standIn.url}/hangs`, anvil.url);
  await pay('second');
  await daemons.approve(['bob']);
  await paid('second');
  assert.equal(await etherOfPayee(), 2);
});

test('a payment whose only node fails after taking it says so, and is made once', async () => {
  let isDown = false;
  standIn.instead = async (method, response) => {
    if (isDown) return response.destroy();
    const result = await anvil.call(method, ...JSON.parse(standIn.calls.at(-1)!.text).params);
    isDown ||= method === 'eth_sendRawTransaction';
    return isDown ? response.destroy() : response.end(JSON.stringify({ result }));
  };
  await useNodes(`${standIn.url}/fails`);
  await pay('third');
  await daemons.approve(['bob']);
  await until(async () => {
    const { state, reason = '' } = (await daemons.call('alice', 'payment', { id: 'third' })).payment;
    return state === 'sent' && /cannot be reached/.test(reason);
  }, 'the payment names the outage');
  await nodes(0, ['add', anvil.url]);
  await pay('third');
  await paid('third');
  assert.equal(await etherOfPayee(), 3);
  assert.match(daemons.at('alice').stderr(), /node 1 of chain 31337 cannot be reached.*node 2 takes over/);
  assert.ok(!daemons.at('alice').stderr().includes(API_KEY));
});

test('a change of the nodes needs no restart, and a change that the daemon has not taken is reported', async () => {
  const api = { address: `127.0.0.1:${await freePort()}` };
  await daemons.stopAll();
  daemons.configure('alice', { api });
  await daemons.start('alice');
  daemons.configure('alice', { api, nodes: [{ chain: 1, url: known.url }] });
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

test('the daemon and the commands call nodes, webhooks and the chat through the proxy of the settings', async () => {
  using mocked = await MockProxy.start();
  const write = (name: string, text: string): void =>
    writeFileSync(join(daemons.stateOf('alice'), name), text, { mode: 0o600 });
  const isCalled = (to: string): boolean => mocked.tunnels.some((each) => each.to === to);
  write('proxy.password', `${API_KEY}\n`);
  write('chat.url', 'https://chat.test/hook');
  const address = `127.0.0.1:${await freePort()}`;
  daemons.configure('alice', {
    proxy: { url: mocked.address, user: 'alice', passwordFile: 'proxy.password' },
    notifications: { urlFile: 'chat.url', events: ['frozen'] },
    api: { address },
  });
  await daemons.startAll();
  const url = known.url.replace('127.0.0.1', 'node.test');
  assert.match(await nodes(0, ['add', url]), /The daemon of alice uses it/);
  assert.equal(mocked.tunnels.at(-1)?.credentials, `alice:${API_KEY}`);

  mocked.status = 407;
  write('proxy.password', 'next');
  await daemons.call('alice', 'reload', {});
  assert.match(await nodes(0, []), /the proxy wants another user or password/);
  assert.equal(mocked.tunnels.at(-1)?.credentials, 'alice:next');

  const webhook = 'https://shop.test/signed';
  const client = await daemons.call('alice', 'add-client', {
    name: 'shop',
    keys: ['treasury'],
    may: ['sign'],
    webhook,
  });
  const ca = readFileSync(join(cwd, 'certs/rootCA.pem'), 'utf8');
  const api = new HttpsEndpoint({
    ...client,
    url: `https://${address.replace('127.0.0.1', 'localhost')}`,
    ca,
  });
  const message = getBytes(Transaction.from({ chainId: 1, to: PAYEE, gasLimit: 21_000 }).unsignedSerialized);
  const { id } = await api.detach(
    { key: 'treasury', items: [{ kind: 'ethereum', message, path: undefined }] },
    undefined,
  );
  await api.cancel(id, undefined);
  assert.equal((await command(['keys', 'freeze', 'treasury', '--self=alice'], { cwd })).status, 0);
  await until(() => isCalled('shop.test:443') && isCalled('chat.test:443'), 'both posts');
  assert.match((await command(['notifications', 'test', '--self=alice'], { cwd })).stderr, /status 407/);
  assert.ok(!daemons.at('alice').stderr().includes(API_KEY));
  await daemons.stopAll();
});

test('once all holders have lost the payment ids, status names the command that confirms it', async () => {
  for (const self of NAMES) {
    const folder = daemons.stateOf(self);
    for (const name of readdirSync(folder)) if (name.startsWith('journal-')) rmSync(join(folder, name));
    daemons.configure(self, {});
  }
  await daemons.startAll();
  const LOST = /payment ids of the key treasury from before.*confirm-ids/s;
  await until(async () => LOST.test((await daemons.run('alice', 'status')).stdout), 'the line in status');
  const confirm = (...flags: string[]) => daemons.run('alice', 'payments', 'confirm-ids', ...flags);
  for (const wrong of ['--path=0/1', '--key=tresury']) assert.equal((await confirm(wrong)).status, 2);
  const atTerminal = (input: string) => {
    const terminal = 'data:text/javascript,process.stdin.isTTY=process.stderr.isTTY=true';
    const args = ['--import', terminal, LAUNCHER, 'payments', 'confirm-ids', '--self=bob'];
    return start(process.execPath, args, { cwd, input }).ended;
  };
  await until(async () => LOST.test((await daemons.run('bob', 'status')).stdout), 'the line at bob');
  assert.match((await atTerminal('\n')).stderr, /bob has no node.*Type "yes".*nothing is confirmed/s);
  assert.match((await atTerminal('yes\n')).stdout, /go on at bob/);
  const confirmed = await confirm('--key=treasury');
  assert.match(confirmed.stdout, /go on at alice/);
  assert.match(confirmed.stderr, /no chain was checked/);
  assert.match((await confirm()).stdout, /knows of no loss/);
  assert.doesNotMatch((await daemons.run('alice', 'status')).stdout, LOST);
  const { stderr } = await daemons.run('alice', 'approvals', 'ignore-totals', 'bob');
  assert.match(stderr, /no part in payments that are submitted at bob/);
  assert.doesNotMatch(stderr, /paid again/);
  await daemons.stopAll();
});
