// ethers and viem make payments while daemons are killed. The daemon reaches anvil through a proxy that times
// out, drops transactions, and refuses nonces that are not yet due.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { FetchRequest, JsonRpcProvider, JsonRpcSigner, Transaction, toBeHex } from 'ethers';
import { type Address, createWalletClient, http } from 'viem';
import { foundry } from 'viem/chains';
import { connect } from '#src/apps/sdk/connect.js';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { TestNode } from '../../support/network/chain-node.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { startAnvil } from '../../support/programs/anvil.js';
import { REPOSITORY } from '../../support/repository.js';
import { either } from '../../support/torture.js';
import { until } from '../../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const [PAYMENTS, ACCOUNTS, KILL_EVERY] = [either(12, 300), either(3, 10), either(7, 35)];

const [anvil, proxy, port] = await Promise.all([startAnvil(), TestNode.start(foundry.id), freePort()]);
const { cwd } = await clusterFolders()('exactly-once', PARTIES, { multiplication: 'ot' });
const atAlice = { api: { address: `127.0.0.1:${port}` }, nodes: [{ chain: foundry.id, url: proxy.url }] };
const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
  approval: 'auto',
  presignatures: either(0, undefined),
  ...(self === 'alice' && atAlice),
}));
await daemons.startAll();
await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
const { accessKeyId, secretAccessKey } = await daemons.call('alice', 'add-client', {
  name: 'tools',
  keys: ['treasury'],
  may: ['sign'],
});

const ca = readFileSync(join(cwd, 'certs/rootCA.pem'), 'utf8');
const origin = `https://localhost:${port}`;
function requestTo(path: string): FetchRequest {
  const request = new FetchRequest(origin + path);
  request.setHeader('authorization', `Bearer ${accessKeyId}.${secretAccessKey}`);
  request.getUrlFunc = FetchRequest.createGetUrlFunc({ agent: new Agent({ ca, family: 4 }) });
  return request;
}
const RPC = `/v1/ethereum/${foundry.id}?path=0/*`;
const provider = new JsonRpcProvider(requestTo(RPC), foundry.id, {
  staticNetwork: true,
  batchMaxCount: 1,
  cacheTimeout: -1,
});
const fetchFn: typeof fetch = async (_, init) =>
  new Response((await Object.assign(requestTo(RPC), { body: String(init?.body) }).send()).bodyText);
const wallet = createWalletClient({ chain: foundry, transport: http(origin, { timeout: 0, fetchFn }) });
const accounts = await wallet.getAddresses();
for (const account of accounts) await anvil.fund(account);
after(async () => {
  provider.destroy();
  proxy.stop();
  await anvil.stop();
});

const FAULTS = ['late', 'forgets', 'refuses', 'hangs up', 'times out'] as const;
let [isFaulty, sends, kills] = [true, 0, 0];
let restarted = Promise.resolve();

async function answer(method: string, params: string[], response: ServerResponse): Promise<unknown> {
  if (method !== 'eth_sendRawTransaction' || !isFaulty) return await anvil.call(method, ...params);
  const { from, nonce, hash } = Transaction.from(params[0]);
  if (nonce > Number(await anvil.call('eth_getTransactionCount', from, 'latest')))
    throw new Error('nonce too high');
  // The first sends get each fault once. After that, about one send in three gets a fault.
  const fault = FAULTS[sends] ?? FAULTS[createHash('sha256').update(String(sends)).digest()[0]! % 15];
  sends += 1;
  if (sends % KILL_EVERY === 0) restarted = restarted.then(restart);
  if (fault === 'forgets') return hash;
  if (fault === 'refuses') throw new Error('insufficient funds for gas * price + value');
  if (fault === 'late') setTimeout(() => anvil.call(method, ...params).catch(() => {}), 500);
  if (fault === 'late' || fault === 'times out') throw new Error('request timed out');
  const result = await anvil.call(method, ...params);
  if (fault === 'hangs up') response.destroy();
  return result;
}
proxy.instead = (method, response) =>
  answer(method, JSON.parse(proxy.calls.pop()!.text).params, response).then(
    (result) => response.end(JSON.stringify({ result })),
    ({ message }) => response.end(JSON.stringify({ error: { code: -32000, message } })),
  );

async function restart(): Promise<void> {
  const party = kills++ % 3 === 1 ? 'bob' : 'alice';
  await daemons.kill(party);
  await daemons.start(party);
}

const payeeOf = (n: number) => toBeHex(0x20000 + n, 20) as Address;
const received = async (n: number) => Number(await anvil.call('eth_getBalance', payeeOf(n), 'latest'));

/**
 * Makes a payment and returns its hash, or undefined after a definite failure. Repeats the call for as long
 * as the outcome is unknown.
 */
async function pay(n: number, account: Address): Promise<string | undefined> {
  const payment = { to: payeeOf(n), value: 1n };
  for (;;)
    try {
      await restarted;
      return n % 2 === 0
        ? await wallet.sendTransaction({ account, ...payment })
        : await new JsonRpcSigner(provider, account).sendUncheckedTransaction(payment);
    } catch (thrown) {
      type Told = { code?: number; data?: { code: string; request?: string } };
      const { error, info, walk } = thrown as { error?: Told; info?: { error: Told }; walk?: () => Told };
      const told = walk?.call(thrown) ?? info?.error ?? error;
      if (told?.data?.code === 'UNDECIDED') await sleep(500);
      else if (told?.data?.request !== undefined && told.code !== -32005) return undefined;
    }
}

const service = await connect({ url: origin, accessKeyId, secretAccessKey, ca });

test('each payment is on the chain exactly once, or its caller was told that it failed', async (t) => {
  const hashes: (string | undefined)[] = [];
  let [next, ended] = [0, 0];
  const callers = Array.from({ length: 3 * ACCOUNTS }, async (_, caller) => {
    for (let n = next++; n < PAYMENTS; n = next++, ended += 1)
      hashes[n] = await pay(n, accounts[caller % ACCOUNTS]!);
  });
  // A refusal can leave a nonce gap that no later payment closes. Close it as the manual tells operators to.
  const isSettled = async (): Promise<boolean> => {
    await restarted;
    const transactions = (await service.requests()).flatMap(({ transaction }) => transaction ?? []);
    const unmined = transactions.filter(({ state }) => state === 'queued' || state === 'sent');
    if (next >= PAYMENTS && unmined.some(({ behind }) => behind && behind.request === undefined)) {
      if (kills > 0) isFaulty = false;
      for (const account of accounts.slice(0, ACCOUNTS))
        wallet.sendTransaction({ account, to: account }).catch(() => {});
    }
    return ended === PAYMENTS && unmined.length === 0;
  };
  while (!(await isSettled().catch(() => false))) await sleep(1000);
  await Promise.all([...callers, restarted]);
  isFaulty = false;
  for (const [n, hash] of hashes.entries()) {
    assert.equal(await received(n), hash === undefined ? 0 : 1, `payment ${n}`);
    if (hash !== undefined)
      assert.equal((await anvil.call<{ to: string }>('eth_getTransactionReceipt', hash)).to, payeeOf(n));
  }
  const paid = hashes.filter(Boolean).length;
  assert.ok(paid >= PAYMENTS / 2 && kills > 0);
  t.diagnostic(`${paid} of ${PAYMENTS} paid, ${sends} attempts with a due nonce, ${kills} kills`);
});

test('a stuck payment can be sped up with the code from the manual', async () => {
  isFaulty = false;
  await daemons.linked();
  await anvil.call('evm_setAutomine', false);
  const signer = await provider.getSigner(accounts.at(-1));
  const { hash } = await signer.sendTransaction({ to: payeeOf(-1), value: 1 });
  const { id } = (await service.requests()).find(({ transaction }) => transaction?.hash === hash)!;
  const manual = readFileSync(join(REPOSITORY, 'docs/integrations/json-rpc.md'), 'utf8');
  const code = /## Speed up a stuck payment.*?```js\n(.*?)```/s.exec(manual)![1];
  await new Function('signer', 'hash', `return (async () => { ${code} })()`)(signer, hash);
  await anvil.call('evm_mine');
  const replacedBy = await until(
    async () => (await service.request(id)).transaction?.replacedBy,
    'the replacement',
  );
  assert.equal(await received(-1), 1);
  const { transaction } = (await requestTo(`/v1/requests/${id}`).send()).bodyJson;
  assert.deepEqual(transaction, { hash, nonce: 0, state: 'replaced', replacedBy });
  const { stdout } = await daemons.run('alice', 'requests', id);
  assert.ok(
    stdout.includes(`  transaction ${hash}, nonce 0: replaced\n  replaced by ${replacedBy}\n`),
    stdout,
  );
  await daemons.stopAll();
  assert.match((await daemons.run('alice', 'history', '--csv')).stdout, new RegExp(`,${replacedBy},mined,`));
  assert.deepEqual((await daemons.verifyLogs()).faults, []);
});
